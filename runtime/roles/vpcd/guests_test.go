//go:build linux

package vpcd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/insomniacslk/dhcp/dhcpv4"
	"github.com/insomniacslk/dhcp/dhcpv4/nclient4"
	"github.com/insomniacslk/dhcp/dhcpv6"
	"github.com/insomniacslk/dhcp/dhcpv6/nclient6"
	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"
	"github.com/vishvananda/netlink"
	"golang.org/x/net/icmp"
	"golang.org/x/net/ipv6"
	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/network"
	"github.com/mulgadc/spinifex/domains/network/networkapi"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/lifecycle/election"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/records"
	awsingress "github.com/mulgadc/spinifex/ingress/aws"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/internal/testkit/netlab"
	"github.com/mulgadc/spinifex/providers/netdriver"
	"github.com/mulgadc/spinifex/providers/netdriver/linux"
)

func TestMain(m *testing.M) { netlab.Main(m) }

const account = "111122223333"

// startHost runs the networks of one host, "n1", with the services of its guests.
func startHost(t *testing.T) (*network.Service, *records.Records, *FlowLogs) {
	t.Helper()
	_, _, js := testkit.StartTestJetStream(t)
	log := slog.New(slog.NewTextHandler(t.Output(), nil))
	driver, err := linux.New(linux.Options{HostSpace: netlab.NewSpace(t, "host").Path, Prefix: "guests-", Log: log})
	require.NoError(t, err)
	var service *network.Service
	guests := NewGuests(GuestOptions{Inside: driver, Region: "us-east-1", BaseDomain: "cloud.test", Log: log, Forward: ForwardOptions{Cloud: cloudServer(t), Servers: []string{nameServer(t, says("203.0.113.7"))}}, Endpoints: EndpointOptions{
		Plug: func(ctx context.Context, id, namespace, device string) error {
			return service.PlugEndpoint(ctx, id, namespace, device)
		},
		Gateway: greeter,
	}})
	logs := NewFlowLogs(FlowLogOptions{Dir: t.TempDir(), Counter: driver, Region: "us-east-1", Log: log})
	service, err = network.New(network.Deps{
		Node: "n1", Underlay: netip.MustParseAddr("10.0.0.1"), Driver: driver, EC2: kvstore.Open(js, ec2api.Bucket),
		Network: kvstore.Open(js, networkapi.Bucket), Lease: election.NewLeaderLease(kvstore.OpenSyncBucket(js), network.ReconcileLeaseKey, "n1/vpcd"),
		Log: log, Applied: func(host *netdriver.Host, now *network.Snapshot) { guests.Update(host, now); logs.Update(host, now) },
	})
	require.NoError(t, err)
	accounts := records.New(records.Options{Bucket: kvstore.Open(js, ec2api.Bucket), Kinds: ec2api.Kinds(), Log: log})
	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context()))
	done := make(chan error)
	loops := []func(context.Context) error{accounts.Run, service.RunView, service.RunHost, service.RunBeat, service.RunReconcile, guests.Run}
	for _, run := range loops {
		go func() { done <- run(ctx) }()
	}
	t.Cleanup(func() {
		cancel()
		for range loops {
			<-done
		}
		require.NoError(t, driver.Close())
	})
	return service, accounts, logs
}

// greeter is a gateway that says who calls, and ends.
func greeter(_ context.Context, _ bool, from awsingress.Origin) (net.Conn, error) {
	there, here := net.Pipe()
	go func() {
		fmt.Fprintf(there, "%s %s %s", from.Account, from.Endpoint, from.Source.Addr())
		_ = there.Close()
	}()
	return here, nil
}

func TestGuestsAreServed(t *testing.T) {
	service, accounts, logs := startHost(t)
	head := func(id string) resource.Head { return resource.Head{Account: account, ID: id} }
	everywhere := netip.MustParsePrefix("0.0.0.0/0")
	all := []records.Record{
		&ec2api.VPC{Head: head("vpc-1"), Segment: 1, Blocks: []ec2api.Block{{CIDR: netip.MustParsePrefix("10.1.0.0/16")}}, DHCPOptions: "dopt-1", DNSSupport: true, DNSHostnames: true, MainRouteTable: "rtb-1",
			IPv6Blocks: []ec2api.Block{{CIDR: netip.MustParsePrefix("2001:db8:1::/56")}}},
		&ec2api.DHCPOptions{Head: head("dopt-1"), Options: []ec2api.DHCPOption{{Name: "domain-name", Values: []string{"corp.example"}}, {Name: "domain-name-servers", Values: []string{"AmazonProvidedDNS"}}}},
		&ec2api.RouteTable{Head: head("rtb-1"), VPC: "vpc-1", Routes: []ec2api.Route{{CIDR: netdriver.NAT64(), Target: "nat-1"}}},
		&ec2api.NATGateway{Head: head("nat-1"), VPC: "vpc-1", Subnet: "subnet-1", Interface: "eni-3"},
		&ec2api.Interface{Head: head("eni-3"), VPC: "vpc-1", Subnet: "subnet-1", Type: "nat_gateway", MAC: "02:00:00:00:00:03", Addresses: []ec2api.Address{{Private: netip.MustParseAddr("10.1.1.30")}}},
		&ec2api.Subnet{Head: head("subnet-1"), VPC: "vpc-1", CIDR: netip.MustParsePrefix("10.1.1.0/24"), Zone: "us-east-1a", DNS64: true,
			IPv6Blocks: []ec2api.Block{{CIDR: netip.MustParsePrefix("2001:db8:1:1::/64")}}},
		&ec2api.SecurityGroup{Head: head("sg-1"), VPC: "vpc-1", Rules: []ec2api.Rule{
			{Egress: true, Protocol: "-1", CIDR: everywhere}, {Egress: true, Protocol: "-1", CIDR: netip.MustParsePrefix("::/0")},
		}},
		&ec2api.SecurityGroup{Head: head("sg-2"), VPC: "vpc-1", Rules: []ec2api.Rule{{Protocol: "tcp", FromPort: new(int32(80)), ToPort: new(int32(80)), CIDR: everywhere}}},
		&ec2api.FlowLog{Head: head("fl-1"), Resource: "subnet-1", Traffic: "ALL", Format: ec2api.DefaultFlowFormat},
		&ec2api.FlowLog{Head: head("fl-2"), Resource: "eni-2", Traffic: "REJECT", Format: "${interface-id} ${dstport} ${flow-direction} ${instance-id} ${version}"},
		&ec2api.Endpoint{Head: head("vpce-1"), VPC: "vpc-1", Service: "com.amazonaws.us-east-1.sts", Type: "Interface", PrivateDNS: true, Interfaces: []string{"eni-2"}},
		&ec2api.Interface{Head: head("eni-2"), VPC: "vpc-1", Subnet: "subnet-1", Type: "vpc_endpoint", MAC: "02:00:00:00:00:02", Groups: []string{"sg-2"},
			SourceDestCheck: true, Addresses: []ec2api.Address{{Private: netip.MustParseAddr("10.1.1.20")}}},
		&ec2api.Interface{Head: head("eni-1"), VPC: "vpc-1", Subnet: "subnet-1", MAC: "02:00:00:00:00:01", Groups: []string{"sg-1"}, SourceDestCheck: true,
			Addresses: []ec2api.Address{{Private: netip.MustParseAddr("10.1.1.10"), Public: netip.MustParseAddr("198.18.0.10")}}, IPv6: []netip.Addr{netip.MustParseAddr(address6)}, Attachment: &ec2api.Attachment{
				Host: "n1", Instance: "i-1", InstanceNames: ec2api.InstanceNames{HostnameType: "resource-name", ResourceNameRecord: true, ResourceNameAAAA: true},
			}},
	}
	all = append(all, peers()...)
	_, err := records.Change(t.Context(), accounts, func(tx *records.Tx) (bool, error) {
		for _, r := range all {
			tx.Put(r)
		}
		return true, nil
	}, account)
	require.NoError(t, err)
	guest := netlab.NewSpace(t, "guest")
	testkit.Eventually(t, 10*time.Second, func() (bool, string) {
		err := service.Plug(t.Context(), "eni-1", guest.Path, "eth0")
		return err == nil, "plug"
	})
	t.Run("dhcp", func(t *testing.T) { askDHCP(t, guest) })
	t.Run("dns", func(t *testing.T) { askDNS(t, guest, "10.1.0.2:53") })
	t.Run("metadata", func(t *testing.T) { askMetadata(t, guest, "169.254.169.254") })
	t.Run("ipv6", func(t *testing.T) { findIPv6(t, guest) })
	t.Run("dns by ipv6", func(t *testing.T) { askDNS(t, guest, "[fd00:ec2::253]:53") })
	t.Run("metadata by ipv6", func(t *testing.T) { askMetadata(t, guest, "[fd00:ec2::254]") })
	t.Run("endpoint", func(t *testing.T) { askEndpoint(t, guest, "10.1.1.20:80", "10.1.1.10") })
	t.Run("nat64", func(t *testing.T) { askEndpoint(t, guest, "[64:ff9b::10.1.1.20]:80", "10.1.1.30") })
	t.Run("flow logs", func(t *testing.T) { readFlowLogs(t, guest, logs) })
}

// peers are two VPCs next to vpc-1, of which the first lets its public names stand for private addresses there.
func peers() []records.Record {
	var out []records.Record
	for i, tells := range []bool{true, false} {
		head := func(kind string) resource.Head {
			return resource.Head{Account: account, ID: fmt.Sprint(kind, "-peer", i)}
		}
		addr := func(format string) netip.Addr { return netip.MustParseAddr(fmt.Sprintf(format, i+2)) }
		vpc, subnet := head("vpc").ID, head("subnet").ID
		out = append(out,
			&ec2api.VPC{Head: head("vpc"), Segment: uint32(i + 2), Blocks: []ec2api.Block{{CIDR: netip.PrefixFrom(addr("10.%d.0.0"), 16)}}, DNSSupport: true, DNSHostnames: true},
			&ec2api.Subnet{Head: head("subnet"), VPC: vpc, CIDR: netip.PrefixFrom(addr("10.%d.1.0"), 24)},
			&ec2api.Interface{Head: head("eni"), VPC: vpc, Subnet: subnet, MAC: "02:00:00:00:00:03", SourceDestCheck: true, Attachment: &ec2api.Attachment{Host: "n1"},
				Addresses: []ec2api.Address{{Private: addr("10.%d.1.10"), Public: addr("198.18.%d.10")}}},
			&ec2api.Peering{Head: head("pcx"), State: "active", Requester: ec2api.PeeringSide{Account: account, VPC: "vpc-1", ResolveDNS: true},
				Accepter: ec2api.PeeringSide{Account: account, VPC: vpc, ResolveDNS: tells}})
	}
	return out
}

// A full disk costs lines, and spoils none of those before and after.
func TestFlowLogsOfAFullDisk(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, unix.Mount("none", dir, "tmpfs", 0, "size=8k"))
	t.Cleanup(func() { _ = unix.Unmount(dir, unix.MNT_DETACH) })
	logs := NewFlowLogs(FlowLogOptions{Dir: dir})
	require.NoError(t, logs.write("fl-1", []string{"before"}))
	require.ErrorIs(t, logs.write("fl-1", []string{strings.Repeat("x", 20000)}), unix.ENOSPC)
	require.NoError(t, logs.write("fl-1", []string{"after"}))
	lines, err := ReadFlowLog(dir, "fl-1", 10)
	require.NoError(t, err)
	require.Equal(t, []string{"before", "after"}, lines)
}

// readFlowLogs has flows written down that were accepted and rejected, once each.
func readFlowLogs(t *testing.T, guest *netlab.Space, logs *FlowLogs) {
	begin := time.Unix(1_800_000_000, 0)
	require.NoError(t, logs.Collect(begin))
	_, err := guest.Asks(netlab.Probe{Protocol: "tcp", To: "10.1.1.20", Port: 80})
	require.NoError(t, err)
	require.False(t, guest.Hears(netlab.Probe{Protocol: "udp", To: "10.1.1.20", Port: 53}))
	require.NoError(t, logs.Collect(begin.Add(time.Minute)))
	lines, err := ReadFlowLog(logs.opts.Dir, "fl-1", 100)
	require.NoError(t, err)
	text := strings.Join(lines, "\n")
	require.Regexp(t, `(?m)^2 111122223333 eni-1 10\.1\.1\.10 10\.1\.1\.20 \d+ 80 6 \d+ \d+ 1800000000 1800000060 ACCEPT OK$`, text)
	require.Regexp(t, `(?m)^2 111122223333 eni-2 10\.1\.1\.20 10\.1\.1\.10 80 \d+ 6 \d+ \d+ 1800000000 1800000060 ACCEPT OK$`, text)

	rejected, err := ReadFlowLog(logs.opts.Dir, "fl-2", 100)
	require.NoError(t, err)
	require.Equal(t, []string{"eni-2 53 ingress - 5"}, slices.Compact(rejected), "each question has a source port of its own")

	require.NoError(t, logs.Collect(begin.Add(2*time.Minute)))
	again, err := ReadFlowLog(logs.opts.Dir, "fl-1", 100)
	require.NoError(t, err)
	require.Equal(t, lines, again, "nothing has flowed since")
	_, err = ReadFlowLog(logs.opts.Dir, "fl-1/../x", 1)
	require.Error(t, err)
}

// askEndpoint finds a VPC endpoint by its names and is handed to the gateway there, which sees an address of the guest.
func askEndpoint(t *testing.T, guest *netlab.Space, at, seen string) {
	for _, name := range []string{"sts.us-east-1.amazonaws.com.", "sts.us-east-1.cloud.test.", "vpce-1-us-east-1a.sts.us-east-1.vpce.cloud.test."} {
		var reply *dns.Msg
		guest.Do(func() (err error) {
			reply, _, err = (&dns.Client{Timeout: time.Minute}).Exchange(new(dns.Msg).SetQuestion(name, dns.TypeA), "10.1.0.2:53")
			return err
		})
		require.Len(t, reply.Answer, 1, name)
		require.Equal(t, "10.1.1.20", reply.Answer[0].(*dns.A).A.String())
	}
	testkit.Eventually(t, 10*time.Second, func() (bool, string) {
		var said []byte
		guest.Do(func() error {
			conn, err := net.DialTimeout("tcp", at, time.Second)
			if err != nil {
				return nil // it is not served yet
			}
			defer conn.Close()
			said, err = io.ReadAll(conn)
			return err
		})
		return string(said) == account+" vpce-1 "+seen, string(said)
	})
}

const address6 = "2001:db8:1:1::10"

// findIPv6 takes from the guest what was set by hand, and has it find out by itself, as any Linux does.
func findIPv6(t *testing.T, guest *netlab.Space) {
	eth0, err := guest.NL().LinkByName("eth0")
	require.NoError(t, err)
	defaults := func() []netlink.Route {
		routes, err := guest.NL().RouteListFiltered(netlink.FAMILY_V6, &netlink.Route{Dst: nil}, netlink.RT_FILTER_DST)
		require.NoError(t, err)
		return routes
	}
	for _, r := range defaults() {
		require.NoError(t, guest.NL().RouteDel(&r))
	}
	require.NoError(t, guest.NL().AddrDel(eth0, &netlink.Addr{IPNet: &net.IPNet{IP: net.ParseIP(address6), Mask: net.CIDRMask(128, 128)}}))
	testkit.Eventually(t, 30*time.Second, func() (bool, string) {
		err := solicit(t, guest) // which fails until the guest's own address has settled
		return len(defaults()) == 1, fmt.Sprint("no router has been heard: ", err)
	})

	var lease *dhcpv6.Message
	testkit.Eventually(t, 30*time.Second, func() (bool, string) {
		var client *nclient6.Client
		guest.Do(func() error {
			// By its index: Go remembers that of a name for a minute, in whatever namespace it has seen it.
			own := &net.UDPAddr{Port: dhcpv6.DefaultClientPort, Zone: strconv.Itoa(eth0.Attrs().Index)}
			var conn *net.UDPConn
			if own.IP, err = dhcpv6.GetLinkLocalAddr("eth0"); err == nil {
				conn, err = net.ListenUDP("udp6", own)
			}
			if err == nil {
				client, err = nclient6.NewWithConn(conn, eth0.Attrs().HardwareAddr, nclient6.WithTimeout(time.Second), nclient6.WithRetry(5))
			}
			return nil
		})
		if err != nil {
			return false, err.Error()
		}
		defer client.Close()
		offer, err := client.Solicit(t.Context())
		if err == nil {
			lease, err = client.Request(t.Context(), offer)
		}
		return err == nil, "no lease"
	})
	addresses := lease.Options.OneIANA().Options.Addresses()
	require.Len(t, addresses, 1)
	require.Equal(t, address6, addresses[0].IPv6Addr.String())
	require.Equal(t, "fd00:ec2::253", lease.Options.DNS()[0].String())
	require.Equal(t, []string{"corp.example"}, lease.Options.DomainSearchList().Labels)
	guest.AddAddr("eth0", address6+"/128")
}

// solicit asks for routers.
func solicit(t *testing.T, guest *netlab.Space) error {
	var conn *icmp.PacketConn
	guest.Do(func() (err error) {
		conn, err = icmp.ListenPacket("ip6:ipv6-icmp", "::")
		return err
	})
	defer conn.Close()
	eth0, err := guest.NL().LinkByName("eth0")
	require.NoError(t, err)
	message := icmp.Message{Type: ipv6.ICMPTypeRouterSolicitation, Body: &icmp.RawBody{Data: make([]byte, 4)}}
	packet, err := message.Marshal(nil)
	require.NoError(t, err)
	_, err = conn.IPv6PacketConn().WriteTo(packet, &ipv6.ControlMessage{HopLimit: 255, IfIndex: eth0.Attrs().Index}, &net.IPAddr{IP: net.IPv6linklocalallrouters})
	return err
}

func askDHCP(t *testing.T, guest *netlab.Space) {
	var client *nclient4.Client
	guest.Do(func() (err error) {
		client, err = nclient4.New("eth0", nclient4.WithTimeout(time.Second), nclient4.WithRetry(20))
		return err
	})
	defer client.Close()
	lease, err := client.Request(t.Context())
	require.NoError(t, err)
	ack := lease.ACK
	require.Equal(t, "10.1.1.10", ack.YourIPAddr.String())
	require.Equal(t, "10.1.1.1", ack.Router()[0].String())
	require.Equal(t, "10.1.0.2", ack.DNS()[0].String())
	require.Equal(t, "ffffff00", ack.SubnetMask().String())
	require.Equal(t, "corp.example", ack.DomainName())
	require.Equal(t, "i-1", ack.HostName(), "as its subnet wanted")
	require.Equal(t, []byte{1450 >> 8, 1450 & 0xff}, ack.Options.Get(dhcpv4.OptionInterfaceMTU))
	renewed := renew(t, guest, ack)
	require.Equal(t, dhcpv4.MessageTypeAck, renewed.MessageType())
	require.Equal(t, "10.1.1.10", renewed.YourIPAddr.String())
}

// renew asks for the lease again as a client does that has its address: by a socket that hears nothing but what is sent to that.
func renew(t *testing.T, guest *netlab.Space, ack *dhcpv4.DHCPv4) *dhcpv4.DHCPv4 {
	request, err := dhcpv4.NewRenewFromAck(ack)
	require.NoError(t, err)
	answer := make([]byte, 1500)
	guest.Do(func() error {
		conn, err := net.DialUDP("udp4", &net.UDPAddr{IP: ack.YourIPAddr, Port: dhcpv4.ClientPort}, &net.UDPAddr{IP: ack.ServerIPAddr, Port: dhcpv4.ServerPort})
		if err != nil {
			return err
		}
		defer conn.Close()
		if _, err = conn.Write(request.ToBytes()); err != nil {
			return err
		}
		if err = conn.SetReadDeadline(time.Now().Add(10 * time.Second)); err != nil {
			return err
		}
		n, err := conn.Read(answer)
		answer = answer[:n]
		return err
	})
	reply, err := dhcpv4.FromBytes(answer)
	require.NoError(t, err)
	return reply
}

func askDNS(t *testing.T, guest *netlab.Space, server string) {
	ask := func(name string, typ uint16) *dns.Msg {
		var reply *dns.Msg
		guest.Do(func() error {
			conn, err := net.Dial("udp", server)
			if err != nil {
				return err
			}
			defer conn.Close()
			reply, _, err = (&dns.Client{Timeout: 10 * time.Second}).ExchangeWithConn(new(dns.Msg).SetQuestion(name, typ), &dns.Conn{Conn: conn})
			return err
		})
		return reply
	}
	require.Equal(t, "10.1.1.10", ask("ip-10-1-1-10.ec2.internal.", dns.TypeA).Answer[0].(*dns.A).A.String())
	require.Equal(t, "ip-10-1-1-10.ec2.internal.", ask("10.1.1.10.in-addr.arpa.", dns.TypePTR).Answer[0].(*dns.PTR).Ptr)
	require.Equal(t, "10.1.1.10", ask("i-1.ec2.internal.", dns.TypeA).Answer[0].(*dns.A).A.String())
	require.Equal(t, address6, ask("i-1.ec2.internal.", dns.TypeAAAA).Answer[0].(*dns.AAAA).AAAA.String())
	require.Equal(t, dns.RcodeNameError, ask("i-2.ec2.internal.", dns.TypeA).Rcode)
	require.Equal(t, dns.RcodeNameError, ask("ip-10-9-1-10.ec2.internal.", dns.TypeA).Rcode, "an address of another network")
	for public, seen := range map[string]string{
		"ec2-198-18-0-10": "10.1.1.10", "ec2-198-18-2-10": "10.2.1.10", "ec2-198-18-3-10": "192.0.2.1", // as the cloud's server says
	} {
		require.Equal(t, seen, ask(public+".us-east-1.compute.cloud.test.", dns.TypeA).Answer[0].(*dns.A).A.String(), public)
	}
	require.Equal(t, "192.0.2.1", ask("www.cloud.test.", dns.TypeA).Answer[0].(*dns.A).A.String())
	require.Equal(t, "203.0.113.7", ask("deb.debian.org.", dns.TypeA).Answer[0].(*dns.A).A.String())
	require.Equal(t, "64:ff9b::cb00:7107", ask("deb.debian.org.", dns.TypeAAAA).Answer[0].(*dns.AAAA).AAAA.String())
}

func askMetadata(t *testing.T, guest *netlab.Space, server string) {
	client := &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(_ context.Context, _, addr string) (conn net.Conn, err error) {
			guest.Do(func() error { conn, err = net.Dial("tcp", addr); return err })
			return conn, err
		},
	}}
	ask := func(method, path string, headers ...string) (int, string) {
		req, err := http.NewRequestWithContext(t.Context(), method, "http://"+server+path, nil)
		require.NoError(t, err)
		for i := 0; i < len(headers); i += 2 {
			req.Header.Set(headers[i], headers[i+1])
		}
		resp, err := client.Do(req)
		require.NoError(t, err)
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		return resp.StatusCode, string(body)
	}
	status, _ := ask("PUT", "/latest/api/token")
	require.Equal(t, 400, status, "a token without a time")
	status, _ = ask("PUT", "/latest/api/token", tokenTTLHeader, "60", "X-Forwarded-For", "10.0.0.1")
	require.Equal(t, 403, status)
	status, token := ask("PUT", "/latest/api/token", tokenTTLHeader, "60")
	require.Equal(t, 200, status)
	for path, want := range map[string]string{
		"network/interfaces/macs/02:00:00:00:00:01/ipv6s": address6,
		"local-ipv4": "10.1.1.10", "local-hostname": "i-1.ec2.internal", "public-hostname": "ec2-198-18-0-10.us-east-1.compute.cloud.test", "instance-id": "i-1", "placement/availability-zone": "us-east-1a",
		"network/interfaces/macs/":                            "02:00:00:00:00:01/",
		"network/interfaces/macs/02:00:00:00:00:01/subnet-id": "subnet-1",
	} {
		status, body := ask("GET", "/latest/meta-data/"+path, tokenHeader, token)
		require.Equal(t, 200, status, path)
		require.Equal(t, want, body, path)
	}
	for _, version := range []string{"2009-04-04", "2021-03-23"} { // which cloud-init asks for
		status, body := ask("GET", "/"+version+"/meta-data/instance-id")
		require.Equal(t, []any{200, "i-1"}, []any{status, body}, version)
	}
	_, list := ask("GET", "/")
	require.Subset(t, strings.Split(list, "\n"), []string{"2009-04-04", "latest"})
	_, list = ask("GET", "/latest/dynamic/instance-identity/")
	require.Equal(t, "document", list)
	_, document := ask("GET", "/latest/dynamic/instance-identity/document")
	var identity map[string]any
	require.NoError(t, json.Unmarshal([]byte(document), &identity))
	require.Equal(t, []any{account, "i-1", "10.1.1.10", "us-east-1", nil}, []any{
		identity["accountId"], identity["instanceId"], identity["privateIp"], identity["region"], identity["imageId"],
	})
	status, _ = ask("GET", "/2009-04-05/meta-data/instance-id")
	require.Equal(t, 404, status)
	_, list = ask("GET", "/latest/meta-data/")
	require.Contains(t, strings.Split(list, "\n"), "placement/")
	status, _ = ask("GET", "/latest/meta-data/local-ipv4", tokenHeader, token+"x")
	require.Equal(t, 401, status)
	status, _ = ask("GET", "/latest/user-data")
	require.Equal(t, 404, status)
}

// here has no VPCs: all listen in the test's own namespace.
type here struct{}

func (here) Inside(_ string, f func() error) error  { return f() }
func (here) Devices(string) (map[int]string, error) { return nil, nil }
func (here) NewSpace() (netdriver.Space, error)     { return nil, errors.ErrUnsupported }

// A guest that opens connections without end takes them from itself, not from the process.
func TestConnectionsOfGuestsAreBounded(t *testing.T) {
	netlab.Open(t, "/proc/thread-self/ns/net").AddAddr("lo", "169.254.169.254/32")
	s, err := listenInside(here{}, "vpc-1", "4")
	require.NoError(t, err)
	defer s.close()
	for _, l := range []net.Listener{s.dnsTCP, s.metadata} {
		var first net.Conn
		for range mostConnections + 1 {
			client, err := net.Dial("tcp4", l.Addr().String())
			require.NoError(t, err)
			defer client.Close()
			server, err := l.Accept()
			require.NoError(t, err)
			defer server.Close()
			if first == nil {
				first = client
			}
		}
		require.NoError(t, first.SetReadDeadline(time.Now().Add(10*time.Second)))
		_, err := first.Read(make([]byte, 1))
		require.ErrorIs(t, err, io.EOF)
	}
}
