package kvstore

import (
	"context"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// lastContacts responds with a replica that is five writes behind, and was last heard from at each time in turn.
type lastContacts struct {
	jetstream.StreamManager
	times []time.Duration
}

func (l *lastContacts) Stream(context.Context, string) (jetstream.Stream, error) {
	peer := &jetstream.PeerInfo{Lag: 5, Active: l.times[0]}
	if len(l.times) > 1 {
		l.times = l.times[1:]
	}
	cluster := &jetstream.ClusterInfo{Replicas: []*jetstream.PeerInfo{peer}}
	return fixedStream{info: &jetstream.StreamInfo{Cluster: cluster}}, nil
}

type fixedStream struct {
	jetstream.Stream
	info *jetstream.StreamInfo
}

func (s fixedStream) CachedInfo() *jetstream.StreamInfo { return s.info }

func TestAuditInfo_TellsABusyReplicaFromASilentOne(t *testing.T) {
	for want, times := range map[CopyState][]time.Duration{Whole: {0, 0, time.Millisecond}, Copying: {0}} {
		info, err := auditInfo(t.Context(), &lastContacts{times: times}, "s")
		require.NoError(t, err)
		assert.Equal(t, want, stateOf(info.Cluster.Replicas[0]))
	}
}
