package backup

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/domains/machines"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/domains/rds"
	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	statebackup "github.com/mulgadc/spinifex/foundation/state/backup"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/runtime/backup/repository"
	"github.com/mulgadc/spinifex/runtime/blobadmin"
	"github.com/mulgadc/spinifex/runtime/clocks"
	"github.com/mulgadc/spinifex/runtime/lockadmin"
	"github.com/mulgadc/spinifex/runtime/objects"
)

const (
	// progressInterval is how often a backup or a restore reports how many blobs it has copied.
	progressInterval = 10 * time.Second
	// copyAttempts bounds how often new blobs are copied and compared with the records.
	copyAttempts = 3
	// A stream whose copy fails after the target has blocked for streamStall is tried up to streamAttempts times.
	streamStall    = 2 * time.Second
	streamAttempts = 200
)

// CompleteBackupOptions say how a complete backup is taken.
type CompleteBackupOptions struct {
	// Version is this program's version.
	Version string
	// MaxPause, unless 0, limits how long a machine is paused for the snapshots of its volumes.
	MaxPause time.Duration
	// Progress receives a message for each step. It must be safe for concurrent use.
	Progress func(message string)
}

// CompleteBackup describes a complete backup that has been written.
type CompleteBackup struct {
	repository.Backup
	Volumes int `json:"volumes"`
	// LongPauses says which machines were paused for long, and why.
	LongPauses []string `json:"long_pauses,omitzero"`
	// BytesWritten and BytesRead are what was transferred to and from the target.
	BytesWritten int64 `json:"bytes_written"`
	BytesRead    int64 `json:"bytes_read"`
}

// backupRun is one complete backup.
type backupRun struct {
	CompleteBackupOptions
	cfg   *config.Config
	conn  *messaging.Conn
	blobs *objects.Store
	// machines reads and writes the records of volumes.
	machines *machines.Service
	// volumes is what the copy of the state has of the volumes.
	volumes machines.Inventory
}

// CheckCompleteBackups returns an error unless all nodes take part in complete backups.
func CheckCompleteBackups(ctx context.Context, conn *messaging.Conn) error {
	enabled, err := formats.Read(ctx, kvstore.Open(conn.JetStream(), messaging.NodesBucket))
	if err == nil && !slices.Contains(enabled, formats.CompleteBackups) {
		err = fmt.Errorf("complete backups %w: see spinifex cluster status, and use spinifex backup meanwhile",
			formats.ErrNotEnabled)
	}
	return err
}

// TakeComplete copies the state, all blobs and a snapshot of every volume of a running cloud to a repository, while it
// holds the lease of lockadmin.CreateLeaseKey. What it cannot read from the cloud is listed in the result.
func TakeComplete(
	ctx context.Context, cfg *config.Config, conn *messaging.Conn, lease *kvsync.Lease, repo *repository.Repository,
	opts CompleteBackupOptions,
) (result CompleteBackup, err error) {
	if err := CheckCompleteBackups(ctx, conn); err != nil {
		return result, err
	}
	// The retention sorts backups by this host's time, and the hold on deletions ends by it.
	if err := clocks.CheckCommand(ctx, conn); err != nil {
		return result, err
	}
	run := &backupRun{CompleteBackupOptions: opts, cfg: cfg, conn: conn}
	if run.blobs, err = blobadmin.OpenBlobs(ctx, cfg, conn); err != nil {
		return result, err
	}
	defer run.blobs.Close()
	service, stop := startMachineRecords(ctx, conn)
	defer stop()
	run.machines = service
	err = lockadmin.WithLease(ctx, lease, opts.Progress, func(ctx context.Context) error {
		result, err = run.create(ctx, repo)
		return err
	})
	result.BytesWritten, result.BytesRead = repo.Transferred()
	return result, err
}

func (r *backupRun) create(ctx context.Context, repo *repository.Repository) (result CompleteBackup, err error) {
	if err := CheckBackupSource(ctx, r.cfg, r.conn); err != nil {
		return result, err
	}
	writer, err := repo.NewBackup(ctx)
	if err != nil {
		return result, err
	}
	defer writer.Close(ctx)
	r.volumes, err = r.machines.SnapshotVolumes(ctx, machines.BackupOptions{
		MaxPause: r.MaxPause,
		Progress: func(done, all int) { r.Progress(fmt.Sprintf("snapshots of volumes: %d of %d", done, all)) },
	})
	if err != nil {
		return result, err
	}
	service, stop := startDatabaseRecords(ctx, r.conn)
	defer stop()
	databases, err := service.BeginCloudBackup(ctx)
	if err != nil {
		return result, err
	}
	snapshotTimes := r.machines.SnapshotTimes()
	// Owners write a blob before its record, and nothing is deleted during the hold. So a listing after the copy of the
	// state has every blob that the copy refers to.
	var header statebackup.Header
	var coverage rds.BackupCoverage
	err = r.blobs.HoldDeletions(ctx, func(ctx context.Context) error {
		if header, err = r.copyState(ctx, writer); err != nil {
			return err
		}
		if coverage, err = databases.Finish(ctx, header.Created, snapshotTimes); err != nil {
			return err
		}
		writer.SetArchives(coverage.Archives)
		return r.copyBlobs(ctx, writer)
	})
	if err != nil {
		return result, err
	}
	result.Volumes = r.volumes.Volumes
	result.LongPauses = r.volumes.LongPauses
	result.Backup, err = writer.Commit(ctx, repository.Backup{
		Created: header.Created, Version: r.Version, SealingKey: header.SealingKey, Generation: header.Generation,
		KeySerial: header.KeySerial, Authorities: header.Authorities,
		VolumesAsOf: r.volumes.AsOf, DatabasesAsOf: coverage.AsOf, DatabasesBehind: coverage.Behind,
	})
	return result, err
}

func (r *backupRun) copyState(ctx context.Context, writer *repository.Writer) (statebackup.Header, error) {
	header, err := completeHeader(ctx, r.cfg, r.conn, statebackup.Header{Created: time.Now().UTC()})
	if err != nil {
		return header, err
	}
	gaps := describeLogGaps(ctx, r.conn, header.Streams)
	r.Progress(fmt.Sprintf("copying the state: %d streams", len(header.Streams)))
	for _, stream := range header.Streams {
		if err := r.copyStream(ctx, writer, stream); err != nil && !r.wasDeleted(ctx, stream) {
			return header, err
		}
		// A volume that has come into use since the snapshots is in the copy without one, and a restore loses it.
		if stream == kvstore.BucketStream(machinesapi.Bucket) {
			if r.volumes, err = r.machines.VolumeInventory(ctx); err != nil {
				return header, err
			}
		}
	}
	added, lost, err := addedLogs(ctx, r.conn, header.Streams)
	if err != nil {
		return header, err
	}
	for _, stream := range added {
		if err := r.copyStream(ctx, writer, stream); err != nil && !r.wasDeleted(ctx, stream) {
			return header, err
		}
	}
	for _, missing := range slices.Concat(r.volumes.Missing, gaps, lost) {
		writer.AddMissing(missing)
	}
	return header, checkKeyUnchanged(ctx, r.cfg, r.conn, header)
}

// copyStream adds a stream to the backup. NATS aborts a snapshot that is not read for 5 seconds, which a slow target
// causes. The next attempt gets further, because it does not transfer the stored chunks again.
func (r *backupRun) copyStream(ctx context.Context, writer *repository.Writer, stream string) error {
	for attempt := 1; ; attempt++ {
		var target stallDetector
		err := writer.AddState(stream, func(w io.Writer) (json.RawMessage, error) {
			snapshot, err := statebackup.TakeSnapshot(ctx, r.conn.JetStream(), stream)
			if err != nil {
				return nil, err
			}
			defer snapshot.Close()
			target.to = w
			if _, err := io.Copy(&target, snapshot); err != nil {
				return nil, err
			}
			return json.Marshal(snapshot.StreamSnapshot)
		})
		if err == nil || !target.stalled || attempt == streamAttempts {
			return err
		}
		r.Progress(fmt.Sprintf("the target is slow; continuing stream %s with a new snapshot", stream))
	}
}

// stallDetector notes whether a write has blocked for streamStall and then succeeded, and no later one has failed.
type stallDetector struct {
	to      io.Writer
	stalled bool
}

func (d *stallDetector) Write(data []byte) (int, error) {
	began := time.Now()
	n, err := d.to.Write(data)
	d.stalled = err == nil && (d.stalled || time.Since(began) >= streamStall)
	return n, err
}

// wasDeleted reports whether a stream that is no bucket, such as the log of a Kubernetes cluster, no longer exists.
func (r *backupRun) wasDeleted(ctx context.Context, stream string) bool {
	if _, isBucket := kvstore.StreamBucket(stream); isBucket {
		return false
	}
	streams, err := kvstore.StreamNames(ctx, r.conn.JetStream())
	return err == nil && !slices.Contains(streams, stream)
}

// copyBlobs copies the blobs, and then has a daemon compare the cloud's records with them.
func (r *backupRun) copyBlobs(ctx context.Context, writer *repository.Writer) error {
	r.Progress("copying blobs")
	defer reportBlobs(r.Progress, writer.Progress)()
	source := r.blobs.Stored()
	for attempt := 1; ; attempt++ {
		if err := writer.AddBlobs(ctx, source); err != nil {
			return err
		}
		inventory, fresh, err := blobadmin.CurrentInventory(ctx, r.conn, r.blobs, blobadmin.InventoryTimeout)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err != nil || !fresh {
			inventory = &objects.Inventory{Errors: []string{"no daemon responded"}, Down: source.Down}
		}
		// The inventory vouches for the copy only if it has seen no more nodes than the copy.
		returned := slices.ContainsFunc(source.Down, func(node string) bool {
			return !slices.Contains(inventory.Down, node)
		})
		if (returned || len(inventory.ComparisonErrors()) > 0) && attempt < copyAttempts {
			continue
		}
		if returned {
			writer.AddMissing(fmt.Sprintf("any blobs that only the nodes %v have, which did not respond", source.Down))
		}
		addMissingBlobs(writer, inventory)
		return nil
	}
}

func addMissingBlobs(writer *repository.Writer, inventory *objects.Inventory) {
	for _, blob := range inventory.MissingBlobs {
		writer.AddMissing(fmt.Sprintf("blob %s of %q: no responding node has it",
			blob.Key, cmp.Or(blob.Resource, "a record")))
	}
	if more := inventory.Missing - int64(len(inventory.MissingBlobs)); more > 0 {
		writer.AddMissing(fmt.Sprintf("%d more blobs that no responding node has", more))
	}
	for _, failure := range inventory.ComparisonErrors() {
		writer.AddMissing("possibly blobs, because they could not be compared with the records: " + failure)
	}
}

// reportBlobs reports the number of copied blobs periodically, until the returned function is called.
func reportBlobs(report func(string), progress func() (blobs, bytes int64)) (stop func()) {
	stopped := make(chan struct{})
	var reporter sync.WaitGroup
	reporter.Go(func() {
		ticker := time.NewTicker(progressInterval)
		defer ticker.Stop()
		for {
			select {
			case <-stopped:
				return
			case <-ticker.C:
				blobs, bytes := progress()
				report(fmt.Sprintf("%d blobs, %d MiB", blobs, bytes>>20))
			}
		}
	})
	return func() {
		close(stopped)
		reporter.Wait()
	}
}
