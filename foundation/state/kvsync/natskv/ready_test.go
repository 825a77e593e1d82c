package natskv

import (
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/testkit"
)

// readyAfter delivers messages with the given sequences to a watch that began with one entry. It returns the sequence
// that precedes Change.Ready, or 0. newest is the leader's last sequence when the watch is at a position.
func readyAfter(t *testing.T, newest func(position uint64) uint64, sequences ...uint64) (ready uint64) {
	_, _, js := testkit.StartTestJetStream(t)
	w := &watch{s: openThenAllowTTL(t, js), pending: 1}
	w.newest = func() (uint64, error) { return newest(w.ahead.position()), nil }
	w.send = func(c Change) bool {
		if c.Ready {
			ready = w.ahead.position()
		}
		return true
	}
	for i, sequence := range sequences {
		reply := fmt.Sprintf("$JS.ACK.stream.consumer.1.%d.%d.1.1", sequence, i+1)
		require.NoError(t, w.entry(&nats.Msg{Subject: w.s.subjects + "key", Reply: reply}))
	}
	return ready
}

func TestFollow_ReadyAfterSkippedWrites(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		twoAhead := func(position uint64) uint64 { return position + 2 }
		assert.EqualValues(t, 3, readyAfter(t, twoAhead, 1, 2, 3, 4, 5), "nothing was skipped")
		assert.EqualValues(t, 5, readyAfter(t, twoAhead, 1, 3, 4, 5, 6), "4 or 5 has replaced 2")

		var odd []uint64
		for i := range uint64(3 * maxReadyRepeats) {
			odd = append(odd, 2*i+1)
		}
		assert.EqualValues(t, 3+2*maxReadyRepeats, readyAfter(t, twoAhead, odd...), "a busy bucket must become ready")
		slow := func(position uint64) uint64 {
			time.Sleep(readyRepeatTime)
			return twoAhead(position)
		}
		assert.EqualValues(t, 5, readyAfter(t, slow, odd...), "so must a slow watch")
	})
}
