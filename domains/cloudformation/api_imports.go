package cloudformation

import (
	"maps"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/cloudformation/template"
	api "github.com/mulgadc/spinifex/foundation/aws/api/cloudformation"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/formats"
)

func (s *Service) importsEnabled() bool { return s.host.FormatEnabled(formats.StackOperations) }

// resourcesToImport returns the resources of a change set of the type IMPORT, by logical ID.
func (s *Service) resourcesToImport(in *api.CreateChangeSetInput) (map[string]api.ResourceToImport, error) {
	importing := resource.Value(in.ChangeSetType) == api.ChangeSetTypeImport
	switch {
	case importing != (len(in.ResourcesToImport) > 0):
		return nil, invalid("ResourcesToImport must be specified if, and only if, ChangeSetType is IMPORT.")
	case importing && !s.importsEnabled():
		return nil, invalid(formats.NotEnabled, "Resource import")
	case importing && resource.Value(in.ImportExistingResources):
		return nil, invalid("ImportExistingResources needs the ChangeSetType CREATE or UPDATE.")
	}
	imports := map[string]api.ResourceToImport{}
	for _, listed := range in.ResourcesToImport {
		id := *listed.LogicalResourceId
		if _, repeated := imports[id]; repeated {
			return nil, invalid("ResourcesToImport lists resource %s twice.", resource.Clip(id))
		}
		imports[id] = listed
	}
	return imports, nil
}

// identifierSummaries says how the resources of a template are identified in an import.
func (s *Service) identifierSummaries(parsed *template.Template) (summaries []api.ResourceIdentifierSummary) {
	byType := map[string][]string{}
	for _, id := range slices.Sorted(maps.Keys(parsed.Resources)) {
		typeName := parsed.Resources[id].Type
		byType[typeName] = append(byType[typeName], id)
	}
	for _, typeName := range slices.Sorted(maps.Keys(byType)) {
		if names := s.engine.Identifiers(typeName); len(names) > 0 {
			summaries = append(summaries, api.ResourceIdentifierSummary{
				ResourceType:        &typeName,
				LogicalResourceIds:  byType[typeName],
				ResourceIdentifiers: []string{strings.Join(names, ",")}, // the CDK reads the items as alternatives
			})
		}
	}
	return summaries
}
