package store

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/btree"
	"github.com/mulgadc/spinifex/foundation/state/groupcommit"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/providers/objectstore"
)

const (
	// MaxGroups is the limit of an account, MaxStreams that of a group.
	MaxGroups, MaxStreams = 10_000, 100_000
	// Day is in milliseconds, like all times here.
	Day = int64(24 * time.Hour / time.Millisecond)

	groupRows, streamRows, chunkRows, countRows, deletionRows = "g/", "s/", "c/", "n/", "x/"
)

// Refusals, after which nothing has changed.
var (
	ErrNoGroup      = errors.New("no such log group")
	ErrNoStream     = errors.New("no such log stream")
	ErrGroupExists  = errors.New("log group already exists")
	ErrStreamExists = errors.New("log stream already exists")
	ErrTooMany      = errors.New("too many log groups or streams")
	ErrProtected    = errors.New("the log group is protected from deletion")
)

// Group is a log group. One that is deleted and created again has another ID.
type Group struct {
	ID      uint64         `json:"id"`
	Account string         `json:"account"`
	Name    string         `json:"name"`
	Created int64          `json:"created"`
	Tags    []resource.Tag `json:"tags,omitzero"`
	// Retention is in days; 0 keeps events for ever.
	Retention int32 `json:"retention,omitzero"`
	Protected bool  `json:"protected,omitzero"`
	// Class is the log class, which has no effect. It is empty for STANDARD.
	Class string `json:"class,omitzero"`
	// Bytes is the compressed size at the last Maintain.
	Bytes int64 `json:"bytes,omitzero"`
	// Key encrypts new events if the group has a KMS key.
	Key *DataKey `json:"key,omitzero"`
	// Filters counts the metric filters. FilterRevision grows with every change to them.
	Filters        int32 `json:"filters,omitzero"`
	FilterRevision int64 `json:"filter_revision,omitzero"`
	// Subscriptions are written only behind formats.Functions.
	Subscriptions []Subscription `json:"subscriptions,omitempty"`
}

func groupKey(account, name string) string { return groupRows + account + "/" + name }

func (g *Group) key() string  { return groupKey(g.Account, g.Name) }
func (g *Group) path() string { return fmt.Sprintf("%016x/", g.ID) }

// Horizon returns the time before which events have expired.
func (g *Group) Horizon(now time.Time) int64 {
	if g.Retention == 0 {
		return 0
	}
	return now.UnixMilli() - int64(g.Retention)*Day
}

// Stream is a log stream.
type Stream struct {
	ID      uint64 `json:"id"`
	Group   uint64 `json:"group"`
	Name    string `json:"name"`
	Created int64  `json:"created"`
	// Events counts all that were ever appended. First and Last are the extremes of their times.
	Events   int64 `json:"events,omitzero"`
	First    int64 `json:"first,omitzero"`
	Last     int64 `json:"last,omitzero"`
	Ingested int64 `json:"ingested,omitzero"`
	// Bytes is the size of the chunks. None of them ends before Oldest.
	Bytes  int64 `json:"bytes,omitzero"`
	Oldest int64 `json:"oldest,omitzero"`
	// Inline counts the chunks that have no blob, Small all small ones that were ever appended.
	Inline int `json:"inline,omitzero"`
	Small  int `json:"small,omitzero"`
	// Recent has hashes of the last batches' IDs.
	Recent []byte `json:"recent,omitzero"`
	// Flushed is the sequence number below which the stream's events have left the journal.
	Flushed int64 `json:"flushed,omitzero"`

	// groupKey is the Key of the group through which the stream was read.
	groupKey *DataKey
	// journal was read before the stream, and spans are the stream's events in it. The totals above include them.
	journal *journal
	spans   []span
}

func (st *Stream) key() string  { return fmt.Sprintf("%s%016x/%s", streamRows, st.Group, st.Name) }
func (st *Stream) path() string { return fmt.Sprintf("%016x/%016x/", st.Group, st.ID) }

// Store is the logs of all accounts. It is safe for concurrent use.
type Store struct {
	table *btree.Table
	blobs objectstore.Store
	codec *codec
	keys  Keys
	// combine reports whether the journal may be written.
	combine func() bool
	// windowBytes bounds the chunk records that a search holds.
	windowBytes int

	// writes and groupReads are keyed by groupKey, flushing by the group's path.
	writes     *groupcommit.Group[string, *Write]
	groupReads *groupcommit.Group[string, *Group]
	flushing   *kvstore.Turns
}

// New returns a Store. It does no I/O. combine reports whether every node can read the journal.
func New(bucket btree.Bucket, blobs objectstore.Store, keys Keys, combine func() bool) *Store {
	s := &Store{
		table: btree.NewTable(bucket), blobs: blobs, codec: newCodec(), keys: keys, combine: combine,
		flushing: kvstore.NewTurns(), windowBytes: 32 << 20,
	}
	s.writes = groupcommit.New(groupcommit.Options[string, *Write]{
		Commit: s.commitWrites, Size: (*Write).size, MaxBatchSize: journalRowBytes,
	})
	s.groupReads = groupcommit.New(groupcommit.Options[string, *Group]{Commit: s.readGroupOnce})
	return s
}

// Fenced returns the same store for an elected loop. Write is not fenced.
func (s *Store) Fenced(fence *kvstore.Fence) *Store {
	fenced := *s
	fenced.table = s.table.Fenced(fence)
	return &fenced
}

// InsertGroup adds a group, and sets its ID and time.
func (s *Store) InsertGroup(ctx context.Context, g *Group) error {
	g.ID, g.Created = rand.Uint64(), time.Now().UnixMilli()
	counter := countRows + g.Account + "/"
	// Every creation writes the counter, so they share its commits.
	return s.table.Update(ctx, counter, func(tx *btree.Tx) error {
		if _, found := tx.Get(g.key()); found {
			return ErrGroupExists
		}
		if tx.Count(counter, 1) > MaxGroups {
			return ErrTooMany
		}
		tx.Set(g.key(), g)
		return nil
	})
}

// Group returns a group, or ErrNoGroup. The authorization of every write calls it, so concurrent calls share one read,
// which begins after all of them. The caller must not change the elements of Tags.
func (s *Store) Group(ctx context.Context, account, name string) (*Group, error) {
	g := new(Group)
	if err := s.groupReads.Do(ctx, groupKey(account, name), g); err != nil {
		return nil, err
	}
	return g, nil
}

func (s *Store) readGroupOnce(ctx context.Context, key string, calls []*groupcommit.Call[*Group]) (int, error) {
	g, err := s.loadGroup(ctx, key)
	if err != nil {
		return 0, err
	}
	g.Tags = slices.Clip(g.Tags)
	for _, call := range calls {
		*call.Item = *g
	}
	return len(calls), nil
}

func (s *Store) loadGroup(ctx context.Context, key string) (*Group, error) {
	g, err := btree.Load[Group](ctx, s.table, key)
	if err == nil && g == nil {
		err = ErrNoGroup
	}
	return g, err
}

// Groups returns the groups whose names have a prefix.
func (s *Store) Groups(ctx context.Context, account, prefix string) ([]*Group, error) {
	return btree.All[Group](ctx, s.table, groupKey(account, prefix))
}

// EachGroupWithPrefix iterates over the result of Groups, in the order of the names.
func (s *Store) EachGroupWithPrefix(ctx context.Context, account, prefix string) iter.Seq2[*Group, error] {
	return btree.Each[Group](ctx, s.table, groupKey(account, prefix))
}

// EachGroup iterates over the groups of an account, or of all accounts if it is empty.
func (s *Store) EachGroup(ctx context.Context, account string) iter.Seq2[*Group, error] {
	return btree.Each[Group](ctx, s.table, groupRows+account)
}

// EditGroup changes a group. change may be called several times.
func (s *Store) EditGroup(ctx context.Context, account, name string, change func(*Group) error) error {
	return s.withGroup(ctx, groupKey(account, name), func(tx *btree.Tx, g *Group) error {
		err := change(g)
		tx.Set(g.key(), g)
		return err
	})
}

func (s *Store) withGroup(ctx context.Context, key string, change func(*btree.Tx, *Group) error) error {
	return s.table.Update(ctx, key, func(tx *btree.Tx) error {
		g := btree.Get[Group](tx, key)
		if g == nil {
			return ErrNoGroup
		}
		return change(tx, g)
	})
}

// RemoveGroup removes a group and its policy; with force also a protected one. Maintain frees its space.
func (s *Store) RemoveGroup(ctx context.Context, account, name string, force bool) error {
	return s.withGroup(ctx, groupKey(account, name), func(tx *btree.Tx, g *Group) error {
		if g.Protected && !force {
			return ErrProtected
		}
		tx.Delete(g.key())
		tx.Count(countRows+account+"/", -1)
		policyKey := PolicyRef{Account: account, Group: name}.key()
		if _, found := tx.Get(policyKey); found {
			tx.Delete(policyKey)
		}
		tx.Put(deletionRows+g.path(), "")
		return nil
	})
}

// InsertStream adds a stream to a group.
func (s *Store) InsertStream(ctx context.Context, account, group, name string) error {
	return s.withGroup(ctx, groupKey(account, group), func(tx *btree.Tx, g *Group) error {
		st := &Stream{ID: rand.Uint64(), Group: g.ID, Name: name, Created: time.Now().UnixMilli()}
		if _, found := tx.Get(st.key()); found {
			return ErrStreamExists
		}
		if tx.Count(countRows+g.path(), 1) > MaxStreams {
			return ErrTooMany
		}
		tx.Set(st.key(), st)
		return nil
	})
}

// namedStreamRows returns those of some streams that exist, without the journal. It reads no page twice.
func (s *Store) namedStreamRows(ctx context.Context, g *Group, names []string) (streams []*Stream, err error) {
	prefix := streamRows + g.path()
	end := btree.End(prefix)
	var rows []btree.Row
	covered := "" // rows are the rest of the page that ends here
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		key := prefix + name
		if key >= covered {
			if rows, covered, err = s.table.Scan(ctx, key, end); err != nil {
				return nil, err
			}
			covered = cmp.Or(covered, end)
		}
		i, found := slices.BinarySearchFunc(rows, key, func(r btree.Row, key string) int {
			return cmp.Compare(r.Key, key)
		})
		if !found {
			continue
		}
		st := &Stream{groupKey: g.Key}
		if err := json.Unmarshal([]byte(rows[i].Value), st); err != nil {
			return nil, fmt.Errorf("read row %q: %w", key, err)
		}
		streams = append(streams, st)
	}
	return streams, nil
}

// streamRows returns the streams whose names have a prefix, without the journal.
func (s *Store) streamRows(ctx context.Context, g *Group, prefix string) ([]*Stream, error) {
	streams, err := btree.All[Stream](ctx, s.table, streamRows+g.path()+prefix)
	for _, st := range streams {
		st.groupKey = g.Key
	}
	return streams, err
}

// editStream changes the current record of a stream.
func (s *Store) editStream(ctx context.Context, st *Stream, change func(*btree.Tx, *Stream) error) error {
	return s.table.Update(ctx, st.key(), func(tx *btree.Tx) error {
		current := btree.Get[Stream](tx, st.key())
		if current == nil || current.ID != st.ID {
			return ErrNoStream
		}
		err := change(tx, current)
		tx.Set(st.key(), current)
		return err
	})
}

// RemoveStream removes a stream. Maintain frees its space.
func (s *Store) RemoveStream(ctx context.Context, account, group, name string) error {
	return s.withGroup(ctx, groupKey(account, group), func(tx *btree.Tx, g *Group) error {
		st := btree.Get[Stream](tx, streamRows+g.path()+name)
		switch {
		case st == nil:
			return ErrNoStream
		case g.Protected:
			return ErrProtected
		}
		tx.Delete(st.key())
		tx.Count(countRows+g.path(), -1)
		tx.Put(deletionRows+st.path(), "")
		return nil
	})
}
