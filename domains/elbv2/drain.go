package elbv2

import (
	"context"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/machines/appliance"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// drainReport finds what a drained node means to load balancers.
type drainReport struct {
	s    *Service
	node string
	// machines are the appliances of all load balancers, by name.
	machines map[string]*machinesapi.Machine
}

// remainingOn implements domainapi.DrainReporter.
func (s *Service) remainingOn(ctx context.Context, node string) ([]domainapi.Remaining, error) {
	machines, err := s.fleet().List(ctx)
	if err != nil {
		return nil, err
	}
	accounts, err := s.records.ReadAll(ctx)
	if err != nil {
		return nil, err
	}
	report := drainReport{s: s, node: node, machines: machines}
	var remaining []domainapi.Remaining
	for _, account := range accounts {
		if err := account.Fault(); err != nil {
			return nil, err
		}
		v := newView(account)
		for b := range records.Each[balancer](account) {
			for _, z := range b.Zones {
				r, err := report.ofZone(ctx, v, b, z)
				if err != nil {
					return nil, err
				}
				if r.State != "" {
					remaining = append(remaining, r)
				}
			}
		}
	}
	return remaining, nil
}

// ofZone reports on one appliance. The result has no State if the node does not matter to it.
func (d drainReport) ofZone(ctx context.Context, v *view, b *balancer, z zone) (domainapi.Remaining, error) {
	appliances := v.appliances(b)
	a := appliances[z.ID]
	r := domainapi.Remaining{Kind: "load balancer", ID: b.Name, Account: b.Account}
	result := func(state domainapi.DrainState, detail string) (domainapi.Remaining, error) {
		r.State = state
		r.Detail = z.Name + ": " + detail
		return r, nil
	}
	m := d.machines[a.Machine]
	if appliance.Gone(m) || m.Node != d.node {
		if a.Avoid != d.node || !a.Diverted || a.State == failed || !a.Leaving.IsZero() {
			return r, nil
		}
		r.Machine = d.predecessor(z)
		return result(domainapi.DrainMoving, "waiting for the new appliance to serve")
	}
	r.Machine = a.Machine
	zonal := v.zonal(b)
	usable, elsewhere := d.others(z, appliances, zonal)
	switch {
	case !d.s.deps.FormatEnabled(formats.AddressFailover):
		return result(domainapi.DrainStays, "appliances move only once every node has been upgraded")
	case d.s.tiedToNodes(b):
		return result(domainapi.DrainStays, "its public address cannot move without the setting network.uplink")
	case !usable && len(b.Zones) > 1 && zonal:
		return result(domainapi.DrainStays, "no other zone serves healthy targets, and cross-zone balancing is off")
	case !usable && len(b.Zones) > 1:
		return result(domainapi.DrainStays, "no other appliance of the load balancer works")
	case a.Emptied:
		return result(domainapi.DrainRedundant, "no other node has room; another zone serves its addresses")
	case a.State == failed && elsewhere:
		return result(domainapi.DrainRedundant, "it has failed; another zone serves its addresses")
	case a.State == failed:
		return result(domainapi.DrainStays, "it has failed")
	case !a.Leaving.IsZero():
		return result(domainapi.DrainMoving, "waiting for its connections to end")
	}
	target, err := d.s.bestNode(ctx, newNodeRanking(d.machines, m.Spec, z), d.node)
	if err != nil {
		return r, err
	}
	if target == nil && !elsewhere {
		return result(domainapi.DrainStays, "no other node has room for an appliance")
	}
	if len(b.Zones) == 1 {
		return result(domainapi.DrainMoving, "restarting on another node; with one subnet, that interrupts it")
	}
	return result(domainapi.DrainMoving, "waiting for another zone to take its addresses")
}

// others reports whether another zone's appliance serves or soon will, and whether one does so on a node that is not
// drained.
func (d drainReport) others(z zone, appliances map[string]applianceRecord, zonal bool) (usable, elsewhere bool) {
	own := appliances[z.ID]
	for id, a := range appliances {
		if id == z.ID || a.State == failed || a.Emptied || a.accepts() && a.lacksTargetsOf(&own, zonal) {
			continue
		}
		usable = true
		m := d.machines[a.Machine]
		elsewhere = elsewhere || appliance.Gone(m) || m.Node != d.node && !m.Draining
	}
	return usable, elsewhere
}

// predecessor returns the replaced machine of a zone while it is still stopping on the node, or "".
func (d drainReport) predecessor(z zone) string {
	for name, m := range d.machines {
		if m.Node == d.node && !appliance.Gone(m) && m.Spec.Ports[0].Interface == z.Interface {
			return name
		}
	}
	return ""
}
