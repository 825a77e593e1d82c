package logs

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/domains/logs/logsapi"
	"github.com/mulgadc/spinifex/domains/logs/store"
	api "github.com/mulgadc/spinifex/foundation/aws/api/logs"
)

// Each match in the long message would take minutes.
func TestLargeRegexp_StopsWithinOneMessage(t *testing.T) {
	r := newRig(t)
	slow := "%" + strings.Repeat(".{99}", 200) + "b|c%"
	long := strings.Repeat("a", 500<<10) + "b"
	filter := store.Subscription{Pattern: slow}
	w := &store.Write{Account: testAccount, Stored: []logsapi.Event{{Message: "c"}}}
	assert.Len(t, r.matchingEvents(t.Context(), w, filter, time.Hour), 1)
	w.Stored[0].Message = long
	assert.Empty(t, r.matchingEvents(t.Context(), w, filter, time.Millisecond))

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	in := &api.TestMetricFilterRequest{FilterPattern: &slow, LogEventMessages: []string{long}}
	_, err := r.TestMetricFilter(ctx, r.call, in)
	assert.ErrorIs(t, err, context.Canceled)
}
