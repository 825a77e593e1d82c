package alarms

import (
	"slices"
	"strings"
	"testing"
	"time"

	sdk "github.com/aws/aws-sdk-go/service/cloudwatch"
	"github.com/aws/aws-sdk-go/service/sns"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	service "github.com/mulgadc/spinifex/domains/cloudwatch/alarms"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/internal/testnet"
)

// TestFailover checks that a failing service raises an alarm whose message arrives within two periods, although the
// evaluating node dies. It uses the default leases and the worst timing: the service fails as a period begins, and the
// node is killed just before it would evaluate that period.
func TestFailover(t *testing.T) {
	testkit.RequireFull(t)
	var options []cloud.Options
	for _, host := range testnet.New(t, 3) {
		options = append(options, cloud.Options{Binary: binary, Addr: host.Addr, Command: host.Command()})
	}
	nodes := cloud.FormOf(t, options)
	leader := holderOf(t, nodes)
	nodes[leader].PinLease(service.LeaseKey, nodes[(leader+1)%len(nodes)])
	f := newFixture(t, nodes[(leader+1)%len(nodes)])
	queue := f.createQueue("alerts")
	failing := f.createTopic("orders") // its queue does not exist
	in := metricAlarm("orders fail", f.createTopic("alerts"))
	in.Namespace = new("AWS/SNS")
	in.MetricName = new("NumberOfNotificationsFailed")
	in.Dimensions = []*sdk.Dimension{{Name: new("TopicName"), Value: new("orders")}}
	in.Statistic = new("Sum")
	in.Threshold = new(0.0)
	in.TreatMissingData = new("notBreaching")
	must(f.PutMetricAlarm(in))(t)
	f.awaitHistory(*in.AlarmName, "to OK")

	failedAt := time.Now().Truncate(time.Minute).Add(time.Minute)
	<-time.After(time.Until(failedAt))
	must(f.sns.Publish(&sns.PublishInput{TopicArn: failing, Message: new("order")}))(t)
	require.Equal(t, leader, holderOf(t, nodes))
	<-time.After(time.Until(failedAt.Add(time.Minute + 9*time.Second)))
	nodes[leader].Kill()

	got := f.receiveNotification(queue, patience)
	took := time.Since(failedAt)
	t.Logf("the message arrived %v after the failure", took.Round(100*time.Millisecond))
	assert.Equal(t, "OK", got.OldStateValue)
	assert.Equal(t, "ALARM", got.NewStateValue)
	assert.Less(t, took, 2*time.Minute)
}

// holderOf waits until one of the nodes evaluates alarms, and returns its index.
func holderOf(t *testing.T, nodes []*cloud.Node) (index int) {
	testkit.Eventually(t, patience, func() (bool, string) {
		leases, fault := nodes[0].TryLeases()
		for _, lease := range leases {
			if lease.Key == service.LeaseKey && lease.Answered {
				index = slices.IndexFunc(nodes, func(n *cloud.Node) bool {
					return strings.HasPrefix(lease.Holder, n.Name()+"/")
				})
				return index >= 0, "the lease is held by " + lease.Holder
			}
		}
		return false, "the lease has no holder " + fault
	})
	return index
}
