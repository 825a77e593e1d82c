package status

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/cloudtime"
	"github.com/mulgadc/spinifex/runtime/status/survey"
)

func TestNodeFindings_ExpiryHold(t *testing.T) {
	var status ClusterStatus
	status.addProcess(survey.ProcessInfo{Node: "n1", ExpiryHold: cloudtime.Hold{Gap: 48 * time.Hour}}, 0)
	status.addProcess(survey.ProcessInfo{Node: "n1"}, 0)
	found := status.Nodes[0].findings()
	require.Len(t, found, 1)
	assert.Contains(t, found[0].What, "has jumped 48h0m0s ahead")
	assert.False(t, found[0].Fault, "a long downtime is ordinary")
}

func TestAddProcess_ListsEachBuildOnce(t *testing.T) {
	var s ClusterStatus
	for _, version := range []string{"v0.4.0+g0123abcd.dirty", "v0.4.0+g0123abcd", "", "v0.4.0+g0123abcd"} {
		s.addProcess(survey.ProcessInfo{Node: "n1", Version: version}, 0)
	}
	assert.Equal(t, "v0.4.0+g0123abcd.dirty v0.4.0+g0123abcd", s.Nodes[0].Version)
}
