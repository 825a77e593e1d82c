package kvstore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/kvsync/natskv"
)

// inspectTimeout bounds one question of an inspection. Where nobody leads the stream there is no answer.
const inspectTimeout = 5 * time.Second

// Inspection describes a bucket as it is stored, even if it is misconfigured.
type Inspection struct {
	BucketReport
	// Exists is false if there is no such bucket. Only Bucket and ReplicasWanted are then set.
	Exists bool
	// Created is the stream's creation time. FirstSeq is its configured first sequence, and LastSeq the sequence of its
	// last write.
	Created           time.Time
	FirstSeq, LastSeq uint64
	// Away lists the servers whose replica is offline or lagging.
	Away []string
	// Differences lists the settings that differ from their required values (see BucketReport.Drift).
	Differences []natskv.Difference
	// Entries lists the entries in key order, without deleted and reserved keys.
	Entries []Entry
}

// Inspect describes a bucket. Unlike opening it, Inspect neither creates nor repairs anything.
func Inspect(ctx context.Context, js jetstream.JetStream, bucket string, size clustersize.Size) (Inspection, error) {
	in := Inspection{BucketReport: BucketReport{Bucket: bucket, ReplicasWanted: size.Replicas()}}
	stream, info, err := look(ctx, js, bucket, ">")
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		return in, nil
	}
	if err != nil {
		return in, fmt.Errorf("inspect %s: %w", bucket, err)
	}
	in.Exists, in.Created, in.FirstSeq, in.LastSeq = true, natskv.Made(info), info.Config.FirstSeq, info.State.LastSeq
	in.fill(info)
	in.Differences = natskv.Differences(info.Config, bucket)
	if info.Cluster != nil {
		for _, peer := range info.Cluster.Replicas {
			if stateOf(peer) != Whole {
				in.Away = append(in.Away, peer.Name)
			}
		}
	}
	for subject := range info.State.Subjects {
		key := strings.TrimPrefix(subject, keySubject(bucket, ""))
		if natskv.Reserved(key) {
			continue
		}
		e, err := lastEntry(ctx, stream, bucket, key)
		if err != nil {
			return in, fmt.Errorf("inspect %s: %w", bucket, err)
		}
		if e.Rev > 0 && !e.Deleted {
			in.Entries = append(in.Entries, e)
		}
	}
	slices.SortFunc(in.Entries, func(a, b Entry) int { return strings.Compare(a.Key, b.Key) })
	return in, nil
}

// HighestFence returns the highest generation that any bucket is fenced with, or 0 if none is. It fails if a fence
// cannot be read, because that fence might be the highest.
func HighestFence(ctx context.Context, js jetstream.JetStream) (uint64, error) {
	names, err := bucketNames(ctx, js)
	if err != nil {
		return 0, err
	}
	highest := uint64(0)
	for _, bucket := range names {
		stream, info, err := look(ctx, js, bucket, fencePrefix+">")
		if err != nil {
			return 0, fmt.Errorf("fences of %s: %w", bucket, err)
		}
		for subject := range info.State.Subjects {
			e, err := lastEntry(ctx, stream, bucket, strings.TrimPrefix(subject, keySubject(bucket, "")))
			if err != nil {
				return 0, fmt.Errorf("fences of %s: %w", bucket, err)
			}
			if e.Rev == 0 || e.Deleted {
				continue
			}
			generation, err := strconv.ParseUint(string(e.Value), 10, 64)
			if err != nil {
				return 0, fmt.Errorf("%w: %s: %s is %.32q, not a number", ErrUnfit, bucket, e.Key, e.Value)
			}
			highest = max(highest, generation)
		}
	}
	return highest, nil
}

func keySubject(bucket, key string) string { return "$KV." + bucket + "." + key }

// look asks for a stream and its subjects that match a key with wildcards.
func look(ctx context.Context, js jetstream.JetStream, bucket, keys string) (jetstream.Stream, *jetstream.StreamInfo, error) {
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	stream, err := FindStream(ctx, js, natskv.StreamName(bucket))
	if err != nil {
		return nil, nil, err
	}
	info, err := natskv.Subjects(ctx, js, natskv.StreamName(bucket), keySubject(bucket, keys))
	return stream, info, err
}

// lastEntry is the last message of a key; its revision is 0 when there is none any more.
func lastEntry(ctx context.Context, stream jetstream.Stream, bucket, key string) (Entry, error) {
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	m, err := stream.GetLastMsgForSubject(ctx, keySubject(bucket, key))
	if errors.Is(err, jetstream.ErrMsgNotFound) {
		return Entry{Key: key}, nil
	}
	if err != nil {
		return Entry{}, err
	}
	return Entry{Key: key, Value: m.Data, Rev: m.Sequence, Created: m.Time, Deleted: natskv.IsMarker(m.Header)}, nil
}
