package qemu

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"time"
)

// The values of Options.Accel.
const (
	AccelAuto = "auto" // KVM if a trial boot with it works, else emulation
	AccelKVM  = "kvm"
	AccelTCG  = "tcg" // emulation
)

// trialTimeout is many times what a kernel takes to boot with KVM.
const trialTimeout = 20 * time.Second

// abilities are what the host's QEMU can do.
type abilities struct {
	accel string
	// runWithUser and runWithChroot are the options that have replaced -runas in 9.1 and -chroot in 8.1.
	runWithUser, runWithChroot bool
}

// probe finds the abilities, at the first boot only.
func (d *Driver) probe(ctx context.Context) (*abilities, error) {
	d.probing.Lock()
	defer d.probing.Unlock()
	if d.abilities != nil {
		return d.abilities, nil
	}
	help, err := exec.CommandContext(ctx, d.qemu, "-help").Output()
	if err != nil {
		return nil, fmt.Errorf("%s -help: %w", d.qemu, err)
	}
	a := &abilities{
		accel:       d.options.Accel,
		runWithUser: !bytes.Contains(help, []byte("\n-runas ")), runWithChroot: !bytes.Contains(help, []byte("\n-chroot ")),
	}
	if a.accel == AccelAuto {
		a.accel = AccelKVM
		if err := d.tryKVM(ctx); ctx.Err() != nil {
			return nil, context.Cause(ctx)
		} else if err != nil {
			d.options.Log.WarnContext(ctx, "KVM does not work: virtual machines are emulated, which is slow", "error", err)
			a.accel = AccelTCG
		}
	}
	d.abilities = a
	return a, nil
}

// tryKVM boots the host's kernel, or else the firmware, until it gives up for lack of a disk. That /dev/kvm opens
// proves nothing: under some hypervisors nested guests hang.
func (d *Driver) tryKVM(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, trialTimeout)
	defer cancel()
	args := append(baseArguments(AccelKVM), "-m", "256", "-boot", "reboot-timeout=0")
	if k, err := hostTree(d.options.Kernel).kernel(); err == nil {
		image, err := memoryFile(k.image)
		if err != nil {
			return err
		}
		defer func() { _ = image.Close() }()
		args = append(args, "-kernel", pathOf(image), "-append", "panic=-1")
	}
	if out, err := exec.CommandContext(ctx, d.qemu, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("test boot (timeout %s): %w: %s", trialTimeout, err, bytes.TrimSpace(out))
	}
	return nil
}

// baseArguments make a machine without devices. The type "pc" hot-plugs into any free slot; q35 needs a port for each.
func baseArguments(accel string) []string {
	cpu := "host"
	if accel == AccelTCG {
		accel, cpu = "tcg,tb-size=128", "max" // the cache of translated code would take up to 1 GiB
	}
	return []string{
		"-nodefaults", "-no-user-config", "-display", "none", "-no-reboot",
		"-machine", "pc", "-accel", accel, "-cpu", cpu,
		"-sandbox", "on,obsolete=deny,spawn=deny,resourcecontrol=deny",
	}
}

// confine are the arguments with which QEMU gives up root before the guest runs.
func (a *abilities) confine(user int, root string) []string {
	ids := fmt.Sprintf("%d:%d", user, user)
	switch {
	case a.runWithUser:
		return []string{"-run-with", "user=" + ids + ",chroot=" + root}
	case a.runWithChroot:
		return []string{"-runas", ids, "-run-with", "chroot=" + root}
	}
	return []string{"-runas", ids, "-chroot", root}
}
