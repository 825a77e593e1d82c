package kms

import (
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/kms/kmsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/kms"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestRemote_GatewayUsesKeysThroughADaemon(t *testing.T) {
	r := newRig(t)
	ctx := t.Context()
	server, _, _ := testkit.StartTestJetStream(t)
	conn, err := messaging.Connect(ctx, messaging.Options{InProcess: server, Name: "test"})
	require.NoError(t, err)
	t.Cleanup(conn.Close)
	endpoint := rpc.Endpoint{Conn: conn, Node: "n1", Log: r.host.Log}
	gateway := kmsapi.NewRemote(endpoint, r.host.Sealer)
	arn := r.createKey(api.CreateKeyRequest{})

	_, err = gateway.Resolve(ctx, r.s3, *arn)
	require.ErrorContains(t, err, "ServiceUnavailable")
	served := make(chan error)
	handler := kmsapi.RemoteHandler(r.host.Sealer, r.runRemote)
	go func() { served <- kmsapi.RemoteMethod().Serve(ctx, endpoint, handler) }()
	t.Cleanup(func() { <-served })
	testkit.Eventually(t, time.Minute, func() (bool, string) {
		_, err := gateway.Resolve(ctx, r.s3, *arn)
		return err == nil, "the daemon does not respond"
	})

	context := kmsapi.Context{"object": "a"}
	envelope, _, err := kmsapi.SealEnvelope(ctx, gateway, r.s3, *arn, []byte("text"), context)
	require.NoError(t, err)
	value, err := kmsapi.OpenEnvelope(ctx, gateway, r.s3, envelope, context)
	require.NoError(t, err)
	assert.Equal(t, "text", string(value))
	_, err = kmsapi.OpenEnvelope(ctx, gateway, r.s3, envelope[:len(envelope)-1], context)
	assert.ErrorIs(t, err, kmsapi.ErrInvalidCiphertext)

	granted, err := gateway.CreateGrant(ctx, r.s3, kmsapi.GrantRequest{KeyARN: *arn, Context: context})
	require.NoError(t, err)
	assert.NoError(t, gateway.RetireGrant(ctx, r.s3, granted))

	otherSealer, err := seal.New(randomBytes(seal.KeySize), "")
	require.NoError(t, err)
	_, err = kmsapi.OpenEnvelope(ctx, kmsapi.NewRemote(endpoint, otherSealer), r.s3, envelope, context)
	assert.ErrorContains(t, err, "open a kms message")

	r.ok(r.DisableKey(ctx, r.call, &api.DisableKeyRequest{KeyId: arn}))
	_, err = kmsapi.OpenEnvelope(ctx, gateway, r.s3, envelope, context)
	assert.ErrorIs(t, err, kmsapi.ErrDisabled)
}

func TestRemote_LostDaemon(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		ctx := t.Context()
		server, _, _ := testkit.StartTestJetStream(t)
		conn, err := messaging.Connect(ctx, messaging.Options{InProcess: server, Name: "test"})
		require.NoError(t, err)
		t.Cleanup(conn.Close)
		sealer, err := seal.New(randomBytes(seal.KeySize), "")
		require.NoError(t, err)
		endpoint := rpc.Endpoint{Conn: conn, Node: "n1", Log: slog.New(slog.DiscardHandler)}
		gateway := kmsapi.NewRemote(endpoint, sealer)
		s3 := aws.Identity{Service: "s3.amazonaws.com", Account: testAccount}
		// NATS keeps the subscription of a dead daemon until its connection times out.
		method := kmsapi.RemoteMethod()
		lost, err := conn.Raw().SubscribeSync(method.Subject)
		require.NoError(t, err)
		received := func() int {
			count, _, err := lost.Pending()
			require.NoError(t, err)
			return count
		}

		began := time.Now()
		_, err = gateway.CreateGrant(ctx, s3, kmsapi.GrantRequest{KeyARN: "key"})
		require.ErrorContains(t, err, "ServiceUnavailable")
		assert.Equal(t, method.Timeout, time.Since(began))
		require.Equal(t, 1, received(), "a change is sent once")

		_, err = gateway.Resolve(ctx, s3, "key")
		require.ErrorContains(t, err, "ServiceUnavailable")
		assert.Greater(t, received(), 2, "a read is sent again, so that another daemon can respond")
	})
}
