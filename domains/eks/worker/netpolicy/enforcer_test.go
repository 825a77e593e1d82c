//go:build linux

package netpolicy

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/mulgadc/spinifex/internal/testkit/netlab"
)

func TestMain(m *testing.M) { netlab.Main(m) }

func parse[T any](t *testing.T, text string) (object T) {
	var generic any
	require.NoError(t, yaml.Unmarshal([]byte(text), &generic))
	encoded, err := json.Marshal(generic)
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(encoded, &object))
	return object
}

// The pods web and db run on the node, and far on another one. No pod has the address of unassigned.
const testPods = `
- metadata: {namespace: shop, name: web, labels: {app: web}}
  spec: {nodeName: here}
  status: {podIP: 10.0.1.2}
- metadata: {namespace: shop, name: db, labels: {app: db}}
  spec: {nodeName: here, containers: [{ports: [{name: sql, protocol: TCP, containerPort: 81}]}]}
  status: {podIP: 10.0.2.2}
- metadata: {namespace: ops, name: far, labels: {app: web}}
  spec: {nodeName: there, containers: [{ports: [{name: sql, protocol: TCP, containerPort: 80}]}]}
  status: {podIP: 10.0.3.2}
`

// lab routes between network namespaces that serve the ports 80 and 81. The router's port 53 is its name server.
type lab struct {
	*Enforcer
	t         *testing.T
	spaces    map[string]*netlab.Space
	addresses map[string]string
	pods      []pod
}

func newLab(t *testing.T) *lab {
	router := netlab.NewSpace(t, "node")
	router.Forward()
	router.Serve(53)
	router.Serve(80)
	l := &lab{
		Enforcer: New(func() {}), t: t, pods: parse[[]pod](t, testPods),
		spaces: map[string]*netlab.Space{"node": router}, addresses: map[string]string{"node": "10.0.1.1"},
	}
	l.nft = func(script string) (err error) {
		router.Do(func() error {
			err = runNFT(script)
			return nil
		})
		return err
	}
	l.links = func() (links []net.Interface, err error) {
		router.Do(func() error {
			links, err = net.Interfaces()
			return nil
		})
		return links, err
	}
	for i, name := range []string{"web", "db", "far", "unassigned"} {
		l.plug(name, i+1)
	}
	return l
}

// plug adds a namespace with the address 10.0.subnet.2.
func (l *lab) plug(name string, subnet int) {
	router, s := l.spaces["node"], netlab.NewSpace(l.t, name)
	gateway := fmt.Sprintf("10.0.%d.1", subnet)
	l.spaces[name] = s
	l.addresses[name] = fmt.Sprintf("10.0.%d.2", subnet)
	router.Cable("veth"+name, s, "eth0")
	router.AddAddr("veth"+name, gateway+"/24")
	s.AddAddr("eth0", l.addresses[name]+"/24")
	s.AddRoute("eth0", "0.0.0.0/0", gateway)
	s.Serve(80)
	s.Serve(81)
}

// enforce loads policies of the namespace shop, given by their specs.
func (l *lab) enforce(specs ...string) error {
	var policies []policy
	for _, spec := range specs {
		policies = append(policies, parse[policy](l.t, "{metadata: {namespace: shop}, spec: {"+spec+"}}"))
	}
	dns := netip.MustParseAddr("172.20.0.10")
	node := Node{
		Name: "here", DNS: dns, Pods: parse[[]netip.Addr](l.t, "[10.0.1.2, 10.0.2.2, 10.0.4.2]"),
		Services: []Service{{"UDP", []netip.Addr{dns}, []int{53}, netip.MustParseAddrPort("10.0.1.1:53")}},
	}
	namespaces := parse[[]namespace](l.t, `[{metadata: {name: shop}}, {metadata: {name: ops, labels: {team: ops}}},
		{metadata: {name: kube-system}}]`)
	return l.load(newPlanner(node, policies, l.pods, namespaces).commands())
}

// expect takes lists of flows such as "web db tcp 80, db far udp 81".
func (l *lab) expect(allowed, denied string) {
	var probes sync.WaitGroup
	for flows, want := range map[string]bool{allowed: true, denied: false} {
		for flow := range strings.FieldsFuncSeq(flows, func(r rune) bool { return r == ',' }) {
			var from, to string
			var probe netlab.Probe
			_, err := fmt.Sscan(flow, &from, &to, &probe.Protocol, &probe.Port)
			require.NoError(l.t, err)
			probe.To = l.addresses[to]
			probes.Go(func() {
				if want {
					_, err := l.spaces[from].Asks(probe)
					assert.NoError(l.t, err, flow)
				} else {
					assert.False(l.t, l.spaces[from].Hears(probe), "%s must be denied", flow)
				}
			})
		}
	}
	probes.Wait()
}

const (
	intoDB    = "podSelector: {matchLabels: {app: db}}, policyTypes: [Ingress], "
	outOfWeb  = "podSelector: {matchLabels: {app: web}}, policyTypes: [Egress], "
	denyAll   = "podSelector: {}, policyTypes: [Ingress, Egress]"
	webPods   = "podSelector: {matchLabels: {app: web}}"
	opsSpaces = "namespaceSelector: {matchExpressions: [{key: team, operator: In, values: [ops]}]}"
)

func TestEnforcer_Packets(t *testing.T) {
	for name, c := range map[string]struct {
		specs           []string
		allowed, denied string
	}{
		"DenyAll": {
			[]string{denyAll}, "node db tcp 80, web node tcp 80, far unassigned tcp 80",
			"web db tcp 80, far db udp 80, far db icmp 0, web far tcp 80, web node udp 53",
		},
		"PodSelectorStaysInItsNamespace": {
			[]string{intoDB + "ingress: [{from: [{" + webPods + "}]}]"},
			"web db tcp 80, web db icmp 0, db far tcp 80, far web tcp 80", "far db tcp 80",
		},
		"NamespaceAndPodSelector": {
			[]string{intoDB + "ingress: [{from: [{" + webPods + ", " + opsSpaces + "}]}]"},
			"far db tcp 80", "web db tcp 80",
		},
		"PoliciesAddUp": {
			[]string{
				intoDB + "ingress: [{ports: [{protocol: TCP, port: sql}]}]",
				intoDB + "ingress: [{from: [{" + opsSpaces + "}], ports: [{protocol: UDP, port: 70, endPort: 80}]}]",
			},
			"web db tcp 81, far db udp 80", "web db tcp 80, web db udp 81, web db udp 80, far db udp 81",
		},
		"BlockWithException": {
			[]string{outOfWeb + `egress: [{to: [{ipBlock: {cidr: 0.0.0.0/0, except: [10.0.2.0/24]}},
				{ipBlock: {cidr: '::/0'}}], ports: [{protocol: UDP}, {protocol: SCTP, port: 9}]}]`},
			"web far udp 81, web node udp 53", "web db udp 80, web far tcp 80",
		},
		"NamedPortOfEachDestination": {
			[]string{outOfWeb + "egress: [{ports: [{protocol: TCP, port: sql}]}]"},
			"web db tcp 81, web far tcp 80", "web db tcp 80, web far tcp 81, web unassigned tcp 80",
		},
		"BothEndsMustAgree": {
			[]string{outOfWeb + "egress: [{}]", intoDB}, "web far tcp 80", "web db tcp 80",
		},
		"NameServerIsSelectedLikeCoreDNS": {
			[]string{denyAll, outOfWeb + `egress: [{ports: [{protocol: UDP, port: 53}],
				to: [{namespaceSelector: {}, podSelector: {matchLabels: {k8s-app: kube-dns}}}]}]`},
			"web node udp 53", "db node udp 53",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newLab(t)
			require.NoError(t, l.enforce(c.specs...))
			l.expect(c.allowed, c.denied)
		})
	}
}

func TestEnforcer_PodIsIsolatedBeforeItsAddressIsKnown(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	l.pods = append(l.pods, parse[pod](t, "{metadata: {namespace: shop, labels: {app: web}}, spec: {nodeName: here}}"))
	require.NoError(t, l.enforce(outOfWeb))
	l.expect("far unassigned tcp 80, db far tcp 80", "unassigned far tcp 80, unassigned node udp 53")
}

func TestEnforcer_FailedLoadKeepsTheOldRules(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	var blocks strings.Builder
	for i := range 3000 {
		fmt.Fprintf(&blocks, "{ipBlock: {cidr: 9.0.%d.%d/32}}, ", i/100, i%100*2)
	}
	large := intoDB + "ingress: [{from: [" + blocks.String() + "{" + opsSpaces + "}]}]"
	require.NoError(t, l.enforce(intoDB+"ingress: [{from: [{"+webPods+"}]}]"))

	nft, transactions := l.nft, 0
	l.nft = func(script string) error {
		transactions++
		if transactions == 2 {
			return errors.New("out of memory")
		}
		return nft(script)
	}
	require.ErrorContains(t, l.enforce(large), "out of memory")
	l.expect("web db tcp 80", "far db tcp 80")
	require.NoError(t, l.enforce(large))
	l.expect("far db tcp 80", "web db tcp 80")
	require.NoError(t, l.Clear())
	l.expect("far db tcp 80, web db tcp 80", "")
}

func TestSelector_Operators(t *testing.T) {
	for expression, want := range map[string]bool{
		"key: a, operator: In, values: [x]": true, "key: b, operator: In, values: ['']": false,
		"key: a, operator: NotIn, values: [x]": false, "key: b, operator: NotIn, values: [x]": true,
		"key: a, operator: Exists": true, "key: b, operator: Exists": false,
		"key: a, operator: DoesNotExist": false, "key: b, operator: DoesNotExist": true,
		"key: a, operator: Unknown": false,
	} {
		s := parse[selector](t, "matchExpressions: [{"+expression+"}]")
		assert.Equal(t, want, s.matches(map[string]string{"a": "x"}), expression)
	}
}
