package ecr

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/ecr/lifecycle"
	"github.com/mulgadc/spinifex/foundation/cloudtime"
	"github.com/mulgadc/spinifex/foundation/lifecycle/controller"
	"github.com/mulgadc/spinifex/foundation/state/btree"
)

const (
	// A repository is tended at the pass after it has changed, and else every tendEvery.
	passEvery, tendEvery = time.Minute, time.Hour
	// pushTime is how long a push may take: so long, unused layers and idle uploads are kept.
	pushTime = 6 * time.Hour
	// An account that has used half of its quota gets the room of unused layers back sooner.
	tightPushTime, tightTendEvery = 20 * time.Minute, 5 * time.Minute
)

func (s *Service) maintain(ctx context.Context) error {
	o := controller.Options{Lease: s.lease, Log: s.host.Log, Observe: s.host.Observe,
		PassTimeout: 30 * time.Minute}
	return controller.Run(ctx, o, func(ctx context.Context, t *controller.Term) (controller.Pass, error) {
		fence, err := t.Fence(ctx, s.host.Bucket(Bucket))
		if err != nil {
			return nil, err
		}
		m := &maintenance{store: store{s.table.Fenced(fence), s.blobs, s.keys, s.events, s.quota}, clock: s.host.Clock}
		return func(ctx context.Context) (time.Duration, error) { return passEvery, m.pass(ctx, time.Now()) }, nil
	})
}

// maintenance applies lifecycle policies and frees space.
type maintenance struct {
	store
	clock     *cloudtime.Clock // may be nil
	tended    map[revision]time.Time
	publisher publisher // of the current pass
	// tight says by account whether it is short of quota, as of the current pass.
	tight map[string]bool
}

// timing returns how long a repository keeps unused layers, and how often it is tended.
func (m *maintenance) timing(r *repository) (keep, every time.Duration) {
	if m.tight[r.Account] {
		return tightPushTime, tightTendEvery
	}
	return pushTime, tendEvery
}

// revision is what of a repository decides whether there can be something to do.
type revision struct {
	id, lifecycle    string
	pushes, removals int64
}

// pass goes on after one repository's error.
func (m *maintenance) pass(ctx context.Context, now time.Time) (failed error) {
	m.publisher = publisher{}
	m.tight = map[string]bool{}
	failed = m.relayOutbox(ctx)
	for r, err := range btree.Each[repository](ctx, m.table, deletedRows) {
		if err != nil {
			return err
		}
		failed = cmp.Or(failed, m.purge(ctx, r))
	}
	tended := map[revision]time.Time{}
	for r, err := range btree.Each[repository](ctx, m.table, repositoryRows) {
		if err != nil {
			return err
		}
		if _, known := m.tight[r.Account]; !known {
			m.tight[r.Account] = m.quota.HalfFull(ctx, r.Account)
		}
		_, every := m.timing(r)
		at := revision{r.ID, r.Lifecycle, r.Pushes, r.Removals}
		if last := m.tended[at]; now.Sub(last) < every {
			tended[at] = last
		} else if err := m.tend(ctx, r, now); err == nil {
			tended[at] = now
		} else if !errors.Is(err, errRaced) && codeOf(err) == "" { // else a client came first
			failed = cmp.Or(failed, err)
		}
	}
	m.tended = tended
	return failed
}

func (m *maintenance) tend(ctx context.Context, r *repository, now time.Time) error {
	images, err := m.images(ctx, r)
	if err == nil && r.Lifecycle != "" {
		images, err = m.expire(ctx, r, images, now)
	}
	if err != nil {
		return err
	}
	return cmp.Or(m.dropTags(ctx, r, images), m.dropLinks(ctx, r, images, now),
		m.dropUploads(ctx, r, func(u *upload) bool { return now.Sub(u.Touched) > pushTime }))
}

// expiring evaluates a policy. The images of an index, and the artifacts that refer to an image, neither count nor
// expire while that exists.
func expiring(ctx context.Context, text string, images []*image, parents map[string]int,
	now time.Time) (map[string]int32, error) {
	policy, err := lifecycle.Parse(text)
	if err != nil {
		return nil, err
	}
	exists := map[string]bool{}
	for _, i := range images {
		exists[i.Digest] = true
	}
	var candidates []lifecycle.Image
	for _, i := range images {
		if parents[i.Digest] == 0 && !exists[i.Subject] {
			candidates = append(candidates, lifecycle.Image{Digest: i.Digest, Tags: i.Tags, Pushed: i.Pushed})
		}
	}
	return policy.ExpiredContext(ctx, candidates, now)
}

// expire returns the images that are left.
func (m *maintenance) expire(ctx context.Context, seen *repository, images []*image, now time.Time) ([]*image, error) {
	// A new image without a tag may be waiting for its index. It must neither expire nor push another one out.
	settled := slices.DeleteFunc(slices.Clone(images), func(i *image) bool {
		return len(i.Tags)+len(i.Children) == 0 && now.Sub(i.Pushed) < pushTime
	})
	expired, err := expiring(ctx, seen.Lifecycle, settled, indexed(settled), m.clock.Hold().ExpiryTime(now))
	if err != nil {
		return nil, err
	}
	for digest := range expired {
		var event outboxEntry
		err := m.edit(ctx, seen, func(tx *btree.Tx, r *repository) (err error) {
			i := imageID{digest: digest}.find(tx, r)
			if i == nil || r.Pushes != seen.Pushes || r.Lifecycle != seen.Lifecycle {
				return errRaced
			}
			i.remove(tx, r)
			event, err = m.emit(tx, r, actionDelete, i, i.firstTag())
			return err
		})
		if err != nil {
			return nil, err
		}
		m.publisher.publish(ctx, m.store, event)
	}
	images = slices.DeleteFunc(images, func(i *image) bool { return expired[i.Digest] > 0 })
	return images, m.set(ctx, seen, func(r *repository) { r.Evaluated = now.UTC() })
}

// dropTags removes the tags of deleted images.
func (m *maintenance) dropTags(ctx context.Context, r *repository, images []*image) error {
	live, prefix := allTags(images), r.row(tagRows, "")
	for row, err := range m.table.Rows(ctx, prefix, btree.End(prefix)) {
		id := imageID{tag: strings.TrimPrefix(row.Key, prefix)}
		if _, used := slices.BinarySearch(live, id.tag); err == nil && !used {
			err = m.table.Update(ctx, row.Key, func(tx *btree.Tx) error {
				if id.find(tx, r) == nil {
					tx.Delete(row.Key)
				}
				return nil
			})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// dropLinks marks the links that no image uses, and removes those that were marked long ago.
func (m *maintenance) dropLinks(ctx context.Context, r *repository, images []*image, now time.Time) error {
	keep, _ := m.timing(r)
	used := map[string]bool{}
	for _, i := range images {
		for _, digest := range append(i.Blobs, i.Digest) {
			used[digest] = true
		}
	}
	for l, err := range btree.Each[link](ctx, m.table, r.row(linkRows, "")) {
		switch {
		case err != nil, used[l.Digest] && l.Unused.IsZero():
		case used[l.Digest]:
			err = m.markUnused(ctx, r, l.Digest, time.Time{})
		case l.Unused.IsZero():
			err = m.markUnused(ctx, r, l.Digest, now)
		case now.Sub(l.Unused) > keep:
			err = m.dropLink(ctx, r, l.Digest)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (m *maintenance) dropLink(ctx context.Context, seen *repository, digest string) error {
	var freed []blob
	err := m.edit(ctx, seen, func(tx *btree.Tx, r *repository) error {
		if l := btree.Get[link](tx, r.row(linkRows, digest)); l == nil || l.Unused.IsZero() || r.Pushes != seen.Pushes {
			return errRaced
		}
		r.Removals++
		freed = removeLink(tx, r, digest)
		return nil
	})
	if err == nil {
		m.discard(ctx, freed...)
	}
	return err
}

func (m *maintenance) dropUploads(ctx context.Context, r *repository, abandoned func(*upload) bool) error {
	for u, err := range btree.Each[upload](ctx, m.table, r.row(uploadRows, "")) {
		if err == nil && abandoned(u) {
			err = m.cancelUpload(ctx, r, u)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// purge removes all that a deleted repository had.
func (m *maintenance) purge(ctx context.Context, r *repository) error {
	for l, err := range btree.Each[link](ctx, m.table, r.row(linkRows, "")) {
		var freed []blob
		if err == nil {
			err = m.table.Update(ctx, r.blobRow(l.Digest), func(tx *btree.Tx) error {
				freed = removeLink(tx, r, l.Digest)
				return nil
			})
		}
		if err != nil {
			return err
		}
		m.discard(ctx, freed...)
	}
	err := cmp.Or(m.dropUploads(ctx, r, func(*upload) bool { return true }),
		m.table.Clear(ctx, r.row(imageRows, ""), nil), m.table.Clear(ctx, r.row(tagRows, ""), nil))
	if err != nil {
		return err
	}
	if err := m.retireGrant(ctx, r); err != nil {
		return err
	}
	return m.table.Clear(ctx, deletedRows+r.ID, nil)
}
