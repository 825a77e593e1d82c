package runc

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
)

const guestProfile = "spinifex-guest"

// guestRules keep the host's profiles away from guests. AppArmor confines an unconfined process by the path that it
// executes, also in a container, so a guest's rsyslogd or mysqld would get the rules for the host's copy. Under "ix"
// every program inherits this profile instead. Namespaces, seccomp and cgroups isolate guests, so it forbids only a
// change of profile.
//
// The text declares no ABI, so that AppArmor 3 and 4 both accept it and leave newer kinds of access unmediated.
const guestRules = `profile ` + guestProfile + ` flags=(attach_disconnected,mediate_deleted) {
  /{,**} rwlkmix,
  capability,
  network,
  unix,
  dbus,
  signal,
  ptrace,
  mount,
  remount,
  umount,
  pivot_root,
}
`

// appArmor is a host's AppArmor: the kernel's list of loaded profiles, and the program that loads one.
type appArmor struct{ profiles, parser string }

func hostAppArmor() appArmor {
	return appArmor{profiles: "/sys/kernel/security/apparmor/profiles", parser: "/sbin/apparmor_parser"}
}

// LoadAppArmorProfile loads or updates the profile of guests, if the host uses AppArmor. After an error, containers
// still start, without the profile.
func LoadAppArmorProfile() error {
	host := hostAppArmor()
	if host.loaded() == "" {
		return nil
	}
	return host.load()
}

// loaded lists the loaded profiles, a line each. It is empty on a host that does not use AppArmor.
func (a appArmor) loaded() string {
	list, _ := os.ReadFile(a.profiles)
	return string(list)
}

// profile returns the profile for a new container, or "" if there is none. It checks at every start, because
// aa-remove-unknown unloads ours, and runc fails on a profile that is not loaded.
func (a appArmor) profile() string {
	loaded := a.loaded()
	if loaded == "" {
		return ""
	}
	if !strings.Contains("\n"+loaded, "\n"+guestProfile+" (") && a.load() != nil {
		return ""
	}
	return guestProfile
}

func (a appArmor) load() error {
	ctx, cancel := context.WithTimeout(context.Background(), hostProgramTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, a.parser, "--replace", "--skip-cache")
	cmd.Stdin = strings.NewReader(guestRules)
	if output, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("load the AppArmor profile %s: %w: %s", guestProfile, err, bytes.TrimSpace(output))
	}
	return nil
}
