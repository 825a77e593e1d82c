package backup

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	statebackup "github.com/mulgadc/spinifex/foundation/state/backup"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/runtime/cluster"
	"github.com/mulgadc/spinifex/runtime/node"
	"github.com/mulgadc/spinifex/runtime/storecheck"
)

// BackupStopped writes a backup from the files of this node, which must be stopped. It is the last resort when a
// majority of the nodes is permanently lost, because the remaining ones cannot serve requests. The backup's time is
// the time of the last change that this node received.
func BackupStopped(
	ctx context.Context, cfg *config.Config, version, path string, log *slog.Logger, progress statebackup.Progress,
) (BackupResult, error) {
	if _, err := os.Stat(cfg.Node.DataDir); err != nil { // opening the directory would create it
		return BackupResult{}, cluster.NoCloudDataError(cfg.Node.DataDir, err)
	}
	data, state, err := cluster.OpenStoppedNode(cfg, "backup --stopped")
	if err != nil {
		return BackupResult{}, err
	}
	defer data.Close()
	if declared, err := state.Size(); err == nil && declared.Nodes() > declared.Replicas() {
		log.Warn("this cluster has more nodes than replicas, so the backup may lack buckets that other nodes have",
			"nodes", declared.Nodes(), "copies", declared.Replicas())
	}
	store, cleanup, err := openStoppedStore(ctx, data, state, filepath.Dir(path), log)
	defer cleanup()
	if err != nil {
		return BackupResult{}, err
	}
	defer store.Stop()
	opts := messaging.Options{Name: cfg.Node.Name + "/backup", Log: log}
	conn, err := messaging.Connect(ctx, cluster.InProcessOptions(store, opts))
	if err != nil {
		return BackupResult{}, err
	}
	defer conn.Close()
	changed, err := lastChange(ctx, conn)
	if err != nil {
		return BackupResult{}, err
	}
	return writeBackup(ctx, cfg, conn, statebackup.Header{Created: changed, Version: version}, path, progress)
}

// openStoppedStore starts a NATS server on the store of a stopped node. A standalone store is opened in place; the
// replicas of a cluster member are first copied to a directory in tempDir. Call cleanup even after an error.
func openStoppedStore(
	ctx context.Context, data *node.DataDir, state *cluster.State, tempDir string, log *slog.Logger,
) (store *node.NATSServer, cleanup func(), err error) {
	cleanup = func() {}
	if !cluster.UsesClusterStore(data, state) {
		if _, err := os.Stat(data.Path("nats", "jetstream")); err != nil {
			return nil, cleanup, cluster.NoCloudDataError(data.Path(), err)
		}
		store, err = node.OpenAlone(ctx, data, log)
		return store, cleanup, err
	}
	reports, err := node.Store(data, true).Reports()
	if err != nil {
		return nil, cleanup, err
	}
	for _, r := range reports {
		// It is not an error, because a salvaged copy may be the last one.
		if r.State == storecheck.Salvaged {
			log.Warn("the backup lacks the records that a salvage dropped; another node may still have them",
				"stream", r.Stream, "damage", r.Detail)
		}
	}
	dir, err := os.MkdirTemp(tempDir, backupTempPattern) // mode 0700
	if err != nil {
		return nil, cleanup, err
	}
	cleanup = func() { _ = os.RemoveAll(dir) } // anything left over is visible next to the backup
	if state != nil {
		me, _ := state.Member(state.Node)
		member := node.ClusterOptions{Name: state.ID, Server: me.ServerName()}
		const patience = 30 * time.Second
		store, replay, err := node.OpenReplayed(ctx, data, member, filepath.Join(dir, "replayed"), patience, log)
		if err == nil {
			if len(replay.Incomplete) > 0 {
				log.Warn("cannot apply some Raft logs, so the backup may lack the latest changes",
					"streams", replay.Incomplete)
			}
			return store, cleanup, nil
		}
		log.Warn("cannot apply the Raft logs, so the backup may lack the latest changes", "error", err)
		_ = os.RemoveAll(filepath.Join(dir, "replayed")) // it only takes space
	}
	store, err = node.OpenCopy(ctx, data, dir, log)
	return store, cleanup, err
}

// lastChange returns the time of the most recent write to any bucket.
func lastChange(ctx context.Context, conn *messaging.Conn) (latest time.Time, err error) {
	streams, err := kvstore.StreamNames(ctx, conn.JetStream())
	for _, stream := range streams {
		bucket, ok := kvstore.StreamBucket(stream)
		if !ok {
			continue
		}
		activity, found, err := kvstore.LastActivity(ctx, conn.JetStream(), bucket)
		if err != nil {
			return latest, err
		}
		written := time.Now().Add(-activity.Idle).UTC()
		if found && written.After(latest) {
			latest = written
		}
	}
	if err == nil && latest.IsZero() {
		err = errors.New("this node has no copy of the cloud's state")
	}
	return latest, err
}
