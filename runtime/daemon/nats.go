package daemon

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/auditlog"
	"github.com/mulgadc/spinifex/runtime/backup"
	"github.com/mulgadc/spinifex/runtime/cluster"
	"github.com/mulgadc/spinifex/runtime/node"
)

const (
	// connectTimeout limits connecting to NATS, unless the node is in a cluster of embedded servers.
	connectTimeout = 5 * time.Minute
	// privilegeCheckTimeout limits the check whether a role's NATS user has too many rights.
	privilegeCheckTimeout = time.Second
)

// NATSAccounts returns the accounts section for the configuration of external NATS servers. Each client is
// "<host>/<role>".
func NATSAccounts(clients []string) (string, error) { return node.AccountsConfig(clients, rights) }

func (p *process) embedsNATS() bool { return p.cfg.NATS.URL == "" && p.runs(node.RoleNATS) }

// clientRoles returns the roles of this process that are clients of NATS.
func (p *process) clientRoles() []node.Role {
	return slices.DeleteFunc(slices.Clone(p.opts.Roles), func(r node.Role) bool { return r == node.RoleNATS })
}

// verifyStore keeps the embedded server from opening a damaged store.
func (p *process) verifyStore(ctx context.Context) error {
	if !p.embedsNATS() {
		return nil
	}
	p.newStore = p.clusterOptions() == nil && !node.HasStandaloneStore(p.data)
	return node.PrepareStore(ctx, node.NATSOptions{
		Data: p.data, Log: p.log, Cluster: p.clusterOptions(), Inspector: p.member.inspector,
	})
}

func (p *process) startNATS(ctx context.Context) error {
	if !p.embedsNATS() {
		return nil
	}
	server, err := node.StartNATS(ctx, node.NATSOptions{
		Listen:    p.cfg.NATS.Listen,
		Node:      p.cfg.Node.Name,
		Data:      p.data,
		Log:       p.log,
		Cluster:   p.clusterOptions(),
		Rights:    rights,
		Refused:   p.clusterEvents.RecordNATSRefusal,
		Inspector: p.member.inspector,
	})
	if err != nil {
		return err
	}
	p.embedded = server
	p.onStop("stop NATS", 30*time.Second, func(context.Context) error {
		server.Stop()
		return nil
	})
	p.log.Info("embedded NATS server started", "url", server.Client().URL)
	return server.MeasureDamage(p.tel.Meter("runtime/daemon"))
}

// connect opens the process's connections and waits for JetStream.
func (p *process) connect(ctx context.Context) error {
	if !p.member.state.Clustered() { // the servers of a cluster wait for each other indefinitely
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, connectTimeout, fmt.Errorf("timed out after %v", connectTimeout))
		defer cancel()
	}
	var err error
	if p.size, err = cluster.DeclaredSize(p.cfg); err != nil {
		return err
	}
	opts, err := p.natsOptions(ctx)
	if err != nil {
		return err
	}
	if p.conn, err = p.dialNATS(ctx, p.name, opts); err != nil {
		return err
	}
	syncOpts := opts
	syncOpts.NoReconnectBuffer = true // a lease write must fail now instead of arriving after a reconnect
	syncOpts.FrequentPings = true     // a takeover starts its wait only after leaving the holder's frozen server
	if p.syncConn, err = p.dialNATS(ctx, p.name+"/sync", syncOpts); err != nil {
		return err
	}
	if p.embedded != nil {
		p.adminConn, err = p.dialNATS(ctx, p.name+"/operator", cluster.InProcessOptions(p.embedded, opts))
		if err != nil {
			return err
		}
	}
	if err := p.conn.WaitJetStream(ctx); err != nil {
		return err
	}
	p.warnIfOverprivileged(ctx)
	return p.openAudit()
}

// dialNATS opens a connection that is drained at shutdown.
func (p *process) dialNATS(ctx context.Context, name string, opts messaging.Options) (*messaging.Conn, error) {
	opts.Name = name
	opts.Log = p.log
	conn, err := messaging.Connect(ctx, opts)
	if err != nil {
		return nil, fmt.Errorf("%w (nats.url = %q)", err, config.RedactURL(p.cfg.NATS.URL))
	}
	p.onStop("drain the connection "+name, 10*time.Second, conn.Drain)
	return conn, nil
}

// natsOptions locates NATS: at nats.url, in this process, or in another process of this node, for which it waits.
func (p *process) natsOptions(ctx context.Context) (messaging.Options, error) {
	if p.cfg.NATS.URL != "" {
		opts, id, err := cluster.ExternalNATS(p.cfg)
		if id != nil {
			p.renewer = &cluster.Renewer{Identity: id}
		}
		return opts, err
	}
	if p.embedded != nil {
		client := p.embedded.Client(p.clientRoles()...)
		return messaging.Options{InProcess: p.embedded, User: client.User, Password: client.Password}, nil
	}
	for warned := false; ; warned = true {
		client, err := node.ReadClient(p.cfg.Node.DataDir, p.clientRoles()[0])
		if err == nil {
			return messaging.Options{URL: client.URL, User: client.User, Password: client.Password}, nil
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return messaging.Options{}, err // waiting does not repair a file
		}
		if !warned {
			p.log.Warn("waiting for this node's NATS server, which spinifex daemon runs; set nats.url to use another",
				"error", err)
		}
		if cause := retry.Sleep(ctx, time.Second); cause != nil {
			return messaging.Options{}, fmt.Errorf("%w; last error: %w", cause, err)
		}
	}
}

// warnIfOverprivileged warns if a role other than the daemon uses an unrestricted user of an external NATS server. A
// client with a certificate connects to a node's embedded server, which restricts it.
func (p *process) warnIfOverprivileged(ctx context.Context) {
	if p.cfg.NATS.URL == "" || p.cfg.NATS.Certificate != "" || p.runs(node.RoleDaemon) {
		return
	}
	if p.conn.SeesStreams(ctx, privilegeCheckTimeout) {
		p.log.Warn("the NATS user of this process can read and change everything in the cloud, including locks and "+
			"secrets; give it its own account, which spinifex cluster nats-accounts prints", "account_for", p.name)
	}
}

// checkRestored fails if a restore is incomplete.
func (p *process) checkRestored(ctx context.Context) error {
	var incomplete error
	err := p.retryAnyError(ctx, "cannot read the cloud's state yet", func(ctx context.Context) error {
		err := backup.CheckRestored(ctx, p.conn)
		if errors.Is(err, backup.ErrRestoreIncomplete) {
			incomplete = err
			return nil
		}
		return err
	})
	return errors.Join(err, incomplete)
}

func (p *process) auditLog() *auditlog.Log { return auditlog.New(p.conn.JetStream(), p.size) }
