package dnsserver

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"github.com/miekg/dns"

	"github.com/mulgadc/spinifex/domains/dns/dnsapi"
)

// client is who asks, and what routing knows at that moment.
type client struct {
	dnsapi.Insider
	// addr is from the query's client subnet, or else its source.
	addr netip.Addr
	// signed asks for DNSSEC records.
	signed    bool
	signals   *signals
	locations *Locations
}

// pick chooses one of the sets of a name and type, or none if no set is for this client. Unhealthy sets are passed
// over unless all are unhealthy.
func (r *resolver) pick(set *rrset, depth int) *choice {
	if !set.routed {
		return r.drawChoice(set.choices)
	}
	r.resp.drawn = true
	eligible := r.eligible(set)
	healthy := r.healthyOf(eligible, set.rtype, depth)
	among := healthy
	if len(among) == 0 {
		among = eligible
	}
	policy := set.choices[0].routing.Policy()
	var chosen *choice
	switch {
	case len(among) == 0:
		r.explainf("%s: no record set matches %s", policy, r.client.addr)
		return nil
	case policy == "":
		chosen, policy = r.drawChoice(among), "weighted"
	default:
		chosen = &among[0]
	}
	if chosen.id != "" && r.client.Mode == dnsapi.Explain {
		r.explainf("%s chose '%s'%s", policy, chosen.id, r.reason(chosen, len(healthy) == 0))
	}
	return chosen
}

// eligible returns the sets that may answer this client, the preferred one first.
func (r *resolver) eligible(set *rrset) []choice {
	out := make([]choice, 0, len(set.choices))
	for _, ch := range set.choices {
		var ok bool
		if ch.rank, ok = r.rank(&ch); ok {
			out = append(out, ch)
		}
	}
	slices.SortStableFunc(out, func(a, b choice) int { return cmp.Compare(a.rank, b.rank) })
	return out
}

// rank says how well a set suits the client, lower being better, and whether it may answer at all.
func (r *resolver) rank(ch *choice) (float64, bool) {
	switch routing := ch.routing; {
	case routing.Failover == dnsapi.Secondary:
		return 1, true
	case routing.Region != "":
		return r.place().point.Distance(ch.point), true
	case routing.Proximity != dnsapi.Proximity{}:
		return biased(r.place().point.Distance(ch.point), routing.Proximity.Bias), true
	case routing.Geo != dnsapi.Geo{}:
		at := r.place().geo
		narrowestFirst := []dnsapi.Geo{
			{Country: at.Country, Subdivision: at.Subdivision}, {Country: at.Country}, {Continent: at.Continent},
			{Country: dnsapi.Anywhere},
		}
		i := slices.Index(narrowestFirst, routing.Geo)
		return float64(i), i >= 0
	case routing.CIDR.Location == dnsapi.Anywhere:
		return 1, true
	case routing.CIDR.Location != "":
		r.resp.located = true
		location, _ := r.client.signals.get(routing.CIDR.Collection).blocks.find(r.client.addr)
		return 0, location == routing.CIDR.Location
	}
	return 0, true
}

// biased applies Route 53's bias: 50 halves a distance, and -50 doubles it.
func biased(distance float64, bias int32) float64 {
	if bias < 0 {
		return distance / (1 + float64(bias)/100)
	}
	return distance * (1 - float64(bias)/100)
}

func (r *resolver) place() place {
	r.resp.located = true
	return r.client.locations.find(r.client.addr)
}

func (r *resolver) healthyOf(choices []choice, rtype uint16, depth int) []choice {
	out := make([]choice, 0, len(choices))
	for i := range choices {
		if r.healthy(&choices[i], rtype, depth) {
			out = append(out, choices[i])
		} else if r.client.Mode == dnsapi.Explain {
			r.explainf("'%s' is unhealthy", cmp.Or(choices[i].id, "the record set"))
		}
	}
	return out
}

// healthy evaluates a set's health check, and the target of an alias that asks for it.
func (r *resolver) healthy(ch *choice, rtype uint16, depth int) bool {
	if check := ch.routing.HealthCheck; check != "" && r.client.signals.get(check).unhealthy {
		return false
	}
	a := ch.alias
	if a == nil || !a.evaluate {
		return true
	}
	if a.balancer != "" && r.client.signals.get(a.balancer).unhealthy {
		return false
	}
	s := r.aliasZone(a)
	if s == nil || depth >= maxAlias {
		return false
	}
	z := r.open(s)
	if !within(a.name, z.origin) {
		return false
	}
	m := z.lookup(a.name, rtype)
	return m.kind == matchName && m.node.set(rtype) != nil && r.anyHealthy(m.node.set(rtype), depth+1)
}

// anyHealthy remembers its verdicts: the paths through a tree of aliases can be exponentially many.
func (r *resolver) anyHealthy(set *rrset, depth int) bool {
	verdict, known := r.verdicts[set]
	if known {
		return verdict
	}
	if r.verdicts == nil {
		r.verdicts = map[*rrset]bool{}
	}
	verdict = slices.ContainsFunc(r.eligible(set), func(ch choice) bool { return r.healthy(&ch, set.rtype, depth) })
	r.verdicts[set] = verdict
	return verdict
}

// healthyValues returns the records of the healthy sets of a multivalue answer, or all if none is healthy.
func (r *resolver) healthyValues(set *rrset, depth int) []dns.RR {
	if !set.routed {
		return set.values
	}
	r.resp.drawn = true
	var values []dns.RR
	for _, ch := range r.healthyOf(set.choices, set.rtype, depth) {
		values = append(values, ch.rrs...)
	}
	if values == nil {
		return set.values
	}
	return values
}

func (r *resolver) reason(ch *choice, noneHealthy bool) string {
	switch routing := ch.routing; {
	case noneHealthy:
		return " as none is healthy"
	case routing.Failover != "":
		return " as " + routing.Failover
	case routing.CIDR.Location != "":
		return " for location " + routing.CIDR.Location
	case routing.Geo != dnsapi.Geo{}:
		return " for location " + cmp.Or(routing.Geo.Subdivision, routing.Geo.Country, routing.Geo.Continent)
	case routing.Policy() != "":
		return fmt.Sprintf(" at %.0f km", ch.rank)
	}
	return fmt.Sprintf(" with weight %d", ch.weight)
}

// explainf notes a decision for a client that asked for them.
func (r *resolver) explainf(format string, args ...any) {
	const mostNotes, longestNote = 128, 255
	if r.client.Mode != dnsapi.Explain || len(r.resp.notes) == mostNotes {
		return
	}
	text := fmt.Sprintf(format, args...)
	r.resp.notes = append(r.resp.notes, &dns.TXT{
		Hdr: dns.RR_Header{Name: ".", Rrtype: dns.TypeTXT, Class: dns.ClassINET},
		Txt: []string{text[:min(len(text), longestNote)]},
	})
}
