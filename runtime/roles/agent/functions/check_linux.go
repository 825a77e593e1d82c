package functions

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
	"github.com/mulgadc/spinifex/providers/container/runc"
	"github.com/mulgadc/spinifex/runtime/roles/agent/checks"
)

// Check runs a small sandbox, with the steps of a real one. Its files and cgroups belong to dir, so it is independent
// of the driver's own. It is the Try of a checks.Probe.
func (d *RuncDriver) Check(ctx context.Context, dir string) error {
	root := filepath.Join(dir, "root")
	if err := checks.WriteRoot(ctx, root); err != nil {
		return err
	}
	reader, output, err := os.Pipe()
	if err != nil {
		return checks.Inconclusive(err)
	}
	defer func() {
		_ = reader.Close()
		_ = output.Close()
	}()
	own := &RuncDriver{
		opts:    d.opts,
		program: d.program.In(dir),
		tmp:     &tmpDisks{dir: dir, log: slog.New(slog.DiscardHandler)},
		hostIDs: map[int]bool{},
	}
	launch := &lambdaapi.Launch{Version: lambdaapi.Version{MemoryMiB: 128, StorageMiB: 16}}
	p := &program{root: []string{root}, task: []string{root}, command: checks.Command(), dir: taskDir}
	c := &runcContainer{}
	defer c.Remove()
	if err := own.startProgram(ctx, c, launch, p, nil, output); err != nil {
		return err
	}
	defer context.AfterFunc(ctx, c.Kill)()
	exit := c.Exit()
	switch {
	case exit.Err != nil:
		_ = output.Close()
		return withOutput(exit.Err, reader)
	case exit.Status.Signaled():
		return checks.Verify(128 + int(exit.Status.Signal()))
	}
	return checks.Verify(exit.Status.ExitStatus())
}

// withOutput adds what runc has printed, unless err has it from runc's log. A runc that cannot be loaded writes no log.
func withOutput(err error, output io.Reader) error {
	text, _ := io.ReadAll(io.LimitReader(output, 1024)) // what was read is enough
	printed := strings.TrimSpace(string(text))
	if strings.Contains(err.Error(), printed) {
		return err
	}
	return fmt.Errorf("%w %s", err, printed)
}

// CleanCheck removes the cgroups of Check, whose processes end with the agent's. It is the Clean of a checks.Probe.
func CleanCheck(ctx context.Context, dir string) error {
	return new(runc.Program).In(dir).RemoveSandboxes(ctx)
}
