package auditlog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

// Keys of the stream's metadata.
const (
	// sharedAfterKey has the sequence after which only a cap or their age has dropped events.
	sharedAfterKey = "spinifex.shared-after"
	// lossPrefix and an account have the cursor of the event before which a lifted cap has trimmed that account.
	// Without an account, the key applies to all.
	lossPrefix = "spinifex.trimmed."
)

const (
	// maxLosses bounds the metadata, which is part of every description of the stream.
	maxLosses = 200
	// maxProbes bounds the search for a missing message.
	maxProbes = 64
)

func setMetadata(config *jetstream.StreamConfig, key, value string) {
	if config.Metadata == nil {
		config.Metadata = map[string]string{}
	}
	config.Metadata[key] = value
}

// recordedLosses returns the cursors by their keys.
func recordedLosses(config jetstream.StreamConfig) map[string]Cursor {
	losses := map[string]Cursor{}
	for key, value := range config.Metadata {
		if oldest, err := ParseCursor(value); err == nil && strings.HasPrefix(key, lossPrefix) {
			losses[key] = oldest
		}
	}
	return losses
}

// recordLosses notes which accounts had reached a cap that was just lifted. Later, a share's size no longer shows that.
func (l *Log) recordLosses(ctx context.Context, stream jetstream.Stream, config *jetstream.StreamConfig) error {
	shares, err := l.sharesAtCap(ctx, stream, "", lowestCap(*config))
	if err != nil {
		return err
	}
	losses := recordedLosses(*config)
	record := func(key string, oldest Cursor) {
		if oldest.Sequence >= losses[key].Sequence {
			losses[key] = oldest
			setMetadata(config, key, oldest.String())
		}
	}
	for _, share := range shares {
		record(lossPrefix+share.Account, share.Oldest)
	}
	keys := slices.SortedFunc(maps.Keys(losses), func(a, b string) int {
		return cmp.Compare(losses[a].Sequence, losses[b].Sequence)
	})
	for _, key := range keys[:max(len(keys)-maxLosses, 0)] {
		delete(config.Metadata, key)
		record(lossPrefix, losses[key])
	}
	delete(config.Metadata, lowestCapKey)
	return nil
}

// Overtaken reports whether events of an account that followed a cursor may have been dropped. That can happen during a
// read, so call it afterwards, with the cursor that the read began at. The stream does not say whose a missing message
// was, so it counts for every account that was trimmed up to a later one, and an expired message counts for all.
func (l *Log) Overtaken(ctx context.Context, account string, c Cursor) (bool, error) {
	stream, err := kvstore.FindStream(ctx, l.js, Stream)
	if err != nil {
		return false, fmt.Errorf("auditlog: open the stream: %w", err)
	}
	info := stream.CachedInfo()
	if c.Sequence > 0 && c.Sequence+1 < info.State.FirstSeq && !onlyCapsApply(info.Config, c) {
		return true, nil
	}
	shares, err := l.sharesAtCap(ctx, stream, account, lowestCap(info.Config))
	if err != nil {
		return false, err
	}
	var complete Cursor // the account has all its events from here on
	for key, oldest := range recordedLosses(info.Config) {
		applies := account == "" || key == lossPrefix || key == lossPrefix+account
		if applies && oldest.Sequence > complete.Sequence {
			complete = oldest
		}
	}
	for _, share := range shares {
		if share.Oldest.Sequence > complete.Sequence {
			complete = share.Oldest
		}
	}
	if c.Sequence == 0 {
		return complete.Stored.After(c.Stored), nil
	}
	return mayHaveGap(ctx, stream, c.Sequence, complete.Sequence)
}

// onlyCapsApply reports whether the events after a cursor are safe from the limits that all accounts share.
func onlyCapsApply(config jetstream.StreamConfig, c Cursor) bool {
	sharedAfter, err := strconv.ParseUint(config.Metadata[sharedAfterKey], 10, 64)
	return err == nil && c.Sequence >= sharedAfter && time.Since(c.Stored) < keep-clockSkew
}

// mayHaveGap is false if the stream is found to have every message between two sequences.
func mayHaveGap(ctx context.Context, stream jetstream.Stream, after, before uint64) (bool, error) {
	if before > after+maxProbes {
		return true, nil
	}
	for sequence := after + 1; sequence < before; sequence++ {
		_, err := stream.GetMsg(ctx, sequence)
		if errors.Is(err, jetstream.ErrMsgNotFound) {
			return true, nil
		}
		if err != nil {
			return false, fmt.Errorf("auditlog: read event %d: %w", sequence, err)
		}
	}
	return false, nil
}
