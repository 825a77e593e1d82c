package lambda

import (
	"cmp"

	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// qualified is what a name with an optional qualifier means in one snapshot. Its records must not be modified.
type qualified struct {
	snap     *records.Snapshot
	name     lambdaapi.Name
	function *function
	// alias is nil unless the qualifier is one.
	alias *alias
	// config is the qualifier's version, or an alias's primary version.
	config *config
}

// lookup finds a function and its qualifier.
func lookup(snap *records.Snapshot, name lambdaapi.Name) (qualified, error) {
	q := qualified{snap: snap, name: name, function: records.Find[function](snap, resource.NameID(name.Function))}
	if q.function != nil {
		number := cmp.Or(name.Qualifier, lambdaapi.Latest)
		if number != lambdaapi.Latest {
			q.alias = records.Find[alias](snap, partID(name.Function, name.Qualifier))
		}
		if q.alias != nil {
			number = q.alias.Primary
		}
		q.config = q.version(number)
	}
	if q.config != nil {
		return q, nil
	}
	if err := snap.Fault(); err != nil {
		return q, resource.StoreError(lambdaapi.SigningName, err) // the unreadable record may be this one
	}
	return q, name.NotFound()
}

// version returns $LATEST or a published version of the function, or nil.
func (q qualified) version(number string) *config {
	if number == lambdaapi.Latest {
		return &q.function.Latest
	}
	if v := records.Find[version](q.snap, partID(q.name.Function, number)); v != nil {
		return &v.Config
	}
	return nil
}

// settings returns the settings of a qualifier, which are empty if none are stored.
func (q qualified) settings(qualifier string) settings {
	if stored := records.Find[settings](q.snap, partID(q.name.Function, qualifier)); stored != nil {
		return *stored
	}
	return settings{}
}

// nameOf returns the name that a function's part belongs to.
func (s *Service) nameOf(p *part) lambdaapi.Name {
	return lambdaapi.Name{Region: s.host.Region, Account: p.Account, Function: p.Function, Qualifier: p.Qualifier}
}

// editableSettings returns a shallow copy of the qualifier's settings, or a new record.
func (q qualified) editableSettings() *settings {
	edited := q.settings(q.name.Qualifier)
	if edited.ID == "" {
		edited.part = newPart(q.name)
	}
	return &edited
}

// pageOfSettings returns one page of the function's settings that pass a filter, by qualifier.
func (s *Service) pageOfSettings(
	q qualified, request resource.PageRequest, keep func(*settings) bool,
) ([]*settings, *string, error) {
	var all []*settings
	for stored := range records.Where[settings](q.snap, byFunction.Is(q.name.Function)) {
		if keep(stored) {
			all = append(all, stored)
		}
	}
	return resource.Page(s.host.Sealer, request, all, func(stored *settings) string { return ":" + stored.Qualifier })
}

// latestByDefault parses a name for the settings in which no qualifier means $LATEST.
func latestByDefault(call *aws.Call, in any) (lambdaapi.Name, error) {
	name, err := nameIn(call, in)
	name.Qualifier = cmp.Or(name.Qualifier, lambdaapi.Latest)
	return name, err
}
