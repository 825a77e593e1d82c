package agent

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/providers/machine"
	"github.com/mulgadc/spinifex/providers/volume/rbd"
)

const (
	plugTimeout = 30 * time.Second
	// nestedPatience is how long a machine that runs containers waits for one volume before it turns to the next. Each is
	// one container's, and may be on a lost node.
	nestedPatience = 5 * time.Second
)

var errPlug = errors.New("network interface unavailable")

// supervise keeps the devices and the health of a running machine up to date.
func (w *worker) supervise(ctx, intent context.Context, r *machinesapi.Record,
	seen machine.Status) (time.Duration, error) {
	if w.hasStorageDaemons(r, seen) {
		if restarting, err := w.restartIfDiskBroken(intent, r, seen); restarting {
			return atOnce, err
		}
	}
	err := errors.Join(w.syncPorts(ctx, r, seen), w.syncVolumes(ctx, intent, r, seen))
	w.report.Status.Message = ""
	if err != nil && intent.Err() == nil {
		w.report.Status.Message = err.Error()
	}
	wait := w.checkHealth(intent, r.Spec.Probe, seen.Token)
	if w.hasStorageDaemons(r, seen) && (wait == 0 || wait > diskCheckInterval) {
		wait = diskCheckInterval
	}
	if checker, ok := w.driver.(machine.DiskChecker); ok {
		restarting, checkErr := w.checkFileSystems(intent, checker, r)
		if restarting {
			return atOnce, checkErr
		}
		err = errors.Join(err, checkErr)
		if wait == 0 || wait > fileSystemCheckInterval {
			wait = fileSystemCheckInterval
		}
	}
	return wait, errors.Join(err, w.publish(ctx))
}

func interfaces(ports []machinesapi.Port) (nics []machine.Interface) {
	for _, p := range ports {
		nics = append(nics, machine.Interface{ID: p.Interface, Name: p.Device})
	}
	return nics
}

func (w *worker) plug(ctx context.Context, namespace string, nic machine.Interface) error {
	ctx, cancel := context.WithTimeout(ctx, plugTimeout)
	defer cancel()
	if err := w.agent.opts.Plug(ctx, nic.ID, namespace, nic.Name); err != nil {
		return fmt.Errorf("%w: %w", errPlug, err)
	}
	return nil
}

func (w *worker) syncPorts(ctx context.Context, r *machinesapi.Record, seen machine.Status) error {
	var attached []string
	var errs []error
	want := interfaces(r.Spec.Ports)
	for _, nic := range seen.Interfaces {
		if slices.Contains(want, nic) {
			continue
		}
		if err := w.driver.DetachInterface(ctx, w.name, nic.ID); err != nil {
			attached, errs = append(attached, nic.ID), append(errs, err)
		}
	}
	for _, nic := range want {
		if !slices.Contains(seen.Interfaces, nic) {
			if err := w.driver.AttachInterface(ctx, w.name, nic, w.plug); err != nil {
				errs = append(errs, err)
				continue
			}
		}
		attached = append(attached, nic.ID)
	}
	w.report.Status.Ports = attached
	return errors.Join(errs...)
}

func (w *worker) syncVolumes(ctx, intent context.Context, r *machinesapi.Record, seen machine.Status) error {
	var attached, wanted []string
	var errs []error
	for _, v := range seen.Volumes {
		same := func(m machinesapi.VolumeMount) bool { return m.Name == v.ID && m.Device == v.Device }
		if slices.ContainsFunc(r.Spec.Volumes, same) {
			attached = append(attached, v.ID)
		} else if err := w.driver.DetachVolume(ctx, w.name, v.ID, slices.Contains(r.Spec.ForceDetach, v.ID)); err != nil {
			attached, errs = append(attached, v.ID), append(errs, err)
			delete(w.sizes, v.ID) // it may be half detached, so attach it anew if it is wanted again
		}
	}
	for _, mount := range r.Spec.Volumes {
		wanted = append(wanted, mount.Name)
		if mount.Root {
			attached = append(attached, mount.Name)
		}
	}
	keep := slices.Concat(wanted, attached)
	errs = append(errs, w.releaseVolumes(intent, keep))
	w.agent.opts.Volumes.ForgetPassphrases(w.name, append(keep, scratchDisk))
	for _, mount := range r.Spec.Volumes {
		if slices.Contains(attached, mount.Name) && w.sizes[mount.Name] == mount.Size {
			continue
		}
		err := w.attachVolume(ctx, intent, r, mount, slices.Contains(attached, mount.Name))
		growsAtNextBoot := errors.Is(err, machine.ErrUnsupported) && slices.Contains(attached, mount.Name)
		if err != nil && !growsAtNextBoot {
			w.agent.opts.Recheck(volumeWork()...)
			errs = append(errs, err)
			continue
		}
		attached, w.sizes[mount.Name] = append(attached, mount.Name), mount.Size
	}
	slices.Sort(attached)
	w.report.Status.Volumes = slices.Compact(attached)
	return errors.Join(errs...)
}

// volumeWork returns the kinds of work that an attachment may depend on.
func volumeWork() []machinesapi.Work {
	return []machinesapi.Work{machinesapi.WorkVolumes, machinesapi.WorkEncrypted, machinesapi.WorkReplicated}
}

// attachVolume adds a volume to the running machine, or gives the guest its new size.
func (w *worker) attachVolume(ctx, intent context.Context, r *machinesapi.Record, mount machinesapi.VolumeMount,
	inUse bool) error {
	// The volume may be on a lost node. Waiting for it must not keep a crashed machine from restarting.
	running, cancel := context.WithCancel(intent)
	defer cancel()
	driver := w.driver
	w.waiters.Go(func() {
		if _, err := driver.Wait(running, w.name); err == nil {
			cancel()
		}
	})
	var patience time.Duration
	if r.Spec.Nested {
		patience = nestedPatience
	}
	acquire := w.acquireVolume
	if inUse {
		acquire = w.openVolume
	}
	volume, err := acquire(running, mount, patience)
	if err != nil {
		return err
	}
	return driver.AttachVolume(ctx, w.name, volume)
}

// acquireVolume returns a volume that the guest does not have yet. A broken attachment of it is replaced.
func (w *worker) acquireVolume(ctx context.Context, mount machinesapi.VolumeMount,
	patience time.Duration) (machine.Volume, error) {
	if disks := w.agent.opts.Volumes; disks.Broken(w.name, mount.Name) {
		if err := disks.Release(ctx, w.report.Account, mount.Name, w.name); err != nil {
			return machine.Volume{}, fmt.Errorf("%w for a broken attachment to close: %w", errWait, err)
		}
	}
	return w.openVolume(ctx, mount, patience)
}

func (w *worker) openVolume(ctx context.Context, mount machinesapi.VolumeMount,
	patience time.Duration) (machine.Volume, error) {
	path, err := w.agent.opts.Volumes.Acquire(ctx, w.report.Account, mount.Name, w.name, patience)
	if errors.Is(err, rbd.ErrUnavailable) || errors.Is(err, rbd.ErrFull) {
		err = fmt.Errorf("%w: %w", errWait, err)
	}
	return machine.Volume{ID: mount.Name, Path: path, Device: mount.Device, MountPoint: mount.MountPoint}, err
}

// releaseVolumes releases all that the machine holds, except those to keep.
func (w *worker) releaseVolumes(ctx context.Context, keep []string) error {
	var errs []error
	for _, name := range w.agent.opts.Volumes.Held(w.name) {
		if !slices.Contains(keep, name) {
			delete(w.sizes, name)
			errs = append(errs, w.agent.opts.Volumes.Release(ctx, w.report.Account, name, w.name))
		}
	}
	return errors.Join(errs...)
}

// releaseUnseenVolumes releases the volumes whose holder was written without a response, and which the cached records
// may lack. It follows releaseVolumes, which closes disks even if the store is unavailable.
func (w *worker) releaseUnseenVolumes(ctx context.Context) error {
	read, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	if _, err := w.agent.opts.Records.Read(read, machinesapi.StorageScope); err != nil {
		return err
	}
	return w.releaseVolumes(ctx, nil)
}
