package streamlog_test

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/streamlog"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestMain(m *testing.M) { testkit.Main(m) }

func config() streamlog.Config {
	return streamlog.Config{
		Stream: "spinifex-test", Subject: "spinifex.test.", MaxAge: time.Hour, InitialBytes: 1 << 20, MaxBytes: 4 << 20,
	}
}

func appendText(t *testing.T, log *streamlog.Log, account, id, text string) {
	t.Helper()
	require.NoError(t, log.Append(t.Context(), account, id, []byte(strconv.Quote(text))))
}

// read formats each message as "<sequence> <account> <text>".
func read(t *testing.T, log *streamlog.Log, q streamlog.Query) []string {
	var all []string
	for m, err := range streamlog.Read[string](t.Context(), log, q) {
		if err != nil {
			m.Value = "error"
		}
		all = append(all, fmt.Sprint(m.Sequence, " ", m.Account, " ", m.Value))
	}
	return all
}

func TestRead_Queries(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		log := streamlog.New(js, clustersize.Size{}, config())
		assert.Empty(t, read(t, log, streamlog.Query{}))
		streams, err := kvstore.StreamNames(t.Context(), js)
		require.NoError(t, err)
		assert.Empty(t, streams, "reading creates no stream")

		appendText(t, log, "a", "1", "one")
		appendText(t, log, "a", "1", "repeated")
		require.NoError(t, log.Append(t.Context(), "b", "2", []byte("not JSON")))
		<-time.After(time.Second)
		since := time.Now()
		appendText(t, log, "a", "3", "three")

		assert.Equal(t, []string{"1 a one", "2 b error", "3 a three"}, read(t, log, streamlog.Query{}))
		assert.Equal(t, []string{"1 a one", "3 a three"}, read(t, log, streamlog.Query{Account: "a"}))
		assert.Equal(t, []string{"3 a three"}, read(t, log, streamlog.Query{After: 2}))
		assert.Equal(t, []string{"3 a three"}, read(t, log, streamlog.Query{Since: since}))
		assert.Empty(t, read(t, log, streamlog.Query{After: 3}))
		assert.Equal(t, []string{"0  error"}, read(t, log, streamlog.Query{Account: "*"}))
	})
}

func TestRead_Follow(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		log := streamlog.New(js, clustersize.Size{}, config())
		appendText(t, log, "a", "1", "stored")
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var got []string
		for m, err := range streamlog.Read[string](ctx, log, streamlog.Query{Follow: true}) {
			got = append(got, m.Value)
			switch m.Sequence {
			case 1:
				appendText(t, log, "a", "2", "new")
			case 2:
				cancel()
			default:
				assert.ErrorIs(t, err, context.Canceled)
			}
		}
		assert.Equal(t, []string{"stored", "new", ""}, got)
	})
}

func TestAppend_DropsTheOldest(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		log := streamlog.New(js, clustersize.Size{}, config())
		large := strings.Repeat("x", 300<<10)
		for i := range 5 {
			appendText(t, log, "a", strconv.Itoa(i), large)
		}
		assert.Len(t, read(t, log, streamlog.Query{}), 3)
		require.NoError(t, log.Fit(t.Context(), 1<<40))
		stream, err := js.Stream(t.Context(), config().Stream)
		require.NoError(t, err)
		assert.Equal(t, config().MaxBytes, stream.CachedInfo().Config.MaxBytes)
	})
}

// committingLeader rejects messages, as a leader does while it commits another writer's message with the same id.
type committingLeader struct {
	jetstream.JetStream
	until time.Time
}

func (l *committingLeader) Publish(
	ctx context.Context, subject string, data []byte, opts ...jetstream.PublishOpt,
) (*jetstream.PubAck, error) {
	if time.Now().Before(l.until) {
		return nil, &jetstream.APIError{ErrorCode: 10158}
	}
	return l.JetStream.Publish(ctx, subject, data, opts...)
}

func TestAppend_WaitsForDuplicateInFlight(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		leader := &committingLeader{JetStream: js, until: time.Now().Add(time.Second)}
		log := streamlog.New(leader, clustersize.Size{}, config())
		appendText(t, log, "a", "1", "kept")
		assert.Equal(t, []string{"1 a kept"}, read(t, log, streamlog.Query{}))

		leader.until = time.Now().Add(time.Hour)
		assert.Error(t, log.Append(t.Context(), "a", "2", []byte(`"late"`)))
	})
}

func TestAppend_RecreatesADeletedStream(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		log := streamlog.New(js, clustersize.Size{}, config())
		appendText(t, log, "a", "1", "lost")
		require.NoError(t, kvstore.DropStream(t.Context(), js, config().Stream))
		require.Error(t, log.Append(t.Context(), "a", "2", []byte(`"kept"`)))
		appendText(t, log, "a", "2", "kept")
		assert.Equal(t, []string{"1 a kept"}, read(t, log, streamlog.Query{}))
	})
}

func TestRead_EndsWhenTheStoreIsLost(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		log := streamlog.New(js, clustersize.Size{}, config())
		for i := range 300 { // more than one fetch
			appendText(t, log, "000000000001", strconv.Itoa(i), "text")
		}
		var failure error
		for m, err := range streamlog.Read[string](t.Context(), log, streamlog.Query{}) {
			failure = err
			if m.Sequence == 256 {
				require.NoError(t, js.DeleteStream(t.Context(), config().Stream))
			}
		}
		assert.ErrorContains(t, failure, "stream not found")
	})
}
