package lambda

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/providers/runtimes"
)

// A node of version 0.3 could not run a function with a runtime that was added later.
func TestCreateFunction_NewRuntimesWaitForUpgrade(t *testing.T) {
	released := []string{
		"nodejs22.x", "nodejs24.x", "provided.al2023", "python3.11", "python3.12", "python3.13", "python3.14",
	}
	withRig(t, func(t *testing.T, r *rig) {
		for _, name := range runtimes.Names() {
			in := r.request()
			in.FunctionName = new(strings.ReplaceAll(name, ".", "-"))
			in.Runtime = &name
			if !slices.Contains(released, name) {
				r.host.FormatEnabled = func(feature formats.Feature) bool { return feature != formats.APIAdditions }
				_, err := r.CreateFunction(t.Context(), r.call, in)
				assert.ErrorContains(t, err, "until every node", name)
			}
			r.host.FormatEnabled = func(feature formats.Feature) bool {
				return feature != formats.APIAdditions || !slices.Contains(released, name)
			}
			_, err := r.CreateFunction(t.Context(), r.call, in)
			assert.NoError(t, err, name)
		}
	})
}
