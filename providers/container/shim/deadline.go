package shim

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/providers/container"
)

// deadlineCheck is the longest that a shim sleeps: a deadline may be moved closer, and timers stop during a suspend.
const deadlineCheck = time.Second

// sinceBoot reads the clock of deadlines, which all processes share and nobody can set.
func sinceBoot() time.Duration {
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_BOOTTIME, &now) // fails only for an unknown clock
	return time.Duration(now.Nano())
}

func bootTime() time.Time { return time.Now().Add(-sinceBoot()).Round(time.Second).UTC() }

func createDeadline(dir string, deadline time.Time) error {
	if deadline.IsZero() {
		return nil
	}
	return writeDeadline(dir, deadline, os.O_CREATE)
}

// writeDeadline overwrites the file in place, which works on a full disk.
func writeDeadline(dir string, deadline time.Time, flags int) error {
	f, err := os.OpenFile(path.Join(dir, "deadline"), os.O_WRONLY|flags, 0o600)
	if err != nil {
		return err
	}
	now := sinceBoot() // first: a pause between the two clocks makes the deadline earlier, never later
	return errors.Join(binary.Write(f, binary.BigEndian, int64(now+time.Until(deadline))), f.Close())
}

// timeLeft is false without a deadline. One that cannot be read has passed.
func timeLeft(dir string) (time.Duration, bool) {
	text, err := os.ReadFile(path.Join(dir, "deadline"))
	if err != nil || len(text) != 8 {
		return 0, !errors.Is(err, fs.ErrNotExist)
	}
	return time.Duration(binary.BigEndian.Uint64(text)) - sinceBoot(), true
}

// enforceDeadline kills the container when its deadline passes.
func enforceDeadline(dir string, pid int, expired *atomic.Bool) {
	left, ok := timeLeft(dir)
	if !ok {
		return
	}
	for left > 0 {
		time.Sleep(min(left, deadlineCheck))
		if left, _ = timeLeft(dir); left <= 0 {
			left, _ = timeLeft(dir) // the first read may have met a write
		}
	}
	expired.Store(true)
	if err := Signal(dir, pid, unix.SIGKILL); err != nil && !errors.Is(err, container.ErrNotRunning) {
		_ = unix.Kill(pid, unix.SIGKILL) // a disk that fails must not keep it alive
	}
}

// Renew moves the deadline of a container that was started with one.
func (s *Set) Renew(id string, deadline time.Time) error {
	if _, err := s.Want(id, container.Running); err != nil {
		return err
	}
	if deadline.IsZero() {
		return fmt.Errorf("container %s: a deadline cannot be removed", id)
	}
	err := writeDeadline(s.Dir(id), deadline, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("container %s was started without a deadline", id)
	}
	return err
}
