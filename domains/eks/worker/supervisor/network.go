package supervisor

import (
	"crypto/sha256"
	"fmt"
	"net/netip"
	"strings"

	"github.com/mulgadc/spinifex/domains/eks/kube"
	"github.com/mulgadc/spinifex/domains/eks/worker"
)

const (
	uplink = "eth0"
	// podDevices begins the names that the CNI plugin ptp gives to the node's ends of its links.
	podDevices = "veth"
	cniFile    = "/etc/cni/net.d/10-vpc.conflist"
	cniNetwork = "vpc"
	cniLeases  = "/run/cni-leases"
	// cniCache is where containerd's CNI library records each sandbox's arguments.
	cniCache = "/var/lib/cni/results"
)

// nodeFiles are those that programs read again by themselves.
func nodeFiles(c *worker.Config, mtu int) map[string]string {
	id := sha256.Sum256([]byte(c.ProviderID))
	hosts := fmt.Sprintf("127.0.0.1 localhost\n::1 localhost\n%s %s\n", c.Addresses[0], c.Name)
	for i := range c.Servers { // clients take the first that answers, so each node begins with another
		hosts += fmt.Sprintf("%s %s\n", c.Servers[(i+int(id[0]))%len(c.Servers)], c.Endpoint)
	}
	files := map[string]string{
		"/etc/hosts": hosts, "/etc/host.conf": "multi on\n", "/etc/machine-id": fmt.Sprintf("%.16x\n", id),
		worker.CloudCAFile: string(c.CloudCA), cniFile: "",
	}
	if c.Has(worker.AddonCNI) {
		files[cniFile] = cniConfig(c, mtu)
	}
	return files
}

// blockOf returns the IPv4 block of the VPC that has an address, or an invalid one.
func blockOf(c *worker.Config, addr netip.Addr) netip.Prefix {
	for _, block := range c.VPC {
		if addr.Is4() && block.Contains(addr) {
			return block
		}
	}
	return netip.Prefix{}
}

// cniConfig gives each pod a secondary address of the node's interface, on a routed link to the node. The leases are
// in memory because pods do not survive a reboot.
func cniConfig(c *worker.Config, mtu int) string {
	var pool []kube.Map
	for _, addr := range c.Addresses[1:] {
		pool = append(pool, kube.Map{"subnet": blockOf(c, addr), "rangeStart": addr, "rangeEnd": addr, "gateway": c.Addresses[0]})
	}
	return encode(kube.Map{"cniVersion": "1.0.0", "name": cniNetwork, "plugins": []kube.Map{
		{"type": "ptp", "mtu": mtu, "ipam": kube.Map{
			"type": "host-local", "dataDir": cniLeases, "ranges": []any{pool},
			"routes": []kube.Map{{"dst": "0.0.0.0/0"}},
		}},
		{"type": "portmap", "capabilities": kube.Map{"portMappings": true}},
	}})
}

// ruleSet replaces the node's own nftables rules. Those of the cloud's addresses come first, or a pod with the host
// port 80 would get the calls and tokens of other pods. That of cluster DNS comes after kube-proxy's, so a Service with
// endpoints at its address takes over. The chain forward clears the mark by which the plugin portmap would hide the
// address of every client in the VPC from a host port.
func ruleSet(c *worker.Config) string {
	local := []string{
		"ip daddr " + worker.CloudAddress + " tcp dport 80 dnat to " + worker.RelayHTTP,
		"ip daddr " + worker.CloudAddress + " tcp dport 443 dnat to " + worker.RelayHTTPS,
	}
	if c.Has(worker.AddonPodIdentity) {
		local = append(local, "ip daddr "+worker.PodIdentityAddress+" tcp dport 80 dnat to "+podIdentityAddress)
	}
	var dns, outside string
	if c.Has(worker.AddonDNS) {
		dns = fmt.Sprintf("ip daddr %s meta l4proto { tcp, udp } th dport 53 dnat to %s;", c.DNS(), dnsAddress)
	}
	for _, block := range c.VPC {
		outside += fmt.Sprintf("ip daddr != %s ", block)
	}
	return fmt.Sprintf(`add table ip eks
delete table ip eks
table ip eks {
	chain on-node { %[1]s; }
	chain prerouting { type nat hook prerouting priority -110; jump on-node; }
	chain output { type nat hook output priority -110; jump on-node; }
	chain dns-prerouting { type nat hook prerouting priority -90; %[5]s }
	chain dns-output { type nat hook output priority -90; %[5]s }
	chain input { type filter hook input priority 0; iifname %[2]q ip daddr 169.254.0.0/16 drop; }
	chain forward { type filter hook forward priority 0; iifname %[2]q meta mark set mark and 0xffffdfff; }
	chain postrouting { type nat hook postrouting priority 110; oifname %[2]q %[3]ssnat to %[4]s; }
}
`, strings.Join(local, "; "), uplink, outside, c.Addresses[0], dns)
}
