package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/mulgadc/spinifex/domains/machines/lifecycle"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/domains/machines/volumekeys"
	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/providers/machine"
	"github.com/mulgadc/spinifex/providers/volume/luks"
)

const (
	// diskCheckInterval is how often the encrypted and replicated disks of a running machine are checked.
	diskCheckInterval = 3 * time.Second
	// scratchDisk stands for a machine's scratch disk among the names of volumes.
	scratchDisk = ""
)

// volumesDir returns the directory of the node's volumes.
func volumesDir(cfg *config.Config) string { return filepath.Join(cfg.Node.DataDir, Dir, "volumes") }

// newMapper returns the Mapper of the node's encrypted disks, which is the same for every spelling of its directory.
func newMapper(cfg *config.Config) *luks.Mapper {
	dir := cfg.Node.DataDir
	if absolute, err := filepath.Abs(dir); err == nil {
		dir = absolute
	}
	if resolved, err := filepath.EvalSymlinks(dir); err == nil {
		dir = resolved
	}
	return luks.NewMapper(dir, "")
}

// offerEncryption adds to the offer whether the host can open encrypted disks.
func (h *Host) offerEncryption(log *slog.Logger) {
	if len(h.Offer.Drivers) == 0 {
		return
	}
	engine, err := h.Mapper.Engine()
	if err != nil {
		h.Offer.EncryptionFault = err.Error()
		log.Info("this node cannot open encrypted volumes", "error", err)
		return
	}
	h.Offer.Encryption = string(engine)
}

// diskReason returns the reason for a start that failed to get a disk.
func diskReason(err error) machinesapi.Reason {
	if errors.Is(err, volumekeys.ErrRefused) {
		return machinesapi.ReasonKey
	}
	return machinesapi.ReasonVolume
}

// hasEncryptedScratch reports whether the agent, and not the driver, keeps the machine's root disk.
func hasEncryptedScratch(spec *machinesapi.Spec) bool {
	return !spec.ScratchKey.IsZero() && rootVolume(spec) == ""
}

func rootVolume(spec *machinesapi.Spec) string {
	for _, mount := range spec.Volumes {
		if mount.Root {
			return mount.Name
		}
	}
	return ""
}

// restartIfDiskBroken stops a machine that has lost an encrypted or replicated disk, and reports whether it did. The
// guest's open files cannot be repaired. The life cycle treats the stop as a reboot, which opens the disk again.
func (w *worker) restartIfDiskBroken(ctx context.Context, r *machinesapi.Record, seen machine.Status) (bool, error) {
	disks := w.agent.opts.Volumes
	var broken string
	grace := w.grace(r, lifecycle.Shutdown)
	for _, v := range seen.Volumes {
		if disks.Broken(w.name, v.ID) {
			broken = v.ID
		}
	}
	if disks.Broken(w.name, rootVolume(&r.Spec)) {
		broken = "root"
		grace = 0 // no guest shuts down without its root disk
	}
	if broken == "" {
		return false, nil
	}
	w.log.Warn("a disk's process has died or was blocklisted; restarting the machine", "disk", broken)
	if _, err := w.driver.Stop(ctx, w.name, grace); err != nil {
		return true, fmt.Errorf("stop the machine: %w", err)
	}
	w.agent.metrics.restarts.Add(ctx, 1)
	return true, nil
}

// deleteMachine removes a machine from its driver. The scratch disk goes first, so that a crash does not leak it.
func (w *worker) deleteMachine(ctx context.Context, driver machine.Driver) error {
	if err := w.agent.opts.Volumes.CloseScratch(ctx, w.name, true); err != nil {
		return err
	}
	return driver.Delete(ctx, w.name)
}
