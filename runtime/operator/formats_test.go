package operator

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/foundation/state/formats"
)

func TestEvaluateFormats(t *testing.T) {
	both := []formats.Feature{"a", "b"}
	whole := func(name string, features ...formats.Feature) ProcessInfo {
		roles := []string{"nats", "daemon", "vpcd", "agent", "dns", "awsgw"}
		return ProcessInfo{Process: name + "/daemon", Node: name, Roles: roles, Formats: features}
	}
	gateway := func(name string, features ...formats.Feature) ProcessInfo {
		return ProcessInfo{Process: name + "/awsgw", Node: name, Roles: []string{"awsgw"}, Formats: features}
	}
	for name, c := range map[string]struct {
		processes []ProcessInfo
		want      FormatSupport
	}{
		"all upgraded": {
			[]ProcessInfo{whole("n1", both...), whole("n2", both...)},
			FormatSupport{Ready: both, Complete: true},
		},
		"one release behind": {
			[]ProcessInfo{whole("n1", both...), whole("n2", "a")},
			FormatSupport{Ready: []formats.Feature{"a"}, Outdated: []string{"n2/daemon"}, Complete: true},
		},
		"a node is down": {
			[]ProcessInfo{whole("n1", both...)},
			FormatSupport{Silent: []string{"n2"}},
		},
		"an unregistered gateway predates the gate": {
			[]ProcessInfo{whole("n1", both...), whole("n2", both...), gateway("edge")},
			FormatSupport{Ready: []formats.Feature{}, Outdated: []string{"edge/awsgw"}},
		},
		"some roles did not respond": {
			[]ProcessInfo{whole("n1", both...), gateway("n2", both...)},
			FormatSupport{Ready: both},
		},
	} {
		t.Run(name, func(t *testing.T) {
			assert.Equal(t, c.want, EvaluateFormats([]string{"n1", "n2"}, c.processes, both))
		})
	}
}
