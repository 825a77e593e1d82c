package images

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// How layers write that something of those below them is gone.
const (
	whiteout = ".wh."
	opaque   = ".wh..wh..opq"
)

// MaxFiles bounds what one layer may have, and MaxBytes its files together.
const (
	MaxFiles = 2_000_000
	MaxBytes = 64 << 30
)

// extract writes the files of a layer below a directory. Names and links of the archive lead nowhere else: every step is
// taken below the directory by os.Root.
func extract(archive io.Reader, dir string, space *budget) error {
	return extractTar(archive, dir, true, space)
}

// ExtractTree unpacks a whole file system as safely as a layer. No name in it means a deletion.
func ExtractTree(archive io.Reader, dir string) error { return extractTar(archive, dir, false, nil) }

func extractTar(archive io.Reader, dir string, layer bool, space *budget) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }()
	x := extractor{root: root, owner: os.Geteuid() == 0, layer: layer, space: space, buffer: make([]byte, 128<<10)}
	defer x.leave()
	in := tar.NewReader(archive)
	size := int64(0)
	for range MaxFiles {
		h, err := in.Next()
		if errors.Is(err, io.EOF) {
			return x.finish()
		}
		if err != nil {
			return err
		}
		if err := space.charge(h.Size); err != nil {
			return err
		}
		if size += min(h.Size, MaxBytes+1); size > MaxBytes {
			return fmt.Errorf("more than %d bytes", int64(MaxBytes))
		}
		if err := x.file(h, in); err != nil {
			return fmt.Errorf("%s: %w", h.Name, err)
		}
	}
	return fmt.Errorf("more than %d files", MaxFiles)
}

type extractor struct {
	root *os.Root
	// dir is the directory of the current entry, at dirName. It stays open for the next: walking there from the root for
	// each operation would take most of the time.
	dir     *os.Root
	dirName string
	buffer  []byte
	space   *budget
	// owner is set when files can have the owners that the archive says.
	owner bool
	// layer is set when whiteouts count.
	layer bool
	// dirs are the directories' times, which what is put into them changes.
	dirs []*tar.Header
}

// file writes one entry.
func (x *extractor) file(h *tar.Header, content io.Reader) error {
	full := path.Join(".", path.Clean("/"+h.Name))
	if len(full) >= unix.PathMax {
		return unix.ENAMETOOLONG
	}
	if err := x.enter(path.Dir(full)); err != nil {
		return err
	}
	name := path.Base(full)
	if name == "." {
		if h.Typeflag != tar.TypeDir {
			return nil
		}
		return x.attributes(name, h)
	}
	if x.layer && strings.HasPrefix(name, whiteout) {
		return x.whiteout(name)
	}
	if info, err := x.dir.Lstat(name); err == nil && (h.Typeflag != tar.TypeDir || !info.IsDir()) {
		if err := x.dir.RemoveAll(name); err != nil {
			return err
		}
	}
	switch h.Typeflag {
	case tar.TypeDir:
		if err := x.dir.Mkdir(name, 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
		h.Name = full
		x.dirs = append(x.dirs, h)
	case tar.TypeReg, tar.TypeGNUSparse:
		f, err := x.dir.OpenFile(name, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
		if err != nil {
			return err
		}
		_, err = io.CopyBuffer(struct{ io.Writer }{f}, content, x.buffer) // File.ReadFrom would allocate its own
		if err := errors.Join(err, f.Close()); err != nil {
			return err
		}
	case tar.TypeSymlink:
		if err := x.dir.Symlink(h.Linkname, name); err != nil {
			return err
		}
	case tar.TypeLink:
		return x.root.Link(strings.TrimPrefix(path.Clean("/"+h.Linkname), "/"), full)
	case tar.TypeChar, tar.TypeBlock, tar.TypeFifo:
		if err := x.node(name, h); err != nil {
			return err
		}
	default:
		return nil // what only describes others, such as global headers
	}
	return x.attributes(name, h)
}

// enter makes a directory the current one, and creates it if the archive has left it out.
func (x *extractor) enter(name string) (err error) {
	if name == x.dirName {
		return nil
	}
	x.leave()
	var missing []string
	for dir := name; dir != "."; dir = path.Dir(dir) {
		if _, err := x.root.Lstat(dir); !errors.Is(err, fs.ErrNotExist) {
			break
		}
		if err := x.space.charge(0); err != nil {
			return err
		}
		missing = append(missing, dir)
	}
	if err := x.root.MkdirAll(name, 0o755); err != nil {
		return err
	}
	for _, dir := range missing {
		if err := x.root.Chmod(dir, 0o755); err != nil { // the host's umask must not lock the guest's users out
			return err
		}
	}
	x.dirName = name
	x.dir, err = x.root.OpenRoot(name)
	return err
}

func (x *extractor) leave() {
	if x.dir != nil {
		_ = x.dir.Close()
	}
	x.dir, x.dirName = nil, ""
}

// whiteout hides what the layers below have, as overlayfs wants it.
func (x *extractor) whiteout(base string) error {
	if !x.owner {
		return nil // without root there is no overlay either
	}
	if base == opaque {
		f, err := x.dir.Open(".")
		if err != nil {
			return err
		}
		defer func() { _ = f.Close() }()
		return unix.Fsetxattr(int(f.Fd()), "trusted.overlay.opaque", []byte("y"), 0)
	}
	return x.mknod(strings.TrimPrefix(base, whiteout), unix.S_IFCHR, 0)
}

// node makes a device or pipe. Without root there are no devices, and containers have their own.
func (x *extractor) node(name string, h *tar.Header) error {
	mode := map[byte]uint32{tar.TypeChar: unix.S_IFCHR, tar.TypeBlock: unix.S_IFBLK, tar.TypeFifo: unix.S_IFIFO}[h.Typeflag]
	if mode != unix.S_IFIFO && !x.owner {
		return nil
	}
	return x.mknod(name, mode, int(unix.Mkdev(uint32(h.Devmajor), uint32(h.Devminor))))
}

func (x *extractor) mknod(name string, mode uint32, device int) error {
	dir, err := x.dir.Open(".")
	if err != nil {
		return err
	}
	defer func() { _ = dir.Close() }()
	return unix.Mknodat(int(dir.Fd()), name, mode|0o600, device)
}

// attributes gives a file its owner, mode, extended attributes and time.
func (x *extractor) attributes(name string, h *tar.Header) error {
	if x.owner {
		if err := x.dir.Lchown(name, h.Uid, h.Gid); err != nil {
			return err
		}
	}
	if h.Typeflag == tar.TypeSymlink {
		return nil
	}
	if _, err := x.dir.Lstat(name); errors.Is(err, fs.ErrNotExist) {
		return nil // a device that was left out
	}
	if err := x.dir.Chmod(name, h.FileInfo().Mode()); err != nil { // after the owner, whose change takes the set-user-id bit away
		return err
	}
	if err := x.xattrs(name, h); err != nil {
		return err
	}
	return x.dir.Chtimes(name, h.ModTime, h.ModTime)
}

// XattrPrefix begins the PAX records that hold extended attributes.
const XattrPrefix = "SCHILY.xattr."

// KeepsXattr reports whether images keep an extended attribute. The others are the host's, or would steer overlayfs.
func KeepsXattr(name string) bool {
	return name == "security.capability" || strings.HasPrefix(name, "system.posix_acl_") ||
		strings.HasPrefix(name, "user.")
}

func (x *extractor) xattrs(name string, h *tar.Header) error {
	if !x.owner || h.Typeflag != tar.TypeReg && h.Typeflag != tar.TypeDir {
		return nil
	}
	for key, value := range h.PAXRecords {
		attribute, ok := strings.CutPrefix(key, XattrPrefix)
		if !ok || !KeepsXattr(attribute) {
			continue
		}
		f, err := x.dir.Open(name)
		if err != nil {
			return err
		}
		err = errors.Join(unix.Fsetxattr(int(f.Fd()), attribute, []byte(value), 0), f.Close())
		if err != nil && (attribute == "security.capability" || !errors.Is(err, unix.ENOTSUP)) {
			return fmt.Errorf("set %s: %w", attribute, err)
		}
	}
	return nil
}

// finish gives the directories their times.
func (x *extractor) finish() error {
	for _, h := range x.dirs {
		if err := x.root.Chtimes(filepath.FromSlash(h.Name), h.ModTime, h.ModTime); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}
