package daemon

import (
	"context"
	"encoding/json"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/mulgadc/spinifex/domains/eks/controlplane"
	"github.com/mulgadc/spinifex/domains/eks/issuer"
	"github.com/mulgadc/spinifex/domains/eks/store"
	"github.com/mulgadc/spinifex/foundation/aws/hosted"
	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/providers/machine/programs"
	"github.com/mulgadc/spinifex/runtime/roles/agent"
)

// issuerSubject is where gateways ask daemons for the issuer of a cluster.
const issuerSubject = "spinifex.eks.issuer"

// ControlPlaneCommand is the argument with which the machine of a Kubernetes control plane starts this program.
const ControlPlaneCommand = controlplane.Command

// SuperviseControlPlane is what the program does there.
func SuperviseControlPlane(ctx context.Context, log *slog.Logger) error {
	return controlplane.Run(ctx, log)
}

func (p *process) programs() programs.Store {
	self, err := os.Executable()
	if err != nil {
		self = "/usr/bin/spinifex"
	}
	return programs.Store{
		Cache: p.data.Path(agent.Dir, "programs"), Installed: filepath.Dir(self),
		Supplied: p.cfg.Machines.ProgramsDir, Mirror: p.cfg.Machines.KubernetesMirror, Added: p.addedKubernetes(),
	}
}

func (p *process) eksStores() *kvstore.Logs {
	return kvstore.NewLogs(p.conn.JetStream(), p.size, "eks", store.LogBytes)
}

func issuerHost(cfg *config.Config) string {
	return issuer.Label + "." + cfg.AWS.Region + "." + cfg.DNS.BaseDomain
}

// eksIssuer and a cluster's id make the URL of its issuer.
func (p *process) eksIssuer() string { return "https://" + issuerHost(p.cfg) + issuer.Path }

func (p *process) issuersInGateway() hosted.Service {
	return issuer.Lookup(func(ctx context.Context, cluster string) (found *issuer.Issuer, err error) {
		answer, err := p.conn.Raw().RequestWithContext(ctx, issuerSubject, []byte(cluster))
		if err == nil {
			err = json.Unmarshal(answer.Data, &found)
		}
		return found, err
	}).Hosted()
}
