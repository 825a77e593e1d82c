package shim

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"syscall"
	"time"

	"github.com/mulgadc/spinifex/providers/container"
)

// ReadJSON reads a file of a container's directory.
func ReadJSON(dir, name string, into any) error {
	text, err := os.ReadFile(path.Join(dir, name))
	if err != nil {
		return err
	}
	if err := json.Unmarshal(text, into); err != nil {
		return fmt.Errorf("%s: %w", path.Join(dir, name), err)
	}
	return nil
}

// WriteJSON replaces a file of a container's directory: whoever reads it sees the old or the new one, whole.
func WriteJSON(dir, name string, v any) error { return writeJSON(dir, name, v, true) }

// writeJSON without sync is for files that mean nothing after a restart of the host, which may leave them empty.
func writeJSON(dir, name string, v any, sync bool) error {
	text, err := json.Marshal(v)
	if err != nil {
		return err
	}
	target := path.Join(dir, name)
	f, err := os.OpenFile(target+".new", os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	if err == nil && sync {
		err = f.Sync()
	}
	if cerr := f.Close(); err == nil {
		err = cerr
	}
	if err == nil {
		err = os.Rename(target+".new", target)
	}
	return err
}

// exitPause is the time between two tries to write how a container has ended.
const exitPause = 200 * time.Millisecond

// reserveExit sets space aside for exit.json: on a full disk, containers must be able to end so that they can be
// deleted.
func reserveExit(dir string) error {
	return os.WriteFile(path.Join(dir, "exit.reserve"), bytes.Repeat([]byte(" "), 512), 0o600)
}

// writeExit tries until it succeeds or the directory is gone, because nobody else knows how the container has ended.
func writeExit(dir string, exit container.Exit) error {
	for {
		err := WriteJSON(dir, "exit.json", exit)
		if err == nil || errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if errors.Is(err, syscall.ENOSPC) && writeReserved(dir, exit) == nil {
			return nil
		}
		time.Sleep(exitPause)
	}
}

func writeReserved(dir string, exit container.Exit) error {
	f, err := os.OpenFile(path.Join(dir, "exit.reserve"), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	if err := errors.Join(json.NewEncoder(f).Encode(exit), f.Sync(), f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), path.Join(dir, "exit.json"))
}

// lockFile waits for the lock of a file in a container's directory. Release it with unlock.
func lockFile(dir, name string) (*os.File, error) {
	f, err := os.OpenFile(path.Join(dir, name), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := take(f); err != nil {
		_ = f.Close()
		return nil, fmt.Errorf("lock %s: %w", f.Name(), err)
	}
	return f, nil
}

// unlock releases a lock even if other processes have inherited the file.
func unlock(f *os.File) {
	_ = syscall.Flock(int(f.Fd()), syscall.LOCK_UN)
	_ = f.Close()
}
