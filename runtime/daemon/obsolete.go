package daemon

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"strings"
	"time"
	"unicode"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync/natskv"
	"github.com/mulgadc/spinifex/foundation/testfast"
	"github.com/mulgadc/spinifex/runtime/node"
)

// obsoleteBuckets are the legacy lease buckets, in which earlier releases elected the leader of each loop. Their
// contents are no longer used. A start never deletes any other bucket.
var obsoleteBuckets = []string{
	"spinifex-dhcp-leases",
	"spinifex-vpcd-reconcile",
	"spinifex-dns-reconcile",
	"spinifex-route53-realize",
	"spinifex-route53-verify",
	"spinifex-quota-reconcile",
	"spinifex-rds-leader",
	"spinifex-ecs-leader",
	"bedrock-leader",
	"spinifex-eks-leader",
	"spinifex-elbv2-leader",
}

const (
	// legacyLeaseTTL is the age after which a key in an obsolete bucket no longer stands for a leader.
	legacyLeaseTTL = 60 * time.Second / testfast.Divisor
	// legacyTakeoverWindow is how long after a key expired or was released another old node may still take over. Old
	// followers try every 20 s, and their first try may come just too early.
	legacyTakeoverWindow = 40 * time.Second / testfast.Divisor
	// obsoleteUnreadableWait is how long an unreadable bucket delays the start. It is longer than anyone could have
	// renewed a key in it unseen.
	obsoleteUnreadableWait = 2 * legacyLeaseTTL

	obsoletePollInterval   = 2 * time.Second / testfast.Divisor  // while the start waits
	obsoleteLogInterval    = 10 * time.Second / testfast.Divisor // while the start waits
	obsoleteWatchInterval  = time.Minute / testfast.Divisor      // after the start
	obsoleteRequestTimeout = 10 * time.Second
)

// removeObsolete removes the obsolete buckets. Only the daemon does so, because its leases replace them.
func (p *process) removeObsolete(ctx context.Context) error {
	if !p.runs(node.RoleDaemon) || p.cfg.IsDev() {
		return nil
	}
	reappeared, err := p.tel.Meter("runtime/daemon").Int64Counter("spinifex.obsolete_buckets.reappeared")
	if err != nil {
		return err
	}
	count := func(bucket string, n int64) {
		reappeared.Add(context.Background(), n, metric.WithAttributes(attribute.String("bucket", bucket)))
	}
	for _, bucket := range obsoleteBuckets {
		count(bucket, 0) // Prometheus sees no increase in a series that starts at 1
	}
	p.obsolete = &obsoleteRemover{
		store:      natsBuckets{p.conn},
		log:        p.log,
		reappeared: func(bucket string) { count(bucket, 1) },
	}
	return p.obsolete.removeAtStart(ctx)
}

// bucketStore inspects and deletes buckets.
type bucketStore interface {
	// LastWrite returns the most recently written key that a bucket still holds, and its age by the server's clock.
	// found is false if the bucket is empty or does not exist.
	LastWrite(ctx context.Context, bucket string) (key string, value []byte, age time.Duration, found bool, err error)
	// LastActivity returns when a bucket was last written to. found is false if it never was.
	LastActivity(ctx context.Context, bucket string) (a kvstore.Activity, found bool, err error)
	// Delete deletes a bucket and reports whether it existed.
	Delete(ctx context.Context, bucket string) (existed bool, err error)
}

// obsoleteRemover removes the obsolete buckets. A rolling upgrade must never produce two leaders, so this release
// must not build its leases while an earlier release still holds elections in those buckets.
type obsoleteRemover struct {
	store bucketStore
	log   *slog.Logger
	// reappeared is called for a bucket that exists again after it was deleted.
	reappeared func(bucket string)
}

// removeAtStart waits until the obsolete buckets are unused and then deletes them. It fails only if ctx is done. A
// bucket that cannot be deleted is logged, and retried by watch and by the next start.
func (r *obsoleteRemover) removeAtStart(ctx context.Context) error {
	if err := r.waitUntilUnused(ctx); err != nil {
		return err
	}
	return r.deleteAll(ctx, func(bucket string) { r.log.Info("obsolete bucket deleted", "bucket", bucket) })
}

// watch deletes buckets that reappear until ctx is done, and returns the cause.
func (r *obsoleteRemover) watch(ctx context.Context) error {
	for {
		if err := retry.Sleep(ctx, obsoleteWatchInterval); err != nil {
			return err
		}
		err := r.deleteAll(ctx, func(bucket string) {
			r.log.Error("obsolete bucket has re-appeared and was deleted again: a node runs an earlier release",
				"bucket", bucket)
			r.reappeared(bucket)
		})
		if err != nil {
			return err
		}
	}
}

// deleteAll tries to delete every obsolete bucket, and calls deleted for each that existed. It fails only if ctx is
// done.
func (r *obsoleteRemover) deleteAll(ctx context.Context, deleted func(bucket string)) error {
	for _, bucket := range obsoleteBuckets {
		request, cancel := context.WithTimeout(ctx, obsoleteRequestTimeout)
		existed, err := r.store.Delete(request, bucket)
		cancel()
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case kvstore.Away(err): // for example during a JetStream election; watch retries
			r.log.Info("obsolete bucket not deleted yet", "bucket", bucket, "error", err)
		case err != nil:
			r.log.Error("obsolete bucket not deleted", "bucket", bucket, "error", err)
		case existed:
			deleted(bucket)
		}
	}
	return nil
}

// waitUntilUnused returns once no obsolete bucket has a live leader and no old node can take over any more.
func (r *obsoleteRemover) waitUntilUnused(ctx context.Context) error {
	start := time.Now()
	var lastLogged time.Time
	for {
		anyInUse := false
		logDue := lastLogged.IsZero() || time.Since(lastLogged) >= obsoleteLogInterval
		for _, bucket := range obsoleteBuckets {
			inUse, attrs := r.mayBeInUse(ctx, bucket, time.Since(start))
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			anyInUse = anyInUse || inUse
			if inUse && logDue {
				lastLogged = time.Now()
				r.log.Warn("start waits: an earlier release still elects leaders in an obsolete bucket",
					append(attrs, "waited_ms", time.Since(start).Milliseconds())...)
			}
		}
		if !anyInUse {
			return nil
		}
		if err := retry.Sleep(ctx, obsoletePollInterval); err != nil {
			return err
		}
	}
}

// mayBeInUse reports whether the start must keep waiting for a bucket, with the reason as log attributes. waited is
// how long the start has waited so far.
func (r *obsoleteRemover) mayBeInUse(ctx context.Context, bucket string, waited time.Duration) (bool, []any) {
	ctx, cancel := context.WithTimeout(ctx, obsoleteRequestTimeout)
	defer cancel()
	key, value, age, held, err := r.store.LastWrite(ctx, bucket)
	if err == nil && held && age < legacyLeaseTTL {
		return true, []any{"bucket", bucket, "key", key, "holder", legacyHolder(value), "age_ms", age.Milliseconds()}
	}
	var last kvstore.Activity
	found := false
	if err == nil {
		last, found, err = r.store.LastActivity(ctx, bucket)
	}
	switch {
	case err != nil && waited < obsoleteUnreadableWait:
		return true, []any{"bucket", bucket, "error", err}
	case err != nil:
		r.log.Error("cannot inspect obsolete bucket; continuing", "bucket", bucket, "error", err)
		return false, nil
	}
	// The leader is gone, but another old node may be about to take over.
	requiredIdle := legacyLeaseTTL + legacyTakeoverWindow
	if last.Released {
		requiredIdle = legacyTakeoverWindow
	}
	if !found || last.Idle >= requiredIdle {
		return false, nil
	}
	return true, []any{"bucket", bucket, "holder", "none, another node may follow", "idle_ms", last.Idle.Milliseconds()}
}

// legacyHolder extracts the holder from a legacy lease, which is a JSON object or plain text.
func legacyHolder(value []byte) string {
	var object map[string]any
	if json.Unmarshal(value, &object) == nil {
		for _, field := range []string{"holder", "leader", "node", "owner", "id"} {
			if name, ok := object[field].(string); ok && name != "" {
				return printable(name)
			}
		}
	}
	return printable(string(value))
}

// printable shortens and sanitizes untrusted text for a log line.
func printable(s string) string {
	const maxLength = 64
	s = strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return -1
	}, s[:min(len(s), maxLength)])
	if s == "" {
		return "unknown"
	}
	return s
}

// natsBuckets implements bucketStore on a NATS connection.
type natsBuckets struct{ conn *messaging.Conn }

func (b natsBuckets) LastWrite(ctx context.Context, bucket string) (string, []byte, time.Duration, bool, error) {
	key, value, written, found, err := kvstore.LastWrite(ctx, b.conn.JetStream(), bucket)
	if err != nil || !found {
		return "", nil, 0, false, err
	}
	// Use the server's clock, because this node's may be wrong.
	stream, err := kvstore.FindStream(ctx, b.conn.JetStream(), natskv.StreamName(bucket))
	if err != nil {
		return "", nil, 0, false, fmt.Errorf("last write of %s: %w", bucket, err)
	}
	now := stream.CachedInfo().TimeStamp
	return key, value, now.Sub(written), true, nil
}

func (b natsBuckets) LastActivity(ctx context.Context, bucket string) (kvstore.Activity, bool, error) {
	return kvstore.LastActivity(ctx, b.conn.JetStream(), bucket)
}

func (b natsBuckets) Delete(ctx context.Context, bucket string) (bool, error) {
	// A request during an election gets no response, and would delay the start by its whole timeout.
	return natskv.Ask(ctx, func(ctx context.Context) (bool, error) {
		return kvstore.DeleteBucketIfExists(ctx, b.conn.JetStream(), bucket)
	})
}
