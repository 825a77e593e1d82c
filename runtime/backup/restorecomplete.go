package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	statebackup "github.com/mulgadc/spinifex/foundation/state/backup"
	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/runtime/backup/repository"
	"github.com/mulgadc/spinifex/runtime/objects"
)

// CompleteRestoreOptions say what RestoreComplete restores.
type CompleteRestoreOptions struct {
	RestoreOptions
	// Backup is the ID of a backup, or empty for the newest.
	Backup string
	// AllowDamaged restores a backup without its damaged blobs.
	AllowDamaged bool
	// Progress receives a message for each step. It must be safe for concurrent use.
	Progress func(message string)
}

// Restored describes a restored complete backup.
type Restored struct {
	ID      string    `json:"id"`
	Created time.Time `json:"created"`
	Streams int       `json:"streams"`
	Blobs   int64     `json:"blobs"`
	Bytes   int64     `json:"bytes"`
	Volumes int       `json:"volumes"`
	// VolumesAsOf is when the oldest restored snapshot was requested. Created is the same for the state and the blobs.
	VolumesAsOf time.Time `json:"volumes_as_of,omitzero"`
	// DatabasesAsOf and DatabasesBehind are as in repository.Backup.
	DatabasesAsOf   time.Time `json:"databases_as_of,omitzero"`
	DatabasesBehind []string  `json:"databases_behind,omitzero"`
	// Missing describes what could not be restored.
	Missing []string `json:"missing"`
	// Notes describe losses that every restore has.
	Notes []string `json:"notes,omitzero"`
}

// completeRestore is one run of RestoreComplete.
type completeRestore struct {
	CompleteRestoreOptions
	reader *repository.Reader
	target *objects.RestoreTarget
	result Restored
}

// RestoreComplete is Restore for a backup in a repository. It also writes the blobs to the engine of this node's
// settings, and prepares the volumes and machines for new nodes. A repeated restore keeps the blobs that are in place.
func RestoreComplete(
	ctx context.Context, cfg *config.Config, repo *repository.Repository, log *slog.Logger, opts CompleteRestoreOptions,
) (Restored, error) {
	reader, err := repo.OpenBackup(ctx, opts.Backup)
	if err != nil {
		return Restored{}, adviseOnDamage(err)
	}
	defer reader.Close()
	r := &completeRestore{CompleteRestoreOptions: opts, reader: reader}
	r.result = Restored{ID: reader.ID, Created: reader.Created, Streams: len(reader.Streams()), Missing: []string{}}
	damage, err := reader.Check(ctx)
	if err == nil {
		err = r.checkDamage(damage)
	}
	if err != nil {
		return r.result, err
	}
	opts.Progress("restoring backup " + reader.ID)
	err = restoreStore(ctx, cfg, log, restoration{
		RestoreOptions: opts.RestoreOptions,
		source:         repo.String(),
		header: statebackup.Header{
			SealingKey: reader.SealingKey, Generation: reader.Generation, Streams: reader.Streams(),
			KeySerial: reader.KeySerial, Authorities: reader.Authorities, Created: reader.Created,
		},
		prepare: func(conn *messaging.Conn, size clustersize.Size) error { return r.prepare(ctx, cfg, conn, size) },
		load:    func(conn *messaging.Conn, size clustersize.Size) error { return r.load(ctx, conn, size) },
	})
	return r.result, adviseOnDamage(err)
}

const adviceEarlierBackup = "run spinifex backups verify, and choose an intact backup with --backup"

func adviseOnDamage(err error) error {
	if errors.Is(err, repository.ErrDamaged) {
		return fmt.Errorf("the backup cannot be restored: %w: %s", err, adviceEarlierBackup)
	}
	return err
}

// checkDamage fails unless the damage is acceptable.
func (r *completeRestore) checkDamage(damage repository.Damage) error {
	const examples = 10
	if damage.Count == 0 || r.AllowDamaged && !damage.State {
		return nil
	}
	advice := adviceEarlierBackup
	switch {
	case !damage.State:
		advice += ", or restore the rest of this one with --allow-damaged"
	case r.AllowDamaged:
		advice = "--allow-damaged can leave out blobs, but not the state: " + advice
	}
	items := damage.Items[:min(len(damage.Items), examples)]
	return fmt.Errorf("backup %s is damaged; %d of %d affected items:\n  %s\n%s",
		r.reader.ID, len(items), damage.Count, strings.Join(items, "\n  "), advice)
}

func (r *completeRestore) prepare(
	ctx context.Context, cfg *config.Config, conn *messaging.Conn, size clustersize.Size,
) (err error) {
	open := func(name string) *kvstore.Bucket { return kvstore.Open(conn.JetStream(), name, kvstore.WithSize(size)) }
	if r.target, err = objects.New(cfg, open).RestoreTarget(); err != nil {
		return err
	}
	stateBytes := r.reader.StateBytes
	if cfg.NATS.URL != "" {
		stateBytes = 0
	}
	return r.target.CheckSpace(ctx, stateBytes, r.reader.Blobs, r.reader.Bytes)
}

func (r *completeRestore) load(ctx context.Context, conn *messaging.Conn, size clustersize.Size) error {
	r.Progress(fmt.Sprintf("restoring the state: %d streams", r.result.Streams))
	for _, stream := range r.reader.Streams() {
		restore := func(encoded json.RawMessage, content io.Reader) error {
			var metadata kvstore.StreamSnapshot
			if err := json.Unmarshal(encoded, &metadata); err != nil {
				return err
			}
			return statebackup.RestoreSnapshot(ctx, conn.JetStream(), &metadata, max(1, size.Replicas()), content)
		}
		err := kvstore.RetryStalled(ctx, func() error { return r.reader.ReadStream(ctx, stream, restore) })
		if err != nil {
			return err
		}
	}
	r.Progress(fmt.Sprintf("restoring %d blobs, %d MiB", r.reader.Blobs, r.reader.Bytes>>20))
	stop := reportBlobs(r.Progress, r.reader.Progress)
	damage, err := r.reader.RestoreBlobs(ctx, r.target)
	stop()
	if err == nil {
		err = r.checkDamage(damage)
	}
	if err == nil {
		err = r.target.Adopt(ctx)
	}
	if err != nil {
		return err
	}
	r.result.Blobs, r.result.Bytes = r.reader.Progress()
	volumes, err := restoreVolumes(ctx, conn, size)
	if err != nil {
		return err
	}
	if err := restoreArchives(ctx, conn, size, r.reader.Archives()); err != nil {
		return err
	}
	r.result.DatabasesAsOf = r.reader.DatabasesAsOf
	r.result.DatabasesBehind = r.reader.DatabasesBehind
	r.result.Volumes = volumes.Volumes
	r.result.VolumesAsOf = volumes.AsOf
	r.result.Notes = volumes.Notes
	for _, missing := range slices.Concat(volumes.Missing, r.reader.Missing) {
		if !slices.Contains(r.result.Missing, missing) {
			r.result.Missing = append(r.result.Missing, missing)
		}
	}
	for _, item := range damage.Items {
		r.result.Missing = append(r.result.Missing, item+": damaged in the backup")
	}
	if more := damage.Count - len(damage.Items); more > 0 {
		r.result.Missing = append(r.result.Missing, fmt.Sprintf("%d more items that are damaged in the backup", more))
	}
	return nil
}
