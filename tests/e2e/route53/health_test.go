package route53

import (
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/testkit"
)

const (
	primary, spare = "192.0.2.1", "192.0.2.2"
	interval, ttl  = 10 * time.Second, 5 * time.Second
)

// site is a web server behind a failover pair.
type site struct {
	*httptest.Server
	zone, check string
	// probed gets the address of each prober.
	probed chan string
}

func (u *user) site(name string, threshold int) *site {
	listener, err := net.Listen("tcp", machinelab.Router+":0")
	require.NoError(u.t, err)
	s := &site{zone: u.zone(name), probed: make(chan string, 1000)}
	s.Server = &httptest.Server{Listener: listener, Config: &http.Server{
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			fmt.Fprint(w, "all is well at ", r.URL.Path)
			s.probed <- netip.MustParseAddrPort(r.RemoteAddr).Addr().String()
		}),
	}}
	s.Start()
	u.t.Cleanup(s.Close)
	u.upsert(s.zone, record("origin."+name, "A", machinelab.Router))
	s.check = u.call("CreateHealthCheck", `"CallerReference":%q,"HealthCheckConfig":{"Type":"HTTP_STR_MATCH",
		"FullyQualifiedDomainName":%q,"Port":%d,"ResourcePath":"/ping","SearchString":"well at /ping",
		"RequestInterval":10,"FailureThreshold":%d}`,
		name, "origin."+name, listener.Addr().(*net.TCPAddr).Port, threshold)("HealthCheck.Id")
	u.upsert(s.zone, record(name, "A", spare, `"SetIdentifier":"spare","Failover":"SECONDARY"`),
		record(name, "A", primary, fmt.Sprintf(`"SetIdentifier":"main","Failover":"PRIMARY","HealthCheckId":%q`, s.check)))
	await(u.t, "Success: HTTP Status Code 200", func() string { return u.call("GetHealthCheckStatus", `"HealthCheckId":%q`, s.check)("@") })
	return s
}

// A server dies just after a probe, which is the worst moment.
func failover(u *user) {
	const threshold = 2
	t, s := u.t, u.site("failover.test", threshold)
	assert.Equal(t, primary, lookup(u.node.DNS, "failover.test", dns.TypeA))
	s.Close()
	died := time.Now()
	await(t, spare, func() string { return lookup(u.node.DNS, "failover.test", dns.TypeA) })
	took := time.Since(died)
	t.Logf("the secondary answers %v after the death, with %d probes %v apart", took, threshold, interval)
	if testkit.Full() { // other tests share the machine otherwise
		assert.Less(t, took, threshold*interval+ttl)
		assert.Greater(t, took, (threshold-1)*interval)
	}
	assert.Contains(t, u.call("GetHealthCheckLastFailureReason", `"HealthCheckId":%q`, s.check)("@"), "Connection refused")
	assert.Equal(t, "UDP ('main' is unhealthy; failover chose 'spare' as SECONDARY)",
		u.call("TestDNSAnswer", `"HostedZoneId":%q,"RecordName":"failover.test","RecordType":"A"`, s.zone)("Protocol"))
	u.call("UpdateHealthCheck", `"HealthCheckId":%q,"Disabled":true`, s.check)
	await(t, primary, func() string { return lookup(u.node.DNS, "failover.test", dns.TypeA) })
}

// The node that leads the health checks dies, and then one that only probes. With a threshold of 1, a single lost
// probe that counted would show.
func nodesDie(t *testing.T, lab *machinelab.Lab) {
	u := newUser(t, lab.Nodes[0], "nodes")
	up := u.site("up.test", 1)
	u.site("down.test", 1).Close()
	for _, leads := range []bool{true, false} {
		for _, n := range lab.Nodes {
			await(t, spare, func() string { return lookup(n.DNS, "down.test", dns.TypeA) })
		}
		leases := lab.Nodes[0].Leases()
		holder := leases[slices.IndexFunc(leases, func(l cloud.Lease) bool { return l.Key == "route53.realize" })].Holder
		victim := lab.Nodes[slices.IndexFunc(lab.Nodes, func(n *cloud.Node) bool { return strings.HasPrefix(holder, n.Name()+"/") == leads })]
		victim.Kill()
		for len(up.probed) > 0 {
			<-up.probed
		}
		probes, died, looks := map[string]int{}, time.Now(), 0
		machinelab.Await(t, func() (bool, string) { // until both survivors have probed three times
			for _, n := range lab.Nodes {
				if n != victim {
					require.Equal(t, primary, lookup(n.DNS, "up.test", dns.TypeA))
					require.Equal(t, spare, lookup(n.DNS, "down.test", dns.TypeA))
					looks += 2
				}
			}
			for len(up.probed) > 0 {
				probes[<-up.probed]++
			}
			counts := slices.Sorted(maps.Values(probes))
			return len(counts) >= 2 && counts[len(counts)-2] >= 3, fmt.Sprint(probes)
		})
		t.Logf("%s died (leader: %v): %d answers unchanged in %v; probes %v", victim.Name(), leads, looks, time.Since(died), probes)
		victim.Start()
		victim.WaitReady()
	}
	up.Close()
	await(t, spare, func() string { return lookup(lab.Nodes[0].DNS, "up.test", dns.TypeA) })
}
