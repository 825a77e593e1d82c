package repository

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// maxListed bounds the lists of missing and damaged items.
const maxListed = 1000

// Backup describes a backup.
type Backup struct {
	ID string `json:"id"`
	// Created is when the copy of the state began.
	Created time.Time `json:"created"`
	// VolumesAsOf is when the oldest snapshot of a volume was requested. It is zero without snapshots, and in backups
	// of releases that did not record it.
	VolumesAsOf time.Time `json:"volumes_as_of,omitzero"`
	// DatabasesAsOf is the time before which every commit is in the backup. It is zero without databases, and in
	// backups of releases that did not record it.
	DatabasesAsOf time.Time `json:"databases_as_of,omitzero"`
	// DatabasesBehind describes the databases that are older than Created.
	DatabasesBehind []string `json:"databases_behind,omitzero"`
	// Version is the release that wrote the backup.
	Version string `json:"version"`
	// SealingKey is the ID of the key that sealed the secrets in the state.
	SealingKey string `json:"sealing_key"`
	// KeySerial and Authorities are from the cloud's seal.State. Backups of some releases lack them.
	KeySerial   uint64   `json:"key_serial,omitzero"`
	Authorities []string `json:"authorities,omitzero"`
	// Generation is the highest that any lease had.
	Generation uint64 `json:"generation"`
	// StateBytes is the size of the streams, and Bytes that of the blobs, before deduplication.
	StateBytes int64 `json:"state_bytes"`
	Blobs      int64 `json:"blobs"`
	Bytes      int64 `json:"bytes"`
	// Missing describes what the backup lacks, because it could not be read from the cloud.
	Missing []string `json:"missing"`
	// Unreadable says that the manifest is damaged. Only ID is set then.
	Unreadable bool `json:"unreadable,omitempty"`
}

// manifest is the file that makes a backup exist.
type manifest struct {
	Backup
	Streams []storedStream `json:"streams"`
	Catalog tree           `json:"catalog"`
	// Archives says how far the databases' logs were archived after the copy of the state.
	Archives json.RawMessage `json:"archives,omitempty"`
}

type storedStream struct {
	Name     string          `json:"name"`
	Metadata json.RawMessage `json:"metadata"`
	Content  tree            `json:"content"`
}

// idLayout is the time at the beginning of a backup's ID.
const idLayout = "20060102-150405.000"

// newBackupID returns an ID that starts with the time, and sorts after the previous backup's, which may be empty. After
// a wrong clock the two conflict, and the order wins: retention and restores must know which backup is the newest.
func newBackupID(created time.Time, previous string) string {
	if last := timeOfID(previous); created.Sub(last) < time.Millisecond && !last.IsZero() {
		created = last.Add(time.Millisecond)
	}
	return strings.Replace(created.UTC().Format(idLayout), ".", "-", 1) + randomName()[:4]
}

// timeOfID returns the time at the beginning of a backup's ID, or the zero time.
func timeOfID(id string) time.Time {
	if len(id) < len(idLayout) {
		return time.Time{}
	}
	dot := strings.Index(idLayout, ".")
	t, _ := time.Parse(idLayout, id[:dot]+"."+id[dot+1:len(idLayout)])
	return t
}

// backupIDs returns the IDs of the backups, oldest first.
func (r *Repository) backupIDs(ctx context.Context) ([]string, error) {
	listed, err := r.list(ctx, backupsFolder)
	var ids []string
	for _, info := range listed {
		ids = append(ids, strings.TrimPrefix(info.Key, backupsFolder))
	}
	slices.Sort(ids)
	return ids, err
}

func (r *Repository) readManifest(ctx context.Context, id string) (*manifest, error) {
	data, err := r.getSealed(ctx, backupsFolder+id)
	if err != nil {
		return nil, err
	}
	m := &manifest{}
	if err := json.Unmarshal(data, m); err != nil {
		return nil, fmt.Errorf("decode backup %s: %w", id, err)
	}
	return m, nil
}

// manifests reads all manifests, oldest first. Call it before loadIndex, which then sees all their packs.
func (r *Repository) manifests(ctx context.Context) ([]*manifest, error) {
	ids, err := r.backupIDs(ctx)
	if err != nil {
		return nil, err
	}
	var all []*manifest
	err = readEach(ctx, ids, r.readManifest, func(id string, m *manifest, err error) error {
		switch _, pruned := errors.AsType[errAbsent](err); {
		case pruned:
		case errors.Is(err, ErrDamaged):
			all = append(all, &manifest{Backup: Backup{ID: id, Unreadable: true}})
		case err != nil:
			return err
		default:
			all = append(all, m)
		}
		return nil
	})
	slices.SortFunc(all, func(a, b *manifest) int { return cmp.Compare(a.ID, b.ID) })
	return all, r.adviseOnKey(ctx, ids, err)
}

// adviseOnKey adds to an ErrKey what an outdated key file can still restore.
func (r *Repository) adviseOnKey(ctx context.Context, ids []string, err error) error {
	if !errors.Is(err, ErrKey) {
		return err
	}
	for _, id := range slices.Backward(ids) {
		if _, unreadable := r.readManifest(ctx, id); unreadable == nil {
			return fmt.Errorf("%w; the newest backup that this file opens is %s, which restore takes with --backup",
				err, id)
		}
	}
	return err
}

// Backups returns the backups, oldest first.
func (r *Repository) Backups(ctx context.Context) ([]Backup, error) {
	all, err := r.manifests(ctx)
	backups := []Backup{}
	for _, m := range all {
		backups = append(backups, m.Backup)
	}
	return backups, err
}

func (r *Repository) errNoBackup(id string) error {
	return fmt.Errorf("%s has no backup %q: see spinifex backups ls", r, id)
}
