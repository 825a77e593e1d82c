package image

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/providers/container/images"
	"github.com/mulgadc/spinifex/providers/machine"
)

// entrySuffix ends the name of each image's directory, so that no key is "..", or another key's partial directory.
const entrySuffix = ".image"

// pinFile exists in the directory of a pinned image.
const pinFile = "pinned"

// Cache keeps images unpacked in a directory. It is safe for concurrent use, also by several processes.
type Cache struct{ dir string }

// NewCache returns the Cache of a directory, which is made on first use.
func NewCache(dir string) *Cache { return &Cache{dir} }

func (c *Cache) path(key string) string { return filepath.Join(c.dir, url.PathEscape(key)+entrySuffix) }

// Get returns the image of a key, which must always mean the same content. If it is missing, one caller unpacks what
// open returns, reading it to its end. An image is there whole and synced, or not at all.
func (c *Cache) Get(
	ctx context.Context, key string, open func(context.Context) (io.ReadCloser, error),
) (machine.Image, error) {
	if err := os.MkdirAll(c.dir, 0o700); err != nil {
		return machine.Image{}, err
	}
	dir := c.path(key)
	err := images.Install(ctx, dir, func(dir string) error {
		stream, err := open(ctx)
		if err != nil {
			return err
		}
		defer func() { _ = stream.Close() }()
		return decompress(ctx, stream, func(content *bufio.Reader) error { return unpack(ctx, content, dir) })
	})
	if err != nil {
		return machine.Image{}, fmt.Errorf("unpack image %s: %w", key, err)
	}
	return imageIn(dir), nil
}

// Install is Get for a root file system that create puts at a path, on the cache's file system.
func (c *Cache) Install(ctx context.Context, key string, create func(root string) error) (machine.Image, error) {
	if err := os.MkdirAll(c.dir, 0o700); err != nil {
		return machine.Image{}, err
	}
	err := images.Install(ctx, c.path(key), func(dir string) error {
		if err := os.Chmod(dir, 0o700); err != nil { // images have set-user-id programs
			return err
		}
		return create(filepath.Join(dir, FormatRootFS))
	})
	if err != nil {
		return machine.Image{}, err
	}
	return imageIn(c.path(key)), nil
}

// Find returns the image of a key if it is in the cache.
func (c *Cache) Find(key string) (machine.Image, bool) {
	if _, err := os.Stat(c.path(key)); err != nil {
		return machine.Image{}, false
	}
	return imageIn(c.path(key)), true
}

func imageIn(dir string) machine.Image {
	if _, err := os.Stat(filepath.Join(dir, FormatDisk)); err == nil {
		return machine.Image{Disk: filepath.Join(dir, FormatDisk)}
	}
	return machine.Image{Root: filepath.Join(dir, FormatRootFS)}
}

func unpack(ctx context.Context, content *bufio.Reader, dir string) error {
	if err := os.Chmod(dir, 0o700); err != nil { // images have set-user-id programs
		return err
	}
	switch head, _ := content.Peek(sniffBytes); {
	case isTar(head):
		root := filepath.Join(dir, FormatRootFS)
		if err := os.Mkdir(root, 0o755); err != nil {
			return err
		}
		return images.ExtractTree(images.Interruptible(ctx, content), root)
	case diskFormat(head) == "raw":
		return writeSparse(filepath.Join(dir, FormatDisk), images.Interruptible(ctx, content))
	}
	return errors.New("it is neither a tar archive nor a raw disk")
}

// Pin marks an image of the cache as one to keep although no machine uses it.
func (c *Cache) Pin(key string) error {
	dir, err := os.Open(c.path(key))
	if err != nil {
		return err
	}
	defer func() { _ = dir.Close() }()
	return errors.Join(os.WriteFile(filepath.Join(c.path(key), pinFile), nil, 0o600), dir.Sync())
}

// Unpin undoes Pin. An image that is not pinned is no error.
func (c *Cache) Unpin(key string) error { return os.RemoveAll(filepath.Join(c.path(key), pinFile)) }

// Pinned reports whether an image is pinned.
func (c *Cache) Pinned(key string) bool { return exists(filepath.Join(c.path(key), pinFile)) }

// Keys returns the keys of all images in order, also of those that are half unpacked.
func (c *Cache) Keys() ([]string, error) {
	entries, err := os.ReadDir(c.dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var keys []string
	for _, e := range entries {
		name, ours := strings.CutSuffix(strings.TrimSuffix(e.Name(), images.PartialSuffix), entrySuffix)
		if key, err := url.PathUnescape(name); ours && err == nil {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys), nil
}

// Remove deletes an image that no machine uses. One that is gone is no error.
func (c *Cache) Remove(key string) error {
	if err := images.Uninstall(context.Background(), c.path(key)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
