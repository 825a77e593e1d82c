package status

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/runtime/cluster"
	"github.com/mulgadc/spinifex/runtime/status/survey"
)

// A missing response cuts the audit short, which must not happen for nodes that are only waiting to form a cluster.
func TestAllMembersResponded_BeforeTheClusterForms(t *testing.T) {
	state := &cluster.State{Stage: cluster.Alone, Members: []cluster.Member{{Name: "n1"}, {Name: "n2"}}}
	reports := []survey.Report{{Info: survey.ProcessInfo{Node: "n1"}}}
	assert.True(t, allMembersResponded(state, reports))

	state.Stage = cluster.Formed
	assert.False(t, allMembersResponded(state, reports))
}
