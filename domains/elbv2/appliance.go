package elbv2

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/elbv2/dataplane"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/providers/netdriver"
)

// sighting is a finding with, for an appliance that runs, what it is to serve and what it has reported.
type sighting struct {
	finding
	want   *assignment
	report *dataplane.Report
}

func (s sighting) inSync() bool { return s.report != nil && s.report.Config == s.want.digest }

// behind reports whether the appliance may be serving an earlier configuration.
func (s sighting) behind() bool {
	return s.serves && s.refused || s.want != nil && s.failure == "" && !s.inSync()
}

// appliance runs and configures the machine of one zone. What it changes of a's machine takes effect in the next pass,
// once it has been written under the fence.
func (p *pass) appliance(ctx context.Context, c configuration, z zone, a *appliance) (seen sighting, err error) {
	b, stored := c.balancer, *a
	if a.Machine == "" {
		*a = appliance{Machine: newMachineName(), Created: p.now, State: provisioning, Since: p.now}
	}
	eni, err := p.s.syncInterface(ctx, c.vpcs, b, z)
	if refusal := refusalIn(err); refusal != nil {
		seen.failure = refusal.Message
		return seen, nil
	} else if err != nil {
		return seen, err
	}
	a.setAddresses(b, z, eni, p.now)
	if stored.Machine == "" || stored.Starts != a.Starts || !p.s.deps.NetworksCan(netdriver.CapForwarding) {
		return seen, nil
	}
	m, err := p.ensureMachine(ctx, b, z, stored)
	if errors.Is(err, machinesapi.ErrNoCapacity) {
		seen.failure = err.Error()
		return seen, nil
	} else if err != nil || m == nil {
		return seen, err
	}
	if eni.Attachment.Host != m.Node {
		if err := p.s.deps.Networks.Place(ctx, b.Account, eni.ID, m.Node); err != nil {
			return seen, err
		}
	}
	seen.node, seen.stopped, seen.lost = m.Node, m.State.AtRest(), m.Unreachable
	seen.preparing = m.Preparing() && !m.Unreachable
	switch {
	case m.Unreachable:
		seen.failure = "the appliance's node is unreachable"
	case m.State != machinesapi.Running:
		seen.failure = strings.TrimSuffix(fmt.Sprint("the appliance is ", m.State, ": ", cmp.Or(m.Message, string(m.Reason))), ": ")
	default:
		err = p.configure(c, z, a, m, &seen)
		return seen, err
	}
	if l := p.links[a.Machine]; l != nil {
		l.stop()
		delete(p.links, a.Machine)
	}
	return seen, nil
}

func (a *appliance) setAddresses(b *balancer, z zone, eni *ec2api.Interface, now time.Time) {
	own := append([]netip.Addr{eni.Addresses[0].Private}, eni.IPv6...)
	if a.Own != nil && len(eni.IPv6) > 0 && !slices.Equal(own, a.Own) {
		a.Starts++ // a guest gets its addresses when it boots
		a.State, a.Since = provisioning, now
	}
	a.Own, a.Published = own, own
	if !b.internal() {
		a.Published = eni.IPv6
		if public := cmp.Or(z.ElasticIP, eni.Addresses[0].Public); public.IsValid() {
			a.Published = append([]netip.Addr{public}, eni.IPv6...)
		}
	}
}

// configure hands a running appliance's link its configuration, and completes the sighting from what that has heard.
func (p *pass) configure(c configuration, z zone, a *appliance, m *machinesapi.Machine, seen *sighting) error {
	config := c.forZone(z, a.Own, int(m.Spec.Resources.MilliCPU/1000))
	encoded, err := json.Marshal(config)
	if err != nil {
		return err
	}
	seen.want = &assignment{balancer: c.balancer, config: config, encoded: encoded, digest: dataplane.Digest(encoded)}
	l := p.links[a.Machine]
	if l == nil {
		l = &link{s: p.s, account: m.Account, machine: a.Machine, term: p.term, want: seen.want, labels: labelsOf(c.balancer, z)}
		l.transport = &http.Transport{DialContext: l.dial, DisableCompression: true}
		p.links[a.Machine] = l
		p.start(l)
	}
	heard := l.assign(seen.want)
	seen.failure = heard.failure
	if heard.report == nil || heard.report.Config == "" {
		return nil
	}
	seen.report, seen.serves = heard.report, heard.report.Serving
	if fault := heard.report.Fault; fault != "" {
		seen.refused = true
		seen.failure = fmt.Sprintf("the last change has not been applied: %.600s", fault)
	}
	if seen.inSync() {
		a.Starved = slices.ContainsFunc(config.Groups, func(built dataplane.Group) bool {
			g := records.Find[group](c.Snapshot, built.ID)
			return len(g.Targets) > 0 && !g.attributes().minimum(dnsFailover).Met(built.Count(heard.report.Health))
		})
	}
	return nil
}
