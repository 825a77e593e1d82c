package dnsserver

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/dns/dnsapi"
)

// routed is a set of example.test whose answer is its id, or with a target an alias that evaluates its health. Its
// health check has its id too.
func routed(name, id, target string, r dnsapi.Routing) dnsapi.RRSet {
	r.HealthCheck = id
	set := dnsapi.RRSet{Name: name + ".example.test.", Type: "TXT", SetID: id, Routing: r, Values: []string{id}}
	if target != "" {
		set.Values, set.Alias = nil, &dnsapi.Alias{Zone: "ZEXAMPLE.TEST", Name: target + ".example.test.", EvaluateHealth: true}
	}
	return set
}

func askWith(t *testing.T, w *worker, name string, options ...dns.EDNS0) (*dns.Msg, string) {
	t.Helper()
	req := newQuery(name, dns.TypeTXT).SetEdns0(maxUDPSize, false)
	req.IsEdns0().Option = options
	resp := exchange(t, w, req, overUDP)
	var texts []string
	for _, rr := range resp.Answer {
		if txt, ok := rr.(*dns.TXT); ok {
			texts = append(texts, txt.Txt...)
		}
	}
	return resp, cmp.Or(strings.Join(texts, " "), dns.RcodeToString[resp.Rcode])
}

func routedZones() []*dnsapi.Zone {
	type by = dnsapi.Routing
	heavy, m1, m2 := routed("weighted", "heavy", "", by{}), routed("multi", "m1", "", by{}), routed("multi", "m2", "", by{})
	heavy.Weight, m1.MultiValue, m2.MultiValue = new(int64(9)), true, true
	balanced := routed("balanced", "lb", "x", by{Failover: dnsapi.Primary})
	balanced.Alias = &dnsapi.Alias{Name: "dualstack.web.cloud.test.", Balancer: true, EvaluateHealth: true}
	platform := zoneOf("cloud.test.", "dualstack.web TXT balancer")
	platform.Class = dnsapi.Platform
	return []*dnsapi.Zone{platform, withSets(zoneOf("example.test."),
		heavy, routed("weighted", "zero", "", by{}), m1, m2,
		balanced, routed("balanced", "sorry", "", by{Failover: dnsapi.Secondary}),
		routed("failover", "spare", "", by{Failover: dnsapi.Secondary}),
		routed("failover", "main", "", by{Failover: dnsapi.Primary}),
		routed("geo", "any", "", by{Geo: dnsapi.Geo{Country: "*"}}),
		routed("geo", "na", "", by{Geo: dnsapi.Geo{Continent: "NA"}}),
		routed("geo", "us", "", by{Geo: dnsapi.Geo{Country: "US"}}),
		routed("geo", "ca", "", by{Geo: dnsapi.Geo{Country: "US", Subdivision: "CA"}}),
		routed("only", "de", "", by{Geo: dnsapi.Geo{Country: "DE"}}),
		routed("near", "paris", "", by{Proximity: dnsapi.Proximity{Latitude: "49", Longitude: "2"}}),
		routed("near", "dublin", "", by{Proximity: dnsapi.Proximity{Region: "eu-west-1"}}),
		routed("near", "oregon", "", by{Proximity: dnsapi.Proximity{Region: "us-west-2", Bias: 88}}),
		routed("cidr", "rest", "", by{CIDR: dnsapi.CIDR{Collection: "c", Location: "*"}}),
		routed("cidr", "office", "", by{CIDR: dnsapi.CIDR{Collection: "c", Location: "office"}}),
		routed("tree", "europe", "weighted", by{Region: "eu-central-1"}),
		routed("tree", "america", "failover", by{Region: "us-east-2"}),
	)}
}

func TestRouting(t *testing.T) {
	const berlin, california, unknown = "10.1.0.0", "10.1.2.0", "10.9.0.0"
	w := newTestWorker(t, routedZones()...)
	var err error
	w.srv.opts.Locations, err = ParseLocations("\uFEFFNetwork, continent,country,subdivision,latitude,longitude,region\r\n"+
		"# offices\r\n10.1.0.0/16,EU,de,,52.5,13.4\r\n,,\r\n10.1.2.0/24,NA,US,CA,,,us-west-1", "us-east-1")
	require.NoError(t, err)
	w.srv.signals.set("c", dnsapi.Signal{Blocks: map[netip.Prefix]string{netip.MustParsePrefix("10.1.0.0/16"): "office"}})
	for _, tt := range []struct{ name, from, unhealthy, want string }{
		{"failover", unknown, "", "main"}, {"failover", unknown, "main", "spare"}, {"failover", unknown, "main spare", "main"},
		{"weighted", unknown, "", "heavy"}, {"weighted", unknown, "heavy", "zero"},
		{"multi", unknown, "m1", "m2"}, {"multi", unknown, "m1 m2", "m1 m2"},
		{"balanced", unknown, "", "balancer"}, {"balanced", unknown, "web.cloud.test.", "sorry"},
		{"geo", california, "", "ca"}, {"geo", california, "ca", "us"}, {"geo", california, "ca us", "na"},
		{"geo", california, "ca us na any", "ca"}, {"geo", berlin, "", "any"}, {"geo", unknown, "", "any"},
		{"only", berlin, "", "de"}, {"only", california, "", "NOERROR"},
		{"near", berlin, "", "paris"}, {"near", berlin, "paris", "oregon"}, {"near", berlin, "paris oregon", "dublin"},
		{"cidr", berlin, "", "office"}, {"cidr", berlin, "office", "rest"}, {"cidr", unknown, "", "rest"},
		{"tree", berlin, "", "heavy"}, {"tree", unknown, "", "main"}, {"tree", berlin, "heavy", "zero"},
		{"tree", berlin, "heavy zero main", "spare"},
	} {
		w.srv.signals.keepOnly(map[string]bool{"c": true})
		for key := range strings.FieldsSeq(tt.unhealthy) {
			w.srv.signals.set(key, dnsapi.Signal{Unhealthy: true})
		}
		w.from = &net.UDPAddr{IP: net.ParseIP(tt.from)}
		_, got := askWith(t, w, tt.name+".example.test.")
		assert.Equal(t, tt.want, got, "%v by the source", tt)
		w.from = nil
		resp, got := askWith(t, w, tt.name+".example.test.",
			&dns.EDNS0_SUBNET{Family: 1, SourceNetmask: 24, Address: net.ParseIP(tt.from)})
		assert.Equal(t, tt.want, got, "%v by the client subnet", tt)
		scope := resp.IsEdns0().Option[0].(*dns.EDNS0_SUBNET).SourceScope
		assert.Equal(t, strings.Contains("geo only near cidr tree", tt.name), scope == 24, "scope of %v", tt)
	}
}

// Seven levels of 100 aliases each have 10^14 paths.
func TestWideTreeOfAliases(t *testing.T) {
	z := withSets(zoneOf("example.test."), routed("l7", "leaf", "", dnsapi.Routing{}))
	for i := range 700 {
		z.RRSets = append(z.RRSets, routed(fmt.Sprint("l", i/100), fmt.Sprint(i), fmt.Sprint("l", i/100+1), dnsapi.Routing{}))
	}
	w := newTestWorker(t, z)
	w.srv.signals.set("leaf", dnsapi.Signal{Unhealthy: true})
	_, got := askWith(t, w, "l0.example.test.")
	assert.Equal(t, "leaf", got)
}

func TestLocationsRefused(t *testing.T) {
	for text, want := range map[string]string{
		"10.0.0.0/8,EU": "line 1: column", "network\n10.0.0.0": "line 2: network", "network\n10.0.0.0/8,x": "2 fields",
		"network,continent\n10.0.0.0/8,Europe": "continent", "network,latitude\n10.0.0.0/8,5": "longitude",
	} {
		_, err := ParseLocations(text, "")
		assert.ErrorContains(t, err, want)
	}
}

func TestPrivateZones(t *testing.T) {
	private := func(vpc, name string, lines ...string) *dnsapi.Zone {
		z := zoneOf(name, lines...)
		z.ID, z.VPCs = "Z"+vpc, []string{vpc}
		return z
	}
	platform := zoneOf("cloud.test.", "api TXT platform")
	platform.Class = dnsapi.Platform
	w := newTestWorker(t, platform, zoneOf("example.test.", "www TXT public", "shop TXT public"),
		zoneOf("other.org.", "in CNAME db.test."), private("a", "example.test.", "www TXT a"),
		private("b", "test.", "www.example TXT b", "db TXT b"))
	key := []byte("of the node")
	w.srv.opts.InsiderKey = key
	for name, want := range map[string][3]string{
		"www.example.test.": {"a", "b", "public"}, "shop.example.test.": {"NXDOMAIN", "NXDOMAIN", "public"},
		"db.test.": {"REFUSED", "b", "REFUSED"}, "in.other.org.": {"NOERROR", "b", "NOERROR"},
		"api.cloud.test.": {"platform", "platform", "platform"}, "za.": {"REFUSED", "REFUSED", "REFUSED"},
	} {
		for i, vpc := range []string{"a", "b", "c"} {
			_, got := askWith(t, w, name, dnsapi.Insider{VPC: vpc}.Option(key))
			assert.Equal(t, want[i], got, "%s in %s", name, vpc)
			_, got = askWith(t, w, name, dnsapi.Insider{VPC: vpc}.Option([]byte("another")))
			assert.Equal(t, want[2], got, "%s with another key", name)
		}
	}
	secondary := netip.MustParseAddrPort("192.0.2.53:53")
	w.srv.opts.Secondaries = []netip.AddrPort{secondary}
	transferred := func(name string, from netip.Addr) *zone {
		wire, err := newQuery(name, dns.TypeAXFR).Pack()
		require.NoError(t, err)
		_, z := w.srv.transferOf(wire, from)
		return z
	}
	assert.Equal(t, "ZEXAMPLE.TEST", transferred("example.test.", secondary.Addr()).id)
	assert.Nil(t, transferred("example.test.", secondary.Addr().Next()))
	assert.Nil(t, transferred("test.", secondary.Addr()))
}
