package preflight

import (
	"fmt"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/cloudformation/provider"
	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/providers/runtimes"
)

const functionType = "AWS::Lambda::Function"

// functionHandler also checks a function's runtime, which depends on the configuration.
type functionHandler struct {
	provider.Handler
	served []string
}

func withRuntimeCheck(handlers provider.Handlers, cfg *config.Config) provider.Handlers {
	// A build for another architecture does not know the runtimes of the cloud that it may deploy to.
	if runtimes.HasInterpreters() {
		served := slices.Concat(runtimes.Names(), sortedKeys(cfg.Lambda.RuntimeImages))
		slices.Sort(served)
		handlers[functionType] = functionHandler{Handler: handlers[functionType], served: slices.Compact(served)}
	}
	return handlers
}

// Check implements provider.Handler.
func (h functionHandler) Check(properties provider.Properties) []string {
	findings := h.Handler.Check(properties)
	if name, _ := properties["Runtime"].(string); name != "" && !slices.Contains(h.served, name) {
		const format = "Property Runtime supports only %s. The setting lambda.runtime_images adds others."
		findings = append(findings, fmt.Sprintf(format, strings.Join(h.served, ", ")))
	}
	return findings
}
