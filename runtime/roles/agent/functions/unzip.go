package functions

import (
	"archive/zip"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
)

const (
	// maxUnzippedBytes is AWS's limit for a function with its layers.
	maxUnzippedBytes = 250 << 20
	maxZipEntries    = 250_000
	maxLinkBytes     = 4096
	// Every operation walks its whole path, so the time for a path grows with the square of its depth.
	maxPathBytes = 1024
	maxPathDepth = 100
	// These are the systems whose zip files have permissions.
	creatorUnix, creatorMacOS = 3, 19
)

var errBadZip = errors.New("invalid zip file")

// unzip unpacks an archive into an empty directory. Everybody may read the result, and only its owner write it. Links
// are created last and never followed out of dir, so they can point anywhere in the sandbox.
func unzip(ctx context.Context, archive io.ReaderAt, size int64, dir string) error {
	reader, err := zip.NewReader(archive, size)
	if err != nil {
		return fmt.Errorf("%w: %w", errBadZip, err)
	}
	if len(reader.File) > maxZipEntries {
		return fmt.Errorf("%w: it has more than %d entries", errBadZip, maxZipEntries)
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }()
	u := unzipper{root: root, left: maxUnzippedBytes, dirs: map[string]bool{".": true}}
	for _, links := range []bool{false, true} {
		for _, entry := range reader.File {
			if (entry.Mode()&fs.ModeSymlink != 0) != links {
				continue
			}
			if err := context.Cause(ctx); err != nil {
				return err
			}
			if err := u.add(entry); err != nil {
				return fmt.Errorf("unzip %.200q: %w", entry.Name, err)
			}
		}
	}
	return nil
}

type unzipper struct {
	root *os.Root
	left uint64
	dirs map[string]bool
}

func (u *unzipper) add(entry *zip.File) error {
	name := path.Clean(strings.TrimLeft(entry.Name, "/"))
	if !filepath.IsLocal(name) {
		return fmt.Errorf("%w: the path leaves the archive", errBadZip)
	}
	if len(name) > maxPathBytes || strings.Count(name, "/") >= maxPathDepth {
		return fmt.Errorf("%w: a path can have %d bytes and %d parts", errBadZip, maxPathBytes, maxPathDepth)
	}
	if entry.Mode().IsDir() {
		return u.mkdirAll(name)
	}
	// Package zip fails when an entry is longer than it declares.
	if entry.UncompressedSize64 > u.left {
		return fmt.Errorf("%w: it expands to more than %d bytes", errBadZip, maxUnzippedBytes)
	}
	u.left -= entry.UncompressedSize64
	if err := u.mkdirAll(path.Dir(name)); err != nil {
		return err
	}
	content, err := entry.Open()
	if err != nil {
		return fmt.Errorf("%w: %w", errBadZip, err)
	}
	defer func() { _ = content.Close() }()
	if entry.Mode()&fs.ModeSymlink != 0 {
		target, err := io.ReadAll(io.LimitReader(content, maxLinkBytes))
		if err != nil {
			return fmt.Errorf("%w: %w", errBadZip, err)
		}
		return u.root.Symlink(string(target), name)
	}
	file, err := u.root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(file, content)
	return errors.Join(err, file.Chmod(fileMode(entry)), file.Close())
}

func (u *unzipper) mkdirAll(name string) error {
	if u.dirs[name] {
		return nil
	}
	if len(u.dirs) > maxZipEntries {
		return fmt.Errorf("%w: it has more than %d directories", errBadZip, maxZipEntries)
	}
	if err := u.mkdirAll(path.Dir(name)); err != nil {
		return err
	}
	if err := u.root.Mkdir(name, 0o755); err != nil {
		return err
	}
	u.dirs[name] = true
	return u.root.Chmod(name, 0o755) // whatever the umask
}

func fileMode(entry *zip.File) fs.FileMode {
	creator := entry.CreatorVersion >> 8
	hasPermissions := creator == creatorUnix || creator == creatorMacOS
	if hasPermissions && entry.Mode()&0o111 == 0 {
		return 0o644
	}
	return 0o755
}
