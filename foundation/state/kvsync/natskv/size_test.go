package natskv_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/kvsync/natskv"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// fill writes keys without waiting for each of them.
func fill(t *testing.T, js jetstream.JetStream, count int, value []byte) {
	t.Helper()
	for i := range count {
		_, err := js.PublishAsync(fmt.Sprint("$KV.b.k.", i), value)
		require.NoError(t, err)
		if i%1000 == 999 || i == count-1 {
			<-js.PublishAsyncComplete()
		}
	}
}

// The client library drops what a receiver has not taken beyond 65,536 messages.
func TestAFollowerGetsEverythingHoweverSlow(t *testing.T) {
	const count = 70_000
	_, _, js := testkit.StartTestJetStream(t)
	s := newStore(t, js, "b", 1)
	fill(t, js, count, []byte("x"))
	changes, err := s.Follow(t.Context(), "")
	require.NoError(t, err)
	stream, err := js.Stream(t.Context(), natskv.StreamName("b"))
	require.NoError(t, err)
	// Until the server has sent all that it sends ahead.
	var name string
	for name = range stream.ConsumerNames(t.Context()).Name() {
	}
	before, same := uint64(0), 0
	testkit.EventuallyPrecise(t, time.Minute, func() (bool, string) {
		consumer, err := stream.PushConsumer(t.Context(), name)
		require.NoError(t, err)
		sent := consumer.CachedInfo().Delivered.Consumer
		if same++; sent != before {
			before, same = sent, 0
		}
		return sent > 0 && same == 50, fmt.Sprint(sent, " sent")
	})
	for i := range count {
		change, more := <-changes
		require.True(t, more, "the watch broke after %d of %d entries", i, count)
		require.Equal(t, []byte("x"), change.Value)
	}
	require.True(t, (<-changes).Ready)
}

func TestAListAsksForWhatLivesOnly(t *testing.T) {
	_, conn, js := testkit.StartTestJetStream(t)
	s := newStore(t, js, "b", 1)
	fill(t, js, 1000, nil)
	for i := range 995 {
		marker := nats.Header{"KV-Operation": {"DEL"}}
		_, err := js.PublishMsgAsync(&nats.Msg{Subject: fmt.Sprint("$KV.b.k.", i), Header: marker})
		require.NoError(t, err)
	}
	<-js.PublishAsyncComplete()
	for _, prefix := range []string{"k.", ""} {
		got := 0
		requests := countRequests(t, conn, func() {
			for e, err := range s.List(t.Context(), prefix) {
				require.NoError(t, err)
				require.False(t, e.Deleted)
				got++
			}
		})
		require.Equal(t, 5, got)
		require.LessOrEqual(t, requests, 5+5, "the live ones, the names, the newest, and a watch")
	}
	require.Equal(t, 1, countRequests(t, conn, func() {
		for range s.List(t.Context(), "k.") {
		}
	}), "it is kept")
}
