package kvstore_test

import (
	"context"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// pauseWatch makes the server hold back the messages of a bucket's only watch until resume is called.
func pauseWatch(t *testing.T, js jetstream.JetStream, bucket string) (resume func()) {
	stream := testkit.Must(js.Stream(t.Context(), "KV_"+bucket))(t)
	var names []string
	for name := range stream.ConsumerNames(t.Context()).Name() {
		names = append(names, name)
	}
	require.Len(t, names, 1)
	testkit.Must(stream.PauseConsumer(t.Context(), names[0], time.Now().Add(time.Hour)))(t)
	return func() { testkit.Must(stream.ResumeConsumer(t.Context(), names[0]))(t) }
}

func TestTrail_SkippedWrite(t *testing.T) {
	for name, wait := range map[string]func(ctx context.Context, trail *kvstore.Trail, rev uint64) error{
		"CaughtUp": func(ctx context.Context, trail *kvstore.Trail, _ uint64) error { return trail.CaughtUp(ctx) },
		"Complete": func(ctx context.Context, trail *kvstore.Trail, _ uint64) error { return trail.Complete(ctx) },
		"Reached": func(ctx context.Context, trail *kvstore.Trail, rev uint64) error {
			return trail.Reached(ctx, rev)
		},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				_, _, js := testkit.StartTestJetStream(t)
				b := kvstore.Open(js, "things")
				put := func(key, value string) uint64 { return testkit.Must(b.Put(t.Context(), key, []byte(value)))(t) }
				put("key", "old")
				release := make(chan struct{})
				m := mirrored(t, b, func(key string) {
					if key == "slow" {
						<-release
					}
				})
				require.NoError(t, m.CaughtUp(t.Context()))

				resume := pauseWatch(t, js, "things")
				skipped := put("key", "skipped")
				put("other", "value")
				seen := make(chan int, 1)
				go func() {
					assert.NoError(t, wait(t.Context(), m.Trail, skipped))
					seen <- maps.Collect(m.All())["key"]
				}()
				synctest.Wait()
				put("slow", "value")
				put("key", "replacement")
				resume()
				synctest.Wait()
				close(release)
				assert.Equal(t, len("replacement"), <-seen)
			})
		})
	}
}
