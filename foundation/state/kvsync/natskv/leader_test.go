package natskv

import (
	"testing"
	"testing/synctest"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/assert"
)

func TestFromLeader_WaitsForAHandover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for leaderless, want := range map[int]error{0: nil, leaderLooks - 1: nil, leaderLooks: errCutOff} {
			requests := 0
			_, err := fromLeader(t.Context(), func() (*jetstream.StreamInfo, error) {
				cluster := &jetstream.ClusterInfo{RaftGroup: "group"}
				if requests++; requests > leaderless {
					cluster.Leader = "n2"
				}
				return &jetstream.StreamInfo{Cluster: cluster}, nil
			})
			assert.Equal(t, want, err, "after %d responses without a leader", leaderless)
		}
	})
}
