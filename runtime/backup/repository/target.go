package repository

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/mulgadc/spinifex/providers/objectstore"
	"github.com/mulgadc/spinifex/providers/objectstore/files"
)

// Folder is the name of the repository within a directory or a bucket's folder.
const Folder = "spinifex-repository"

// tempFolder has the files that a directory target is still writing.
const tempFolder = "tmp/"

// Target keeps the files of a repository. Its errors are those of package objectstore.
type Target interface {
	// Put writes a file atomically and durably.
	Put(ctx context.Context, name string, data []byte) error
	// Get reads a range of a file; length may be objectstore.ToEnd.
	Get(ctx context.Context, name string, offset, length int64) ([]byte, error)
	// List visits the files below a folder, whose name ends with a slash.
	List(ctx context.Context, folder string, visit func(objectstore.Info) error) error
	// Delete removes a file. A missing one is no error.
	Delete(ctx context.Context, name string) error
	// String returns the location as the operator named it.
	String() string
}

// InBucket returns the target in a folder of a bucket. The folder is empty or ends with a slash.
func InBucket(bucket objectstore.Store, folder, location string) Target {
	prefix := strings.TrimSuffix(folder, Folder+"/") + Folder + "/"
	return bucketTarget{bucket: bucket, prefix: prefix, location: location}
}

type bucketTarget struct {
	bucket   objectstore.Store
	prefix   string
	location string
}

func (t bucketTarget) String() string { return t.location }

func (t bucketTarget) Put(ctx context.Context, name string, data []byte) error {
	_, err := t.bucket.Put(ctx, t.prefix+name, bytes.NewReader(data), int64(len(data)))
	return err
}

func (t bucketTarget) Get(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	body, err := t.bucket.Get(ctx, t.prefix+name, offset, length)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	if length == objectstore.ToEnd {
		return io.ReadAll(body)
	}
	data := make([]byte, length)
	_, err = io.ReadFull(body, data)
	return data, err
}

func (t bucketTarget) List(ctx context.Context, folder string, visit func(objectstore.Info) error) error {
	return t.bucket.List(ctx, t.prefix+folder, func(info objectstore.Info) error {
		info.Key = strings.TrimPrefix(info.Key, t.prefix)
		return visit(info)
	})
}

func (t bucketTarget) Delete(ctx context.Context, name string) error {
	return t.bucket.Delete(ctx, t.prefix+name)
}

// InDirectory returns the target in a directory. Only Init creates the directory, and never its parent.
func InDirectory(dir string) Target {
	dir = filepath.Clean(dir)
	if filepath.Base(dir) == Folder {
		dir = filepath.Dir(dir)
	}
	return directory{root: filepath.Join(dir, Folder)}
}

type directory struct{ root string }

func (d directory) String() string { return filepath.Dir(d.root) }

func (d directory) Put(ctx context.Context, name string, data []byte) error {
	err := retryIO(ctx, func() error { return d.put(name, data) })
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		return fmt.Errorf("%w: %w", objectstore.ErrFull, err)
	}
	return err
}

func (d directory) put(name string, data []byte) error {
	// Other files must not re-create the repository: its file system may have been unmounted.
	if name == markerFile {
		if err := d.createRoot(); err != nil {
			return err
		}
	}
	if err := d.makeParents(name); err != nil {
		return err
	}
	path := filepath.Join(d.root, name)
	if len(data) == 0 {
		return os.WriteFile(path, nil, 0o600)
	}
	if err := d.makeParents(tempFolder); err != nil {
		return err
	}
	file, err := os.CreateTemp(filepath.Join(d.root, tempFolder), "")
	if err != nil {
		return err
	}
	_, err = file.Write(data)
	if err == nil {
		err = file.Sync()
	}
	if err = errors.Join(err, file.Close()); err == nil {
		err = os.Rename(file.Name(), path)
	}
	if err != nil {
		_ = os.Remove(file.Name()) // or else Prune does
		return err
	}
	return files.Sync(filepath.Dir(path))
}

func (d directory) createRoot() error {
	dir := filepath.Dir(d.root)
	err := makeDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("the directory %s does not exist: create or mount it first", filepath.Dir(dir))
	}
	if err != nil {
		return err
	}
	return makeDir(d.root)
}

func (d directory) makeParents(name string) error {
	for i, r := range name {
		if r != '/' {
			continue
		}
		if err := makeDir(filepath.Join(d.root, name[:i])); err != nil {
			return err
		}
	}
	return nil
}

func makeDir(dir string) error {
	err := os.Mkdir(dir, 0o700)
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return files.Sync(filepath.Dir(dir))
}

func (d directory) Get(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	var data []byte
	err := retryIO(ctx, func() (err error) {
		data, err = readRange(filepath.Join(d.root, name), offset, length)
		return err
	})
	switch {
	case isAbsent(err):
		err = fmt.Errorf("%w: %w", objectstore.ErrNotFound, err)
	case errors.Is(err, syscall.EIO):
		err = fmt.Errorf("%w: %w", objectstore.ErrCorrupt, err)
	}
	return data, err
}

func isAbsent(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
}

func readRange(path string, offset, length int64) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	if length, err = objectstore.Span(info.Size(), offset, length); err != nil {
		return nil, err
	}
	data := make([]byte, length)
	_, err = file.ReadAt(data, offset)
	return data, err
}

func (d directory) List(ctx context.Context, folder string, visit func(objectstore.Info) error) error {
	var entries []fs.DirEntry
	err := retryIO(ctx, func() (err error) {
		entries, err = os.ReadDir(filepath.Join(d.root, folder))
		return err
	})
	if isAbsent(err) {
		return nil
	}
	if err := errors.Join(err, context.Cause(ctx)); err != nil {
		return err
	}
	for _, entry := range entries {
		name := folder + entry.Name()
		var info fs.FileInfo
		err := retryIO(ctx, func() (err error) {
			info, err = entry.Info()
			return err
		})
		switch {
		case isAbsent(err):
			continue
		case err != nil:
		case info.IsDir():
			err = d.List(ctx, name+"/", visit)
		default:
			err = visit(objectstore.Info{Key: name, Size: info.Size(), Written: info.ModTime()})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (d directory) Delete(ctx context.Context, name string) error {
	path := filepath.Join(d.root, name)
	err := retryIO(ctx, func() error { return os.Remove(path) })
	if isAbsent(err) {
		return nil
	}
	if err != nil {
		return err
	}
	// A power cut must not bring back a manifest whose packs were deleted after it.
	return retryIO(ctx, func() error { return files.Sync(filepath.Dir(path)) })
}

// retryIO repeats an operation that fails in one of the ways in which a network file system reports a lost request.
func retryIO(ctx context.Context, operation func() error) error {
	const tries, firstPause = 7, 10 * time.Millisecond
	for try := 1; ctx.Err() == nil; try++ {
		err := operation()
		transient := errors.Is(err, syscall.EIO) || errors.Is(err, syscall.ESTALE) || errors.Is(err, syscall.ETIMEDOUT)
		if try == tries || !transient {
			return err
		}
		select {
		case <-ctx.Done():
		case <-time.After(firstPause << try):
		}
	}
	return context.Cause(ctx)
}
