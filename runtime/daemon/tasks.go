package daemon

import (
	"context"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/runtime/roles/agent"
	"github.com/mulgadc/spinifex/runtime/roles/vpcd"
)

// taskCredentialsPrefix is to agents and their tasks what credentialsPrefix is to a vpcd and its instances.
const taskCredentialsPrefix = "spinifex.ecs.credentials."

// taskServices are what this host's tasks use of the cloud.
func (p *process) taskServices(plug vpcd.PlugFunc) agent.TaskServices {
	return agent.TaskServices{
		Sealer: func() (*seal.Sealer, error) { return seal.Load(p.cfg.Node.SealingKey) },
		Plug:   plug, Blobs: p.blobs(), Logs: p.logWriter(), API: p.taskAPI,
		Tags: p.requestTaskTags,
		Credentials: func(ctx context.Context, account, task string) (*ec2api.Credentials, error) {
			r := ec2api.CredentialRequest{Account: account, Instance: task}
			return requestCredentials(ctx, p.conn, taskCredentialsPrefix+p.cfg.Node.Name, r)
		},
	}
}

// taskCredentials is the loop that answers the agents. issue must refuse a task that does not run on that node.
func (p *process) taskCredentials(
	issue func(ctx context.Context, node, account, task string) (*ec2api.Credentials, error)) domainapi.Domain {
	return p.serveCredentials("ecs.credentials", taskCredentialsPrefix,
		func(ctx context.Context, node string, r ec2api.CredentialRequest) (*ec2api.Credentials, error) {
			return issue(ctx, node, r.Account, r.Instance)
		})
}
