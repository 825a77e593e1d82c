package selftest

import (
	"context"
	"encoding/xml"
	"fmt"
	"net/http"
	"strings"

	"github.com/miekg/dns"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/runtime/node"
)

const (
	recordValue = "192.0.2.1"

	createZoneXML = `<CreateHostedZoneRequest xmlns="https://route53.amazonaws.com/doc/2013-04-01/">
<Name>%s</Name><CallerReference>selftest</CallerReference></CreateHostedZoneRequest>`
	createRecordXML = `<ChangeResourceRecordSetsRequest xmlns="https://route53.amazonaws.com/doc/2013-04-01/">
<ChangeBatch><Changes><Change><Action>CREATE</Action><ResourceRecordSet><Name>%s</Name><Type>A</Type><TTL>1</TTL>
<ResourceRecords><ResourceRecord><Value>%s</Value></ResourceRecord></ResourceRecords>
</ResourceRecordSet></Change></Changes></ChangeBatch></ChangeResourceRecordSetsRequest>`
)

// checkName resolves a new record at the node's DNS server.
func (s *session) checkName(ctx context.Context, t *target) error {
	server, err := t.dialAddress(node.RoleDNS, t.DNS)
	if err != nil {
		return err
	}
	if s.cfg.Route53.Delegation != config.DelegationTrust { // a new zone would be served late or never
		base := dns.Fqdn(s.cfg.DNS.BaseDomain)
		return s.settle(ctx, func(ctx context.Context) error { return resolve(ctx, server, base, dns.TypeNS, base) })
	}
	name, err := s.hostedZone()
	if err != nil {
		return err
	}
	return s.settle(ctx, func(ctx context.Context) error { return resolve(ctx, server, name, dns.TypeA, recordValue) })
}

// resolve checks, over UDP and TCP, that the value of a name's first record ends with suffix.
func resolve(ctx context.Context, server, name string, recordType uint16, suffix string) error {
	for _, network := range []string{"udp", "tcp"} {
		resolver := dns.Client{Net: network}
		response, _, err := resolver.ExchangeContext(ctx, new(dns.Msg).SetQuestion(name, recordType), server)
		if err != nil {
			return during("resolve "+name, err)
		}
		if len(response.Answer) == 0 || !strings.HasSuffix(response.Answer[0].String(), suffix) {
			return fmt.Errorf("%s responds to %s with %s %v",
				server, name, dns.RcodeToString[response.Rcode], response.Answer)
		}
	}
	return nil
}

func (s *session) createHostedZone(ctx context.Context) (string, error) {
	post := func(path string, body []byte) ([]byte, error) {
		return s.api.send(ctx, "route53", http.MethodPost, "/2013-04-01"+path, nil, body)
	}
	name := uniqueName() + ".invalid."
	var zone struct {
		Path string `xml:"HostedZone>Id"`
	}
	response, err := post("/hostedzone", fmt.Appendf(nil, createZoneXML, name))
	if err == nil {
		err = xml.Unmarshal(response, &zone)
	}
	if err != nil {
		return "", during("CreateHostedZone", err)
	}
	_, err = post(zone.Path+"/rrset", fmt.Appendf(nil, createRecordXML, name, recordValue))
	return name, during("ChangeResourceRecordSets", err)
}
