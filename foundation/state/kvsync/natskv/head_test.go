package natskv

import (
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/assert"
)

func TestUndisputed(t *testing.T) {
	now := time.Now()
	following := jetstream.PeerInfo{Current: true, Active: time.Millisecond}
	cluster := func(leading time.Duration, other jetstream.PeerInfo) *jetstream.ClusterInfo {
		return &jetstream.ClusterInfo{
			RaftGroup: "group", LeaderSince: new(now.Add(-leading)),
			Replicas: []*jetstream.PeerInfo{&following, &other},
		}
	}
	assert.True(t, undisputed(nil, now), "standalone server")
	assert.True(t, undisputed(cluster(time.Minute, following), now))
	assert.False(t, undisputed(cluster(time.Second, following), now), "just elected")
	assert.False(t, undisputed(cluster(time.Minute, jetstream.PeerInfo{Current: true, Active: time.Second}), now))
	assert.False(t, undisputed(cluster(time.Minute, jetstream.PeerInfo{Current: true}), now), "never heard from")
}

func TestNoteSoleLeader(t *testing.T) {
	announcements := &terms{ended: make(chan struct{})}
	s := &Store{elections: &Elections{announcements}}
	trustedAfter := func(delay time.Duration, elected time.Time) bool {
		s.noteSoleLeader(time.Now().Add(delay), elected)
		return s.trusted(s.soleLeader.Load())
	}
	first := time.Unix(1, 0)
	assert.True(t, trustedAfter(0, first))

	announcements.elected(nil)
	assert.False(t, trustedAfter(time.Hour, first), "it may have resumed from a pause of any length")
	assert.False(t, trustedAfter(0, first))
	assert.True(t, trustedAfter(2*recentContact, first), "the announcement was its own")

	assert.True(t, trustedAfter(0, time.Unix(2, 0)), "a successor")
	assert.False(t, trustedAfter(0, first), "its predecessor has resumed")
}
