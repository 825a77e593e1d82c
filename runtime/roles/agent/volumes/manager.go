package volumes

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/domains/machines/volumekeys"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/providers/objectstore"
	"github.com/mulgadc/spinifex/providers/volume"
	"github.com/mulgadc/spinifex/providers/volume/luks"
)

const (
	// maxTransfers is how many uploads run at once on a node, and how many restores.
	maxTransfers = 2
	// The wait before a failed task is tried again doubles from minRetry to maxRetry.
	minRetry, maxRetry = time.Second, 30 * time.Second
)

// Options make a Manager. All are required.
type Options struct {
	Node string
	// Dir is a directory of the manager's own. It is created with the first volume.
	Dir string
	// Records is the copy of machinesapi.Bucket; whoever runs it calls Manager.Changed.
	Records *records.Records
	Claim   func(key, holder string) *kvsync.Claim
	Blobs   objectstore.Store
	// Pause calls do while a machine writes nothing.
	Pause func(ctx context.Context, machine string, do func() error) error
	// Mapper opens encrypted disks, with passphrases from Passphrase.
	Mapper     *luks.Mapper
	Passphrase func(context.Context, volumekeys.Disk) ([]byte, error)
	// Pool has the images of replicated volumes.
	Pool Pool
	Log  *slog.Logger
}

// Manager keeps the volumes of one node. It is safe for concurrent use.
type Manager struct {
	opts Options
	// captures are the copies of volumes that wait for their upload, by the name of the snapshot.
	files, captures *volume.Store
	scratch         *volume.Store
	attachments     *attachments
	// turns serializes the work on each volume.
	turns             *kvstore.Turns
	uploads, restores *semaphore.Weighted
	// clean removes the drafts of an earlier process, before this one makes any.
	clean func()

	mu          sync.Mutex
	changed     chan struct{}                // protected by mu; closed and replaced by Changed
	passphrases map[volumekeys.Disk][]byte   // protected by mu
	unrecorded  map[unrecordedDisk]time.Time // protected by mu; when tracking began
}

// New makes a Manager. It does no I/O.
func New(opts Options) *Manager {
	m := &Manager{
		opts: opts, files: volume.NewStore(opts.Dir), captures: volume.NewStore(filepath.Join(opts.Dir, "snapshots")),
		scratch: volume.NewStore(filepath.Join(opts.Dir, scratchDir)), passphrases: map[volumekeys.Disk][]byte{},
		turns: kvstore.NewTurns(), changed: make(chan struct{}), unrecorded: map[unrecordedDisk]time.Time{},
		uploads: semaphore.NewWeighted(maxTransfers), restores: semaphore.NewWeighted(maxTransfers),
		attachments: newAttachments(filepath.Join(opts.Dir, attachmentsDir), opts.Log),
	}
	m.clean = sync.OnceFunc(func() {
		if err := errors.Join(m.files.Clean(), m.captures.Clean(), m.scratch.Clean(), m.loadUnrecorded()); err != nil {
			opts.Log.Warn("cannot remove unfinished volume files", "error", err)
		}
	})
	return m
}

// Changed tells the manager that the records have changed. It does not block.
func (m *Manager) Changed() {
	m.mu.Lock()
	defer m.mu.Unlock()
	close(m.changed)
	m.changed = make(chan struct{})
}

// nextChange is closed by the next change. Call it before reading the records.
func (m *Manager) nextChange() <-chan struct{} {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.changed
}

// task is work on one volume, snapshot or machine.
type task struct{ kind, name string }

// Run takes snapshots, and grows, moves and deletes volumes, until ctx ends. Each task has its own goroutine, so that a
// long upload delays nothing else.
func (m *Manager) Run(ctx context.Context) error {
	m.clean()
	var wg sync.WaitGroup
	defer wg.Wait()
	running, done := map[task]bool{}, make(chan task)
	for {
		changed := m.nextChange()
		for t, work := range m.tasks() {
			if running[t] {
				continue
			}
			running[t] = true
			wg.Go(func() {
				m.retry(ctx, t, work)
				select {
				case done <- t:
				case <-ctx.Done():
				}
			})
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-changed:
		case <-m.nextOfferCheck():
		case t := <-done:
			delete(running, t)
		}
	}
}

// tasks finds the work that this process's copy of the records suggests. Each task reads them anew before it acts.
func (m *Manager) tasks() map[task]func(context.Context, string) error {
	tasks := map[task]func(context.Context, string) error{}
	state := m.opts.Records.Snapshot(machinesapi.StorageScope)
	for v := range records.Each[machinesapi.Volume](state) {
		if !m.hasFile(v) {
			continue
		}
		if v.FileSize < v.Size || v.Holder == "" && (v.Deleted || v.Moving || v.Convert) {
			tasks[task{"maintain", v.Name}] = m.maintain
		}
	}
	for _, c := range m.dueCaptures(state) {
		switch {
		case c.volume.Holder != "":
			tasks[task{"capture", c.volume.Holder}] = m.captureMachine
		case !c.volume.Replicated:
			tasks[task{"maintain", c.volume.Name}] = m.maintain
		}
	}
	m.addReplicatedTasks(tasks, state)
	m.addUnrecordedTasks(tasks, state)
	for s := range records.Each[machinesapi.Snapshot](state) {
		if s.Node == m.opts.Node && s.Ended.IsZero() {
			tasks[task{"upload", s.Name}] = m.uploadSnapshot
		}
	}
	return tasks
}

func (m *Manager) retry(ctx context.Context, t task, work func(context.Context, string) error) {
	for wait := minRetry; ; wait = min(2*wait, maxRetry) {
		err := work(ctx, t.name)
		if err == nil || ctx.Err() != nil {
			return
		}
		m.opts.Log.Warn("volume task failed", "task", t.kind, "name", t.name, "retry_in", wait, "error", err)
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait):
		}
	}
}

// read returns all records of storage, with every acknowledged change.
func (m *Manager) read(ctx context.Context) (*records.Snapshot, error) {
	state, err := m.opts.Records.Read(ctx, machinesapi.StorageScope)
	if err != nil {
		return nil, err
	}
	return state, state.Fault()
}

func (m *Manager) change(ctx context.Context, decide func(*records.Tx) error) error {
	_, err := records.Change(ctx, m.opts.Records,
		func(tx *records.Tx) (struct{}, error) { return struct{}{}, decide(tx) }, machinesapi.StorageScope)
	return err
}

// editVolume changes a volume's record, if there is one.
func (m *Manager) editVolume(ctx context.Context, name string, edit func(*machinesapi.Volume)) error {
	return m.change(ctx, func(tx *records.Tx) error {
		if v := records.Edit[machinesapi.Volume](tx, machinesapi.StorageScope, name); v != nil {
			before := *v
			if edit(v); *v != before {
				tx.Put(v)
			}
		}
		return nil
	})
}

// hasFile reports whether a volume is a file on this node.
func (m *Manager) hasFile(v *machinesapi.Volume) bool { return !v.Replicated && v.Node == m.opts.Node }

func fileName(v *machinesapi.Volume) string { return fmt.Sprint(v.Name, ".", v.Moves) }
