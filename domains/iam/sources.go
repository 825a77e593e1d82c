package iam

import (
	"maps"
	"slices"

	"github.com/mulgadc/spinifex/domains/iam/managed"
	"github.com/mulgadc/spinifex/foundation/aws/policy"
)

// source is a policy that applies to somebody, with what SimulatePrincipalPolicy says of it.
type source struct {
	policy.Source
	document string
}

// compile compiles policies that are stored. Each was checked when it was stored, so a faulty one is an
// error of the store, and nothing may be decided without it.
type compile func(document string, kind policy.Kind) (*policy.Policy, error)

// lookup finds the default versions of managed policies.
type lookup struct {
	// own returns the document of one of the account's policies.
	own         func(arn string) (document string, err error)
	awsPolicies *managed.Cache
	edition     managed.Edition
}

// gather returns the policies of a user, group or role: inline and managed.
func gather(kind, name string, g *grants, compile compile, find lookup) ([]source, error) {
	var out []source
	for _, policyName := range slices.Sorted(maps.Keys(g.Inline)) {
		p, err := compile(g.Inline[policyName], policy.Identity)
		if err != nil {
			return nil, err
		}
		id := kind + "_" + name + "_" + policyName
		out = append(out, source{policy.Source{ID: id, Policy: p}, g.Inline[policyName]})
	}
	for _, arn := range g.Attached {
		one, err := managedSource(arn, compile, find)
		if err != nil {
			return nil, err
		}
		out = append(out, *one)
	}
	return out, nil
}

// managedSource is a managed policy as a source.
func managedSource(arn string, compile compile, find lookup) (*source, error) {
	if m := managed.Find(arn); m != nil {
		loaded, err := find.awsPolicies.Load(m, find.edition)
		if err != nil {
			return nil, err
		}
		return &source{policy.Source{ID: m.Name, Policy: loaded.Policy}, loaded.Document}, nil
	}
	_, name := policyPath(arn)
	document, err := find.own(arn)
	if err != nil {
		return nil, err
	}
	p, err := compile(document, policy.Identity)
	if err != nil {
		return nil, err
	}
	return &source{policy.Source{ID: name, Policy: p}, document}, nil
}

// plain are sources as the decision wants them.
func plain(list []source) []policy.Source {
	out := make([]policy.Source, len(list))
	for i := range list {
		out[i] = list[i].Source
	}
	return out
}

// defaultDocument is the document of the default version.
func (p *policyRecord) defaultDocument() string {
	if v := p.version(versionID(p.Default)); v != nil {
		return v.Document
	}
	return ""
}
