package testkit

import (
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/require"
)

// DeleteWithTTL deletes a key as earlier versions did, with a marker that expires.
func DeleteWithTTL(t testing.TB, js jetstream.JetStream, bucket, key string, ttl time.Duration) {
	t.Helper()
	marker := &nats.Msg{Subject: "$KV." + bucket + "." + key, Header: nats.Header{"KV-Operation": {"DEL"}}}
	_, err := js.PublishMsg(t.Context(), marker, jetstream.WithMsgTTL(ttl))
	require.NoError(t, err)
}
