package backup

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/runtime/cluster"
	"github.com/mulgadc/spinifex/runtime/node"
)

// restoreTarget is the store to restore into: the NATS server at nats.url, or else this node's own.
type restoreTarget struct {
	opts messaging.Options
	// data is nil with nats.url.
	data *node.DataDir
	// server is the latest one on the node's own store.
	server *node.NATSServer
	// syncServer makes the writes to server durable.
	syncServer func(*node.NATSServer) error
}

func openRestoreTarget(cfg *config.Config, log *slog.Logger) (*restoreTarget, error) {
	opts, _, err := cluster.ExternalNATS(cfg)
	if err != nil {
		return nil, err
	}
	opts.Name = cfg.Node.Name + "/restore"
	opts.Log = log
	if cfg.NATS.URL != "" {
		return &restoreTarget{opts: opts}, nil
	}
	data, state, err := cluster.OpenStoppedNode(cfg, "restore")
	if errors.Is(err, node.ErrInUse) { // stopping the node would not suffice
		return nil, fmt.Errorf("this node is running: restore needs a new data directory (--data-dir); "+
			"to restore single resources into this cloud, use spinifex backups restore: %w", node.ErrInUse)
	}
	if err != nil {
		return nil, err
	}
	err = cluster.CheckClusterState(data, state)
	if err == nil && state != nil {
		err = fmt.Errorf("node.data_dir = %q: the directory belongs to a member of cluster %s: "+
			"restore into a new directory", cfg.Node.DataDir, state.ID)
	}
	if err != nil {
		return nil, errors.Join(err, data.Close())
	}
	return &restoreTarget{opts: opts, data: data, syncServer: (*node.NATSServer).Sync}, nil
}

func (t *restoreTarget) close() {
	if t.data != nil {
		_ = t.data.Close() // it only releases the lock
	}
}

// load calls do with a connection whose writes are durable only after sync, or once load has returned. A sync for each
// record would take hours on a slow disk.
func (t *restoreTarget) load(ctx context.Context, do func(*messaging.Conn) error) error {
	if t.data != nil {
		// After a power cut, the server may be unable to open what an earlier attempt wrote.
		if err := node.Store(t.data, false).DiscardIfMarked(kvstore.BucketStream(RestoreBucket)); err != nil {
			return err
		}
	}
	err := t.connect(ctx, node.OpenUnsynced, func(conn *messaging.Conn) error {
		err := do(conn)
		return errors.Join(err, t.sync())
	})
	if err != nil || t.data == nil {
		return err
	}
	return node.Store(t.data, false).Sync() // the server has written its indexes while stopping
}

func (t *restoreTarget) sync() error {
	if t.server == nil {
		return nil
	}
	return t.syncServer(t.server)
}

// commit calls do with a connection on which each write is durable.
func (t *restoreTarget) commit(ctx context.Context, do func(*messaging.Conn) error) error {
	return t.connect(ctx, node.OpenAlone, do)
}

func (t *restoreTarget) connect(
	ctx context.Context, open func(context.Context, *node.DataDir, *slog.Logger) (*node.NATSServer, error),
	do func(*messaging.Conn) error,
) error {
	opts := t.opts
	if t.data != nil {
		server, err := open(ctx, t.data, opts.Log)
		if err != nil {
			return err
		}
		defer server.Stop()
		t.server = server
		opts = cluster.InProcessOptions(server, opts)
	}
	conn, err := messaging.Connect(ctx, opts)
	if err != nil {
		return err
	}
	defer conn.Close()
	return do(conn)
}
