package daemon

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/auditlog"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/runtime/audit"
	"github.com/mulgadc/spinifex/runtime/cluster"
	"github.com/mulgadc/spinifex/runtime/node"
	"github.com/mulgadc/spinifex/runtime/nodename"
)

// nameWriteTimeout limits the writes that a role may lack the right for: the registration of the node's name, and the
// audit event about a name conflict.
const nameWriteTimeout = 5 * time.Second

// reportRename logs an error if the node's machines or volumes are recorded under a former name. The start continues,
// because the name follows the host name by default, and a new host name must not take the whole cloud down. A member
// of a cluster cannot change its name.
func (p *process) reportRename(ctx context.Context) error {
	if !p.runs(node.RoleDaemon) || p.member.state != nil {
		return nil
	}
	err := p.retry(ctx, "cannot look up the node's former name yet", func(ctx context.Context) error {
		return nodename.CheckRename(ctx, p.bucket, p.cfg.Node.Name, p.data.NodeID())
	})
	if errors.Is(err, nodename.ErrRenamed) {
		p.log.Error("machines and volumes are unavailable until the node has its former name again", "error", err)
		return nil
	}
	return err
}

// claimName rejects a second machine with this node's name, because the two would overwrite each other's records. It
// applies only to external NATS servers: joining a cluster of embedded servers already checks the name.
func (p *process) claimName(ctx context.Context) error {
	if p.cfg.NATS.URL == "" {
		return nil
	}
	err := p.retry(ctx, "cannot check who owns the node name yet", p.registerName)
	if !errors.Is(err, cluster.ErrNameTaken) {
		return err
	}
	event := audit.NewSystemEvent(auditlog.Event{
		Action:    "StartNode",
		Principal: "node/" + p.cfg.Node.Name,
		Resources: []string{"node/" + p.data.NodeID()},
		Code:      cluster.Code(err),
	})
	if ip, err := p.conn.Raw().GetClientIP(); err == nil {
		event.SourceIP = ip.String()
	}
	ctx, cancel := context.WithTimeout(ctx, nameWriteTimeout)
	defer cancel()
	if err := p.appendStartEvent(ctx, event); err != nil {
		p.log.Error("cannot write an event to the audit log", "event", event, "error", err)
	}
	return fmt.Errorf("node.name = %q: %w", p.cfg.Node.Name, err)
}

// appendStartEvent spools the event only in a process that could forward it later.
func (p *process) appendStartEvent(ctx context.Context, event auditlog.Event) error {
	if p.writesAudit() {
		return p.audit.Append(ctx, event)
	}
	return p.auditLog().Append(ctx, event)
}

// registerName registers the node's name for this data directory, unless it is already registered.
func (p *process) registerName(ctx context.Context) error {
	nodes := p.bucket(messaging.NodesBucket)
	name, id := p.cfg.Node.Name, p.data.NodeID()
	registered, err := cluster.CheckName(ctx, nodes, name, id)
	if registered || err != nil {
		return err
	}
	if p.runs(node.RoleDaemon) {
		err = cluster.TakeName(ctx, nodes, name, id)
	} else {
		err = p.takeNameIfAllowed(ctx, nodes, name, id)
	}
	if errors.Is(err, kvstore.ErrConflict) {
		_, err = cluster.CheckName(ctx, nodes, name, id)
	}
	return err
}

// takeNameIfAllowed tolerates a NATS account that an earlier release generated without the right to register the name.
func (p *process) takeNameIfAllowed(ctx context.Context, nodes *kvstore.Bucket, name, id string) error {
	ctx, cancel := context.WithTimeout(ctx, nameWriteTimeout)
	defer cancel()
	err := cluster.TakeName(ctx, nodes, name, id)
	if errors.Is(err, kvsync.ErrUnavailable) {
		p.log.Warn("the NATS user of this process cannot register the node name, so a duplicate name would go "+
			"unnoticed; regenerate its account with spinifex cluster nats-accounts",
			"account_for", p.name, "error", err)
		p.unregistered = true
		return nil
	}
	return err
}
