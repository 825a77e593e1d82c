package volumes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/domains/machines/volumekeys"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	// recheck is how often a waiting Acquire looks although no record has changed: claims are not watched.
	recheck = 5 * time.Second
	// recordWait is how long Acquire waits for the record of a volume, which its owner may write after the machine's.
	recordWait = 2 * time.Minute
	// undoTimeout bounds giving back the claim of a failed Acquire.
	undoTimeout = 5 * time.Second
	// holderGrace is how long a cancelled Acquire waits for its write of the holder.
	holderGrace = 5 * time.Second
)

// errWait means that a volume is not free yet, or not here yet.
var errWait = errors.New("the volume is not available yet")

// acquisition is one call of Acquire.
type acquisition struct {
	*Manager
	account, name, machine string
	began                  time.Time
	// asked is set once the volume's node has been asked to give it up.
	asked bool
}

// Acquire gives a machine a volume of its account, and returns the path of the file, or of its plaintext if it is
// encrypted. It waits while another machine holds the volume or another node has it, for at most patience unless that
// is 0. For a volume that the machine holds, it only grows the file.
func (m *Manager) Acquire(ctx context.Context, account, name, machine string, patience time.Duration) (string, error) {
	m.clean()
	a := &acquisition{Manager: m, account: account, name: name, machine: machine, began: time.Now()}
	for {
		changed := m.nextChange()
		path, err := a.try(ctx)
		if err == nil {
			return path, nil
		}
		if !errors.Is(err, errWait) && !errors.Is(err, kvstore.ErrConflict) || patience > 0 && time.Since(a.began) >= patience {
			return "", fmt.Errorf("volume %s: %w", name, err)
		}
		select {
		case <-ctx.Done():
			return "", fmt.Errorf("volume %s: %w: %w", name, err, context.Cause(ctx))
		case <-changed:
		case <-time.After(recheck):
		}
	}
}

func (a *acquisition) try(ctx context.Context) (string, error) {
	done, err := a.turns.Take(ctx, a.name)
	if err != nil {
		return "", err
	}
	defer done()
	state, err := a.read(ctx)
	if err != nil {
		return "", err
	}
	v := records.Find[machinesapi.Volume](state, a.name)
	switch {
	case v == nil && time.Since(a.began) < recordWait:
		return "", errWait
	case v == nil || v.Account != a.account || v.Deleted && v.Holder != a.machine:
		return "", errors.New("it does not exist")
	case v.Lost:
		return "", errors.New(machinesapi.LostFault)
	case v.Convert && v.Holder == "":
		return "", fmt.Errorf("%w: it is being moved between local and replicated storage", errWait)
	case v.Replicated:
		return a.tryReplicated(ctx, state, v)
	case v.Holder != "" && v.Holder != a.machine:
		return "", fmt.Errorf("%w: in use by %s", errWait, v.Holder)
	case v.Node != "" && v.Node != a.opts.Node:
		return "", a.askFor(ctx, v)
	}
	claim, token, err := a.claim(ctx)
	if err != nil {
		return "", err
	}
	if err = a.hold(ctx, state, v); err != nil && v.Holder == "" {
		undo, cancel := context.WithTimeout(context.WithoutCancel(ctx), undoTimeout)
		defer cancel()
		_ = claim.Unlock(undo, token) // one that stays is taken over
	}
	if err != nil || v.Key.IsZero() {
		return a.files.Path(fileName(v)), err
	}
	// The record names the holder by now, so Release closes the disk even after a crash.
	return a.openEncrypted(ctx, a.disk(), a.files.Path(fileName(v)))
}

func (a *acquisition) disk() volumekeys.Disk {
	return volumekeys.Disk{Machine: a.machine, Volume: a.name}
}

// askFor asks the node of a volume to give it up.
func (a *acquisition) askFor(ctx context.Context, seen *machinesapi.Volume) error {
	if !seen.Moving {
		if a.asked && seen.Fault != "" {
			return errors.New(seen.Fault)
		}
		err := a.editVolume(ctx, a.name, func(v *machinesapi.Volume) { v.Moving = v.Moving || v.Node == seen.Node })
		if err != nil {
			return err
		}
	}
	a.asked = true
	return fmt.Errorf("%w: it is on another node", errWait)
}

func (m *Manager) holder(machine string) string { return m.opts.Node + "/" + machine }

// claim takes the claim of a volume whose record names no other holder. A claim that an interrupted Acquire has left is
// taken over once its machine no longer wants the volume; if that Acquire is still going on, only one of the two can
// write the record.
func (a *acquisition) claim(ctx context.Context) (*kvsync.Claim, kvsync.Token, error) {
	claim := a.opts.Claim(machinesapi.VolumeClaims+a.name, a.holder(a.machine))
	token, err := claim.TryLock(ctx)
	if held, ok := errors.AsType[*kvsync.HeldError](err); ok && !a.wantedBy(held.Current.Holder) {
		token, err = claim.TakeOver(ctx, held.Current)
	}
	if _, ok := errors.AsType[*kvsync.HeldError](err); ok {
		err = fmt.Errorf("%w: %w", errWait, err)
	}
	return claim, token, err
}

// wantedBy reports whether the holder of a claim is another machine that should run with the volume.
func (a *acquisition) wantedBy(holder string) bool {
	return records.First(a.opts.Records.Snapshot(machinesapi.Cloud), func(r *machinesapi.Record) bool {
		return r.Spec.Name != a.machine && r.Node+"/"+r.Spec.Name == holder && r.Retired.IsZero() && !r.Spec.Stopped &&
			slices.ContainsFunc(r.Spec.Volumes, func(m machinesapi.VolumeMount) bool { return m.Name == a.name })
	}) != nil
}

// hold prepares the file of a claimed volume and makes the machine its holder.
func (a *acquisition) hold(ctx context.Context, state *records.Snapshot, seen *machinesapi.Volume) error {
	if err := a.captureIdle(ctx, state, seen); err != nil {
		return err
	}
	if err := a.provide(ctx, seen); err != nil {
		return a.noteFault(ctx, a.name, err)
	}
	ctx, cancel := withHolderGrace(ctx)
	defer cancel()
	err := a.change(ctx, func(tx *records.Tx) error {
		v := records.Edit[machinesapi.Volume](tx, machinesapi.StorageScope, a.name)
		if v == nil || v.Node != seen.Node || v.Moves != seen.Moves || v.Holder != seen.Holder || v.Replicated {
			return errWait
		}
		v.Node, v.Holder, v.FileSize = a.opts.Node, a.machine, seen.Size
		v.Source, v.Moving, v.Fault, v.Driver = "", false, "", cmp.Or(a.rootDriver(), v.Driver)
		tx.Put(v)
		return nil
	})
	if err == nil {
		_, err = a.read(ctx) // so that Held has it
	}
	if err != nil {
		return err
	}
	return a.forgetUnrecorded(unrecordedFile(fileName(seen)))
}

// withHolderGrace lets the write of a volume's holder finish after ctx ends. If it were abandoned and then took effect,
// Held could miss it, and the volume would never be released.
func withHolderGrace(ctx context.Context) (context.Context, context.CancelFunc) {
	extended, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(holderGrace, cancel) })
	return extended, func() {
		stop()
		cancel()
	}
}

// rootDriver is the machine's driver if the volume is its root disk.
func (a *acquisition) rootDriver() string {
	isRoot := func(m machinesapi.VolumeMount) bool { return m.Root && m.Name == a.name }
	r := records.Find[machinesapi.Record](a.opts.Records.Snapshot(machinesapi.Cloud), a.machine)
	if r == nil || !slices.ContainsFunc(r.Spec.Volumes, isRoot) {
		return ""
	}
	return r.Driver
}

// provide makes sure that a volume has a file of its size here. A lost file is never replaced by an empty one.
func (a *acquisition) provide(ctx context.Context, v *machinesapi.Volume) error {
	err := a.files.Grow(fileName(v), fileSize(v))
	if v.Node != "" || !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if v.Source != "" {
		if err := a.restores.Acquire(ctx, 1); err != nil {
			return err
		}
		defer a.restores.Release(1)
	}
	draft, err := a.files.Create(fileName(v), fileSize(v))
	if err != nil {
		return err
	}
	defer draft.Close()
	if v.Key.IsZero() {
		err = draft.Restore(ctx, a.opts.Blobs, v.Source)
	} else {
		err = draft.RestoreEncrypted(ctx, a.opts.Blobs, v.Source, a.passphrase(ctx, a.disk()))
	}
	if err != nil {
		return err
	}
	if err := a.markUnrecorded(fileName(v)); err != nil {
		return err
	}
	return draft.Commit()
}

// Release takes a volume from a machine whose guest can no longer write to it. One that the machine does not hold is no
// error.
func (m *Manager) Release(ctx context.Context, _, name, machine string) error {
	if at := (attachment{volume: name, machine: machine}); m.isReplicated(at) {
		if err := m.releaseReplicated(ctx, at); err != nil {
			return fmt.Errorf("release volume %s: %w", name, err)
		}
		return nil
	}
	if err := m.closeEncrypted(ctx, name, machine); err != nil {
		return fmt.Errorf("release volume %s: %w", name, err)
	}
	// The claim goes first: Held lists the volume until all is done.
	claim := m.opts.Claim(machinesapi.VolumeClaims+name, m.holder(machine))
	token, held, err := claim.Holder(ctx)
	if err == nil && held && token.Holder == m.holder(machine) {
		err = claim.Unlock(ctx, token)
	}
	if err == nil {
		err = m.editVolume(ctx, name, func(v *machinesapi.Volume) {
			if m.hasFile(v) && v.Holder == machine {
				v.Holder = ""
			}
		})
	}
	if err != nil {
		return fmt.Errorf("release volume %s: %w", name, err)
	}
	return nil
}

// Held returns the names of the volumes that a machine holds on this node. It may include some that were just released,
// and includes replicated ones that were taken from the machine but are still attached.
func (m *Manager) Held(machine string) (names []string) {
	for v := range records.Each[machinesapi.Volume](m.opts.Records.Snapshot(machinesapi.StorageScope)) {
		if v.Node == m.opts.Node && v.Holder == machine {
			names = append(names, v.Name)
		}
	}
	for at := range m.attachments.all() {
		if at.machine == machine {
			names = append(names, at.volume)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// LocalFile returns the file that a volume has if it is stored on this node.
func (m *Manager) LocalFile(name string) string {
	v := records.Find[machinesapi.Volume](m.opts.Records.Snapshot(machinesapi.StorageScope), name)
	if v == nil {
		return ""
	}
	return m.files.Path(fileName(v))
}

// ScratchFile returns the file of a machine's encrypted scratch disk, which may not exist.
func (m *Manager) ScratchFile(machine string) string { return m.scratch.Path(machine) }

// ClaimsOf returns Options.Claim for the group with the prefix machinesapi.VolumeClaims.
func ClaimsOf(group *kvsync.ClaimGroup) func(key, holder string) *kvsync.Claim {
	return func(key, holder string) *kvsync.Claim {
		return group.For(strings.TrimPrefix(key, machinesapi.VolumeClaims), holder)
	}
}
