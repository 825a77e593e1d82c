package status

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/runtime/health"
	"github.com/mulgadc/spinifex/runtime/status/finding"
	"github.com/mulgadc/spinifex/runtime/status/survey"
)

func TestHealthFindings(t *testing.T) {
	found := healthFindings([]health.Result{
		{Check: "ecs.services"},
		{
			Check:  "rds.databases",
			Counts: map[domainapi.Severity]int{domainapi.Critical: 3, domainapi.Notice: 1},
			Problems: []domainapi.Problem{
				{Account: "1", Resource: "database a", Severity: domainapi.Critical, Detail: "failed", Remedy: "look"},
			},
		},
		{Check: "eks.clusters", Error: "no answer"},
	})
	require.Len(t, found, 3)
	assert.Equal(t, finding.Finding{
		Fault: true, What: "account 1: database a failed", Remedy: "look",
		Check: "rds.databases", Account: "1", Resource: "database a",
	}, found[0])
	assert.Equal(t, "rds.databases has 3 more findings, of which 2 are faults", found[1].What)
	assert.Equal(t, "eks.clusters could not be checked: no answer", found[2].What)
	assert.True(t, found[1].Fault && found[2].Fault)
}

func TestResourceFindings_OnlyDaemonsOfEarlierReleases(t *testing.T) {
	var status ClusterStatus
	status.addProcess(survey.ProcessInfo{Process: "n1/daemon", Node: "n1", Roles: []string{"daemon"}}, 0)
	found := status.resourceFindings(t.Context(), nil)
	require.Len(t, found, 1)
	assert.True(t, found[0].Fault)
	assert.Contains(t, found[0].What, "could not be checked")
}

func TestResourceFindings_IncludeEachDaemonsOwnProblems(t *testing.T) {
	srv, _, _ := testkit.StartTestJetStream(t)
	conn := testkit.Must(messaging.Connect(t.Context(), messaging.Options{Name: "doctor", InProcess: srv}))(t)
	t.Cleanup(conn.Close)
	var servers sync.WaitGroup
	t.Cleanup(servers.Wait)
	find := func(resources ...string) func(context.Context) ([]domainapi.Problem, error) {
		return func(context.Context) (problems []domainapi.Problem, _ error) {
			for _, resource := range resources {
				problems = append(problems, domainapi.Problem{Resource: resource, Severity: domainapi.Warning})
			}
			return problems, nil
		}
	}
	var status ClusterStatus
	for i, node := range []string{"n1", "n2", "n3"} {
		monitor := health.NewMonitor([]domainapi.HealthCheck{
			{Name: "cloud", Find: find("seen by " + node)},
			{Name: "logs", Find: find("log", "view on "+node), Local: true},
		})
		servers.Go(func() { _ = ServeHealthChecks(t.Context(), conn, node, monitor) })
		daemon := survey.ProcessInfo{Process: node, Node: node, Started: time.Unix(int64(i), 0)}
		status.healthCheckers = append(status.healthCheckers, daemon)
	}
	want := []string{"seen by n1", "log", "view on n1", "view on n2", "view on n3"}
	testkit.Eventually(t, time.Minute, func() (bool, string) {
		var got []string
		for _, f := range status.resourceFindings(t.Context(), conn) {
			got = append(got, f.Resource)
		}
		return slices.Equal(want, got), strings.Join(got, ", ")
	})
}

func TestAddLocalFindings_KeepsFaultsAndFailedChecks(t *testing.T) {
	results := func(severity domainapi.Severity, failure string) []health.Result {
		problems := []domainapi.Problem{{Resource: "log", Severity: severity}}
		return []health.Result{{Check: "logs", Local: true, Problems: problems, Error: failure}}
	}
	found := addLocalFindings(healthFindings(results(domainapi.Notice, "")), "n2", results(domainapi.Critical, "late"))
	require.Len(t, found, 2)
	assert.True(t, found[0].Fault)
	assert.Equal(t, "on n2, logs could not be checked: late", found[1].What)
}
