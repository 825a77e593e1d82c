package targets

import (
	"context"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/logs/logsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
)

type logsAtQuota struct{ last logsapi.Batch }

func (l *logsAtQuota) Write(_ context.Context, batch logsapi.Batch) error {
	l.last = batch
	return aws.Errorf(logsapi.QuotaCode, "The quota is used up.")
}

func TestWriteLog_MetricFiltersCountWhatTheQuotaDrops(t *testing.T) {
	logs := &logsAtQuota{}
	dispatcher := &Dispatcher{opts: Options{Logs: logs}}
	d := &Delivery{Account: "000000000001"}
	d.Target.ARN = logsapi.GroupARN("us-east-1", d.Account, "events")

	err := dispatcher.writeLog(t.Context(), d, "{}")
	require.True(t, logsapi.AtQuota(err), err)
	assert.False(t, classify(err).temporary)
	assert.False(t, logs.last.KeptAtQuota, "no retry would bring the event to the filters")
}
