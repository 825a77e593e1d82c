package runc

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/mulgadc/spinifex/providers/container/shim"
)

// Program is runc with a state directory: what this driver shares with that of system containers.
type Program struct {
	runc  string
	state string
	// group begins the names of cgroups: several clouds on a host have containers of the same id.
	group string

	version versionCache
}

// NewProgram finds runc for the driver of a directory.
func NewProgram(dir string) (*Program, error) {
	if os.Geteuid() != 0 {
		return nil, errors.New("containers with their own namespaces need root")
	}
	program, err := exec.LookPath("runc")
	if err != nil {
		return nil, errors.New("runc is not installed: apt-get install runc, and restart spinifex")
	}
	return (&Program{runc: program}).In(dir), nil
}

// In returns the same runc for the driver of another directory, with its own state and cgroups.
func (p *Program) In(dir string) *Program {
	sum := sha256.Sum256([]byte(dir))
	group := "/spinifex-" + hex.EncodeToString(sum[:4])
	return &Program{runc: p.runc, state: filepath.Join(dir, "runc"), group: group}
}

// Paths are those of runc and of its state directory.
func (p *Program) Paths() (program, state string) { return p.runc, p.state }

// ShimConfig runs the bundle in a container's directory.
func (p *Program) ShimConfig(dir, id string) (shim.Config, error) {
	failures, pid := filepath.Join(dir, "runc.log"), filepath.Join(dir, "pid")
	// runc writes the pid to .pid first, and fails if an interrupted start has left that file.
	for _, stale := range []string{failures, filepath.Join(dir, ".pid")} {
		if err := os.Remove(stale); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return shim.Config{}, err
		}
	}
	return shim.Config{
		Command: []string{
			p.runc, "--root", p.state, "--log", failures, "--log-format", "json",
			"run", "--detach", "--pid-file", pid, "--bundle", dir, id,
		},
		Env:     []string{"PATH=" + os.Getenv("PATH")},
		PIDFile: pid, ErrorFile: failures, OOMFiles: oomFiles(p.Cgroup(id)),
	}, nil
}

// Forget removes runc's state and the cgroups of a container, and kills what is left in them.
func (p *Program) Forget(ctx context.Context, id string) error {
	if _, err := os.Stat(filepath.Join(p.state, id)); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	// runc does not sync its state, and refuses to delete one that a power cut has torn. Nothing of it runs any more.
	if text, err := os.ReadFile(filepath.Join(p.state, id, "state.json")); err == nil && !json.Valid(text) {
		return os.RemoveAll(filepath.Join(p.state, id))
	}
	out, err := exec.CommandContext(ctx, p.runc, "--root", p.state, "delete", "--force", id).CombinedOutput()
	if err != nil {
		return fmt.Errorf("runc delete: %w: %s", err, out)
	}
	return nil
}
