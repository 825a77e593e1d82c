package suite

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mulgadc/spinifex/internal/process"
)

// StrictVariable makes a missing need a failure instead of a reason to skip. The Make targets set it.
const StrictVariable = "TEST_REQUIRE_NEEDS"

// Main is the TestMain of a package that has needs and no other set-up.
func Main(m *testing.M) {
	Require(false)
	os.Exit(m.Run())
}

// Require returns the declaration in the working directory, if there is one, with the needs of the long form added if
// full is set. If a need is missing, it says which and ends the process.
func Require(full bool) Declaration {
	d, err := Load(".")
	if errors.Is(err, fs.ErrNotExist) {
		return d
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	if full {
		d.Needs = d.Needs.With(d.Full)
	}
	root, err := process.Root()
	if err == nil {
		err = d.Needs.check(context.Background(), root)
	}
	if err != nil {
		Unavailable(err)
	}
	return d
}

// Unavailable ends a test binary that lacks something: with a failure under the Make targets, and else as skipped.
func Unavailable(reason error) {
	if os.Getenv(StrictVariable) != "" {
		fmt.Println("FAIL: these tests cannot run:", reason)
		os.Exit(1)
	}
	fmt.Println("SKIP: these tests cannot run:", reason)
	// "go test" recognizes this line, and marks the package in its summary.
	fmt.Println("testing: warning: no tests to run")
	os.Exit(0)
}

// check changes nothing outside the repository's directory .tools, into which it installs missing tools.
func (n Needs) check(ctx context.Context, root string) error {
	if err := n.CheckPrivileges(ctx); err != nil {
		return err
	}
	if process.RunID() != "" { // the runner has installed everything
		return nil
	}
	if len(n.Apt) > 0 {
		if err := runScript(ctx, root, "apt-install", append([]string{"--check"}, n.Apt...)); err != nil {
			return err
		}
	}
	if len(n.Tools) > 0 {
		return runScript(ctx, root, "tool-install", n.Tools)
	}
	return nil
}

// CheckPrivileges returns an error if this user may not do what the tests need.
func (n Needs) CheckPrivileges(ctx context.Context) error {
	if n.Root && os.Geteuid() != 0 {
		return errors.New("they need root")
	}
	if !n.Namespaces {
		return nil
	}
	args := []string{"--net", "--mount", "true"}
	if os.Geteuid() != 0 {
		args = append([]string{"--user", "--map-root-user"}, args...)
	}
	if out, err := exec.CommandContext(ctx, "unshare", args...).CombinedOutput(); err != nil {
		return fmt.Errorf("they need root or unprivileged user namespaces: %w: %s", err, strings.TrimSpace(string(out)))
	}
	return nil
}

func runScript(ctx context.Context, root, name string, args []string) error {
	cmd := exec.CommandContext(ctx, filepath.Join(root, "scripts", name), args...)
	cmd.Env = append(os.Environ(), "APT_INSTALL_CHECK=yes") // some tools ask for Debian packages
	out, err := cmd.CombinedOutput()
	if err != nil {
		return fmt.Errorf("scripts/%s: %w: %s", name, err, strings.TrimSpace(string(out)))
	}
	return nil
}
