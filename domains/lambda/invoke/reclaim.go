package invoke

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

// reclaimMargin covers the killing of sandboxes, and clocks that run at different rates.
const reclaimMargin = 5 * time.Second

// reclaimer removes the shares of nodes that have stopped storing heartbeats. It measures their silence on its own
// clock, so a new leader starts again from zero.
type reclaimer struct {
	bucket *kvstore.Bucket
	// fence is called only for a write, because it creates the bucket.
	fence func(context.Context) (writer, error)
	now   func() time.Time
	seen  map[holder]sighting
}

// holder is a node with a share under a key.
type holder struct{ key, node string }

// sighting is a holding, and the revision of its session's heartbeat, unchanged since a time.
type sighting struct {
	holding   holding
	heartbeat uint64
	since     time.Time
}

// heartbeat is the last that a node has stored.
type heartbeat struct {
	session  sessionID
	revision uint64
}

// withheld is the share of a silent node that cannot be used yet.
type withheld struct {
	function functionKey
	node     string
	count    int
	until    time.Time
}

// pass reclaims what is due, and returns the shares of silent nodes that are not due yet.
func (r *reclaimer) pass(ctx context.Context) ([]withheld, error) {
	if messages, _, err := r.bucket.Size(ctx); err != nil || messages == 0 {
		return nil, err // Size does not create the bucket, which most clouds never need
	}
	// The shares are read before the heartbeats. A node that returns stores a heartbeat and then rewrites its shares,
	// so either this pass sees the heartbeat, or its write conflicts, or the node finds its share gone.
	began := r.now()
	var entries []kvstore.Entry
	for entry, err := range r.bucket.List(ctx, sharesPrefix) {
		if err != nil {
			return nil, err
		}
		entries = append(entries, entry)
	}
	heartbeats, err := r.readHeartbeats(ctx)
	if err != nil {
		return nil, err
	}

	seen := map[holder]sighting{}
	var waiting []withheld
	for _, entry := range entries {
		var current holdings
		if decodeErr := json.Unmarshal(entry.Value, &current); decodeErr != nil {
			err = errors.Join(err, fmt.Errorf("decode %s: %w", entry.Key, decodeErr))
			continue
		}
		before := len(current)
		for node, h := range current {
			s := r.sight(holder{entry.Key, node}, h, heartbeats[node])
			seen[holder{entry.Key, node}] = s
			due := s.since.Add(sessionLife + h.Timeout + reclaimMargin)
			if began.After(due) {
				delete(current, node)
			} else if began.Sub(s.since) > sessionLife {
				account, name, _ := strings.Cut(strings.TrimPrefix(entry.Key, sharesPrefix), ".")
				waiting = append(waiting, withheld{functionKey{account, name}, node, h.Count, due})
			}
		}
		if len(current) < before {
			err = errors.Join(err, r.replace(ctx, entry, current))
		}
	}
	r.seen = seen
	return waiting, err
}

// replace writes the holdings, unless a node has changed them since they were read.
func (r *reclaimer) replace(ctx context.Context, read kvstore.Entry, h holdings) error {
	fence, err := r.fence(ctx)
	if err != nil {
		return err
	}
	if err := h.write(ctx, fence, read.Key, read.Rev); !errors.Is(err, kvstore.ErrConflict) {
		return err
	}
	return nil
}

// sight returns the earlier sighting of a holding if nothing has changed since.
func (r *reclaimer) sight(who holder, h holding, last heartbeat) sighting {
	s := sighting{holding: h, since: r.now()}
	if last.session == h.Session {
		s.heartbeat = last.revision
	}
	if earlier, ok := r.seen[who]; ok && earlier.holding == h && earlier.heartbeat == s.heartbeat {
		return earlier
	}
	return s
}

func (r *reclaimer) readHeartbeats(ctx context.Context) (map[string]heartbeat, error) {
	heartbeats := map[string]heartbeat{}
	for entry, err := range r.bucket.List(ctx, heartbeatPrefix) {
		if err != nil {
			return nil, err
		}
		h := heartbeat{revision: entry.Rev}
		if err := json.Unmarshal(entry.Value, &h.session); err != nil {
			return nil, fmt.Errorf("decode %s: %w", entry.Key, err)
		}
		heartbeats[strings.TrimPrefix(entry.Key, heartbeatPrefix)] = h
	}
	return heartbeats, nil
}
