package status

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/domainapi"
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
