package image

import (
	"archive/tar"
	"context"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/providers/container/images"
)

// sink takes the entries of a root file system. Their names are clean and relative.
type sink func(h *tar.Header, content io.Reader) error

// PackTree writes a directory as an image, unchanged. It reads on the calling goroutine and follows no link.
func PackTree(ctx context.Context, w io.Writer, dir string) error {
	return writeTar(w, func(add sink) error { return walkTree(ctx, dir, add) })
}

// writeTar writes an image, and refuses one that no host would unpack.
func writeTar(w io.Writer, entries func(sink) error) error {
	return compress(w, func(w io.Writer) error {
		archive, buffer := tar.NewWriter(w), make([]byte, 128<<10)
		var files, size int64
		err := entries(func(h *tar.Header, content io.Reader) error {
			files, size = files+1, size+min(h.Size, images.MaxBytes+1)
			if files >= images.MaxFiles || size > images.MaxBytes {
				return fmt.Errorf("a root file system may have at most %d files and %d GiB", images.MaxFiles,
					images.MaxBytes>>30)
			}
			h.Format = tar.FormatPAX
			err := archive.WriteHeader(h)
			if err == nil && h.Typeflag == tar.TypeReg {
				_, err = io.CopyBuffer(archive, io.LimitReader(content, h.Size), buffer)
			}
			if err != nil {
				return fmt.Errorf("%s: %w", h.Name, err)
			}
			return nil
		})
		if err != nil {
			return err
		}
		return archive.Close()
	})
}

// walker reads one file system: directories that are mount points come out empty.
type walker struct {
	add    sink
	device uint64
	// linked has the first name of each file with several.
	linked map[[2]uint64]string
	// prefix is the directory that add puts the entries in, which the targets of hard links must include.
	prefix string
}

func walkTree(ctx context.Context, dir string, add sink) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }()
	w := walker{add: add, linked: map[[2]uint64]string{}}
	return w.entry(ctx, root, ".")
}

// entry adds what parent has under the last element of name.
func (w *walker) entry(ctx context.Context, parent *os.Root, name string) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if len(name) >= unix.PathMax {
		return fmt.Errorf("%.80s...: %w", name, unix.ENAMETOOLONG)
	}
	base := path.Base(name)
	info, err := parent.Lstat(base)
	if err != nil || info.Mode()&(fs.ModeSocket|fs.ModeDevice) != 0 {
		return err
	}
	st := info.Sys().(*syscall.Stat_t)
	if name == "." {
		w.device = uint64(st.Dev)
	}
	h := &tar.Header{
		Name: name, Mode: int64(st.Mode & 0o7777), Uid: int(st.Uid), Gid: int(st.Gid), ModTime: info.ModTime(),
	}
	switch inode := [2]uint64{uint64(st.Dev), st.Ino}; {
	case info.IsDir():
		h.Typeflag = tar.TypeDir
	case info.Mode()&fs.ModeSymlink != 0:
		h.Typeflag = tar.TypeSymlink
		if h.Linkname, err = parent.Readlink(base); err != nil {
			return err
		}
	case info.Mode()&fs.ModeNamedPipe != 0:
		h.Typeflag = tar.TypeFifo
	case st.Nlink > 1 && w.linked[inode] != "":
		h.Typeflag, h.Linkname = tar.TypeLink, w.linked[inode]
	default:
		h.Typeflag, h.Size = tar.TypeReg, info.Size()
		if st.Nlink > 1 {
			w.linked[inode] = path.Join(w.prefix, name)
		}
	}
	if h.Typeflag != tar.TypeReg && (h.Typeflag != tar.TypeDir || uint64(st.Dev) != w.device) {
		return w.add(h, nil)
	}
	return w.content(ctx, parent, h)
}

// content adds a file or a directory with what is in it.
func (w *walker) content(ctx context.Context, parent *os.Root, h *tar.Header) error {
	f, err := parent.Open(path.Base(h.Name))
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	if h.PAXRecords, err = xattrs(int(f.Fd())); err != nil {
		return fmt.Errorf("attributes of %s: %w", h.Name, err)
	}
	if err := w.add(h, images.Interruptible(ctx, f)); err != nil || h.Typeflag != tar.TypeDir {
		return err
	}
	names, err := f.Readdirnames(0)
	if err != nil {
		return err
	}
	dir, err := parent.OpenRoot(path.Base(h.Name))
	if err != nil {
		return err
	}
	defer func() { _ = dir.Close() }()
	slices.Sort(names)
	for _, name := range names {
		if err := w.entry(ctx, dir, path.Join(h.Name, name)); err != nil {
			return err
		}
	}
	return nil
}

func xattrs(fd int) (map[string]string, error) {
	if n, err := unix.Flistxattr(fd, nil); n == 0 || err == unix.ENOTSUP {
		return nil, nil
	}
	buffer := make([]byte, 64<<10) // the kernel's limit for the list, and for a value
	n, err := unix.Flistxattr(fd, buffer)
	if err != nil {
		return nil, err
	}
	out := map[string]string{}
	for name := range strings.SplitSeq(string(buffer[:n]), "\x00") {
		if images.KeepsXattr(name) {
			if n, err = unix.Fgetxattr(fd, name, buffer); err != nil {
				return nil, err
			}
			out[images.XattrPrefix+name] = string(buffer[:n])
		}
	}
	return out, nil
}

// noEOF makes a tar reader insist on the end marker: it would accept an archive that is cut between two entries.
type noEOF struct{ io.Reader }

func (r noEOF) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}

// walkTar reads an archive to the end of its stream. Hard links come last, when their targets exist.
func walkTar(r io.Reader, add sink) error {
	clean := func(name string) string { return path.Join(".", path.Clean("/"+name)) }
	var links []*tar.Header
	for archive := tar.NewReader(noEOF{r}); ; {
		h, err := archive.Next()
		if err == io.EOF {
			break
		} else if err != nil {
			return fmt.Errorf("read the archive: %w", err)
		}
		switch h.Name = clean(h.Name); h.Typeflag {
		case tar.TypeLink:
			h.Linkname, links = clean(h.Linkname), append(links, h)
		case tar.TypeGNUSparse:
			h.Typeflag = tar.TypeReg
			fallthrough
		case tar.TypeReg, tar.TypeDir, tar.TypeSymlink, tar.TypeFifo:
			if err := add(h, archive); err != nil {
				return err
			}
		}
	}
	for _, h := range links {
		if err := add(h, nil); err != nil {
			return err
		}
	}
	_, err := io.Copy(io.Discard, r)
	return err
}
