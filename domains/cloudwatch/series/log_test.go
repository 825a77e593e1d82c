package series

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/replog"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// rejectingServer responds to one append with an error.
type rejectingServer struct {
	jetstream.JetStream
	rejection atomic.Pointer[jetstream.APIError]
	// stores says whether the record is stored all the same.
	stores bool
}

func (s *rejectingServer) Publish(
	ctx context.Context, subject string, data []byte, opts ...jetstream.PublishOpt,
) (*jetstream.PubAck, error) {
	if !strings.HasPrefix(subject, "spinifex.log.") || s.rejection.Load() == nil {
		return s.JetStream.Publish(ctx, subject, data, opts...)
	}
	if s.stores {
		if _, err := s.JetStream.Publish(ctx, subject, data, opts...); err != nil {
			return nil, err
		}
	}
	return nil, s.rejection.Swap(nil)
}

func TestPut_ServerStorageLimit(t *testing.T) {
	const insufficientResources = 10023
	r := newRig(t)
	server := &rejectingServer{JetStream: r.js}
	r.js = server
	s := r.store(Options{})
	server.rejection.Store(&jetstream.APIError{ErrorCode: insufficientResources})
	assert.ErrorIs(t, s.Put(t.Context(), alice, []Point{point("m", r.now(), 1)}), ErrDiskFull)
	r.put(s, alice, point("m", r.now(), 2))
	assert.EqualValues(t, 2, r.total(s, alice, metric("m")).Sum)
}

func TestAppendError_FullLeaderLeavesOutcomeUnknown(t *testing.T) {
	err := appendError(1, replog.ErrLeaderFull)
	assert.ErrorIs(t, err, replog.ErrUnknownOutcome)
	assert.NotErrorIs(t, err, ErrDiskFull)
}

// A deposed leader of the stream may reject an append that its successor stores.
func TestPut_ConflictForStoredRecordCountsOnce(t *testing.T) {
	r := newRig(t)
	server := &rejectingServer{JetStream: r.js, stores: true}
	r.js = server
	s := r.store(Options{})
	server.rejection.Store(&jetstream.APIError{ErrorCode: jetstream.JSErrCodeStreamWrongLastSequence})
	r.put(s, alice, point("m", r.now(), 1))
	assert.EqualValues(t, 1, r.total(s, alice, metric("m")).Sum)
}

func TestPut_BehindALostEndCountsOnce(t *testing.T) {
	r := newRig(t)
	s := r.store(Options{})
	r.put(s, alice, point("m", r.now(), 1))
	// A message with another subject uses up a number, as a lost record does.
	ctx := t.Context()
	config := testkit.Must(r.js.Stream(ctx, "spinifex-log-cloudwatch-points"))(t).CachedInfo().Config
	config.Subjects = append(config.Subjects, "lost")
	testkit.Must(r.js.UpdateStream(ctx, config))(t)
	testkit.Must(r.js.Publish(ctx, "lost", nil))(t)

	r.put(s, alice, point("m", r.now(), 2))
	assert.EqualValues(t, 3, r.total(s, alice, metric("m")).Sum)
}

func TestEmptyRecord_Decodes(t *testing.T) {
	stored, err := EmptyRecord()
	require.NoError(t, err)
	decoded, err := decodeRecord(stored)
	require.NoError(t, err)
	require.Equal(t, new(record), decoded)
}
