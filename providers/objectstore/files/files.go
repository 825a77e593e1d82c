package files

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/providers/objectstore"
)

const (
	tmpDir     = ".tmp"
	bufferSize = 256 << 10
	// writeback is how much is written before the kernel is told to flush it. Gigabytes of dirty pages would make
	// the final sync stall every other sync on the disk, lease renewals included.
	writeback = 4 << 20
)

// Store is an objectstore.Store in a directory.
type Store struct {
	dir     string
	reserve func(diskSize int64) int64
	// reserveFor replaces reserve in Put. It may be nil.
	reserveFor func(key string, size, diskSize int64) int64
	buffers    sync.Pool
	durable    sync.Map // directories whose entries in their parents are synced
	journal    journal
	// repairReserve is the most that repairs and the journal's replay leave free.
	repairReserve func(diskSize int64) int64
	// deferred is empty unless the disk was full at Recover.
	deferred deferredReplay
	// unsynced is set by DeferSyncs.
	unsynced bool
}

// New returns the store in dir, which the first Put creates. reserve says how many bytes must stay free on a disk of
// a given size; nil reserves nothing.
func New(dir string, reserve func(diskSize int64) int64) *Store {
	if reserve == nil {
		reserve = func(int64) int64 { return 0 }
	}
	s := &Store{dir: filepath.Clean(dir), reserve: reserve, repairReserve: reserve}
	s.buffers.New = func() any { return new([bufferSize]byte) }
	s.initJournal()
	return s
}

// ReserveByBlob lets the reserve depend on a blob's key and size, which may be unknown. Call it before the first Put.
func (s *Store) ReserveByBlob(reserve func(key string, size, diskSize int64) int64) {
	s.reserveFor = reserve
}

// DeferSyncs makes Put return before a blob is durable, until SyncAll. A power cut before that can leave blobs with
// wrong content. Call it before the first Put.
func (s *Store) DeferSyncs() { s.unsynced = true }

// SyncAll makes all blobs durable.
func (s *Store) SyncAll() error {
	if err := s.makeDir(s.dir); err != nil {
		return err
	}
	dir, err := open(s.dir, unix.O_RDONLY)
	if err != nil {
		return err
	}
	return errors.Join(os.NewSyscallError("syncfs", unix.Syncfs(int(dir.Fd()))), dir.Close())
}

func (s *Store) path(key string) (string, error) {
	owner, name, _ := strings.Cut(key, "/")
	shard := fmt.Sprintf("%02x", byte(crc32.ChecksumIEEE([]byte(key))))
	return filepath.Join(s.dir, owner, shard, strings.ReplaceAll(name, "/", "+")), objectstore.CheckName(key)
}

// Put implements objectstore.Store.
func (s *Store) Put(ctx context.Context, key string, body io.Reader, size int64) (int64, error) {
	path, err := s.path(key)
	if err != nil {
		return 0, err
	}
	checked := objectstore.NewBody(ctx, body, size)
	if suitsJournal(key, size) {
		err = s.putSmall(ctx, key, path, checked, size)
	} else {
		err = s.put(ctx, key, path, checked, size)
	}
	if errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT) {
		err = fmt.Errorf("%w: %w", objectstore.ErrFull, err)
	}
	if err != nil {
		return 0, fmt.Errorf("put %s: %w", key, err)
	}
	s.deferred.forget(key)
	return checked.Len(), nil
}

func (s *Store) put(ctx context.Context, key, path string, body *objectstore.Body, size int64) error {
	reserve := s.reserveForPut(ctx, key, size)
	if err := s.checkSpace(max(size, 1), reserve); err != nil {
		return err
	}
	return s.replaceSynced(path, func(file *os.File) error { return s.write(file, body, reserve) })
}

// replaceSynced is replace that returns once the file survives a power cut.
func (s *Store) replaceSynced(path string, write func(*os.File) error) error {
	if s.unsynced {
		return s.replace(path, write)
	}
	err := s.replace(path, func(file *os.File) error {
		if err := write(file); err != nil {
			return err
		}
		return file.Sync()
	})
	if err != nil {
		return err
	}
	return Sync(filepath.Dir(path))
}

// replace creates or replaces a file. Readers never see a part of it.
func (s *Store) replace(path string, write func(*os.File) error) error {
	tmp := filepath.Join(s.dir, tmpDir)
	var file *os.File
	err := s.inDir(tmp, func() (err error) {
		file, err = open(filepath.Join(tmp, rand.Text()), unix.O_WRONLY|unix.O_CREAT|unix.O_EXCL)
		return err
	})
	if err != nil {
		return err
	}
	if err = errors.Join(write(file), file.Close()); err == nil {
		err = s.inDir(filepath.Dir(path), func() error { return os.Rename(file.Name(), path) })
	}
	if err != nil {
		return errors.Join(err, os.Remove(file.Name()))
	}
	return nil
}

// inDir runs an operation that needs a directory. It creates the directory first, and again if it has been removed.
func (s *Store) inDir(dir string, operation func() error) error {
	try := func() error {
		if err := s.makeDir(dir); err != nil {
			return err
		}
		return operation()
	}
	err := try()
	if errors.Is(err, fs.ErrNotExist) {
		s.durable.Clear()
		err = try()
	}
	return err
}

// open is os.OpenFile without the five system calls with which that tries to add a regular file to the poller.
func open(path string, flags int) (*os.File, error) {
	for {
		fd, err := unix.Open(path, flags|unix.O_CLOEXEC, 0o600)
		if err == nil {
			return os.NewFile(uintptr(fd), path), nil
		}
		if !errors.Is(err, unix.EINTR) {
			return nil, &fs.PathError{Op: "open", Path: path, Err: err}
		}
	}
}

func (s *Store) write(file *os.File, body *objectstore.Body, reserve func(int64) int64) error {
	buffer := s.buffers.Get().(*[bufferSize]byte)
	defer s.buffers.Put(buffer)
	for {
		n, last, err := body.Fill(buffer[:])
		if err == nil && body.Len() > bufferSize { // other writers use the disk too
			err = s.checkSpace(int64(n), reserve)
		}
		if err == nil {
			_, err = file.Write(buffer[:n])
		}
		if err != nil {
			return err
		}
		if last {
			return nil
		}
		if body.Len()%writeback == 0 { // a hint: Sync reports what fails
			_ = unix.SyncFileRange(int(file.Fd()), body.Len()-writeback, writeback, unix.SYNC_FILE_RANGE_WRITE)
		}
	}
}

// makeDir creates a directory of the store so that it survives a power cut.
func (s *Store) makeDir(dir string) error {
	if _, ok := s.durable.Load(dir); ok {
		return nil
	}
	parent := filepath.Dir(dir)
	if _, err := os.Stat(parent); dir != s.dir && strings.HasPrefix(dir, s.dir) || errors.Is(err, fs.ErrNotExist) {
		if err := s.makeDir(parent); err != nil {
			return err
		}
	}
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	if !s.unsynced {
		if err := Sync(parent); err != nil {
			return err
		}
	}
	s.durable.Store(dir, true)
	return nil
}

// Sync flushes a file or directory to disk, whoever wrote it.
func Sync(path string) error {
	file, err := open(path, unix.O_RDONLY)
	if err != nil {
		return err
	}
	return errors.Join(file.Sync(), file.Close())
}

// Space returns the size of the disk and how many more bytes blobs may take of it.
func (s *Store) Space() (size, free int64, err error) { return s.space(s.reserve) }

// SpaceFor is Space for blobs with the same reserve as the given one.
func (s *Store) SpaceFor(key string, blobSize int64) (size, free int64, err error) {
	return s.space(s.reserveOf(key, blobSize))
}

func (s *Store) reserveOf(key string, size int64) func(diskSize int64) int64 {
	if s.reserveFor == nil {
		return s.reserve
	}
	return func(diskSize int64) int64 { return s.reserveFor(key, size, diskSize) }
}

func (s *Store) space(reserve func(int64) int64) (size, free int64, err error) {
	var stat unix.Statfs_t
	if err := s.inDir(s.dir, func() error { return unix.Statfs(s.dir, &stat) }); err != nil {
		return 0, 0, fmt.Errorf("statfs %s: %w", s.dir, err)
	}
	free = int64(stat.Bavail) * int64(stat.Bsize)
	size = int64(stat.Blocks-stat.Bfree)*int64(stat.Bsize) + free
	return size, max(0, free-reserve(size)), nil
}

// CheckSpace returns objectstore.ErrFull unless need more bytes fit.
func (s *Store) CheckSpace(need int64) error { return s.checkSpace(need, s.reserve) }

func (s *Store) checkSpace(need int64, reserve func(int64) int64) error {
	_, free, err := s.space(reserve)
	if err == nil && need > free {
		err = fmt.Errorf("%w: %d bytes needed, %d free above the reserve", objectstore.ErrFull, need, free)
	}
	return err
}

// ReadsSurviveDelete reports that a reader keeps working when its blob is deleted, as an open file does.
func (s *Store) ReadsSurviveDelete() bool { return true }

// Get implements objectstore.Store.
func (s *Store) Get(_ context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	path, err := s.path(key)
	if err != nil {
		return nil, err
	}
	if blob, ok := s.deferred.get(key); ok {
		length, err = objectstore.Span(int64(len(blob.data)), offset, length)
		if err != nil {
			return nil, readError(key, err)
		}
		return io.NopCloser(io.NewSectionReader(bytes.NewReader(blob.data), offset, length)), nil
	}
	file, err := open(path, unix.O_RDONLY)
	if err != nil {
		return nil, readError(key, err)
	}
	info, err := file.Stat()
	if err == nil {
		length, err = objectstore.Span(info.Size(), offset, length)
	}
	if err == nil && offset > 0 {
		_, err = file.Seek(offset, io.SeekStart)
	}
	if err != nil {
		return nil, errors.Join(readError(key, err), file.Close())
	}
	return &section{io.LimitedReader{R: file, N: length}, file}, nil
}

// section is a range of an open file.
type section struct {
	rest io.LimitedReader
	io.Closer
}

func (s *section) Read(p []byte) (int, error) {
	n, err := s.rest.Read(p)
	if err == io.EOF && s.rest.N > 0 {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}

// WriteTo lets io.Copy use sendfile.
func (s *section) WriteTo(w io.Writer) (int64, error) {
	n, err := io.Copy(w, &s.rest)
	if err == nil && s.rest.N > 0 {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}

func readError(key string, err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		err = objectstore.ErrNotFound
	}
	return fmt.Errorf("read %s: %w", key, err)
}

// Stat implements objectstore.Store.
func (s *Store) Stat(_ context.Context, key string) (objectstore.Info, error) {
	path, err := s.path(key)
	if err != nil {
		return objectstore.Info{}, err
	}
	if blob, ok := s.deferred.get(key); ok {
		return objectstore.Info{Key: key, Size: int64(len(blob.data)), Written: blob.written}, nil
	}
	info, err := os.Stat(path)
	if err != nil {
		return objectstore.Info{}, readError(key, err)
	}
	return objectstore.Info{Key: key, Size: info.Size(), Written: info.ModTime()}, nil
}

// Locate implements objectstore.Engine.
func (s *Store) Locate(ctx context.Context, name string, skip []string) (objectstore.Replica, error) {
	return objectstore.LocateOnly(ctx, s, s.dir, name, skip)
}

// Delete implements objectstore.Store. It does not sync: the sweep removes a blob that a power cut brings back.
func (s *Store) Delete(_ context.Context, key string) error {
	path, err := s.path(key)
	if err != nil {
		return err
	}
	s.deferred.forget(key)
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("delete %s: %w", key, err)
	}
	return nil
}

// List implements objectstore.Store. It ignores files that Put cannot have written.
func (s *Store) List(ctx context.Context, prefix string, visit func(objectstore.Info) error) error {
	visitKey := func(key string) error {
		info, err := s.Stat(ctx, key)
		if errors.Is(err, objectstore.ErrNotFound) {
			return nil
		}
		if err != nil {
			return err
		}
		return visit(info)
	}
	deferred := s.deferred.names(prefix)
	for key := range deferred {
		if err := visitKey(key); err != nil {
			return err
		}
	}
	return fs.WalkDir(os.DirFS(s.dir), ".", func(path string, entry fs.DirEntry, err error) error {
		if path == "." && (err == nil || errors.Is(err, fs.ErrNotExist)) {
			return nil
		}
		if err := errors.Join(err, context.Cause(ctx)); err != nil {
			return fmt.Errorf("list %s: %w", s.dir, err)
		}
		owner, _, _ := strings.Cut(path, "/")
		owner += "/"
		if entry.IsDir() {
			matches := strings.HasPrefix(owner, prefix) || strings.HasPrefix(prefix, owner)
			if !matches || objectstore.CheckKey(owner+"name") != nil {
				return fs.SkipDir
			}
			return nil
		}
		key := owner + strings.ReplaceAll(entry.Name(), "+", "/")
		if want, err := s.path(key); err != nil || want != filepath.Join(s.dir, path) ||
			!strings.HasPrefix(key, prefix) || deferred[key] {
			return nil
		}
		return visitKey(key)
	})
}
