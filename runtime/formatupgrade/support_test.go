package formatupgrade

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/runtime/status/survey"
)

func TestEvaluateFormats(t *testing.T) {
	both := []formats.Feature{"a", "b"}
	whole := func(name string, features ...formats.Feature) survey.ProcessInfo {
		roles := []string{"nats", "daemon", "vpcd", "agent", "dns", "awsgw"}
		return survey.ProcessInfo{Process: name + "/daemon", Node: name, Roles: roles, Formats: features}
	}
	gateway := func(name string, features ...formats.Feature) survey.ProcessInfo {
		return survey.ProcessInfo{Process: name + "/awsgw", Node: name, Roles: []string{"awsgw"}, Formats: features}
	}
	for name, c := range map[string]struct {
		processes []survey.ProcessInfo
		want      FormatSupport
	}{
		"all upgraded": {
			[]survey.ProcessInfo{whole("n1", both...), whole("n2", both...)},
			FormatSupport{Ready: both, Complete: true},
		},
		"one release behind": {
			[]survey.ProcessInfo{whole("n1", both...), whole("n2", "a")},
			FormatSupport{Ready: []formats.Feature{"a"}, Outdated: []string{"n2/daemon"}, Complete: true},
		},
		"a node is down": {
			[]survey.ProcessInfo{whole("n1", both...)},
			FormatSupport{Silent: []string{"n2"}},
		},
		"an unregistered gateway predates the gate": {
			[]survey.ProcessInfo{whole("n1", both...), whole("n2", both...), gateway("edge")},
			FormatSupport{Ready: []formats.Feature{}, Outdated: []string{"edge/awsgw"}},
		},
		"some roles did not respond": {
			[]survey.ProcessInfo{whole("n1", both...), gateway("n2", both...)},
			FormatSupport{Ready: both},
		},
	} {
		t.Run(name, func(t *testing.T) {
			assert.Equal(t, c.want, EvaluateFormats([]string{"n1", "n2"}, c.processes, both))
		})
	}
}
