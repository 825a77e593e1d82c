package kvsync

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
)

// Why is the reason for a [Change].
type Why string

// The reasons for a Change.
const (
	WhyAcquired    Why = "acquired"
	WhyReleased    Why = "released"
	WhyExpired     Why = "expired" // taken over without having been released
	WhyBroken      Why = "broken"
	WhyTransferred Why = "transferred"
)

// Change describes a change in the ownership of a key. For WhyReleased, WhyExpired and WhyBroken, Token is the
// acquisition that ended. For WhyTransferred, it names the designated next holder.
type Change struct {
	Key   string
	Token Token
	Why   Why
}

// observePoll is the interval between reads if the store is not a Watcher.
const observePoll = time.Second

// Observe reports the ownership of a key, or of the keys under a prefix that ends in a dot. It sends the current
// holders first and then every change, and closes the channel when ctx ends or the watch fails. Renewals and the
// session keys of a [LeaseGroup] are not reported. If the store is not a [Watcher], Observe polls a single key, and
// returns errors.ErrUnsupported for a prefix.
func Observe(ctx context.Context, store KVStore, keyOrPrefix string) (<-chan Change, error) {
	var updates <-chan Update
	if w, ok := store.(Watcher); ok {
		var err error
		if updates, err = w.Watch(ctx, keyOrPrefix); err != nil {
			return nil, fmt.Errorf("observe %s: %w", keyOrPrefix, err)
		}
	} else if strings.HasSuffix(keyOrPrefix, ".") {
		return nil, fmt.Errorf("observe the prefix %s on a store that cannot be watched: %w", keyOrPrefix, errors.ErrUnsupported)
	} else {
		updates = polled(ctx, store, keyOrPrefix)
	}
	changes := make(chan Change)
	go func() {
		defer close(changes)
		o := observer{last: map[string]held{}}
		for u := range updates {
			if strings.Contains(u.Key, "."+sessionName) && u.Key != keyOrPrefix {
				continue
			}
			for _, c := range o.changes(u) {
				select {
				case changes <- c:
				case <-ctx.Done():
					return
				}
			}
		}
	}()
	return changes, nil
}

// polled emulates a watch of one key by polling.
func polled(ctx context.Context, store KVStore, key string) <-chan Update {
	updates := make(chan Update)
	go func() {
		defer close(updates)
		var last uint64
		for {
			value, rev, err := store.Load(ctx, key)
			u := Update{Key: key, Value: value, Rev: rev}
			send := err == nil && rev > last
			if errors.Is(err, ErrNotFound) && last > 0 {
				u, send = Update{Key: key, Rev: last, Deleted: true}, true
			}
			if send {
				select {
				case updates <- u:
				case <-ctx.Done():
					return
				}
				last = rev
			}
			if !sleep(ctx, observePoll) {
				return
			}
		}
	}()
	return updates
}

type held struct {
	tok    Token
	broken bool
}

// observer turns updates into changes.
type observer struct{ last map[string]held }

func (o *observer) changes(u Update) []Change {
	before, had := o.last[u.Key]
	if u.Deleted {
		delete(o.last, u.Key)
		if !had || before.broken {
			return nil
		}
		return []Change{{u.Key, before.tok, WhyReleased}}
	}
	rec, err := decodeRecord(u.Value)
	if err != nil {
		rec = record{}
	}
	tok := rec.token(u.Rev)
	switch {
	case had && before.tok == tok && !rec.broken():
		return nil // a renewal
	case rec.broken():
		o.last[u.Key] = held{tok: tok, broken: true}
		return []Change{{u.Key, tok, WhyBroken}}
	case rec.transferred():
		delete(o.last, u.Key)
		return []Change{{u.Key, tok, WhyTransferred}}
	}
	o.last[u.Key] = held{tok: tok}
	if had && !before.broken {
		why := WhyExpired
		if rec.Released {
			why = WhyReleased
		}
		return []Change{{u.Key, before.tok, why}, {u.Key, tok, WhyAcquired}}
	}
	return []Change{{u.Key, tok, WhyAcquired}}
}

// Break forcibly frees a key whose current token is exactly tok, whoever holds it. It first writes the reason, so that
// observers and the holder can see it, and then deletes the key. If the token differs, it returns a *[HeldError] with
// the current token, which is zero if the key is absent. It rejects keys that are invalid for a lease. To break a
// record that cannot be decoded, pass a Token whose Generation is the record's revision.
func Break(ctx context.Context, store KVStore, key string, tok Token, reason string) error {
	if why := badKey(key); why != "" {
		return fmt.Errorf("break: key %q %s", key, why)
	}
	read := load(ctx, store, key)
	if read.err != nil {
		return fmt.Errorf("break %s: %w", key, read.err)
	}
	current := Token{Generation: read.rev}
	if !read.undecodable && !read.absent {
		current = read.rec.token(read.rev)
	}
	if read.absent || current != tok {
		return &HeldError{Key: key, Current: current}
	}
	holder := tok.Holder
	if holder == "" {
		holder = "unknown"
	}
	const room = 200 // of the record's 512 bytes
	if len(reason) > room {
		reason = strings.ToValidUTF8(reason[:room], "")
	}
	rec := record{Holder: holder, Generation: tok.Generation, Nonce: newNonce(), TTLMillis: read.rec.TTLMillis, Reason: brokenReason + reason}
	o := swap(ctx, store, key, rec, read.rev)
	switch {
	case o.applied:
	case o.err != nil:
		return fmt.Errorf("break %s: %w", key, o.err)
	case o.read.err != nil:
		return fmt.Errorf("break %s: %w", key, o.read.err)
	case o.read.absent:
		return &HeldError{Key: key}
	default:
		return &HeldError{Key: key, Current: o.read.rec.token(o.read.rev)}
	}
	if err := remove(ctx, store, key, o.rev); err != nil && !errors.Is(err, ErrNotFound) {
		return fmt.Errorf("break %s: the reason was recorded but the delete failed; run it again: %w", key, err)
	}
	return nil
}
