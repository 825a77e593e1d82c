package dns

import (
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/dns/dnsapi"
)

// fleetOf is the fleet of processes, each "gateway's address/server's address".
func fleetOf(processes ...string) *Fleet {
	f := NewFleet(nil, slog.New(slog.DiscardHandler))
	alive := map[string][]byte{}
	for i, p := range processes {
		gateway, server, _ := strings.Cut(p, "/")
		value := fmt.Sprintf(`{"version":1,"gateways":[%q],"servers":[%q]}`, gateway, server)
		if server == "" {
			value = fmt.Sprintf(`{"version":1,"gateways":[%q]}`, gateway)
		}
		alive[dnsapi.LiveKey(fmt.Sprintf("n%d", i+1), "daemon")] = []byte(value)
	}
	f.hear(alive)
	return f
}

// The four names of DNS servers lead to all that live, and each to at least one.
func TestNamesOfTheFleet(t *testing.T) {
	for _, tc := range []struct {
		why       string
		processes []string
		gateways  string
		servers   [NameServers]string
	}{
		{"nobody known", nil, "192.0.2.99", [...]string{"192.0.2.99", "192.0.2.99", "192.0.2.99", "192.0.2.99"}},
		{"one", []string{"192.0.2.1/192.0.2.11"}, "192.0.2.1", [...]string{"192.0.2.11", "192.0.2.11", "192.0.2.11", "192.0.2.11"}},
		{"three", []string{"192.0.2.1/192.0.2.11", "192.0.2.2/192.0.2.12", "192.0.2.3/192.0.2.13"}, "192.0.2.1,192.0.2.2,192.0.2.3",
			[...]string{"192.0.2.11", "192.0.2.12", "192.0.2.13", "192.0.2.11"}},
		{"five", []string{"192.0.2.1/192.0.2.11", "192.0.2.2/192.0.2.12", "192.0.2.3/192.0.2.13", "192.0.2.4/192.0.2.14", "192.0.2.5/192.0.2.15"},
			"192.0.2.1,192.0.2.2,192.0.2.3,192.0.2.4,192.0.2.5", [...]string{"192.0.2.11,192.0.2.15", "192.0.2.12", "192.0.2.13", "192.0.2.14"}},
		{"one without a DNS server", []string{"192.0.2.1", "192.0.2.2/192.0.2.12"}, "192.0.2.1,192.0.2.2",
			[...]string{"192.0.2.12", "192.0.2.12", "192.0.2.12", "192.0.2.12"}},
		{"one that only itself reaches", []string{"127.0.0.1/127.0.0.1", "192.0.2.2/192.0.2.12"}, "192.0.2.2",
			[...]string{"192.0.2.12", "192.0.2.12", "192.0.2.12", "192.0.2.12"}},
		{"several on one machine", []string{"127.0.0.1/127.0.0.1", "127.0.0.1/127.0.0.1"}, "127.0.0.1",
			[...]string{"127.0.0.1", "127.0.0.1", "127.0.0.1", "127.0.0.1"}},
	} {
		t.Run(tc.why, func(t *testing.T) {
			f := fleetOf(tc.processes...)
			own := []netip.Addr{netip.MustParseAddr("192.0.2.99")}
			values := func(of string) string { return strings.Join(f.sets("x."+base, of, own)[0].Values, ",") }
			assert.Equal(t, tc.gateways, values(dnsapi.OfGateways))
			for i, want := range tc.servers {
				assert.Equal(t, want, values(fmt.Sprint(dnsapi.OfServer, i)), "ns%d", i+1)
			}
		})
	}
}

func TestFill(t *testing.T) {
	f := fleetOf("192.0.2.1/192.0.2.11", "2001:db8::1/192.0.2.12")
	zone := &dnsapi.Zone{Name: base, RRSets: []dnsapi.RRSet{
		a("x."+base, "192.0.2.50"),
		{Name: "sts." + base, Type: "A", Values: []string{"192.0.2.9"}, Of: dnsapi.OfGateways},
		{Name: "sts." + base, Type: "AAAA", Values: []string{"2001:db8::9"}, Of: dnsapi.OfGateways},
		{Name: "ns2." + base, Type: "A", Values: []string{"192.0.2.9"}, Of: dnsapi.OfServer + "1"},
		{Name: "later." + base, Type: "A", Values: []string{"192.0.2.9"}, Of: "moons"},
	}}
	before := show(zone)
	assert.Equal(t, "x A - 192.0.2.50 -\nsts A - 192.0.2.1 -\nsts AAAA - 2001:db8::1 -\nns2 A - 192.0.2.12 -\nlater A - 192.0.2.9 -", show(f.Fill(zone)))
	assert.Equal(t, before, show(zone))
	assert.Equal(t, before, show(fleetOf().Fill(zone)), "nobody known")
}

func TestEndpoints_HTTPSNamesLeadToGatewaysWithPort443(t *testing.T) {
	fleet := fleetOf("192.0.2.1", "192.0.2.2")
	e := Endpoints{Base: "cloud.example", Region: "r", Services: []string{"sts"}, HTTPS: []string{"api"}, Fleet: fleet}
	values := func() (sts, api []string) {
		sets, _, err := e.RRSets(t.Context())
		require.NoError(t, err)
		require.Len(t, sets, 2)
		return sets[0].Values, sets[1].Values
	}
	sts, api := values()
	assert.Equal(t, sts, api, "no gateway has port 443")

	fleet.hear(map[string][]byte{
		"live.n1.daemon": []byte(`{"version":1,"gateways":["192.0.2.1"]}`),
		"live.n2.daemon": []byte(`{"version":1,"gateways":["192.0.2.2"],"https":["192.0.2.22"]}`),
		"live.n3.daemon": []byte(`{"version":1,"gateways":["127.0.0.1"],"https":["127.0.0.1"]}`),
	})
	sts, api = values()
	assert.Equal(t, []string{"192.0.2.1", "192.0.2.2"}, sts)
	assert.Equal(t, []string{"192.0.2.22"}, api)
}
