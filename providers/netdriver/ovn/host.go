//go:build linux

package ovn

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"

	"github.com/mulgadc/spinifex/providers/netdriver"
	"github.com/mulgadc/spinifex/providers/netdriver/cable"
	"github.com/mulgadc/spinifex/providers/netdriver/ovn/db/vswitch"
)

const (
	// switchPrefix begins the names of the switch's ends of cables.
	switchPrefix = "spo"
	// tunnelOverhead is what Geneve adds to a packet.
	tunnelOverhead = 58
)

// cableState is what there is of a port's cable on this host.
type cableState struct {
	device string // how the device is made; "" when there is none
	bound  bool   // the switch has it
}

func (s cableState) String() string {
	if !s.bound {
		return s.device + " unbound"
	}
	return s.device
}

// Plan implements netdriver.Driver: a host has the cables of its ports, and all else is in the northbound database.
func (d *Driver) Plan(ctx context.Context, want *netdriver.Host, opts netdriver.PlanOptions) ([]netdriver.Action, error) {
	if !slices.Contains(d.tunnels, want.Underlay.String()) {
		return nil, fmt.Errorf("the host's underlay address is %s, but its OVN tunnel endpoint is %v: they must match",
			want.Underlay, d.tunnels)
	}
	if opts.Observe || d.cables == nil {
		cables, err := d.observe(ctx)
		if err != nil {
			return nil, err
		}
		d.cables = cables
	}
	var actions []netdriver.Action
	add := func(op netdriver.Op, port, detail string, do plug) {
		actions = append(actions, netdriver.Action{Op: op, Step: netdriver.StepPort, Object: "cable " + port, Detail: detail, Do: do})
	}
	wanted := map[string]bool{}
	for _, v := range want.VPCs {
		for _, p := range v.Ports {
			if p.Host != want.Underlay {
				continue
			}
			wanted[p.ID] = true
			is, there := d.cables[p.ID]
			to := cableState{device: d.deviceOf(p), bound: true}
			switch {
			case !there:
				add(netdriver.OpAdd, p.ID, to.String(), plug{p.ID, p.MAC, to})
			case is != to:
				add(netdriver.OpChange, p.ID, to.String(), plug{p.ID, p.MAC, to})
			}
		}
	}
	if opts.Prune {
		for _, id := range slices.Sorted(maps.Keys(d.cables)) {
			if !wanted[id] {
				add(netdriver.OpRemove, id, "", plug{port: id})
			}
		}
	}
	return actions, nil
}

// plug is the driver's part of an action of a host.
type plug struct {
	port, mac string
	to        cableState
}

// deviceOf is the text by which devices are compared.
func (d *Driver) deviceOf(p *netdriver.Port) string {
	return fmt.Sprintf("%s mtu %d", p.MAC, d.opts.MTU-tunnelOverhead)
}

// observe finds our cables: the devices, and what the switch has of them.
func (d *Driver) observe(ctx context.Context) (map[string]cableState, error) {
	links, err := d.nl.LinkList()
	if err != nil {
		return nil, fmt.Errorf("list the host's devices: %w", err)
	}
	cables := map[string]cableState{}
	for _, l := range links {
		a := l.Attrs()
		words := strings.Fields(strings.TrimPrefix(a.Alias, cable.AliasPrefix))
		if strings.HasPrefix(a.Name, switchPrefix) && strings.HasPrefix(a.Alias, cable.AliasPrefix) && len(words) == 2 {
			cables[words[0]] = cableState{device: fmt.Sprintf("%s mtu %d", words[1], a.MTU)}
		}
	}
	_, have, err := d.ports(ctx)
	if err != nil {
		return nil, err
	}
	for k := range have {
		if k.table == vswitch.PortTable && k.column == "" {
			c := cables[k.name]
			c.bound = true
			cables[k.name] = c
		}
	}
	return cables, nil
}

// ports reads the switch: the integration bridge and our ports.
func (d *Driver) ports(ctx context.Context) (bridge *vswitch.Bridge, have state, err error) {
	tables := vswitchTables()
	c, err := d.local.read(ctx, tables...)
	if err != nil {
		return nil, nil, err
	}
	err = each(d.local, c, func(b *vswitch.Bridge) {
		if b.Name == d.bridge {
			bridge = b
		}
	})
	if err != nil {
		return nil, nil, err
	}
	if bridge == nil {
		return nil, nil,
			fmt.Errorf("bridge %s is missing: ovn-controller, which creates it, is not running on this host", d.bridge)
	}
	have, err = d.local.state(c, tables)
	return bridge, have, err
}

// Apply implements netdriver.Driver.
func (d *Driver) Apply(ctx context.Context, actions []netdriver.Action) error {
	if len(actions) == 0 {
		return nil
	}
	bridge, have, err := d.ports(ctx)
	if err != nil {
		return err
	}
	var errs []error
	for _, a := range actions {
		p := a.Do.(plug)
		if a.Op == netdriver.OpRemove {
			err = d.unplug(ctx, have, p.port)
		} else {
			err = d.connect(ctx, bridge, have, p)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("cable %s: %w", p.port, err))
			d.cables = nil
		}
	}
	return errors.Join(errs...)
}

// connect makes a port's cable, or what is missing of it.
func (d *Driver) connect(ctx context.Context, bridge *vswitch.Bridge, have state, p plug) error {
	if d.cables[p.port].device != p.to.device {
		if err := d.unplug(ctx, have, p.port); err != nil {
			return err
		}
		if err := d.makeCable(p, bridge.DatapathType == "netdev"); err != nil {
			return err
		}
	}
	name := cable.Device(switchPrefix, p.port)
	port := row{key: key{table: vswitch.PortTable, name: p.port}, parent: key{table: vswitch.BridgeTable, name: bridge.Name}}
	port.content = &vswitch.Port{Name: name, ExternalIDs: ours(p.port)}
	nic := row{key: key{table: vswitch.InterfaceTable, name: p.port}, parent: port.key}
	nic.content = &vswitch.Interface{Name: name, ExternalIDs: ours(p.port)}
	idsOf(nic.content)["iface-id"] = PortName(p.port)
	if err := d.local.write(ctx, have, []change{{port, netdriver.OpAdd}, {nic, netdriver.OpAdd}}); err != nil {
		return err
	}
	if d.cables != nil {
		d.cables[p.port] = p.to
	}
	return nil
}

func ours(port string) map[string]string { return map[string]string{ownerID: owner, keyID: port} }

func (d *Driver) makeCable(p plug, userspace bool) error {
	mac, err := net.ParseMAC(p.mac)
	if err != nil {
		return err
	}
	attrs := netlink.NewLinkAttrs()
	attrs.Name, attrs.MTU = cable.Device(switchPrefix, p.port), d.opts.MTU-tunnelOverhead
	veth := netlink.NewVeth(attrs)
	veth.PeerName, veth.PeerHardwareAddr, veth.PeerMTU = cable.Device(cable.GuestPrefix, p.port), mac, uint32(attrs.MTU)
	if err := d.nl.LinkAdd(veth); err != nil {
		return err
	}
	near, err := d.nl.LinkByName(attrs.Name)
	if err != nil {
		return err
	}
	if userspace {
		// A datapath in userspace sees packets before a device would have filled in their checksums.
		for _, name := range []string{attrs.Name, veth.PeerName} {
			if err := cable.DisableChecksums(d.opts.HostSpace, name); err != nil {
				return err
			}
		}
	}
	if err := d.nl.LinkSetUp(near); err != nil {
		return err
	}
	// The alias comes last: what has none is made anew.
	return d.nl.LinkSetAlias(near, cable.AliasPrefix+p.port+" "+p.mac)
}

// unplug removes a cable, whatever there is of it. The switch lets go first: it would not see a new device of the same name.
func (d *Driver) unplug(ctx context.Context, have state, port string) error {
	var changes []change
	for _, table := range []string{vswitch.PortTable, vswitch.InterfaceTable} {
		if r, ok := have[key{table: table, name: port}]; ok {
			changes = append(changes, change{r, netdriver.OpRemove})
		}
	}
	if len(changes) > 0 {
		if err := d.local.write(ctx, have, changes); err != nil {
			return err
		}
	}
	l, err := d.nl.LinkByName(cable.Device(switchPrefix, port))
	if _, gone := errors.AsType[netlink.LinkNotFoundError](err); !gone {
		if err == nil {
			err = d.nl.LinkDel(l)
		}
		if err != nil {
			return err
		}
	}
	delete(d.cables, port)
	return nil
}

// Plug implements netdriver.Driver.
func (d *Driver) Plug(ctx context.Context, vpc *netdriver.VPC, port *netdriver.Port, namespace, name string) error {
	subnet := vpc.Subnet(port.Subnet)
	if subnet == nil {
		return fmt.Errorf("plug %s: %w: its subnet %s is missing", port.ID, netdriver.ErrNotApplied, port.Subnet)
	}
	err := cable.Plug(d.nl, subnet, port, netip.Addr{}, namespace, name)
	if !errors.Is(err, netdriver.ErrNotApplied) {
		return err
	}
	// The other end is with an earlier guest: the next plan makes a new cable.
	_, have, failed := d.ports(ctx)
	if failed == nil {
		failed = d.unplug(ctx, have, port.ID)
	}
	return errors.Join(err, failed)
}
