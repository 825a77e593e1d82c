package sns

import (
	"net/http"
	"path/filepath"
	"testing"

	"github.com/aws/aws-sdk-go/service/kms"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
)

// A message that waits for a retry, under a KMS key, survives a crash and is part of a backup.
func TestPendingRetry_RestartAndRestore(t *testing.T) {
	t.Parallel()
	options := cloud.Options{Binary: binary, TTL: "3s", Env: []string{allowLoopback}}
	node := cloud.Start(t, options)
	a := clients(t, node)
	key := call(kms.New(node.Session()).CreateKey(&kms.CreateKeyInput{})).ok(t).KeyMetadata.Arn
	topic := a.topic("durable", attributes{"KmsMasterKeyId": *key})
	a.trySubscribe(topic, "email", "ops@example.test", nil).fails(t, "sns.smtp_url")
	endpoint := a.confirmed(topic, attributes{"DeliveryPolicy": retryEvery(4, 100)})
	endpoint.status.Store(http.StatusServiceUnavailable)
	id := *a.publish(topic, "do not lose me").ok(t).MessageId
	next(t, endpoint.requests)

	backups := filepath.Join(t.TempDir(), "backups")
	created := node.Spinifex("backups", "create", backups)
	require.Zero(t, created.Status, created.Stderr)
	node.Kill()
	endpoint.status.Store(http.StatusOK)
	awaitDelivery := func() envelope {
		for {
			if got := next(t, endpoint.requests); got.status == http.StatusOK {
				return parse(t, got.body)
			}
		}
	}
	node.Start()
	node.WaitReady()
	delivered := awaitDelivery()
	assert.Equal(t, id, delivered.MessageID)
	assert.Equal(t, "do not lose me", delivered.Message)
	certificate := open(t, delivered.SigningCertURL, http.StatusOK)
	node.Stop()
	for len(endpoint.requests) > 0 { // the crash may have repeated the delivery
		<-endpoint.requests
	}

	fresh := cloud.New(t, options)
	restored := fresh.Spinifex("restore", backups, "--key", filepath.Join(node.Dir, "keys", "sealing.key"))
	require.Zero(t, restored.Status, restored.Stdout+restored.Stderr)
	fresh.Start()
	fresh.WaitReady()
	delivered = awaitDelivery()
	assert.Equal(t, id, delivered.MessageID)
	assert.Equal(t, "do not lose me", delivered.Message)
	assert.Equal(t, certificate, open(t, delivered.SigningCertURL, http.StatusOK))
	assert.True(t, verifies(t, delivered))
}
