package image

import (
	"archive/tar"
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path"

	"github.com/mulgadc/spinifex/providers/container/images"
)

// A bundle is a tar archive compressed with zstd, so the usual tools can list it. It ends with a frame that zstd skips:
// bundleMark and the SHA-256 digest of everything before that frame.
const (
	bundleMark    = "\x5e\x2a\x4d\x18" + "\x30\x00\x00\x00" + "spinifex-bundle1" // magic number, length, name
	bundleEndSize = int64(len(bundleMark) + sha256.Size)
)

// BundlePart is a directory of a bundle.
type BundlePart struct {
	// Name is its path in the bundle, Dir its path on this host.
	Name, Dir string
	// Files are the names in Dir to include. Without any, the whole tree is included.
	Files []string
}

// WriteBundle writes directories to one stream. Files that several of them share as hard links are stored once.
func WriteBundle(ctx context.Context, w io.Writer, parts []BundlePart, o Options) error {
	digest := sha256.New()
	m := &meter{o: o, at: Progress{Step: "writing the file"}}
	linked := map[[2]uint64]string{}
	err := writeTar(io.MultiWriter(w, digest), func(add sink) error {
		for _, part := range parts {
			tree := walker{linked: linked, prefix: part.Name, add: func(h *tar.Header, content io.Reader) error {
				moved := *h
				moved.Name = path.Join(part.Name, h.Name)
				m.r = content
				return add(&moved, m)
			}}
			if err := part.walk(ctx, &tree); err != nil {
				return fmt.Errorf("%s: %w", part.Dir, err)
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	_, err = w.Write(digest.Sum([]byte(bundleMark)))
	return err
}

func (p BundlePart) walk(ctx context.Context, tree *walker) error {
	root, err := os.OpenRoot(p.Dir)
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }()
	if len(p.Files) == 0 {
		return tree.entry(ctx, root, ".")
	}
	for _, name := range p.Files {
		if err := tree.entry(ctx, root, name); err != nil {
			return err
		}
	}
	return nil
}

// ExtractBundle verifies a bundle's digest and only then unpacks it into a new directory, which exists whole and
// synced, or not at all.
func ExtractBundle(ctx context.Context, file *os.File, dir string, o Options) error {
	size, err := verifyBundle(ctx, file, o)
	if err != nil {
		return err
	}
	return images.Install(ctx, dir, func(dir string) error {
		stream := o.metered(ctx, io.NewSectionReader(file, 0, size), "unpacking the file", size)
		return decompress(ctx, stream, func(content *bufio.Reader) error { return images.ExtractTree(content, dir) })
	})
}

// verifyBundle returns the size of a bundle without its last frame.
func verifyBundle(ctx context.Context, file *os.File, o Options) (int64, error) {
	info, err := file.Stat()
	if err != nil {
		return 0, err
	}
	if !info.Mode().IsRegular() {
		return 0, errors.New("expected a regular file")
	}
	size := info.Size() - bundleEndSize
	end := make([]byte, bundleEndSize)
	if size > 0 {
		if _, err := file.ReadAt(end, size); err != nil {
			return 0, err
		}
	}
	want, marked := bytes.CutPrefix(end, []byte(bundleMark))
	if !marked {
		return 0, errors.New("the file is incomplete, or is not a bundle of prepared images")
	}
	digest := sha256.New()
	content := o.metered(ctx, io.NewSectionReader(file, 0, size), "verifying the file", size)
	if _, err := io.Copy(digest, content); err != nil {
		return 0, err
	}
	if !bytes.Equal(digest.Sum(nil), want) {
		return 0, errors.New("the file is damaged: its content does not match its SHA-256 digest; copy it again")
	}
	return size, nil
}
