package sweep

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/domains/s3"
	"github.com/mulgadc/spinifex/domains/s3/index"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/runtime/objects"
)

// sweepMarkKey is written into all guardedBuckets by the first periodic sweep. A bucket that lacks it later was lost,
// so the absence of a record proves nothing. The key is reserved: lists and watches leave it out.
const sweepMarkKey = "_sweep"

// guardedBuckets returns the buckets whose records protect users' data from the sweep, and the nodes bucket. Backups
// omit the nodes bucket, so a restore is detected as the loss of that bucket.
func guardedBuckets() []string {
	return []string{messaging.NodesBucket, machinesapi.Bucket, ec2api.Bucket, s3.Bucket, index.Bucket, objects.Bucket}
}

type sweepMark struct {
	// Since is when the store was created. Older blobs belong to an earlier store, which may have been lost
	// together with all its marks.
	Since time.Time `json:"since,omitzero"`
}

// sweepMarks is the state of the marks in all guarded buckets.
type sweepMarks struct {
	sweepMark
	revs    map[string]uint64 // by bucket
	missing []string          // buckets without a mark
}

func readSweepMarks(ctx context.Context, conn *messaging.Conn) (sweepMarks, error) {
	marks := sweepMarks{revs: map[string]uint64{}}
	for _, name := range guardedBuckets() {
		var entry kvstore.Entry
		exists, err := kvstore.Exists(ctx, conn.JetStream(), name) // opening the bucket would create it
		if exists {
			entry, err = kvstore.Open(conn.JetStream(), name).Get(ctx, sweepMarkKey)
		}
		if errors.Is(err, kvstore.ErrNotFound) || (err == nil && !exists) {
			marks.missing = append(marks.missing, name)
			continue
		}
		if err == nil {
			marks.revs[name] = entry.Rev
			err = json.Unmarshal(entry.Value, &marks.sweepMark)
		}
		if err != nil {
			return marks, fmt.Errorf("read the sweep's mark in %s: %w", name, err)
		}
	}
	return marks, nil
}

func (m sweepMarks) write(ctx context.Context, open func(string) *kvstore.Bucket) error {
	value, err := json.Marshal(m.sweepMark)
	if err != nil {
		return err
	}
	for _, name := range guardedBuckets() {
		if _, err := open(name).CompareAndSwap(ctx, sweepMarkKey, value, m.revs[name]); err != nil {
			return fmt.Errorf("write the sweep's mark in %s: %w", name, err)
		}
	}
	return nil
}

// PeriodicSweep is the automatic sweep. It keeps anything that might be user data whose record was lost. After a
// restore or the loss of a bucket, it removes nothing until an operator has run Sweep.
func PeriodicSweep(ctx context.Context, conn *messaging.Conn, fleet machinesapi.Machines,
	open func(string) *kvstore.Bucket, log *slog.Logger) error {
	const advice = "check spinifex gc --dry-run, then run spinifex gc"
	marks, err := readSweepMarks(ctx, conn)
	switch {
	case err != nil:
		return err
	case len(marks.revs) == 0:
		nodes, err := kvstore.Inspect(ctx, conn.JetStream(), messaging.NodesBucket, clustersize.Size{})
		if err != nil {
			return err
		}
		marks.Since = nodes.Created
		if err := marks.write(ctx, open); err != nil {
			return err
		}
	case len(marks.missing) > 0:
		log.Warn("the sweep is paused after a restore or the loss of a bucket: "+advice, "buckets", marks.missing)
		return nil
	}
	swept, err := runCollectors(ctx, conn, fleet, sweepRequest{Remove: true, Periodic: true, Since: marks.Since})
	if err != nil {
		return err
	}
	if left := swept.Found - swept.Removed; left > 0 {
		log.Warn("the sweep found garbage that only an operator may remove: "+advice, "count", left)
	}
	return swept.Err()
}

// resumePeriodicSweep records that an operator has accepted the records as they are.
func resumePeriodicSweep(ctx context.Context, conn *messaging.Conn) error {
	marks, err := readSweepMarks(ctx, conn)
	if err != nil {
		return err
	}
	restricted := len(marks.missing) > 0 || !marks.Since.IsZero()
	if len(marks.revs) == 0 || !restricted {
		return nil
	}
	marks.Since = time.Time{}
	return marks.write(ctx, func(name string) *kvstore.Bucket { return kvstore.Open(conn.JetStream(), name) })
}
