//go:build !linux

package agent

import (
	"context"
	"errors"
	"log/slog"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/providers/machine"
	"github.com/mulgadc/spinifex/providers/volume/rbd"
	"github.com/mulgadc/spinifex/runtime/roles/agent/checks"
	"github.com/mulgadc/spinifex/runtime/roles/vpcd"
)

// RunShim does nothing: only Linux has machines.
func RunShim() {}

// ConnectTasks does nothing either.
func (Host) ConnectTasks(TaskServices) {}

func openDriver(string, string, config.Machines, *slog.Logger) (machine.Driver, error) {
	return nil, errors.New("machines need Linux")
}

func (Host) probes(domainapi.Host, *rbd.Pool) []checks.Probe { return nil }

func (Host) removeCheckLeftovers(context.Context) error { return nil }

func (Host) exhausted() bool { return false }

func wireFunctions(
	host domainapi.Host, _ Process, _ machinesapi.Offer, _ *ImageCache, _ vpcd.PlugFunc, _ *checks.Checker,
) domainapi.Domain {
	host.Log.Info("this node runs no Lambda functions", "reason", "functions need Linux")
	return domainapi.Domain{}
}
