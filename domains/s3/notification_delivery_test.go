package s3

import (
	"encoding/json"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/sqs/sqsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
)

func TestDeliverNotification_RetryPolicy(t *testing.T) {
	body, err := json.Marshal(notification{Bucket: "b", Destination: destination{queueService, testQueue}})
	require.NoError(t, err)
	denied := aws.Errorf("AccessDenied", "no policy")
	for name, test := range map[string]struct {
		err       error
		attempt   int
		age, want time.Duration
	}{
		"delivered":        {nil, 1, 0, sqsapi.Done},
		"denied":           {denied, 3, time.Minute, 4 * time.Second},
		"denied for a day": {denied, 300, 25 * time.Hour, sqsapi.Done},
		"down for a day":   {aws.Unavailable("no quorum"), 300, 25 * time.Hour, maxRetryDelay},
		"throttled":        {aws.Errorf("RequestThrottled", "slow down"), 300, 25 * time.Hour, maxRetryDelay},
	} {
		queues := &fakeQueues{failures: map[string]error{testQueue: test.err}}
		s := &Service{host: domainapi.Host{Calls: queues, Log: slog.New(slog.DiscardHandler)}}
		d := sqsapi.Delivery{Account: alice, Body: body, Attempt: test.attempt, EnqueuedAt: time.Now().Add(-test.age)}
		assert.Equal(t, test.want, s.deliverNotification(t.Context(), d), name)
	}
}
