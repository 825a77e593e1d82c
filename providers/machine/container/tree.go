package container

import (
	"io/fs"
	"os"
	"path/filepath"
)

// tree describes the files of a directory by their relative paths. Everybody may read them.
type tree map[string]entry

// entry is a symbolic link if it has a link, and otherwise a regular file.
type entry struct {
	text, link string
	executable bool
}

// write adds the tree's files to a directory that no guest can change. Existing files keep their inodes, and so their
// bind mounts.
func (t tree) write(dir string) error {
	for name, e := range t {
		path := filepath.Join(dir, name)
		if err := makeReadableDir(filepath.Dir(path)); err != nil {
			return err
		}
		if err := e.write(path); err != nil {
			return err
		}
	}
	return nil
}

func (e entry) write(path string) error {
	if e.link != "" {
		if old, _ := os.Readlink(path); old == e.link {
			return nil
		}
		_ = os.Remove(path) // Symlink reports one that stays
		return os.Symlink(e.link, path)
	}
	mode := fs.FileMode(0o644)
	if e.executable {
		mode = 0o755
	}
	if old, err := os.ReadFile(path); err != nil || string(old) != e.text {
		if err := os.WriteFile(path, []byte(e.text), mode); err != nil {
			return err
		}
	}
	return os.Chmod(path, mode)
}

// makeReadableDir is os.MkdirAll regardless of the umask.
func makeReadableDir(dir string) error {
	if exists(dir) {
		return nil
	}
	if err := makeReadableDir(filepath.Dir(dir)); err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o755); err != nil {
		return err
	}
	return os.Chmod(dir, 0o755)
}

// prune removes those entries of a subdirectory that the tree lacks.
func (t tree) prune(dir, subdirectory string) error {
	wanted := map[string]bool{}
	for name := range t {
		for ; name != "."; name = filepath.Dir(name) {
			wanted[name] = true
		}
	}
	entries, err := os.ReadDir(filepath.Join(dir, subdirectory))
	if err != nil {
		return err
	}
	for _, e := range entries {
		if name := filepath.Join(subdirectory, e.Name()); !wanted[name] {
			if err := os.RemoveAll(filepath.Join(dir, name)); err != nil {
				return err
			}
		}
	}
	return nil
}
