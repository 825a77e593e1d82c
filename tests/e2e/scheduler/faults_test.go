package scheduler

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/service/eventbridge"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/internal/testnet"
)

// firing has the members that the test's inputs share with the event of a scheduled rule.
type firing struct {
	ID        string    `json:"id"`
	Time      time.Time `json:"time"`
	Resources []string  `json:"resources"`
}

const firingInput = `{"id":"<aws.scheduler.execution-id>","time":"<aws.scheduler.scheduled-time>",` +
	`"resources":["<aws.scheduler.schedule-arn>"]}`

func firingKey(arn string, at time.Time) string { return arn + " " + at.UTC().Format(time.RFC3339) }

// testLeaderFaults kills, pauses and cuts off the leader of the schedules and the leader of the rules, each at a moment
// at which it has to fire. Every time must be delivered, and all deliveries of one time must have the same ID.
func testLeaderFaults(t *testing.T) {
	hosts := testnet.New(t, 3)
	var options []cloud.Options
	for _, host := range hosts {
		options = append(options, cloud.Options{Binary: binary, TTL: "5s", Addr: host.Addr, Command: host.Command()})
	}
	nodes := cloud.FormOf(t, options)
	f := newFixture(t, nodes[0])
	q := f.createQueue("firings")
	const step = 30 * time.Second
	first := time.Now().Add(20 * time.Second).Truncate(step).Add(step)
	last := first.Add(6 * step)
	want := createLoad(t, f, q, first, last)

	for round := range 6 {
		at := first.Add(time.Duration(round) * step)
		lease := "scheduler.fire"
		if at.Second() == 0 {
			lease = "eventbridge.route"
		}
		<-time.After(time.Until(at.Add(-3 * time.Second))) // the lease may move until then
		i := holderOf(t, nodes, lease)
		<-time.After(time.Until(at))
		var repair func()
		switch round / 2 {
		case 0:
			nodes[i].Kill()
			repair = func() {
				nodes[i].Start()
				nodes[i].WaitReady()
			}
		case 1:
			nodes[i].Freeze()
			repair = nodes[i].Thaw
		default:
			hosts[i].Partition(hosts[(i+1)%3], hosts[(i+2)%3])
			repair = hosts[i].Heal
		}
		others := slices.Delete(slices.Clone(nodes), i, i+1)
		successor := others[holderOf(t, others, lease)]
		t.Logf("round %d: %s moved from %s to %s within %v", round, lease, nodes[i].Name(), successor.Name(),
			time.Since(at).Round(time.Second))
		repair()
	}
	<-time.After(time.Until(last))
	checkFirings(t, f, q, want)
}

// createLoad creates a one-time schedule for every second, recurring schedules and a rule. It returns their firings.
func createLoad(t *testing.T, f *fixture, q queue, first, last time.Time) (want []string) {
	var recurring []string
	for i := range 20 {
		in := f.once(fmt.Sprint("cron-", i), first, q.arn, firingInput)
		in.ScheduleExpression = new("cron(* * * * ? *)")
		in.StartDate = &first
		recurring = append(recurring, *must(f.CreateSchedule(in))(t).ScheduleArn)
	}
	rules := eventbridge.New(f.node.Session())
	rule := &eventbridge.PutRuleInput{Name: new("tick"), ScheduleExpression: new("cron(* * * * ? *)")}
	recurring = append(recurring, *must(rules.PutRule(rule))(t).RuleArn)
	must(rules.PutTargets(&eventbridge.PutTargetsInput{
		Rule: rule.Name, Targets: []*eventbridge.Target{{Id: new("q"), Arn: q.arn}},
	}))(t)
	require.True(t, time.Now().Before(first), "the setup took too long")
	for at := first; !at.After(last); at = at.Add(time.Second) {
		in := f.once(fmt.Sprint("at-", at.Unix()), at, q.arn, firingInput)
		in.ActionAfterCompletion = new("DELETE")
		want = append(want, firingKey(*must(f.CreateSchedule(in))(t).ScheduleArn, at))
		if at.Second() == 0 {
			for _, arn := range recurring {
				want = append(want, firingKey(arn, at))
			}
		}
	}
	return want
}

// holderOf waits until one of the nodes holds a lease, and returns its index.
func holderOf(t *testing.T, nodes []*cloud.Node, key string) (index int) {
	testkit.Eventually(t, patience, func() (bool, string) {
		leases, fault := nodes[0].TryLeases()
		for _, lease := range leases {
			if lease.Key == key && lease.Answered {
				index = slices.IndexFunc(nodes, func(n *cloud.Node) bool {
					return strings.HasPrefix(lease.Holder, n.Name()+"/")
				})
				return index >= 0, key + " is held by " + lease.Holder
			}
		}
		return false, key + " has no holder " + fault
	})
	return index
}

func checkFirings(t *testing.T, f *fixture, q queue, want []string) {
	ids := map[string]string{}
	owners := map[string]string{}
	repeats := 0
	testkit.EventuallyPrecise(t, 2*patience, func() (bool, string) {
		messages, err := f.poll(q)
		for _, message := range messages {
			var got firing
			require.NoError(t, json.Unmarshal([]byte(*message.Body), &got))
			key := firingKey(got.Resources[0], got.Time)
			if earlier, repeated := ids[key]; repeated {
				require.Equal(t, earlier, got.ID, "the repeat of %s has another ID", key)
				repeats++
				continue
			}
			require.NotContains(t, owners, got.ID, "%s has the ID of another firing", key)
			ids[key] = got.ID
			owners[got.ID] = key
		}
		missing := slices.DeleteFunc(slices.Clone(want), func(key string) bool { return ids[key] != "" })
		drained := err == nil && len(messages) == 0
		return drained && len(missing) == 0, fmt.Sprintf("missing: %v; last error: %v", missing, err)
	})
	t.Logf("all %d times were delivered, with %d repeats", len(want), repeats)
}
