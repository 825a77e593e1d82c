package upgradecheck

import (
	_ "embed"
	"maps"
	"slices"
	"strings"
)

// stepsText has a line for each step: its name, last release, phase, condition and action, separated by tabs.
//
//go:embed steps.txt
var stepsText string

// Releases returns the versions that a cloud can be upgraded from, oldest first.
func Releases() []string { return []string{"0.1", "0.2", "0.3"} }

// Step is a row of UPGRADING.md.
type Step struct {
	Name string `json:"name"`
	// From is the last release whose clouds need the step.
	From string `json:"from"`
	// Phase is "before" or "after" the upgrade.
	Phase     string `json:"phase"`
	Condition string `json:"condition"`
	Action    string `json:"action"`
	// Resources are the first of the Count resources that are affected.
	Resources []string `json:"resources,omitempty"`
	Count     int      `json:"count,omitempty"`
}

// detector decides whether a step applies. If it has any function that finds resources, one of them must find one.
type detector struct {
	// when must be true, if it is set. It is called after all records were read.
	when func(*inspection) bool

	// records selects records by their source.
	records matchers
	// statement selects the resources that have such a statement in a policy.
	statement func(*statement) bool
	// principal selects users and roles.
	principal func(access) bool
	// cloud returns other affected resources.
	cloud func(*inspection) []string
	// host reports whether this host or its settings are affected.
	host func(*host) (bool, error)

	// byHand means that the step also depends on something outside the cloud, such as scripts.
	byHand bool
}

type matchers map[source]func(*record) bool

func (d detector) findsResources() bool {
	return d.records != nil || d.statement != nil || d.principal != nil || d.cloud != nil || d.host != nil
}

func detectors() map[string]detector {
	all := nodeDetectors()
	for _, more := range []map[string]detector{
		computeDetectors(), storageDetectors(), policyDetectors(), permissionDetectors(), clientDetectors(),
	} {
		maps.Copy(all, more)
	}
	return all
}

// stepsFrom returns the steps that a cloud of a release may need.
func stepsFrom(release string) (steps []Step) {
	for line := range strings.Lines(stepsText) {
		f := strings.Split(strings.TrimSpace(line), "\t")
		if slices.Index(Releases(), release) <= slices.Index(Releases(), f[1]) {
			steps = append(steps, Step{Name: f[0], From: f[1], Phase: f[2], Condition: f[3], Action: f[4]})
		}
	}
	return steps
}

// uses returns a condition that the cloud has records of one of the sources, or that they could not be read.
func uses(sources ...source) func(*inspection) bool {
	return func(in *inspection) bool {
		return slices.ContainsFunc(sources, func(s source) bool { return in.used[s] })
	}
}

// every selects all records of the sources.
func every(sources ...source) matchers {
	m := matchers{}
	for _, s := range sources {
		m[s] = func(*record) bool { return true }
	}
	return m
}

// having selects the records that have a value at a path.
func having(s source, path string) matchers {
	return matchers{s: func(r *record) bool { return r.has(path) }}
}
