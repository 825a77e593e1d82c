package eks

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

func TestHealth_ClustersAndNodeGroups(t *testing.T) {
	stored := map[string]json.RawMessage{}
	add := func(r record, name, status string, issues ...issue) {
		e := r.base()
		e.Head = resource.Head{Account: "1", ID: name}
		e.Name = name
		e.Status = status
		e.Issues = issues
		value, err := kinds().Encode(r.Kind(), nil, r)
		require.NoError(t, err)
		stored[r.Kind()+"."+name] = value
	}
	unreachable := issue{"ClusterUnreachable", "no response"}
	ready := []plane{{Ready: true}}
	add(&cluster{Planes: ready, Reported: time.Now()}, "healthy", active)
	add(&cluster{Reported: time.Now()}, "new", creating, unreachable)
	add(&cluster{Reported: time.Now()}, "down", active, unreachable)
	add(&cluster{Planes: ready}, "stale", active)
	add(&cluster{}, "failed", failed)
	add(&nodegroup{entity: entity{Cluster: "healthy"}}, "short", degraded)
	add(&nodegroup{entity: entity{Cluster: "healthy"}}, "whole", active)
	account, err := records.NewSnapshot("1", stored, kinds())
	require.NoError(t, err)

	got := map[string]domainapi.Severity{}
	for _, p := range clusterProblems(account) {
		got[p.Resource] = p.Severity
	}
	assert.Equal(t, map[string]domainapi.Severity{
		"EKS cluster down":             domainapi.Critical,
		"EKS cluster stale":            domainapi.Warning,
		"EKS cluster failed":           domainapi.Critical,
		"EKS node group healthy/short": domainapi.Warning,
	}, got)
}
