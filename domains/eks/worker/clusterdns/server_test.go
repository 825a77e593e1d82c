package clusterdns

import (
	"encoding/json"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/eks/kube"
)

func listen(t *testing.T, handler dns.Handler) string {
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	go func() { _ = (&dns.Server{PacketConn: conn, Handler: handler}).ActivateAndServe() }()
	return conn.LocalAddr().String()
}

func TestAnswers(t *testing.T) {
	s := New(listen(t, dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) {
		reply := new(dns.Msg).SetReply(query)
		reply.Answer = []dns.RR{address(query.Question[0].Name, netip.MustParseAddr("192.0.2.1"))}
		_ = w.WriteMsg(reply)
	})))
	server := listen(t, s)
	ask := func(question string) string {
		kind, name, _ := strings.Cut(strings.ReplaceAll(question, "@", "ns.svc.cluster.local"), " ")
		reply, _, err := (&dns.Client{Timeout: time.Minute}).Exchange(new(dns.Msg).SetQuestion(name+".", dns.StringToType[kind]), server)
		require.NoError(t, err)
		var values []string
		for _, record := range reply.Answer {
			values = append(values, strings.TrimPrefix(record.String(), record.Header().String()))
		}
		if slices.Sort(values); reply.Truncated {
			return "truncated"
		} else if len(values) == 0 {
			return dns.RcodeToString[reply.Rcode]
		}
		return strings.ReplaceAll(strings.Join(values, ", "), "ns.svc.cluster.local.", "@")
	}
	assert.Equal(t, "SERVFAIL", ask("A web.@"), "a name is not absent before the cluster has been read")

	var services []kube.Service
	for name, spec := range map[string]string{
		"web": `"clusterIP": "172.20.0.5", "ports": [{"name": "http", "protocol": "TCP", "port": 80}]`,
		"db":  `"clusterIP": "None"`, "big": `"clusterIP": "None"`, "empty": `"clusterIP": "None"`,
		"out":  `"type": "ExternalName", "externalName": "example.test"`,
		"loop": `"type": "ExternalName", "externalName": "loop.ns.svc.cluster.local"`,
	} {
		service := kube.Service{Meta: kube.Meta{Namespace: "ns", Name: name}}
		require.NoError(t, json.Unmarshal([]byte("{"+spec+"}"), &service.Spec))
		services = append(services, service)
	}
	of := func(name string) kube.EndpointSlice {
		return kube.EndpointSlice{Meta: kube.Meta{Namespace: "ns", Labels: map[string]string{"kubernetes.io/service-name": name}}}
	}
	db, big := of("db"), of("big")
	require.NoError(t, json.Unmarshal([]byte(`{"ports": [{"name": "sql", "protocol": "TCP", "port": 5432}], "endpoints": [
		{"addresses": ["10.0.0.1"], "hostname": "db-0"}, {"addresses": ["10.0.0.2"]},
		{"addresses": ["10.0.0.3"], "conditions": {"ready": false}}]}`), &db))
	for i := range 5000 {
		big.Endpoints = append(big.Endpoints, kube.Endpoint{Addresses: []string{fmt.Sprintf("10.1.%d.%d", i/256, i%256)}})
	}
	s.zone.Store(newZone("us-east-1", services, []kube.EndpointSlice{db, db, big}))

	for question, want := range map[string]string{
		"A WEB.@": "172.20.0.5", "AAAA web.@": "NOERROR", "A @": "NOERROR", "A none.@": "NXDOMAIN", "A empty.@": "NXDOMAIN",
		"A db.@": "10.0.0.1, 10.0.0.2", "A db-0.db.@": "10.0.0.1", "A 10-0-0-3.db.@": "NXDOMAIN", "A big.@": "truncated",
		"SRV _http._tcp.web.@": "0 100 80 web.@", "SRV _sql._tcp.db.@": "0 100 5432 10-0-0-2.db.@, 0 100 5432 db-0.db.@",
		"PTR 5.0.20.172.in-addr.arpa": "web.@", "PTR 1.0.0.10.in-addr.arpa": "db-0.db.@",
		"A out.@": "192.0.2.1, example.test.", "CNAME out.@": "example.test.", "A loop.@": "SERVFAIL",
		"A 10-0-0-9.ns.pod.cluster.local": "10.0.0.9", "A sts.eu-west-1.amazonaws.com": "192.0.2.1",
		"A sts.us-east-1.amazonaws.com": "169.254.170.1", "A bucket.s3.amazonaws.com": "169.254.170.1",
	} {
		assert.Equal(t, want, ask(question), question)
	}
}
