package repository

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/mulgadc/spinifex/providers/objectstore"
)

const (
	lockRefresh = time.Minute
	// A holder stops lockValid after its last refresh, and others ignore its lock after lockStale.
	lockValid = 5 * time.Minute
	lockStale = 10 * time.Minute

	releaseTimeout = 10 * time.Second
)

// lockKind begins the name of a lock file: KIND-HOST-PID-RANDOM.
type lockKind string

const (
	shared    lockKind = "shared"
	exclusive lockKind = "exclusive"
)

var errLockLost = errors.New("the lock on the repository expired, because the target was unreachable " +
	"or this process was suspended: run the command again")

// lock keeps Prune, which holds it exclusively, from deleting what other operations rely on.
type lock struct {
	repo *Repository
	name string
	stop context.CancelFunc
	done sync.WaitGroup

	mu        sync.Mutex
	refreshed time.Time
}

// lock waits until no conflicting lock exists. It writes its file before it lists the others, so of two conflicting
// processes at least one sees the other.
func (r *Repository) lock(ctx context.Context, kind lockKind) (*lock, error) {
	l := &lock{repo: r, name: fmt.Sprintf("%s%s-%s-%d-%s", locksFolder, kind, r.hostID(), os.Getpid(), randomName())}
	for attempt := 0; ; attempt++ {
		l.refreshed = time.Now()
		if err := r.put(ctx, l.name, nil); err != nil {
			return nil, err
		}
		conflict, err := l.findConflict(ctx, kind)
		if err == nil && conflict == "" {
			break
		}
		l.remove(ctx)
		if err != nil {
			return nil, err
		}
		if attempt == 0 {
			r.notify("waiting for another command that uses %s; if it was killed, its lock %s expires within %v",
				r, conflict, lockStale)
		}
		select {
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-time.After(100*time.Millisecond<<min(attempt, 5) + rand.N(100*time.Millisecond)):
		}
	}
	ctx, l.stop = context.WithCancel(ctx)
	l.done.Go(func() { l.keepFresh(ctx) })
	return l, nil
}

// lockForReading is lock for a target that may be read-only. Without the lock, a concurrent Prune can make the reader
// fail, but not read wrong data.
func (r *Repository) lockForReading(ctx context.Context) (release func()) {
	l, err := r.lock(ctx, shared)
	if err != nil {
		return func() {}
	}
	return func() { l.release(ctx) }
}

// findConflict returns the name of a lock that excludes this one. It compares only times of the target's own clock.
func (l *lock) findConflict(ctx context.Context, kind lockKind) (string, error) {
	locks, err := l.repo.list(ctx, locksFolder)
	if err != nil {
		return "", err
	}
	own := slices.IndexFunc(locks, func(info objectstore.Info) bool { return info.Key == l.name })
	if own < 0 {
		return "", fmt.Errorf("%s does not list a file that was just written, so it cannot be locked", l.repo)
	}
	for i, other := range locks {
		switch {
		case i == own:
		case locks[own].Written.Sub(other.Written) > lockStale, l.repo.holderExited(other.Key):
			_ = l.repo.target.Delete(ctx, other.Key) // it stays stale if this fails
		case kind == exclusive, strings.HasPrefix(other.Key, locksFolder+string(exclusive)):
			return other.Key, nil
		}
	}
	return "", nil
}

// hostID identifies the set of processes whose IDs this process can check.
func (r *Repository) hostID() string {
	boot, bootErr := os.ReadFile("/proc/sys/kernel/random/boot_id")
	namespace, err := os.Readlink("/proc/self/ns/pid")
	if bootErr != nil || err != nil {
		return randomName()
	}
	return fmt.Sprintf("%x", r.chunkID(append(boot, namespace...)))
}

// holderExited reports whether a lock belongs to a process of this host that no longer runs.
func (r *Repository) holderExited(name string) bool {
	fields := strings.Split(name, "-")
	if len(fields) != 4 || fields[1] != r.hostID() {
		return false
	}
	pid, err := strconv.Atoi(fields[2])
	return err == nil && pid > 0 && errors.Is(syscall.Kill(pid, 0), syscall.ESRCH)
}

func (l *lock) keepFresh(ctx context.Context) {
	ticker := time.NewTicker(lockRefresh)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		began := time.Now()
		if l.check() != nil {
			return
		}
		if l.repo.put(ctx, l.name, nil) == nil && l.check() == nil {
			l.mu.Lock()
			l.refreshed = began
			l.mu.Unlock()
		}
	}
}

// check fails once others may have taken the lock for stale. The wall clock covers a suspended machine.
func (l *lock) check() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.refreshed) > lockValid || time.Since(l.refreshed.Round(0)) > lockValid {
		return errLockLost
	}
	return nil
}

func (l *lock) expiry() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.refreshed.Add(lockValid)
}

func (l *lock) release(ctx context.Context) {
	l.stop()
	l.done.Wait()
	l.remove(ctx)
}

func (l *lock) remove(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
	defer cancel()
	_ = l.repo.target.Delete(ctx, l.name) // or else it expires
}
