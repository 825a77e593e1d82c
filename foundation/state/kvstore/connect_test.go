package kvstore_test

import (
	"context"
	"testing"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// dropsOneLookup leaves the lookup with a given number without a response, as an election does.
type dropsOneLookup struct {
	jetstream.JetStream
	dropped, lookups int
}

func (js *dropsOneLookup) Stream(ctx context.Context, name string) (jetstream.Stream, error) {
	if js.lookups++; js.lookups == js.dropped {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return js.JetStream.Stream(ctx, name)
}

func TestFindStream_DroppedLookup(t *testing.T) {
	operations := map[string]func(context.Context, jetstream.JetStream) error{
		"open": func(ctx context.Context, js jetstream.JetStream) error {
			_, err := kvstore.OpenSyncBucket(js).Sequence(ctx)
			return err
		},
		"exists": func(ctx context.Context, js jetstream.JetStream) error {
			_, err := kvstore.Exists(ctx, js, kvstore.SyncBucket)
			return err
		},
		"last activity": func(ctx context.Context, js jetstream.JetStream) error {
			_, _, err := kvstore.LastActivity(ctx, js, kvstore.SyncBucket)
			return err
		},
	}
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		_, err := kvstore.OpenSyncBucket(js).CompareAndSwap(t.Context(), "key", []byte("value"), 0)
		require.NoError(t, err)
		for name, operation := range operations {
			healthy := &dropsOneLookup{JetStream: js}
			require.NoError(t, operation(t.Context(), healthy), name)
			require.NotZero(t, healthy.lookups, name)
			for dropped := 1; dropped <= healthy.lookups; dropped++ {
				err := operation(t.Context(), &dropsOneLookup{JetStream: js, dropped: dropped})
				assert.NoError(t, err, "%s without a response to lookup %d", name, dropped)
			}
		}
	})
}

// withoutQuorum responds to every lookup as a server without a quorum does.
type withoutQuorum struct{ jetstream.JetStream }

func (withoutQuorum) Stream(context.Context, string) (jetstream.Stream, error) {
	const clusterNotAvailable = 10008
	return nil, &jetstream.APIError{Code: 503, ErrorCode: clusterNotAvailable}
}

func TestExists_ReportsALostQuorum(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, err := kvstore.Exists(t.Context(), withoutQuorum{}, kvstore.SyncBucket)
		assert.True(t, kvstore.Away(err), "%v", err)
	})
}
