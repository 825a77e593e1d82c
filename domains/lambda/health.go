package lambda

import (
	"slices"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// findUnserved reports the functions whose runtime was removed from the settings or from the release.
func (s *Service) findUnserved(snap *records.Snapshot) []domainapi.Problem {
	served := s.runtimeNames()
	var problems []domainapi.Problem
	for f := range records.Each[function](snap) {
		name := f.Latest.Spec.Runtime
		if name == "" || slices.Contains(served, name) {
			continue
		}
		problems = append(problems, domainapi.Problem{
			Resource: "function " + f.Name,
			Severity: domainapi.Critical,
			Detail:   "uses the runtime " + name + ", which is neither built in nor in lambda.runtime_images",
			Remedy:   "aws lambda update-function-configuration --function-name " + f.Name + " --runtime RUNTIME",
		})
	}
	return problems
}
