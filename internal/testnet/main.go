package testnet

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"
)

// inside tells a test program that it runs in its own namespaces, and where its programs were built.
const inside = "SPINIFEX_TESTNET_DIR"

// Entered reports whether Enter has started this process. If so, it sets the namespaces up and returns Enter's dir.
func Entered() (dir string, entered bool, err error) {
	dir = os.Getenv(inside)
	if dir == "" {
		return "", false, nil
	}
	return dir, true, prepare()
}

// Enter replaces this process with itself in new namespaces, from which there is no way out. It returns only on
// failure. The new process must call Entered.
func Enter(dir string) error {
	unshare, err := exec.LookPath("unshare")
	if err != nil {
		return err
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	args := []string{"unshare", "--net", "--mount"}
	if os.Geteuid() != 0 {
		args = append(args, "--user", "--map-root-user")
	}
	args = append(append(args, "--", self), os.Args[1:]...)
	return fmt.Errorf("run %s: %w", unshare, syscall.Exec(unshare, args, append(os.Environ(), inside+"="+dir)))
}

// prepare gives the command ip a directory for its names, which only this program sees.
func prepare() error {
	if err := syscall.Mount("tmpfs", "/run", "tmpfs", 0, "mode=0755"); err != nil {
		return fmt.Errorf("mount a private /run: %w", err)
	}
	return command("ip", "link", "set", "lo", "up")
}

func command(name string, args ...string) error {
	out, err := exec.Command(name, args...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s %v: %w: %s", name, args, err, out)
	}
	return nil
}
