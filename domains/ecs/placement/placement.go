package placement

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strings"
)

// Resources are thousandths of a processor and bytes.
type Resources struct {
	MilliCPU, Memory int64
}

// Instance is a node as one cluster sees it.
type Instance struct {
	Name                   string
	Disconnected, Draining bool
	// Free is shared with the instances of other clusters on the same node. Largest bounds one task.
	Free       *Resources
	Largest    Resources
	Attributes map[string]string
	// Groups counts the cluster's tasks here by task group, Peers by Request.Peers.
	Groups, Peers map[string]int
	Running       int
	// Failure is why the node cannot start tasks. Those that run there are not affected.
	Failure string
	// Suspect instances are ranked last.
	Suspect bool
}

// Strategy has the type spread, binpack or random.
type Strategy struct{ Type, Field string }

// Request is what a task needs.
type Request struct {
	Resources
	// Group is kept apart by Distinct. Peers names the tasks to spread, such as those of one deployment.
	Group, Peers string
	Distinct     bool
	// Architecture is the required ecs.cpu-architecture, "" for any.
	Architecture string
	MemberOf     []Query
	// Zones, unless empty, are preferred to all others.
	Zones []string
	// Strategies apply in order; each breaks the ties of the one before.
	Strategies []Strategy
}

// ArchitectureAttribute is x86_64 or arm64.
const ArchitectureAttribute = "ecs.cpu-architecture"

// ZoneAttribute is the availability zone. A node that has none yet lacks it.
const ZoneAttribute = "ecs.availability-zone"

// Zone returns the instance's availability zone, or "".
func (i *Instance) Zone() string { return i.Attributes[ZoneAttribute] }

// InZones reports whether an instance is in one of the preferred zones.
func (r *Request) InZones(i *Instance) bool {
	return len(r.Zones) == 0 || slices.Contains(r.Zones, i.Zone())
}

// Matches reports whether the instance has the attributes that a request demands, whatever its state and load.
func (i *Instance) Matches(r *Request) bool { return i.mismatch(r) == "" }

func (i *Instance) mismatch(r *Request) string {
	switch {
	case r.Architecture != "" && i.Attributes[ArchitectureAttribute] != r.Architecture:
		return "ATTRIBUTE"
	case slices.ContainsFunc(r.MemberOf, func(q Query) bool { return !q(i) }):
		return "MemberOf placement constraint unsatisfied."
	}
	return ""
}

// Refusal returns ECS's failure reason if the instance cannot take the task, else "".
func (i *Instance) Refusal(r *Request) string {
	switch mismatch := i.mismatch(r); {
	case i.Disconnected:
		return "AGENT"
	case i.Draining:
		return "INACTIVE"
	case mismatch != "":
		return mismatch
	case i.Failure != "":
		return "ATTRIBUTE"
	case r.Distinct && i.Groups[r.Group] > 0:
		return "DistinctInstance"
	case r.Memory > min(i.Free.Memory, i.Largest.Memory):
		return "RESOURCE:MEMORY"
	case r.MilliCPU > min(i.Free.MilliCPU, i.Largest.MilliCPU):
		return "RESOURCE:CPU"
	}
	return ""
}

// Subtract takes other from r.
func (r *Resources) Subtract(other Resources) {
	r.MilliCPU -= other.MilliCPU
	r.Memory -= other.Memory
}

// Take accounts for a task that was placed on the instance.
func (i *Instance) Take(r *Request) {
	i.Free.Subtract(r.Resources)
	i.Groups[r.Group]++
	i.Peers[r.Peers]++
}

// Rank returns the instances that can take a task, best first: those that are not suspect, then those in the request's
// zones, then by its strategies. Ties go to the fewest peers in the zone, then on the instance, then to the most free
// memory.
func Rank(instances []*Instance, r *Request) []*Instance {
	fit := slices.DeleteFunc(slices.Clone(instances), func(i *Instance) bool { return i.Refusal(r) != "" })
	costs := make(map[*Instance][]int64, len(fit))
	for _, i := range fit {
		costs[i] = []int64{1}
		if r.InZones(i) {
			costs[i] = []int64{0}
		}
		if i.Suspect {
			costs[i][0] += 2
		}
	}
	overZones := Strategy{Type: "spread", Field: "attribute:" + ZoneAttribute}
	for _, s := range append(slices.Clone(r.Strategies), overZones) {
		cost := s.cost(instances, r)
		for _, i := range fit {
			costs[i] = append(costs[i], cost(i))
		}
	}
	slices.SortStableFunc(fit, func(a, b *Instance) int {
		return cmp.Or(slices.Compare(costs[a], costs[b]), a.Peers[r.Peers]-b.Peers[r.Peers],
			cmp.Compare(b.Free.Memory, a.Free.Memory))
	})
	return fit
}

func (s Strategy) cost(instances []*Instance, r *Request) func(*Instance) int64 {
	attribute, byAttribute := strings.CutPrefix(s.Field, "attribute:")
	switch {
	case s.Type == "random":
		return func(*Instance) int64 { return rand.Int64() }
	case s.Type == "binpack" && strings.EqualFold(s.Field, "cpu"):
		return func(i *Instance) int64 { return i.Free.MilliCPU }
	case s.Type == "binpack":
		return func(i *Instance) int64 { return i.Free.Memory }
	case !byAttribute:
		return func(i *Instance) int64 { return int64(i.Peers[r.Peers]) }
	}
	peers := map[string]int64{}
	for _, i := range instances {
		if !i.Draining && !i.Disconnected { // their tasks are about to be replaced
			peers[i.Attributes[attribute]] += int64(i.Peers[r.Peers])
		}
	}
	return func(i *Instance) int64 { return peers[i.Attributes[attribute]] }
}
