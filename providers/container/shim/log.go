package shim

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"time"

	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/providers/container"
)

const (
	// defaultLogBytes is the size after which a log begins anew.
	defaultLogBytes = 10 << 20
	// maxLine is the longest piece of a line that stands in the log as one.
	maxLine = 16 << 10
)

// logger copies what a container writes from its pipes to its log. It keeps nothing back: a shim that is killed has lost no
// more than what it was just writing.
type logger struct {
	dir  string
	most int64
	file *os.File
	size int64
	// cipher is nil for a log that is not encrypted.
	cipher *container.LogCipher
	// pipes are standard output, standard error and the console or -1; end is readable once the container has ended.
	pipes [3]int
	end   [2]int
	lost  int64 // bytes that could not be written, as on a full disk
}

// openLog opens the log of a directory, and its pipes, which it makes if there are none.
func openLog(dir string, most int64, console *os.File) (*logger, error) {
	if most <= 0 {
		most = defaultLogBytes
	}
	cipher, err := container.LoadLogCipher(dir)
	if err != nil {
		return nil, err
	}
	l := &logger{dir: dir, most: most, cipher: cipher}
	if err := l.openPipes(); err != nil {
		return nil, err
	}
	if err := l.openConsole(console); err != nil {
		return nil, fmt.Errorf("open the console: %w", err)
	}
	if err := unix.Pipe2(l.end[:], unix.O_CLOEXEC); err != nil {
		return nil, err
	}
	_ = dropTornLine(path.Join(dir, "log")) // a failure garbles one line, and must not stop the container
	return l, l.open()
}

// dropTornLine removes what a power cut has left of a log's last line. The next line would otherwise continue it.
func dropTornLine(filename string) error {
	file, err := os.OpenFile(filename, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()
	size, err := file.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}
	buffer := make([]byte, 4<<10)
	end := size
	for end > 0 {
		part := buffer[:min(end, int64(len(buffer)))]
		end -= int64(len(part))
		if _, err := file.ReadAt(part, end); err != nil {
			return err
		}
		if last := bytes.LastIndexByte(part, '\n'); last >= 0 {
			end += int64(last) + 1
			break
		}
	}
	if end == size {
		return nil
	}
	return file.Truncate(end)
}

func (l *logger) openPipes() (err error) {
	for i, name := range []string{"stdout", "stderr"} {
		filename := path.Join(l.dir, name)
		if err := unix.Mkfifo(filename, 0o600); err != nil && !errors.Is(err, unix.EEXIST) {
			return fmt.Errorf("create the pipe %s: %w", filename, err)
		}
		if l.pipes[i], err = unix.Open(filename, unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0); err != nil {
			return fmt.Errorf("open the pipe %s: %w", filename, err)
		}
	}
	return nil
}

func (l *logger) openConsole(master *os.File) (err error) {
	if l.pipes[2] = -1; master == nil {
		return nil
	}
	if l.pipes[2], err = unix.FcntlInt(master.Fd(), unix.F_DUPFD_CLOEXEC, 0); err != nil {
		return err
	}
	// The other end stays open for good: without one, reading the master fails.
	const flags = unix.O_RDWR | unix.O_NOCTTY | unix.O_CLOEXEC
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(l.pipes[2]), unix.TIOCGPTPEER, flags); errno != 0 {
		return errno
	}
	return unix.SetNonblock(l.pipes[2], true)
}

func (l *logger) open() error {
	file, err := os.OpenFile(path.Join(l.dir, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	info, err := file.Stat()
	if err != nil {
		return err
	}
	l.file, l.size = file, info.Size()
	return nil
}

// finish says that the container has ended: copy returns once the pipes are empty.
func (l *logger) finish() { _ = unix.Close(l.end[1]) }

// copy copies until the container has ended and everything is written.
func (l *logger) copy() error {
	var failed error
	buffer := make([]byte, maxLine)
	ended := false
	for {
		fds := make([]unix.PollFd, 0, 4)
		for _, fd := range l.pipes {
			fds = append(fds, unix.PollFd{Fd: int32(fd), Events: unix.POLLIN})
		}
		wait := 0
		if !ended {
			fds, wait = append(fds, unix.PollFd{Fd: int32(l.end[0]), Events: unix.POLLIN}), -1
		}
		n, err := unix.Poll(fds, wait)
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if err != nil {
			return err
		}
		if n == 0 {
			return failed
		}
		for i, stream := range []string{"stdout", "stderr", "stdout"} {
			if fds[i].Revents == 0 {
				continue
			}
			n, err := unix.Read(l.pipes[i], buffer)
			if err != nil && !errors.Is(err, unix.EAGAIN) && !errors.Is(err, unix.EINTR) {
				return err
			}
			if err := l.write(stream, buffer[:max(n, 0)]); err != nil {
				failed = err
			}
		}
		ended = ended || fds[3].Revents != 0
	}
}

// write adds what a stream has brought, a line each. The last one, without its end, is marked as a piece. What cannot be
// written is counted: the container must not wait for a disk that is full.
func (l *logger) write(stream string, text []byte) error {
	if len(text) == 0 {
		return nil
	}
	now := time.Now().UTC().Format(time.RFC3339Nano)
	var out bytes.Buffer
	if l.lost > 0 {
		fmt.Fprintf(&out, "%s stderr F (%d bytes of output could not be written to the log)\n", now, l.lost)
	}
	for line := range bytes.Lines(text) {
		line, whole := bytes.CutSuffix(line, []byte("\n"))
		tag := "P"
		if whole {
			tag = "F"
		}
		if l.cipher != nil {
			tag += container.EncryptedTag
			line = l.cipher.Encrypt(line)
		}
		fmt.Fprintf(&out, "%s %s %s %s\n", now, stream, tag, line)
	}
	n, err := l.file.Write(out.Bytes())
	if err != nil {
		_ = l.file.Truncate(l.size) // no half line
		l.lost += int64(len(text))
		return err
	}
	l.lost = 0
	if l.size += int64(n); l.size < l.most {
		return nil
	}
	return l.rotate()
}

// rotate starts a new file. If that cannot be created, as on a full disk, the old one stays in use, and the next write
// tries again.
func (l *logger) rotate() error {
	filename := path.Join(l.dir, "log")
	if err := os.Rename(filename, filename+".1"); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	old := l.file
	if err := l.open(); err != nil {
		return err
	}
	return old.Close()
}
