package sns

import (
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/service/sns"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
)

type request struct {
	header http.Header
	body   string
	status int
	at     time.Time
}

// endpoint is a subscriber's HTTP server.
type endpoint struct {
	*httptest.Server
	requests chan request
	status   atomic.Int32
}

func startEndpoint(t *testing.T) *endpoint {
	e := &endpoint{requests: make(chan request, 1000)}
	e.status.Store(http.StatusOK)
	e.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // a truncated body fails the test's comparison
		status := int(e.status.Load())
		e.requests <- request{header: r.Header, body: string(body), status: status, at: time.Now()}
		w.WriteHeader(status)
	}))
	t.Cleanup(e.Close)
	return e
}

// confirmed subscribes a new endpoint, which opens its SubscribeURL.
func (a account) confirmed(topic *string, with attributes) *endpoint {
	e := startEndpoint(a.t)
	a.subscribe(topic, "http", e.URL, with)
	open(a.t, parse(a.t, next(a.t, e.requests).body).SubscribeURL, http.StatusOK)
	return e
}

// open fetches a link of the node without credentials.
func open(t *testing.T, link string, status int) string {
	t.Helper()
	require.True(t, strings.HasPrefix(link, "http://127.0.0.1:"), link)
	response, err := http.Get(link)
	require.NoError(t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	require.Equal(t, status, response.StatusCode, "%s", body)
	return string(body)
}

// verifies has openssl check a message's signature with the certificate that the message names.
func verifies(t *testing.T, e envelope) bool {
	t.Helper()
	text := "Message\n" + e.Message + "\nMessageId\n" + e.MessageID + "\n"
	if e.Type != "Notification" {
		text += "SubscribeURL\n" + e.SubscribeURL + "\nTimestamp\n" + e.Timestamp + "\nToken\n" + e.Token + "\n"
	} else {
		if e.Subject != "" {
			text += "Subject\n" + e.Subject + "\n"
		}
		text += "Timestamp\n" + e.Timestamp + "\n"
	}
	text += "TopicArn\n" + e.TopicARN + "\nType\n" + e.Type + "\n"
	signature, err := base64.StdEncoding.DecodeString(e.Signature)
	require.NoError(t, err)
	dir := t.TempDir()
	files := attributes{"text": text, "signature": string(signature), "cert": open(t, e.SigningCertURL, http.StatusOK)}
	for name, content := range files {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
	}
	digest := attributes{"1": "-sha1", "2": "-sha256"}[e.SignatureVersion]
	cmd := exec.CommandContext(t.Context(), "sh", "-c",
		"openssl x509 -in cert -pubkey -noout >key && openssl dgst "+digest+" -verify key -signature signature text")
	cmd.Dir = dir
	output, err := cmd.CombinedOutput()
	require.Contains(t, string(output), "Verif")
	return err == nil
}

func httpSubscription(t *testing.T, node *cloud.Node) {
	a := clients(t, node)
	topic := a.topic("hooks", nil)
	endpoint := startEndpoint(t)
	subscription := a.subscribe(topic, "http", endpoint.URL, nil)
	first := next(t, endpoint.requests)
	assert.Equal(t, "SubscriptionConfirmation", first.header.Get("x-amz-sns-message-type"))
	confirmation := parse(t, first.body)
	assert.True(t, verifies(t, confirmation))

	a.publish(topic, "before the confirmation").ok(t)
	open(t, confirmation.SubscribeURL+"00", http.StatusBadRequest)
	assert.Contains(t, open(t, confirmation.SubscribeURL, http.StatusOK), *subscription)

	var notification envelope
	for version, subject := range map[string]*string{"1": nil, "2": new("Grüße")} {
		a.setTopic(topic, "SignatureVersion", version).ok(t)
		sent := call(a.Publish(&sns.PublishInput{
			TopicArn: topic, Subject: subject, MessageStructure: new("json"),
			Message: new(`{"default": "for others", "http": "<two>\n\"lines\""}`),
		})).ok(t)
		received := next(t, endpoint.requests)
		assert.Equal(t, *subscription, received.header.Get("x-amz-sns-subscription-arn"))
		notification = parse(t, received.body)
		assert.Equal(t, *sent.MessageId, notification.MessageID)
		assert.Equal(t, "<two>\n\"lines\"", notification.Message)
		assert.Equal(t, version, notification.SignatureVersion)
		assert.True(t, verifies(t, notification))
	}
	notification.Message = "altered"
	assert.False(t, verifies(t, notification))

	open(t, notification.UnsubscribeURL, http.StatusOK)
	a.describe(subscription).fails(t, "NotFound")
	a.publish(topic, "while unsubscribed").ok(t)
	undo := parse(t, next(t, endpoint.requests).body)
	require.Equal(t, "UnsubscribeConfirmation", undo.Type)
	open(t, confirmation.SubscribeURL, http.StatusBadRequest)
	call(a.ConfirmSubscription(&sns.ConfirmSubscriptionInput{
		TopicArn: topic, Token: &undo.Token, AuthenticateOnUnsubscribe: new("true"),
	})).ok(t)
	open(t, notification.UnsubscribeURL, http.StatusForbidden)
	a.publish(topic, "subscribed again").ok(t)
	assert.Equal(t, "subscribed again", parse(t, next(t, endpoint.requests).body).Message)
}

func retryEvery(seconds, retries int) string {
	return fmt.Sprintf(`{"healthyRetryPolicy": {"minDelayTarget": %d, "maxDelayTarget": %d, "numRetries": %d},
		"requestPolicy": {"headerContentType": "text/csv"}}`, seconds, seconds, retries)
}

func httpRetries(t *testing.T, node *cloud.Node) {
	a := clients(t, node)
	topic := a.topic("retries", nil)
	deadLetters := a.queueFor("dead", topic)
	endpoint := a.confirmed(topic, attributes{
		"RawMessageDelivery": "true",
		"DeliveryPolicy":     retryEvery(1, 2),
		"RedrivePolicy":      `{"deadLetterTargetArn": "` + deadLetters.arn + `"}`,
	})
	for status, attempts := range map[int32]int{http.StatusServiceUnavailable: 3, http.StatusGone: 1} {
		endpoint.status.Store(status)
		a.publish(topic, "a,b").ok(t)
		assert.Equal(t, "a,b", a.receive(deadLetters))
		require.Len(t, endpoint.requests, attempts, "status %d", status)
		var previous time.Time
		for range attempts {
			attempt := next(t, endpoint.requests)
			assert.Equal(t, "a,b", attempt.body)
			assert.Equal(t, "text/csv", attempt.header.Get("Content-Type"))
			assert.Greater(t, attempt.at.Sub(previous), 900*time.Millisecond)
			previous = attempt.at
		}
	}
}
