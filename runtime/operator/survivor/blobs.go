package survivor

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/ecr"
	"github.com/mulgadc/spinifex/domains/lambda"
	"github.com/mulgadc/spinifex/domains/logs"
	"github.com/mulgadc/spinifex/domains/ochre"
	"github.com/mulgadc/spinifex/domains/s3"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/providers/objectstore"
	"github.com/mulgadc/spinifex/providers/volume"
	"github.com/mulgadc/spinifex/runtime/backup"
	"github.com/mulgadc/spinifex/runtime/backup/repository"
	"github.com/mulgadc/spinifex/runtime/objects"
)

// progressInterval is the time between two messages about the verification.
const progressInterval = 30 * time.Second

// blobs compares the records with the blobs of the node and of the backup.
type blobs struct {
	draft *draft
	store *objects.Survivor
	// backup is nil if there is none.
	backup *repository.Reader

	// inBackup has only blobs that are not local. wanted are those of them that records name.
	local, inBackup, wanted objectstore.KeySet
	// manifests has the resources that need each snapshot. broken are the snapshots that lack a blob.
	manifests map[string][]Item
	broken    map[string]bool
}

func (d *draft) inspectBlobs(ctx context.Context) (err error) {
	b := &blobs{
		draft: d, inBackup: objectstore.KeySet{}, wanted: objectstore.KeySet{},
		manifests: map[string][]Item{}, broken: map[string]bool{},
	}
	d.blobs = b
	if b.store, err = objects.OpenSurvivor(ctx, d.cfg, d.bucket, d.data.Path(workDir, "manifests")); err != nil {
		return err
	}
	for _, url := range b.store.Endpoints() {
		d.report.note("Once this node runs, change the credentials of %s and revoke the old ones: a lost node that "+
			"still runs release 0.3 can delete blobs there. See docs/ops/recover.md#if-a-lost-node-returns.", url)
	}
	if err := b.openBackup(ctx); err != nil {
		return fmt.Errorf("open the backup: %w; name the directory of the backups, or continue with --no-backup", err)
	}
	if err := b.verify(ctx); err != nil {
		return fmt.Errorf("%w; --skip-verify continues without reading the blobs", err)
	}
	d.Progress("comparing the records with the blobs")
	steps := []func(context.Context) error{
		b.list, b.visitServices, b.visitTables, b.visitEC2, b.visitMachines, b.visitManifests,
	}
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return fmt.Errorf("find the missing blobs: %w", err)
		}
	}
	err = b.listBackup(ctx, func(key string, size int64) {
		if b.wanted.Count(key) > 0 {
			d.report.Blobs++
			d.report.Bytes += size
		}
	})
	if err != nil {
		return err
	}
	return b.store.CheckSpace(ctx, d.report.Bytes)
}

func (b *blobs) openBackup(ctx context.Context) (err error) {
	d := b.draft
	if d.NoBackup {
		return nil
	}
	location := d.Backups
	if location.Name == "" {
		if location, err = backup.ScheduledLocation(ctx, d.bucket(backup.BackupsBucket), d.host.Sealer); err != nil {
			return err
		}
	}
	if location.Name == "" {
		return errors.New("the cloud has no schedule of backups")
	}
	target, done, err := location.Target(d.Progress)
	if err != nil {
		return err
	}
	d.closers = append(d.closers, done)
	repo, err := repository.Open(ctx, target, d.host.Sealer)
	if err != nil {
		return err
	}
	repo.Notify = d.Progress
	if b.backup, err = repo.OpenBackup(ctx, d.Backup); err != nil {
		return err
	}
	d.closers = append(d.closers, b.backup.Close)
	d.report.Backup = b.backup.ID
	if b.backup.Created.After(d.report.AsOf.Add(time.Minute)) {
		d.report.Notes = append(d.report.Notes,
			"The backup is newer than this node's records, so spinifex restore may lose less.")
	}
	return nil
}

// verify makes the node's corrupt blobs count as missing, because no other node can repair them any more.
func (b *blobs) verify(ctx context.Context) error {
	d := b.draft
	if d.SkipVerify {
		d.report.note("This node's blobs were not verified, so corrupt ones are neither replaced nor listed.")
		return nil
	}
	d.Progress("verifying this node's blobs")
	reported := time.Now()
	found, err := b.store.Verify(ctx, func(v objects.Verification) {
		if time.Since(reported) >= progressInterval {
			reported = time.Now()
			d.Progress(fmt.Sprintf("verified %d blobs, %d MiB", v.Blobs, v.Bytes>>20))
		}
	})
	if found.Corrupt > 0 {
		d.report.note("%d of this node's blobs are corrupt, and count as missing. Check its disk.", found.Corrupt)
	}
	if found.Plain > 0 {
		d.report.note("%d of this node's blobs have no checksums, and could not be verified.", found.Plain)
	}
	return err
}

func (b *blobs) list(ctx context.Context) (err error) {
	if b.local, err = b.store.Keys(ctx); err != nil {
		return err
	}
	return b.listBackup(ctx, func(key string, _ int64) {
		if b.local.Count(key) == 0 && b.draft.damaged.Count(key) == 0 {
			b.inBackup.Add(key)
		}
	})
}

func (b *blobs) listBackup(ctx context.Context, visit func(key string, size int64)) error {
	return b.copyFromBackup(ctx, nil, func(key string, size int64) bool {
		visit(key, size)
		return false
	})
}

// copyFromBackup skips damaged blobs, which its callers then find missing.
func (b *blobs) copyFromBackup(ctx context.Context, to objectstore.Store, wanted func(string, int64) bool) error {
	if b.backup == nil {
		return nil
	}
	_, err := b.backup.RestoreBlobsIf(ctx, to, func(name string, size int64) bool {
		key, _ := objectstore.SplitName(name)
		return wanted(key, size)
	})
	return err
}

func (b *blobs) has(key string) bool { return b.local.Count(key) > 0 || b.inBackup.Count(key) > 0 }

func (b *blobs) isIntact(manifest string) bool { return !b.broken[manifest] }

// archivedUpTo returns the time up to which the backup has the databases' logs, or zero.
func (b *blobs) archivedUpTo() time.Time {
	if b.backup == nil || len(b.draft.damaged) > 0 {
		return time.Time{}
	}
	return b.backup.DatabasesAsOf
}

// use notes that a blob is needed. Without a resource, its loss is reported elsewhere or does not matter.
func (b *blobs) use(account, resource, key string) {
	switch {
	case b.inBackup.Count(key) > 0:
		b.wanted.Add(key)
	case key != "" && resource != "" && !b.has(key):
		b.draft.report.loseBlob(account, resource)
	}
}

func (b *blobs) useManifest(account, resource, key string) {
	if key != "" {
		b.manifests[key] = append(b.manifests[key], Item{Account: account, Resource: resource})
	}
}

type eachBlobUse func(ctx context.Context, host domainapi.Host, visit func(account, resource, key string)) error

// serviceBlobs must cover every domainapi.Domain.BlobOwners but those of databases, tables, images and snapshots.
func serviceBlobs() []eachBlobUse {
	return []eachBlobUse{s3.EachBlobUse, lambda.EachBlobUse, ecr.EachBlobUse, logs.EachBlobUse, ochre.EachBlobUse}
}

func (b *blobs) visitServices(ctx context.Context) error {
	for _, each := range serviceBlobs() {
		if err := each(ctx, b.draft.host, b.use); err != nil {
			return err
		}
	}
	return b.draft.databases.NameBlobs(ctx, func(key string) { b.use("", "", key) })
}

func (b *blobs) visitEC2(ctx context.Context) error {
	accounts, err := b.draft.ec2.ReadAll(ctx)
	for _, account := range accounts {
		err = errors.Join(err, account.Fault())
		for image := range records.Each[ec2api.Image](account) {
			b.use(image.Account, "image "+image.ID, image.Content.Blob)
		}
		for snap := range records.Each[ec2api.Snapshot](account) {
			b.use(snap.Account, "snapshot "+snap.ID, snap.Content.Base.Blob)
			b.useManifest(snap.Account, "snapshot "+snap.ID, snap.Content.Manifest)
			b.useManifest(snap.Account, "snapshot "+snap.ID, snap.Unencrypted)
		}
		for v := range records.Each[ec2api.Volume](account) {
			b.use(v.Account, "the image of volume "+v.ID, v.Source.Base.Blob)
			b.useManifest(v.Account, "the source of volume "+v.ID, v.Source.Manifest)
		}
	}
	return err
}

func (b *blobs) visitMachines(ctx context.Context) error {
	if err := b.draft.machines.EachImageUse(ctx, b.use); err != nil {
		return err
	}
	disks, err := b.draft.machines.Disks(ctx)
	for _, v := range disks.Volumes {
		b.useManifest("", "", v.Source)
	}
	for _, snap := range disks.Snapshots {
		b.useManifest("", "", snap.Manifest)
		if snap.Ended.IsZero() {
			b.useManifest("", "", snap.Source)
			b.useManifest("", "", snap.Parent)
		}
	}
	return err
}

func (b *blobs) visitManifests(ctx context.Context) error {
	isNeeded := func(key string, _ int64) bool { return b.manifests[key] != nil && b.inBackup.Count(key) > 0 }
	if err := b.copyFromBackup(ctx, b.store.Scratch, isNeeded); err != nil {
		return err
	}
	for manifest, users := range b.manifests {
		err := volume.Blobs(ctx, b.store.Readable(), manifest, func(key string) {
			b.use("", "", key)
			b.broken[manifest] = b.broken[manifest] || !b.has(key)
		})
		if objectstore.IsLoss(err) {
			b.broken[manifest] = true
		} else if err != nil {
			return err
		}
		for _, user := range users {
			if b.broken[manifest] && user.Resource != "" {
				b.draft.report.lose(user.Account, user.Resource, "lacks some of its data")
			}
		}
	}
	return nil
}

// fetch copies the missing blobs from the backup. That would not harm the old cluster.
func (b *blobs) fetch(ctx context.Context) error {
	d := b.draft
	if len(b.wanted) == 0 {
		return nil
	}
	d.Progress(fmt.Sprintf("taking %d blobs, %d MiB, from backup %s", d.report.Blobs, d.report.Bytes>>20, b.backup.ID))
	isWanted := func(key string, _ int64) bool { return b.wanted.Count(key) > 0 }
	if err := b.copyFromBackup(ctx, b.store.Target, isWanted); err != nil {
		return err
	}
	present, err := b.store.Keys(ctx)
	if err != nil {
		return err
	}
	for hash := range b.wanted {
		if present[hash] == 0 {
			d.damaged[hash] = 1
			err = errBackupDamaged
		}
	}
	return err
}
