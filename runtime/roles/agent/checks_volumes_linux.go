package agent

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/mulgadc/spinifex/domains/ceph/cephapi"
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/providers/machine/loopfs"
	"github.com/mulgadc/spinifex/providers/volume"
	"github.com/mulgadc/spinifex/providers/volume/luks"
	"github.com/mulgadc/spinifex/providers/volume/rbd"
	"github.com/mulgadc/spinifex/providers/volume/storagedaemon"
	"github.com/mulgadc/spinifex/runtime/roles/agent/checks"
)

const (
	checkDiskSize = 16 << 20
	// The names of the checks' disks among the Mapper's. No real disk's name begins with a dot.
	encryptedCheckDisk  = ".check-encrypted"
	replicatedCheckDisk = ".check-replicated"
)

func volumeProbe() checks.Probe {
	return checks.Probe{
		Work:     machinesapi.WorkVolumes,
		Programs: []string{"mkfs.ext4"},
		Remedy: "give the node loop devices (modprobe loop) and a working mkfs.ext4 " +
			"(apt-get install --reinstall e2fsprogs)",
		Try: func(ctx context.Context, dir string) error {
			file, err := createCheckDisk(dir, nil)
			if err != nil {
				return err
			}
			return mountAndWrite(ctx, file)
		},
	}
}

func (h Host) encryptedProbe() checks.Probe {
	return checks.Probe{
		Work:     machinesapi.WorkEncrypted,
		NotSetUp: h.Offer.EncryptionFault,
		Programs: []string{"cryptsetup", storagedaemon.Program, "mkfs.ext4"},
		Remedy: "repair " + h.Offer.Encryption +
			" on the node (apt-get install --reinstall cryptsetup-bin qemu-utils), " +
			"and look for denials in its kernel log (journalctl -k)",
		Try: func(ctx context.Context, dir string) error {
			passphrase := []byte(rand.Text())
			header, _, err := luks.NewHeader(passphrase)
			if err != nil {
				return checks.Inconclusive(err)
			}
			file, err := createCheckDisk(dir, header)
			if err != nil {
				return err
			}
			disk, err := h.Mapper.Open(ctx, encryptedCheckDisk, file, func() ([]byte, error) { return passphrase, nil })
			if err != nil {
				return err
			}
			if slices.Index(h.Offer.Drivers, "container") != 0 { // virtual machines get the disk as it is
				return writeAndSync(disk)
			}
			return mountAndWrite(ctx, disk)
		},
		Clean: func(ctx context.Context, _ string) error { return h.Mapper.Close(ctx, encryptedCheckDisk) },
	}
}

// replicatedProbe has no result until Ceph is enabled. Trouble with the pool itself never breaks a node.
func replicatedProbe(host domainapi.Host, pool *rbd.Pool, mapper *luks.Mapper) checks.Probe {
	// The name is the same in every attempt, so that none leaks an image. It lacks the prefix of the cloud's volumes.
	image := cephapi.CheckImagePrefix + host.Config.Node.Name + "." + filepath.Base(mapper.Dir())
	return checks.Probe{
		Work:     machinesapi.WorkReplicated,
		Programs: []string{"rbd", "ceph", storagedaemon.Program},
		Remedy: "install Ceph's client on the node (apt-get install ceph-common qemu-utils qemu-block-extra), " +
			"and let it reach the monitors and OSDs",
		Before: func(ctx context.Context) error { return checkPool(ctx, host) },
		Try:    func(ctx context.Context, _ string) error { return attachAndWrite(ctx, pool, image) },
		Clean: func(ctx context.Context, _ string) error {
			if err := pool.Detach(ctx, replicatedCheckDisk); err != nil {
				return err
			}
			return pool.Remove(ctx, image)
		},
	}
}

// checkPool returns nil if an attachment is worth trying.
func checkPool(ctx context.Context, host domainapi.Host) error {
	reading, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	state, err := cephapi.ReadState(reading, host.Bucket(cephapi.Bucket))
	if err != nil {
		return checks.Inconclusive(err)
	}
	if !state.Enabled {
		return checks.Unneeded(errors.New("the cloud has no replicated volumes"))
	}
	if err := rbd.Check(ctx); err != nil {
		return err
	}
	if state.Unavailable || state.Full {
		return checks.Inconclusive(errors.New("the pool accepts no writes"))
	}
	return nil
}

// attachAndWrite blames the host only if QEMU fails right after Ceph's own tools have written to the pool.
func attachAndWrite(ctx context.Context, pool *rbd.Pool, image string) error {
	if err := pool.Create(ctx, image, checkDiskSize, func(volume.Target) error { return nil }); err != nil {
		return checks.Suspect(err)
	}
	if _, err := pool.Attach(ctx, replicatedCheckDisk, image, nil); err != nil {
		if errors.Is(err, storagedaemon.ErrExited) {
			return err
		}
		return checks.Suspect(err)
	}
	disk, err := pool.Open(ctx, replicatedCheckDisk, checkDiskSize)
	if err != nil {
		return checks.Suspect(err)
	}
	// Only the end of the process interrupts a write that waits for the pool.
	defer context.AfterFunc(ctx, func() { _ = pool.Kill(context.WithoutCancel(ctx), replicatedCheckDisk) })()
	return checks.Suspect(writeAndSync(disk))
}

// createCheckDisk creates a sparse file that has checkDiskSize bytes after a header.
func createCheckDisk(dir string, header []byte) (string, error) {
	file := filepath.Join(dir, "disk")
	if err := os.WriteFile(file, header, 0o600); err != nil {
		return "", checks.Inconclusive(err)
	}
	return file, checks.Inconclusive(os.Truncate(file, int64(len(header))+checkDiskSize))
}

// mountAndWrite formats a blank disk and uses it, as the driver of system containers does.
func mountAndWrite(ctx context.Context, disk string) error {
	mount, err := loopfs.Open(ctx, disk, false)
	if err != nil {
		return err
	}
	err = writeAndSync(mount.Path() + "/file")
	mount.Close()
	return errors.Join(err, loopfs.Released(ctx, disk))
}

func writeAndSync(path string) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = file.WriteString(rand.Text())
	if err := errors.Join(err, file.Sync(), file.Close()); err != nil {
		return fmt.Errorf("write to the volume: %w", err)
	}
	return nil
}
