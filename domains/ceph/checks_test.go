package ceph

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/ceph/cephapi"
	"github.com/mulgadc/spinifex/domains/domainapi"
)

func TestStatus_CephChecks(t *testing.T) {
	w := healthy(3)
	w.seen.Checks = map[string]string{}
	for _, code := range []string{
		"SLOW_OPS", "OF_A_LATER_RELEASE", "PG_DAMAGED", "OSD_FLAGS", "OSD_HOST_DOWN", "PG_DEGRADED", modulesCheck,
	} {
		w.seen.Checks[code] = "text"
	}
	resources := func() (names []string) {
		for _, p := range newStatus(w.record, w.seen, cephapi.State{Enabled: true}, w.nodes, nil).Problems {
			names = append(names, p.Resource)
		}
		return names
	}
	always := []string{"Ceph's check OF_A_LATER_RELEASE", "Ceph's data", "Ceph's check SLOW_OPS"}
	assert.ElementsMatch(t, append(always, "Ceph's check OSD_FLAGS"), resources())

	w.changeOSD(0, func(o *osd) { o.NoOut = true })
	assert.ElementsMatch(t, always, resources(), "a drain sets the flag")
}

func TestAddChecks_OldKeyHolders(t *testing.T) {
	seen := &report{Checks: map[string]string{"AUTH_INSECURE_CLIENT_KEY_TYPE": "text"}}
	var problems problemList
	problems.addChecks(seen, nil)
	problems.addChecks(seen, &RotationStatus{OldKeyHolders: []string{"vol-1"}})
	assert.Contains(t, problems[0].Remedy, "rotate-keys")
	assert.Equal(t, "stop and start the instances or databases of vol-1", problems[1].Remedy)
}

func TestAddChecks_PastSlownessIsNoFault(t *testing.T) {
	for code, want := range map[string]domainapi.Severity{
		"OSD_SLOW_PING_TIME_BACK":  domainapi.Notice,
		"OSD_SLOW_PING_TIME_FRONT": domainapi.Notice,
		"SLOW_OPS":                 domainapi.Warning,
	} {
		var problems problemList
		problems.addChecks(&report{Checks: map[string]string{code: "text"}}, nil)
		assert.Equal(t, want, problems[0].Severity, code)
	}
}

// The leader's report predates its commands, so it still has such a monitor in the quorum.
func TestStatus_MonitorBeingRemoved(t *testing.T) {
	for name, change := range map[string]func(*world){
		"its node has left": func(w *world) {
			w.nodes = slices.Delete(w.nodes, 2, 3)
			w.plan()
		},
		"its node has another address": func(w *world) { w.record.Monitors[2].Obsolete = true },
	} {
		t.Run(name, func(t *testing.T) {
			w := healthy(4)
			w.record.Disks = slices.Delete(w.record.Disks, 2, 3)
			status := func() Status { return newStatus(w.record, w.seen, cephapi.State{Enabled: true}, w.nodes, nil) }
			require.True(t, status().Healthy)
			change(w)
			assert.False(t, status().Healthy)
			require.Len(t, status().Problems, 1)
			assert.Equal(t, "Ceph's monitor on n3", status().Problems[0].Resource)
		})
	}
}
