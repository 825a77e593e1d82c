//go:build !linux

package supervisor

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"os/exec"
)

func loadRuleSet(context.Context, string) error { return errors.ErrUnsupported }

func endFlows(map[int32]map[netip.AddrPort]bool) error { return errors.ErrUnsupported }

func logPipe() (r, w *os.File, err error) { return os.Pipe() }

func startWithoutResets(cmd *exec.Cmd) error { return cmd.Start() }
