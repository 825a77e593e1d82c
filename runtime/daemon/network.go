package daemon

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/network"
	"github.com/mulgadc/spinifex/domains/network/networkapi"
	"github.com/mulgadc/spinifex/foundation/config"
	awsingress "github.com/mulgadc/spinifex/ingress/aws"
	"github.com/mulgadc/spinifex/providers/netdriver"
	"github.com/mulgadc/spinifex/runtime/cluster"
	"github.com/mulgadc/spinifex/runtime/node"
	"github.com/mulgadc/spinifex/runtime/roles/awsgw"
	"github.com/mulgadc/spinifex/runtime/roles/vpcd"
)

// keptNetworks is the file in the data directory with what a host has of the cloud's networks.
const keptNetworks = "network.json"

// hostNetwork is what a process has of this host's networks before it can read the records, and afterwards.
type hostNetwork struct {
	driver   netdriver.Driver
	underlay netip.Addr
	guests   *vpcd.Guests // nil where the driver serves none
	kept     *network.SnapshotFile
	// service is there once made is closed.
	service *network.Service
	made    chan struct{}
}

// plugEndpoint waits until the networks' records can be read.
func (n *hostNetwork) plugEndpoint(ctx context.Context, id, namespace, device string) error {
	select {
	case <-n.made:
		return n.service.PlugEndpoint(ctx, id, namespace, device)
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// startNetwork serves the guests of this host by what is kept of its networks: that needs neither the store nor another
// node, which may be away for long. What is wrong with it is mended once the store is there.
func (p *process) startNetwork(ctx context.Context) error {
	if !p.runs(node.RoleVPCD) {
		return nil
	}
	n := &hostNetwork{kept: network.NewSnapshotFile(p.data.Path(keptNetworks), p.log), made: make(chan struct{})}
	var err error
	if n.underlay, err = vpcd.Underlay(p.cfg); err != nil {
		return err
	}
	if n.driver, err = vpcd.OpenDriver(p.cfg, p.log); err != nil {
		return err
	}
	p.network = n
	p.onStop("close the network driver", 10*time.Second, func(context.Context) error { return n.driver.Close() })
	inside, ok := n.driver.(netdriver.Inside)
	if !ok || !n.driver.Capabilities().Has(netdriver.CapGuestServices) {
		return nil
	}
	n.guests = vpcd.NewGuests(vpcd.GuestOptions{
		Inside: inside, Region: p.cfg.AWS.Region, BaseDomain: p.cfg.DNS.BaseDomain, Log: p.log,
		Services: serviceNames(), CA: p.guestCA,
		Credentials: func(ctx context.Context, r ec2api.CredentialRequest) (*ec2api.Credentials, error) {
			select {
			case <-n.made:
				return askCredentials(ctx, p.conn, p.cfg.Node.Name, r)
			default:
				return nil, errors.New("the node has not reached the store yet")
			}
		},
		Forward: vpcd.ForwardOptions{
			Cloud: config.DialAddr(p.cfg.DNS.Listen), InsiderKey: p.insiderKey(),
			Servers: p.cfg.Network.Resolvers, HostFile: resolvConf,
		},
		Endpoints: vpcd.EndpointOptions{
			Plug: n.plugEndpoint,
			Gateway: func(ctx context.Context, https bool, from awsingress.Origin) (net.Conn, error) {
				return awsgw.DialEndpoint(ctx, p.cfg.Node.DataDir, https, from)
			},
		},
	})
	if err := n.restore(ctx, p, inside); err != nil {
		p.log.Warn("the host's networks are not what they were, until the store can be read", "error", err)
	}
	g := p.newGroup(ctx, "stop the services of guests", 10*time.Second)
	g.run("network.guests", n.guests.Run)
	return nil
}

// restore makes the networks that are kept, where they are gone, and tells the services of their guests.
func (n *hostNetwork) restore(ctx context.Context, p *process, inside netdriver.Inside) error {
	if state, err := cluster.ReadState(p.cfg.Node.DataDir); err != nil || state != nil && state.Stage == cluster.Left {
		return err
	}
	host, last, err := n.kept.Read(p.cfg.Node.Name, n.underlay)
	if host == nil || err != nil {
		return err
	}
	host.GuestAPI = p.guestAPIEnabled(last.Defaults())
	made, err := network.Restore(ctx, n.driver, inside, host)
	n.guests.Update(host, last)
	p.log.Info("guests are served by what the host had last", "vpcs", len(host.VPCs), "networks_made", made)
	return err
}

// wireNetwork wires the networks of this host, and the reconcile of what all hosts share.
func (p *process) wireNetwork(context.Context) (domainapi.Domains, error) {
	n := p.network
	var loops []domainapi.Loop
	applied := func(*netdriver.Host, *network.Snapshot) { p.markGuestAPI(false) }
	if n.guests != nil {
		applied = func(host *netdriver.Host, now *network.Snapshot) {
			n.guests.Update(host, now)
			n.kept.Update(host, now)
			p.markGuestAPI(host.GuestAPI)
		}
		loops = append(loops, domainapi.Loop{Name: network.SnapshotLoop, Run: n.kept.Run})
	}
	flowDir := p.data.Path("flow-logs")
	if counter, ok := n.driver.(netdriver.FlowCounter); ok && n.driver.Capabilities().Has(netdriver.CapFlowLogs) {
		logs := vpcd.NewFlowLogs(vpcd.FlowLogOptions{
			Dir: flowDir, Counter: counter, Deliver: p.sendFlowFile, Region: p.cfg.AWS.Region, Log: p.log,
		})
		serve := applied
		applied = func(host *netdriver.Host, now *network.Snapshot) { serve(host, now); logs.Update(host, now) }
		loops = append(loops, domainapi.Loop{Name: "network.flows", Run: logs.Run})
	}
	service, err := network.New(network.Deps{
		Node: p.cfg.Node.Name, Underlay: n.underlay, IPv6: vpcd.IPv6, Driver: n.driver,
		EC2: p.bucket(ec2api.Bucket), Network: p.bucket(networkapi.Bucket), Lease: p.locks.lease(network.ReconcileLeaseKey),
		Log: p.log, Observe: p.loopRec.Pass, Applied: applied, GuestAPI: p.guestAPIEnabled,
	})
	if err != nil {
		return nil, err
	}
	n.service = service
	close(n.made)
	p.log.Info("networks", "network_driver", n.driver.Name(), "underlay", n.underlay)
	loops = append(loops, []domainapi.Loop{
		{Name: "network.view", Run: service.RunView}, {Name: network.HostLoop, Run: service.RunHost}, {Name: "network.beat", Run: service.RunBeat},
		{Name: network.ReconcileLeaseKey, Run: service.RunReconcile},
		{Name: "network.plug", Run: func(ctx context.Context) error { return answerPlugs(ctx, p.conn, p.cfg.Node.Name, service) }},
		{Name: "network.flowlogs", Run: func(ctx context.Context) error { return answerFlows(ctx, p.conn, p.cfg.Node.Name, flowDir) }},
	}...)
	if !p.runs(node.RoleAgent) && n.driver.Capabilities().Has(netdriver.CapForwarding) {
		loops = append(loops, domainapi.Loop{Name: "network.agent", Run: func(ctx context.Context) error {
			return vpcd.ServePlugs(ctx, p.cfg.Node.DataDir, service.Plug)
		}})
	}
	return domainapi.Domains{{Loops: loops}}, nil
}

// CleanedNetworks is what CleanNetworks has removed.
type CleanedNetworks struct {
	// VPCs are those that had a network on this host, Removed how many things of theirs and of the host's there were.
	VPCs    []string `json:"vpcs"`
	Removed int      `json:"removed"`
}

// CleanNetworks removes what a cloud that has stopped has left of its networks on this host, and nothing of others. It is
// refused while a process makes networks here. A cloud that starts again makes them anew.
func CleanNetworks(ctx context.Context, cfg *config.Config, log *slog.Logger) (CleanedNetworks, error) {
	done := CleanedNetworks{VPCs: []string{}}
	if cfg.Network.Driver == config.NetworkOVN {
		return done, errors.New("network.driver is ovn: delete the VPCs while the cloud runs, for OVN has their networks")
	}
	own := *cfg
	own.Network.Driver = config.NetworkLinux // whatever is configured by now
	driver, err := vpcd.OpenDriver(&own, log)
	if err != nil {
		return done, fmt.Errorf("the networks cannot be removed, stop spinifex first: %w", err)
	}
	defer driver.Close()
	underlay, err := vpcd.Underlay(cfg)
	if err != nil {
		return done, err
	}
	actions, err := driver.Plan(ctx, &netdriver.Host{Underlay: underlay}, netdriver.PlanOptions{Observe: true, Prune: true})
	if err != nil {
		return done, err
	}
	actions = slices.DeleteFunc(actions, func(a netdriver.Action) bool { return a.Op != netdriver.OpRemove })
	for _, a := range actions {
		if a.VPC != "" && !slices.Contains(done.VPCs, a.VPC) {
			done.VPCs = append(done.VPCs, a.VPC)
		}
	}
	done.Removed = len(actions)
	return done, driver.Apply(ctx, actions)
}
