package dns

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/service/route53"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/bench/report"
	"github.com/mulgadc/spinifex/internal/cloud"
)

const (
	changesPerSecond = 20
	// changeRounds of one second each are enough for the large zone's journal to be rewritten, which is part of the cost.
	changeRounds = 20
	// wantedGrowth of the cost from the small zone to the large one.
	wantedGrowth = 1.2
)

var changeSeconds = flag.Int("change-rounds", changeRounds, "rounds of one second for each zone in BenchmarkChanges")

// changedZone is a zone and what its changes have cost.
type changedZone struct {
	node   *cloud.Node
	client *route53.Route53
	name   string
	sets   int
	id     *string
	cpu    time.Duration
	calls  []time.Duration
}

func newChangedZone(b *testing.B, node *cloud.Node, sets int) *changedZone {
	z := &changedZone{node: node, client: route53.New(node.Session()), sets: sets}
	z.name = fmt.Sprintf("sets%d.example.", sets)
	z.id = importZone(b, node, z.name, zoneFile(b, z.name, z.sets-2)) // beside the SOA and the NS
	waitAnswer(b, node.DNS, hostName(0, z.name), address(0))
	return z
}

func BenchmarkChanges(b *testing.B) {
	node := cloud.StartCurrent(b, cloud.Options{})
	small := newChangedZone(b, node, 100)
	large := newChangedZone(b, node, 10_000)
	zones := []*changedZone{small, large}
	for range *changeSeconds {
		for _, z := range zones {
			z.round(b)
		}
	}
	page := report.Report{
		Name: "dns-changes",
		Setup: []string{
			fmt.Sprintf("%d UPSERTs a second, %d rounds of 1 s for each zone in turn",
				changesPerSecond, *changeSeconds),
			"CPU of the whole node: gateway, store, publisher, DNS server, and what it does when idle",
		},
		Columns: []string{"record sets", "CPU a change", "p50 of a call", "p99"},
		Goals: []report.Goal{
			{
				What:  "CPU of a change with 10,000 sets to that with 100",
				Value: report.Ratio(large.cpu, small.cpu), Limit: wantedGrowth,
			},
		},
	}
	text := func(d time.Duration) string { return d.Round(10 * time.Microsecond).String() }
	for _, z := range zones {
		page.Time(fmt.Sprintf("CPU for a change among %d sets", z.sets), z.cpu/time.Duration(len(z.calls)))
		page.Time(fmt.Sprintf("a call among %d sets", z.sets), report.Median(z.calls))
		page.Rows = append(page.Rows, []string{
			strconv.Itoa(z.sets), text(z.cpu / time.Duration(len(z.calls))),
			text(report.Median(z.calls)), text(report.Quantile(z.calls, 0.99)),
		})
	}
	require.NoError(b, page.Publish(*out))
}

// round makes the changes of one second, and waits until the last one is answered.
func (z *changedZone) round(b *testing.B) {
	before := z.node.Usage().CPU
	pace := time.NewTicker(time.Second / changesPerSecond)
	defer pace.Stop()
	var name, value string
	for range changesPerSecond {
		<-pace.C
		name, value = hostName(len(z.calls)*389%(z.sets-2), z.name), address(20_000+len(z.calls))
		start := time.Now()
		_, err := z.client.ChangeResourceRecordSetsWithContext(b.Context(), &route53.ChangeResourceRecordSetsInput{
			HostedZoneId: z.id, ChangeBatch: &route53.ChangeBatch{Changes: []*route53.Change{{
				Action: aws.String(route53.ChangeActionUpsert),
				ResourceRecordSet: &route53.ResourceRecordSet{
					Name: &name, Type: aws.String(route53.RRTypeA), TTL: aws.Int64(300),
					ResourceRecords: []*route53.ResourceRecord{{Value: &value}},
				},
			}}},
		})
		require.NoError(b, err)
		z.calls = append(z.calls, time.Since(start))
	}
	waitAnswer(b, z.node.DNS, name, value)
	z.cpu += z.node.Usage().CPU - before
}

// cpuTime is the time that a process and its descendants have run, in user and kernel mode.
func cpuTime(b *testing.B, pid int) time.Duration {
	const tick = 10 * time.Millisecond // USER_HZ
	files, err := filepath.Glob("/proc/[0-9]*/stat")
	require.NoError(b, err)
	parents, times := map[string]string{}, map[string]time.Duration{}
	for _, file := range files {
		stat, err := os.ReadFile(file)
		if err != nil {
			continue // it has ended
		}
		id, f := filepath.Base(filepath.Dir(file)), strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
		user, _ := strconv.Atoi(f[11])
		kernel, _ := strconv.Atoi(f[12])
		parents[id], times[id] = f[1], time.Duration(user+kernel)*tick
	}
	var total time.Duration
	for id, used := range times {
		for ; id != ""; id = parents[id] {
			if id == strconv.Itoa(pid) {
				total += used
			}
		}
	}
	return total
}
