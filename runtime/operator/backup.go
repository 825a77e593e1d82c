package operator

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/dns/dnsapi"
	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/foundation/state/backup"
	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/runtime/cluster"
	"github.com/mulgadc/spinifex/runtime/node"
)

// notKept are the streams that no backup has: the locks, the machines of the cluster with their keys, and what
// running servers say of themselves. Restored elsewhere they would speak of what is not there.
func notKept() []string {
	var streams []string
	for _, bucket := range []string{kvstore.SyncBucket, messaging.NodesBucket, cluster.Bucket, dnsapi.ServersBucket} {
		streams = append(streams, kvstore.BucketStream(bucket))
	}
	return streams
}

// Backup writes the state of a cloud that runs into a new file of mode 0600. Secrets in it stay sealed.
func Backup(ctx context.Context, cfg *config.Config, conn *messaging.Conn, version, path string, progress backup.Progress) (int64, error) {
	return writeBackup(ctx, cfg, conn, backup.Header{Created: time.Now().UTC(), Version: version}, path, progress)
}

// BackupStopped writes the same out of what this node alone has, which must not run: when most nodes are lost for good,
// those that are left can serve nothing. It returns when the state was last changed, as far as the node has heard.
func BackupStopped(ctx context.Context, cfg *config.Config, version, path string, log *slog.Logger, progress backup.Progress) (size int64, changed time.Time, err error) {
	if _, err := os.Stat(cfg.Node.DataDir); err != nil { // it would be made
		return 0, changed, fmt.Errorf("no cloud has run in %s: %w", cfg.Node.DataDir, err)
	}
	data, state, err := OpenIdle(cfg, "backup --stopped")
	if err != nil {
		return 0, changed, err
	}
	defer data.Close()
	if declared, err := state.Size(); err == nil && declared.Nodes() > declared.Replicas() {
		log.Warn("a node of this cluster does not have every bucket: the other nodes may have more", "nodes", declared.Nodes(), "copies", declared.Replicas())
	}
	store, removeCopy, err := openStopped(ctx, data, state, filepath.Dir(path), log)
	defer removeCopy()
	if err != nil {
		return 0, changed, err
	}
	defer store.Stop()
	conn, err := messaging.Connect(ctx, Within(store, messaging.Options{Name: cfg.Node.Name + "/backup", Log: log}))
	if err != nil {
		return 0, changed, err
	}
	defer conn.Close()
	if changed, err = lastChange(ctx, conn); err != nil {
		return 0, changed, err
	}
	size, err = writeBackup(ctx, cfg, conn, backup.Header{Created: changed, Version: version}, path, progress)
	return size, changed, err
}

// openStopped opens the state that a stopped node has: its own, or a copy, made below tmp, of its part of a cluster's.
func openStopped(ctx context.Context, data *node.DataDir, state *cluster.State, tmp string, log *slog.Logger) (store *node.NATSServer, removeCopy func(), err error) {
	removeCopy = func() {}
	if !HasCopies(data) || state != nil && state.First {
		if _, err := os.Stat(data.Path("nats", "jetstream")); err != nil {
			return nil, removeCopy, fmt.Errorf("no cloud has run in %s: %w", data.Path(), err)
		}
		store, err = node.OpenAlone(ctx, data, log)
		return store, removeCopy, err
	}
	dir, err := os.MkdirTemp(tmp, ".spinifex-backup-*") // mode 0700
	if err != nil {
		return nil, removeCopy, err
	}
	removeCopy = func() { _ = os.RemoveAll(dir) } // what is left is seen beside the backup
	store, err = node.OpenCopy(ctx, data, dir, log)
	return store, removeCopy, err
}

// lastChange is when any bucket was last written to.
func lastChange(ctx context.Context, conn *messaging.Conn) (at time.Time, err error) {
	streams, err := kvstore.StreamNames(ctx, conn.JetStream())
	for _, stream := range streams {
		bucket, ok := kvstore.StreamBucket(stream)
		if !ok {
			continue
		}
		active, found, err := kvstore.LastActivity(ctx, conn.JetStream(), bucket)
		if err != nil {
			return at, err
		}
		if then := time.Now().Add(-active.Idle).UTC(); found && then.After(at) {
			at = then
		}
	}
	if err == nil && at.IsZero() {
		err = errors.New("this node has no copy of the cloud's state")
	}
	return at, err
}

func writeBackup(ctx context.Context, cfg *config.Config, conn *messaging.Conn, h backup.Header, path string, progress backup.Progress) (int64, error) {
	js := conn.JetStream()
	streams, err := kvstore.StreamNames(ctx, js)
	if err != nil {
		return 0, err
	}
	for _, stream := range streams {
		if !slices.Contains(notKept(), stream) {
			h.Streams = append(h.Streams, stream)
		}
	}
	slices.Sort(h.Streams)
	sealer, err := seal.Load(cfg.Node.SealingKey)
	if err != nil {
		return 0, fmt.Errorf("node.sealing_key = %q: %w", cfg.Node.SealingKey, err)
	}
	h.SealingKey = sealer.KeyID()
	in, err := kvstore.Inspect(ctx, js, kvstore.SyncBucket, clustersize.Size{})
	if err != nil {
		return 0, err
	}
	h.Generation = in.LastSeq
	return writeNew(path, func(w io.Writer) (int64, error) { return backup.Write(ctx, js, w, h, progress) })
}

// writeNew writes a file that is there whole or not at all, and replaces none.
func writeNew(path string, write func(w io.Writer) (int64, error)) (int64, error) {
	if _, err := os.Lstat(path); err == nil {
		return 0, fmt.Errorf("%s: %w: name a directory, and the backup gets a name with the time", path, fs.ErrExist)
	}
	if info, err := os.Stat(filepath.Dir(path)); err != nil || !info.IsDir() {
		return 0, fmt.Errorf("%s is no directory: make it first", filepath.Dir(path))
	}
	file, err := os.CreateTemp(filepath.Dir(path), ".spinifex-backup-*") // mode 0600
	if err != nil {
		return 0, err
	}
	defer os.Remove(file.Name()) // the other name of what is done
	n, err := write(file)
	if err = errors.Join(err, file.Sync(), file.Close()); err != nil {
		return n, err
	}
	if err := os.Link(file.Name(), path); err != nil {
		return n, err
	}
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return n, err
	}
	return n, errors.Join(dir.Sync(), dir.Close())
}

// RestoreBucket exists while a restore is under way, and after one that was interrupted. No process serves what is
// beside it.
const RestoreBucket = "spinifex-restore"

// beginRestore marks a store as one that is being restored. It must be empty, or hold only what an interrupted restore
// has left, which is deleted.
func beginRestore(ctx context.Context, conn *messaging.Conn, size clustersize.Size, file string) error {
	js := conn.JetStream()
	streams, err := kvstore.StreamNames(ctx, js)
	if err != nil {
		return err
	}
	if len(streams) > 0 && !slices.Contains(streams, kvstore.BucketStream(RestoreBucket)) {
		slices.Sort(streams)
		return fmt.Errorf("the cloud is not empty, it has %d streams, the first is %s: restore into a new data directory, before the first start", len(streams), streams[0])
	}
	if _, err := kvstore.Open(js, RestoreBucket, kvstore.WithSize(size)).Put(ctx, "file", []byte(file)); err != nil {
		return err
	}
	for _, stream := range streams {
		if stream == kvstore.BucketStream(RestoreBucket) {
			continue
		}
		if err := kvstore.DropStream(ctx, js, stream); err != nil {
			return err
		}
	}
	return nil
}

// ErrHalfRestored is a store that an interrupted restore has left.
var ErrHalfRestored = errors.New("a restore of this cloud was interrupted, or is still under way: run spinifex restore once more with the same file, it begins anew")

// CheckRestored keeps a process from serving such a store.
func CheckRestored(ctx context.Context, conn *messaging.Conn) error {
	half, err := kvstore.Exists(ctx, conn.JetStream(), RestoreBucket)
	if err == nil && half {
		err = ErrHalfRestored
	}
	return err
}

// Restore makes the state of a backup that of a cloud that has none: of the NATS server at nats.url, or of this
// node, which must not run. It reads all of the file before it changes anything. One that was interrupted leaves a
// store that is not served, and may be repeated.
func Restore(ctx context.Context, cfg *config.Config, path string, log *slog.Logger, progress backup.Progress) (backup.Header, error) {
	file, err := os.Open(path)
	if err != nil {
		return backup.Header{}, err
	}
	defer file.Close()
	h, err := backup.Check(file)
	if err != nil {
		return h, fmt.Errorf("%s: %w", path, err)
	}
	if err := checkSealingKey(cfg, h); err != nil {
		return h, err
	}
	if _, err := file.Seek(0, io.SeekStart); err != nil {
		return h, err
	}
	size, err := DeclaredSize(cfg)
	if err != nil {
		return h, err
	}
	return h, withIdleStore(ctx, cfg, log, func(conn *messaging.Conn) error {
		js := conn.JetStream()
		if err := beginRestore(ctx, conn, size, path); err != nil {
			return err
		}
		if err := backup.Restore(ctx, js, file, max(1, size.Replicas()), progress); err != nil {
			left, lerr := kvstore.StreamNames(context.WithoutCancel(ctx), js)
			if lerr == nil && len(left) == 1 { // the mark; the store may be used as it was before
				_, lerr = kvstore.DeleteBucketIfExists(context.WithoutCancel(ctx), js, RestoreBucket)
			}
			return errors.Join(err, lerr)
		}
		if err := dropClusterRecords(ctx, conn, size, h, log); err != nil {
			return err
		}
		// Late writes of the old cloud's leaders, and what its buckets are fenced with, stay below the new ones.
		fence, err := kvstore.HighestFence(ctx, js)
		if err == nil {
			_, err = kvstore.RebuildSync(ctx, js, size, max(h.Generation, fence))
		}
		if err == nil {
			_, err = kvstore.DeleteBucketIfExists(ctx, js, RestoreBucket)
		}
		return err
	})
}

// dropClusterRecords deletes the old cluster's tokens and keys, which a backup contains if it was taken before they
// moved out of the bucket of Secrets Manager.
func dropClusterRecords(
	ctx context.Context, conn *messaging.Conn, size clustersize.Size, h backup.Header, log *slog.Logger,
) error {
	if !slices.Contains(h.Streams, kvstore.BucketStream(cluster.LegacyBucket)) {
		log.Warn("this backup contains no Secrets Manager secrets, because an earlier release wrote it; " +
			"create the secrets again, including the managed passwords of databases")
		return nil
	}
	legacy := kvstore.Open(conn.JetStream(), cluster.LegacyBucket, kvstore.WithSize(size))
	return cluster.DeletePrivateRecords(ctx, legacy)
}

// checkSealingKey wants the key that opens the secrets of the backup.
func checkSealingKey(cfg *config.Config, h backup.Header) error {
	sealer, err := seal.Load(cfg.Node.SealingKey)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("node.sealing_key = %q: there is no such file: copy the old cloud's there, key %s; a backup does not have it", cfg.Node.SealingKey, h.SealingKey)
	case err != nil:
		return fmt.Errorf("node.sealing_key = %q: %w", cfg.Node.SealingKey, err)
	case sealer.KeyID() != h.SealingKey:
		return fmt.Errorf("node.sealing_key = %q: it is key %s, the secrets of the backup are sealed with key %s", cfg.Node.SealingKey, sealer.KeyID(), h.SealingKey)
	}
	return nil
}

// withIdleStore connects to the store that a restore may fill, if it is empty.
func withIdleStore(ctx context.Context, cfg *config.Config, log *slog.Logger, do func(conn *messaging.Conn) error) error {
	opts, err := ExternalNATS(cfg)
	if err != nil {
		return err
	}
	opts.Name, opts.Log = cfg.Node.Name+"/restore", log
	if cfg.NATS.URL == "" {
		data, state, err := OpenIdle(cfg, "restore")
		if err != nil {
			return err
		}
		defer data.Close()
		if err := CheckStateKept(data, state); err != nil {
			return err
		}
		if state != nil {
			return fmt.Errorf("node.data_dir = %q: it is that of a node of the cluster %s: restore into a new one", cfg.Node.DataDir, state.ID)
		}
		alone, err := node.OpenAlone(ctx, data, log)
		if err != nil {
			return err
		}
		defer alone.Stop()
		opts = Within(alone, opts)
	}
	conn, err := messaging.Connect(ctx, opts)
	if err != nil {
		return err
	}
	defer conn.Close()
	return do(conn)
}
