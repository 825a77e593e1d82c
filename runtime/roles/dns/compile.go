package dnsserver

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/miekg/dns"
	"github.com/tidwall/btree"

	"github.com/mulgadc/spinifex/domains/dns/dnsapi"
)

// servedTypes are the types that a zone may have.
func servedTypes() map[string]uint16 {
	types := map[string]uint16{}
	for _, t := range []uint16{
		dns.TypeA, dns.TypeAAAA, dns.TypeCNAME, dns.TypeMX, dns.TypeTXT, dns.TypeNS, dns.TypeSOA, dns.TypeSRV,
		dns.TypeCAA, dns.TypePTR, dns.TypeDS, dns.TypeNAPTR, dns.TypeSVCB, dns.TypeHTTPS, dns.TypeTLSA,
		dns.TypeSSHFP, dns.TypeSPF,
	} {
		types[dns.TypeToString[t]] = t
	}
	return types
}

// compiler builds one zone.
type compiler struct {
	types map[string]uint16
	src   *dnsapi.Zone
	out   *zone
	buf   []byte
	// unrouted is shared by all sets without a Routing.
	unrouted *dnsapi.Routing
}

// compile parses a zone object. Its error names every fault of the object, at most ten.
func compile(src *dnsapi.Zone) (*zone, error) {
	names := map[string][]dnsapi.RRSet{}
	for _, set := range src.RRSets {
		names[set.Name] = append(names[set.Name], set)
	}
	return compileOver(&btree.Map[string, *node]{}, src, names)
}

// compileOver makes the zone that has the nodes of an earlier version, with the sets of some names replaced.
func compileOver(nodes *btree.Map[string, *node], src *dnsapi.Zone, names map[string][]dnsapi.RRSet) (*zone, error) {
	origin, err := wireName(src.Name)
	if err != nil {
		return nil, err
	}
	key, err := wireName(src.Key())
	if err != nil {
		return nil, err
	}
	var offs [maxLabels]uint8
	c := &compiler{types: servedTypes(), src: src, unrouted: &dnsapi.Routing{}, out: &zone{
		key: zoneKey{class: src.Class, name: key}, origin: origin, id: src.ID, serial: src.Serial,
		generation: src.Generation, nodes: nodes.Copy(), labels: labelOffsets(origin, &offs),
		vpcs: src.VPCs, log: src.QueryLog,
	}}
	changed, faults := c.parse(names)
	if len(faults) == 0 {
		faults = append(faults, c.finish(changed))
	}
	if err := errors.Join(faults[:min(len(faults), maxFaults)]...); err != nil {
		return nil, fmt.Errorf("zone %s serial %d: %w", src.Name, src.Serial, err)
	}
	return c.out, nil
}

// parse makes a node of each name, in order, so that the same object has the same faults.
func (c *compiler) parse(names map[string][]dnsapi.RRSet) (nodes map[string]*node, faults []error) {
	nodes = make(map[string]*node, len(names))
	for _, text := range slices.Sorted(maps.Keys(names)) {
		name, err := wireName(text)
		if err == nil && !within(name, c.out.origin) {
			err = fmt.Errorf("%s: name is not within the zone", text)
		}
		if err != nil {
			faults = append(faults, err)
			continue
		}
		if nodes[name] == nil {
			nodes[name] = &node{name: name}
		}
		for i := range names[text] {
			if err := c.addSet(nodes[name], &names[text][i]); err != nil {
				faults = append(faults, fmt.Errorf("%s %s: %w", text, names[text][i].Type, err))
			}
		}
	}
	return nodes, faults
}

// edit changes a copy of a node, for earlier versions of the zone share it. A node is there while it has sets or
// children, so its ancestors come and go with it.
func (z *zone) edit(name string, change func(*node)) {
	old, next := z.node(name), &node{name: name}
	if old != nil {
		*next = *old
	}
	change(next)
	needed, step := len(next.sets) > 0 || next.children > 0, 1
	if needed {
		z.nodes.Set(name, next)
	} else {
		z.nodes.Delete(name)
		step = -1
	}
	if up, _ := parent(name); name != z.origin && needed != (old != nil) {
		z.edit(up, func(above *node) { above.children += step })
	}
}

func (c *compiler) addSet(n *node, src *dnsapi.RRSet) error {
	rtype, ok := c.types[src.Type]
	if !ok {
		return errors.New("unsupported record type")
	}
	ch, err := c.choice(src, n.name, rtype)
	if err != nil {
		return err
	}
	set := n.set(rtype)
	if set == nil {
		set = &rrset{rtype: rtype}
		n.sets = append(n.sets, set)
	} else if err := c.joins(set, src); err != nil {
		return err
	}
	set.choices = append(set.choices, ch)
	set.routed = set.routed || src.Routing != dnsapi.Routing{} || src.SetID != "" && ch.alias != nil && ch.alias.evaluate
	if src.MultiValue {
		set.values = append(set.values, ch.rrs...)
	}
	return nil
}

// joins checks that src may stand beside the sets of the same name and type.
func (c *compiler) joins(set *rrset, src *dnsapi.RRSet) error {
	switch {
	case src.SetID == "" || set.choices[0].id == "":
		return errors.New("several sets, but not all have an identifier")
	case slices.ContainsFunc(set.choices, func(o choice) bool { return o.id == src.SetID }):
		return fmt.Errorf("set identifier %q occurs twice", src.SetID)
	case src.MultiValue != (set.values != nil):
		return errors.New("multivalue mixed with another routing policy")
	}
	return nil
}

func (c *compiler) choice(src *dnsapi.RRSet, name string, rtype uint16) (choice, error) {
	ch := choice{id: src.SetID, routing: c.unrouted}
	if src.Routing != *c.unrouted {
		ch.routing = new(src.Routing)
		at := src.Routing.Proximity
		at.Region = cmp.Or(at.Region, src.Routing.Region)
		ch.point, _ = at.Point() // the writer has checked it
	}
	if src.Weight != nil {
		if *src.Weight < 0 || *src.Weight > 255 {
			return ch, fmt.Errorf("weight %d is not within 0..255", *src.Weight)
		}
		ch.weight = int(*src.Weight)
	}
	if src.Alias != nil {
		switch {
		case len(src.Values) > 0:
			return ch, errors.New("alias with values")
		case src.MultiValue:
			return ch, errors.New("alias in a multivalue answer")
		case rtype == dns.TypeSOA || rtype == dns.TypeNS:
			return ch, errors.New("this type cannot be an alias")
		}
		target, err := wireName(src.Alias.Name)
		if err != nil {
			return ch, fmt.Errorf("alias: %w", err)
		}
		ch.alias = &alias{zone: src.Alias.Zone, name: target, evaluate: src.Alias.EvaluateHealth}
		if src.Alias.Balancer {
			ch.alias.balancer = strings.TrimPrefix(src.Alias.Name, "dualstack.")
		}
		return ch, nil
	}
	if len(src.Values) == 0 {
		return ch, errors.New("no values")
	}
	ttl := c.src.TTL
	if src.TTL != nil {
		ttl = *src.TTL
	}
	total := 0
	owner := textName(name)
	for _, value := range src.Values {
		rr, size, err := c.record(owner, ttl, src.Type, value)
		if err != nil {
			return ch, err
		}
		total += size
		ch.rrs = append(ch.rrs, rr)
	}
	if total > maxSetBytes {
		return ch, fmt.Errorf("%d bytes of records exceed the limit of %d per set", total, maxSetBytes)
	}
	if rtype == dns.TypeCNAME && len(ch.rrs) != 1 {
		return ch, errors.New("more than one CNAME")
	}
	return ch, nil
}

// record parses one value, and proves that it packs, so that no answer fails later for it.
func (c *compiler) record(owner string, ttl uint32, rtype, value string) (dns.RR, int, error) {
	rr, err := dnsapi.ParseValue(rtype, value)
	if err != nil {
		return nil, 0, err
	}
	rr.Header().Name, rr.Header().Ttl = owner, ttl
	c.buf = append(c.buf[:0], make([]byte, dns.Len(rr)+1)...)
	size, err := dns.PackRR(rr, c.buf, 0, nil, false)
	if err != nil {
		return nil, 0, fmt.Errorf("value %q: %w", value, err)
	}
	return rr, size, nil
}

// finish checks the zone as a whole and prepares what answers need of it.
func (c *compiler) finish(changed map[string]*node) error {
	z := c.out
	for _, name := range slices.Sorted(maps.Keys(changed)) {
		next := changed[name]
		if err := c.finishNode(next); err != nil {
			return fmt.Errorf("%s: %w", textName(name), err)
		}
		z.edit(name, func(n *node) { n.sets, n.cut = next.sets, next.cut })
	}
	z.edit(z.origin, func(n *node) { z.apex, n.sets = n, slices.Clone(n.sets) }) // for the new serial
	soaSet := z.apex.set(dns.TypeSOA).plain()
	if len(soaSet) != 1 {
		return errors.New("the apex needs one SOA")
	}
	if len(z.apex.set(dns.TypeNS).plain()) == 0 {
		return errors.New("the apex needs NS records")
	}
	soa := dns.Copy(soaSet[0]).(*dns.SOA)
	soa.Serial = z.serial
	z.apex.sets[slices.Index(z.apex.sets, z.apex.set(dns.TypeSOA))] = &rrset{
		rtype: dns.TypeSOA, choices: []choice{{rrs: []dns.RR{soa}, routing: c.unrouted}},
	}
	negative := dns.Copy(soa).(*dns.SOA)
	negative.Hdr.Ttl = min(soa.Hdr.Ttl, soa.Minttl)
	if c.src.NegativeTTL > 0 {
		negative.Hdr.Ttl = min(negative.Hdr.Ttl, c.src.NegativeTTL)
	}
	z.soa = []dns.RR{negative}
	return nil
}

func (c *compiler) finishNode(n *node) error {
	if n.set(dns.TypeCNAME) != nil && len(n.sets) > 1 {
		return errors.New("CNAME conflicts with other types")
	}
	if n.name != c.out.origin && n.set(dns.TypeSOA) != nil {
		return errors.New("SOA below the apex")
	}
	for _, set := range n.sets {
		set.levelTTL()
	}
	ns := n.set(dns.TypeNS)
	if ns == nil {
		return nil
	}
	if ns.plain() == nil {
		return errors.New("NS set with a routing policy")
	}
	// RFC 4592 leaves a delegation at "*" undefined: it is data here.
	if n.name != c.out.origin && !strings.HasPrefix(n.name, wildcardLabel) {
		n.cut = ns
	}
	return nil
}

// levelTTL gives the records of one multivalue answer one TTL, as RFC 2181 wants it.
func (s *rrset) levelTTL() {
	if len(s.values) == 0 {
		return
	}
	lowest := s.values[0].Header().Ttl
	for _, rr := range s.values {
		lowest = min(lowest, rr.Header().Ttl)
	}
	for _, rr := range s.values {
		rr.Header().Ttl = lowest
	}
}
