package dataplane

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/mulgadc/spinifex/domains/elbv2/elbv2api"
)

// Health is that of targets by their IDs.
type Health = map[string]elbv2api.Health

// Count returns how many targets are healthy, and how many are registered.
func (g *Group) Count(health Health) (healthy, all int) {
	for _, t := range g.Targets {
		if t.Draining {
			continue
		}
		if all++; health[t.ID].State == elbv2api.Healthy {
			healthy++
		}
	}
	return healthy, all
}

// serving returns the IDs of the targets that get new traffic.
func (g *Group) serving(health Health) map[string]bool {
	open := !g.FailOpen.Met(g.Count(health))
	serving := map[string]bool{}
	for _, t := range g.Targets {
		state := health[t.ID].State
		serving[t.ID] = !t.Draining && (state == elbv2api.Healthy || open && state == elbv2api.Unhealthy)
	}
	return serving
}

// Outage is a target's failure to answer any packet.
type Outage int

const (
	// Unreachable means that new connections time out.
	Unreachable Outage = iota + 1
	// Stalled means that open connections do so too.
	Stalled
)

// Outages are by the address of the target.
type Outages = map[netip.AddrPort]Outage

// withoutOutages removes the targets that are out from serving, and returns the outages that it has applied. It
// applies none if that would leave no target, because the fault may then be the appliance's own.
func (g *Group) withoutOutages(serving map[string]bool, outages Outages) Outages {
	if !slices.ContainsFunc(g.Targets, func(t Target) bool { return serving[t.ID] && outages[t.Address] == 0 }) {
		return nil
	}
	for _, t := range g.Targets {
		serving[t.ID] = serving[t.ID] && outages[t.Address] == 0
	}
	return outages
}

// Codes are inclusive ranges of status codes.
type Codes [][2]int

// ParseCodes reads Check.Codes. It returns nil for a malformed text.
func ParseCodes(text string) (codes Codes) {
	for part := range strings.SplitSeq(text, ",") {
		first, last, isRange := strings.Cut(strings.TrimSpace(part), "-")
		if !isRange {
			last = first
		}
		from, err1 := strconv.Atoi(first)
		to, err2 := strconv.Atoi(last)
		if err1 != nil || err2 != nil || from > to {
			return nil
		}
		codes = append(codes, [2]int{from, to})
	}
	return codes
}

// Has reports whether a code is in a range.
func (c Codes) Has(code int) bool {
	return slices.ContainsFunc(c, func(r [2]int) bool { return r[0] <= code && code <= r[1] })
}

// Within reports whether there are codes, all from low to high.
func (c Codes) Within(low, high int) bool {
	return len(c) > 0 && !slices.ContainsFunc(c, func(r [2]int) bool { return r[0] < low || r[1] > high })
}
