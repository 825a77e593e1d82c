package natskv

import (
	"context"
	"encoding/hex"
	"errors"
	"iter"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/mulgadc/spinifex/foundation/state/kvsync"
)

const (
	// listChunk is how many keys a list reads at a time.
	listChunk = 64
	// manyKeys is from how many keys on a list asks first which of them are deleted.
	manyKeys = 2 * listChunk
	// markersTimeout bounds that question.
	markersTimeout = 20 * time.Second
	// manyMessages is from how many messages on a busy server may fail to name all keys in time.
	manyMessages = 10_000
)

// Keys returns the sorted keys that match keyOrPrefix (see kvsync.Watcher; "" matches all), read from the stream's
// leader. It includes deleted keys and omits reserved ones. It never returns a partial result.
func (s *Store) Keys(ctx context.Context, keyOrPrefix string) ([]string, error) {
	keys, _, err := s.keys(ctx, keyOrPrefix)
	return keys, err
}

// keys is Keys with the state of the stream: all keys that were written by its last sequence are there.
func (s *Store) keys(ctx context.Context, keyOrPrefix string) (keys []string, info *jetstream.StreamInfo, err error) {
	filter, err := s.filter(keyOrPrefix)
	if err != nil {
		return nil, nil, err
	}
	if err := s.ready(ctx, "list", keyOrPrefix); err != nil {
		return nil, nil, err
	}
	for mark := s.seen.mark(); ; mark = s.seen.mark() {
		info, err = fromLeader(ctx, func() (*jetstream.StreamInfo, error) {
			return Subjects(ctx, s.js, StreamName(s.bucket), filter)
		})
		if err != nil {
			return nil, nil, s.opError("list", keyOrPrefix, err, false)
		}
		if info.State.LastSeq >= mark {
			break
		}
		// What this store has seen may be missing: the stream lost it, or its leader has not applied it yet.
		if err := s.Verify(ctx); err != nil {
			return nil, nil, err
		}
	}
	keys = make([]string, 0, len(info.State.Subjects))
	for subject := range info.State.Subjects {
		key := strings.TrimPrefix(subject, s.subjects)
		if listed(key, keyOrPrefix) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys, info, nil
}

// listed reports whether a key that matches belongs in a list: a reserved one only if it is asked for by name.
func listed(key, keyOrPrefix string) bool { return !Reserved(key) || key == keyOrPrefix }

// How long the replicas of a stream wait for its leader before they elect another one, at least: those of a NATS
// cluster, and of the nodes' own servers, whose leaders also show more often that they live.
const (
	soonestElection = 4 * time.Second
	soonestOfNodes  = time.Second
)

// A leader that seems cut off is looked at so often, with pauses: it may just have been busy, or one of an earlier
// release, which hears from the others every two seconds.
const (
	leaderLooks = 7
	leaderPause = 200 * time.Millisecond
)

// ofNodes reports whether a NATS cluster is that of the nodes' own servers, which has a random number for its name.
func ofNodes(cluster string) bool {
	id, err := hex.DecodeString(cluster)
	return err == nil && len(id) == 16
}

var errCutOff = errors.New(
	"natskv: the stream leader has lost contact with most replicas and may no longer be the leader")

// leaderInfo returns the stream's state according to its leader.
func (s *Store) leaderInfo(ctx context.Context) (*jetstream.StreamInfo, error) {
	info, err := fromLeader(ctx, func() (*jetstream.StreamInfo, error) {
		return asked(ctx, func(ctx context.Context) (*jetstream.StreamInfo, error) { return s.stream.Info(ctx) })
	})
	if err == nil {
		s.messages.Store(info.State.Msgs)
	}
	return info, err
}

// fromLeader repeats a request while the response comes from a server that is not the leader, as during a handover, or
// that was stopped or cut off and may not know its successor yet.
func fromLeader(ctx context.Context, request func() (*jetstream.StreamInfo, error)) (*jetstream.StreamInfo, error) {
	for looks := 1; ; looks++ {
		info, err := request()
		if err != nil {
			return nil, err
		}
		if !cutOff(info.Cluster) {
			return info, nil
		}
		if looks == leaderLooks {
			return nil, errCutOff
		}
		select {
		case <-time.After(leaderPause):
		case <-ctx.Done():
			return nil, errCutOff
		}
	}
}

// Sequence returns the sequence of the last write to the stream according to its leader, or 0 if there was none. The
// result is never below a sequence that this Store has seen: a response from a leader that has not caught up is not
// accepted. Concurrent callers share a request that is sent after all of them have called.
func (s *Store) Sequence(ctx context.Context) (uint64, error) {
	if err := s.ready(ctx, "sequence", ""); err != nil {
		return 0, err
	}
	h, err := s.currentHead(ctx)
	if err != nil {
		info, err := s.leaderInfo(ctx)
		if err != nil {
			return 0, s.opError("sequence", "", err, false)
		}
		h = &head{version: version{last: info.State.LastSeq}, messages: info.State.Msgs}
	}
	s.seen.saw(h.last)
	high := s.seen.seen().High
	if h.messages == 0 && high == h.last { // the number before the first sequence is nobody's
		return 0, nil
	}
	return high, nil
}

// BatchEnd returns the sequence of the last message in the stream, or 0 if there is none. The leader responds only
// between atomic batches, whereas Sequence can return a sequence in the middle of one.
func (s *Store) BatchEnd(ctx context.Context) (uint64, error) {
	if err := s.ready(ctx, "sequence", ""); err != nil {
		return 0, err
	}
	rev, err := s.newestRev(ctx, ">")
	if err != nil {
		return 0, s.opError("sequence", "", err, false)
	}
	return rev, nil
}

// List yields the matching entries in key order, without deleted and reserved keys. A key that exists throughout the
// call is included; one that is written or deleted during it may be. An error ends the list. Entries are read from the
// stream's leader, because the server may place a consumer on a lagging replica, and callers rely on a missing key
// being absent.
//
// A repeated list is served from memory after applying the leader's changes since the last one. Its cost then does not
// depend on the number of deleted keys.
func (s *Store) List(ctx context.Context, keyOrPrefix string) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		err := s.each(ctx, keyOrPrefix, true, func(e Entry) bool {
			e.Value = slices.Clone(e.Value) // the caller's to change
			return yield(e, nil)
		})
		if err != nil {
			yield(Entry{}, err)
		}
	}
}

// Heads returns the same entries as List without reading their values.
func (s *Store) Heads(ctx context.Context, keyOrPrefix string) ([]Entry, error) {
	var all []Entry
	err := s.each(ctx, keyOrPrefix, false, func(e Entry) bool {
		e.Value = nil
		all = append(all, e)
		return true
	})
	if err != nil {
		return nil, err
	}
	return all, nil
}

// each yields the live entries that match. Their values are shared, and may be missing unless values is set.
func (s *Store) each(ctx context.Context, keyOrPrefix string, values bool, yield func(Entry) bool) error {
	if err := s.confirmLeader(ctx, "list", keyOrPrefix); err != nil {
		return err
	}
	l, err := s.cachedListing(ctx, keyOrPrefix)
	if err == nil && l == nil {
		l, err = s.readListing(ctx, keyOrPrefix, values)
		if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil && s.messages.Load() > manyMessages {
			if replayed := s.replayListing(ctx, keyOrPrefix); replayed != nil {
				l, err = replayed, nil
			}
		}
	}
	if err != nil {
		return err
	}
	incomplete := func(it item) bool { return it.Rev == 0 || values && !it.loaded }
	if !slices.ContainsFunc(l.items, incomplete) {
		for _, it := range l.items {
			if !yield(it.Entry) {
				break
			}
		}
		return nil
	}
	completed := &listing{position: l.position}
	for chunk := range slices.Chunk(l.items, listChunk) {
		items, err := s.load(ctx, chunk, incomplete)
		for _, it := range items {
			if it.Rev == 0 || it.Deleted {
				continue
			}
			if !yield(it.Entry) {
				return nil
			}
			completed.add(it)
		}
		if err != nil {
			return err
		}
	}
	s.lists.keep(keyOrPrefix, completed)
	return nil
}

// readListing reads the keys that match from the leader. Deleted ones are left out where that is cheaper than
// reading each key.
func (s *Store) readListing(ctx context.Context, keyOrPrefix string, values bool) (*listing, error) {
	s.lists.begin(keyOrPrefix)
	began := time.Now()
	keys, info, err := s.keys(ctx, keyOrPrefix)
	if err != nil {
		return nil, err
	}
	l := &listing{position: position{created: Made(info), through: info.State.LastSeq, at: began}}
	if len(keys) == 0 {
		return l, nil // not cached: reading it again takes one request
	}
	var heads map[string]Entry
	if !values || len(keys) > manyKeys {
		heads = s.heads(ctx, keyOrPrefix)
	}
	for _, key := range keys {
		if e := heads[key]; !e.Deleted {
			e.Key = key
			l.add(item{Entry: e})
		}
	}
	s.lists.keep(keyOrPrefix, l)
	return l, nil
}

// heads returns the entries of the keys that match, deleted ones, too, without their values, or nil where that does not
// work: then each is read by its key. It is one watch without values, of whichever replica, and therefore believed only
// when it has come to the newest message that the leader has.
func (s *Store) heads(ctx context.Context, keyOrPrefix string) map[string]Entry {
	filter, err := s.filter(keyOrPrefix)
	if err != nil {
		return nil
	}
	newest, err := s.newestOf(ctx, filter)
	if err != nil {
		return nil
	}
	found := map[string]Entry{}
	ctx, stop := context.WithTimeout(ctx, markersTimeout)
	defer stop()
	if !s.scan(ctx, keyOrPrefix, 0, newest.Sequence, func(c Change) bool {
		if !c.Ready {
			found[c.Key] = c.Entry
		}
		return true
	}) {
		return nil
	}
	return found
}

// newestOf returns the last message of those that match. Who asks at the same time shares the answer.
func (s *Store) newestOf(ctx context.Context, filter string) (*jetstream.RawStreamMsg, error) {
	if filter == ">" { // for that the server reads only its last sequence, whose marker may have expired
		filter = s.subjects + ">"
	}
	return askShared(ctx, &s.newest, filter, func(ctx context.Context) (*jetstream.RawStreamMsg, error) {
		return asked(ctx, func(ctx context.Context) (*jetstream.RawStreamMsg, error) {
			return s.stream.GetLastMsgForSubject(ctx, filter)
		})
	})
}

// newestRev returns the revision of the last message of those that match, 0 if there is none.
func (s *Store) newestRev(ctx context.Context, filter string) (uint64, error) {
	msg, err := s.newestOf(ctx, filter)
	if errors.Is(err, jetstream.ErrMsgNotFound) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	return msg.Sequence, nil
}

// nextMessage asks the leader for the first message that matches and has a sequence above after; nil if there is none.
func (s *Store) nextMessage(ctx context.Context, filter string, after uint64) (*jetstream.RawStreamMsg, error) {
	msg, err := asked(ctx, func(ctx context.Context) (*jetstream.RawStreamMsg, error) {
		return s.stream.GetMsg(ctx, after+1, jetstream.WithGetMsgSubject(filter))
	})
	if errors.Is(err, jetstream.ErrMsgNotFound) {
		return nil, nil
	}
	return msg, err
}

// load reads the incomplete items at once and returns all items up to the first error. An item whose key is gone has
// revision 0.
func (s *Store) load(ctx context.Context, items []item, incomplete func(item) bool) ([]item, error) {
	items = slices.Clone(items)
	errs := make([]error, len(items))
	var wg sync.WaitGroup
	for i, it := range items {
		if incomplete(it) {
			items[i].loaded = true
			wg.Go(func() { items[i].Entry, errs[i] = s.Last(ctx, it.Key) })
		}
	}
	wg.Wait()
	for i, err := range errs {
		if err != nil && !errors.Is(err, kvsync.ErrNotFound) {
			return items[:i], err
		}
	}
	return items, nil
}
