package luks

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/providers/volume/storagedaemon"
)

// Engine is a way to open encrypted files.
type Engine string

// The engines.
const (
	DMCrypt       Engine = "dm-crypt"
	StorageDaemon Engine = storagedaemon.Program
)

const (
	// runDir has a directory for each Mapper, with one for each open disk. It is not in the data directory, where
	// backup programs would read the plaintext.
	runDir = "/run/spinifex-volumes"
	// diskName is the plaintext in a disk's directory, and fileLink a link to the encrypted file.
	diskName = storagedaemon.DiskName
	fileLink = storagedaemon.BackingName

	// engineTimeout bounds starting, resizing and stopping.
	engineTimeout = time.Minute
)

// ErrBusy is a disk that cannot be closed because it is still in use.
var ErrBusy = storagedaemon.ErrBusy

// mapping is one disk under one engine.
type mapping interface {
	// isOpen reports whether the disk can be read and written.
	isOpen() bool
	open(ctx context.Context, file string, passphrase []byte) error
	// grow extends the plaintext to size, which the file has room for.
	grow(ctx context.Context, size int64) error
	// close also cleans up after an interrupted open or a dead process.
	close(ctx context.Context) error
}

// Mapper opens and closes encrypted files. Calls for different names may run concurrently.
type Mapper struct {
	dir    string
	engine func() (Engine, error)
}

// NewMapper returns the Mapper of an owner, such as a data directory. It finds the disks that an earlier process opened
// for the same owner. New disks use the given engine, or the best one that works if that is "". It does no I/O.
func NewMapper(owner string, engine Engine) *Mapper {
	sum := sha256.Sum256([]byte(owner))
	m := &Mapper{dir: fmt.Sprintf("%s/%x", runDir, sum[:8])}
	m.engine = sync.OnceValues(func() (Engine, error) { return m.detect(engine) })
	return m
}

// Dir returns the directory that has one for each open disk. CloseAll also stops storage daemons that others start
// there.
func (m *Mapper) Dir() string { return m.dir }

// Engine returns the engine for new disks, or what the host lacks. The first call probes the host.
func (m *Mapper) Engine() (Engine, error) { return m.engine() }

func (m *Mapper) detect(wanted Engine) (Engine, error) {
	if os.Geteuid() != 0 {
		return "", errors.New("encrypted volumes need root")
	}
	ctx, cancel := context.WithTimeout(context.Background(), engineTimeout)
	defer cancel()
	switch wanted {
	case DMCrypt:
		return wanted, m.checkDMCrypt(ctx)
	case StorageDaemon:
		return wanted, storagedaemon.Check(ctx)
	}
	kernelErr := m.checkDMCrypt(ctx)
	if kernelErr == nil {
		return DMCrypt, nil
	}
	if err := storagedaemon.Check(ctx); err != nil {
		return "", fmt.Errorf("%w, and %w", kernelErr, err)
	}
	return StorageDaemon, nil
}

// existing returns the mapping of a name under the engine that opened it, or nil.
func (m *Mapper) existing(name string) mapping {
	dir := filepath.Join(m.dir, name)
	if _, err := os.Lstat(dir); err != nil {
		return nil
	}
	if _, err := os.Readlink(filepath.Join(dir, diskName)); err == nil {
		return cryptDevice{dir: dir}
	}
	return newExport(dir)
}

// Open returns the path of a file's plaintext. If the disk is open already, it only grows to the size of the file, and
// passphrase is not called.
func (m *Mapper) Open(ctx context.Context, name, file string, passphrase func() ([]byte, error)) (string, error) {
	dir := filepath.Join(m.dir, name)
	disk := filepath.Join(dir, diskName)
	if current := m.existing(name); current != nil && current.isOpen() {
		return disk, growToFile(ctx, current, disk, file)
	}
	engine, err := m.Engine()
	if err != nil {
		return "", fmt.Errorf("this node cannot open encrypted volumes: %w", err)
	}
	secret, err := passphrase()
	if err != nil {
		return "", err
	}
	if file, err = filepath.Abs(file); err != nil {
		return "", err
	}
	if err := m.Close(ctx, name); err != nil {
		return "", err
	}
	if err := discardUnfinished(file); err != nil {
		return "", err
	}
	if err := errors.Join(os.MkdirAll(dir, 0o700), os.Symlink(file, filepath.Join(dir, fileLink))); err != nil {
		return "", err
	}
	var next mapping = newExport(dir)
	if engine == DMCrypt {
		next = cryptDevice{dir: dir}
	}
	// Not cancelled, so that an error means that the disk is closed.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), engineTimeout)
	defer cancel()
	if err := next.open(ctx, file, secret); err != nil {
		return "", errors.Join(err, m.Close(context.WithoutCancel(ctx), name))
	}
	return disk, nil
}

func growToFile(ctx context.Context, current mapping, disk, file string) error {
	has, err := sizeOf(disk)
	if err != nil {
		return err
	}
	room, err := sizeOf(file)
	if err != nil || room-HeaderSize <= has {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, engineTimeout)
	defer cancel()
	return current.grow(ctx, room-HeaderSize)
}

func sizeOf(path string) (int64, error) {
	f, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	return f.Seek(0, io.SeekEnd)
}

// Broken reports whether a disk was opened and no longer works, because its process has died. Its user gets I/O errors
// until the disk is opened again.
func (m *Mapper) Broken(name string) bool {
	current := m.existing(name)
	return current != nil && !current.isOpen()
}

// Close removes the plaintext of a disk, and its key from memory. A disk that is not open is no error.
func (m *Mapper) Close(ctx context.Context, name string) error {
	current := m.existing(name)
	if current == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, engineTimeout)
	defer cancel()
	if err := current.close(ctx); err != nil {
		return err
	}
	dir := filepath.Join(m.dir, name)
	if err := discardUnfinished(filepath.Join(dir, fileLink)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return os.RemoveAll(dir)
}

// CloseAll closes every disk of the owner. No other call may run meanwhile.
func (m *Mapper) CloseAll(ctx context.Context) error {
	entries, err := os.ReadDir(m.dir)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) { // only root opens disks
		return nil
	}
	for _, entry := range entries {
		err = errors.Join(err, m.Close(ctx, entry.Name()))
	}
	if err != nil {
		return err
	}
	return os.Remove(m.dir)
}

// findProgram also searches the directories that an unprivileged user's PATH lacks.
func findProgram(name, debianPackage string) (string, error) {
	for _, candidate := range []string{name, "/usr/sbin/" + name, "/sbin/" + name} {
		if path, err := exec.LookPath(candidate); err == nil {
			return path, nil
		}
	}
	return "", fmt.Errorf("%s is not installed (apt-get install %s)", name, debianPackage)
}
