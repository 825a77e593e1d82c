package route53

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"strconv"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/route53"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

// TestDNSAnswer answers what a DNS server of this cluster says to a client. Where health or the client's place has a
// part, Protocol says why: the response has no member for that.
func (s *Service) TestDNSAnswer(ctx context.Context, call *aws.Call, in *api.TestDNSAnswerRequest) (*api.TestDNSAnswerResponse, error) {
	if err := checkClient(in); err != nil {
		return nil, err
	}
	typ := value(in.RecordType)
	if !knownType(typ) {
		return nil, invalidInput("RecordType '%s' is not a record type", clip(typ))
	}
	name, p := canonicalName(value(in.RecordName))
	if p != nil {
		return nil, invalidInput("RecordName: %s", p)
	}
	z, err := s.getZone(ctx, call.Account, value(in.HostedZoneId))
	if err != nil {
		return nil, err
	}
	if z.private() {
		return nil, invalidInput("TestDNSAnswer is not available for private hosted zones")
	}
	if !inZone(name, z.Name) {
		return nil, invalidInput("RecordName %s is not in the hosted zone %s", name, z.Name)
	}
	if s.deps.Answer == nil {
		return nil, invalidInput("TestDNSAnswer needs a DNS server on this node, but none is running")
	}
	out := &api.TestDNSAnswerResponse{
		RecordName: &name, RecordType: &typ, RecordData: []string{}, Protocol: new("UDP"),
		Nameserver: new(value(delegationSet(z)).NameServers[0]), ResponseCode: new("REFUSED"),
	}
	status, _, err := s.statuses.Get(ctx, statusKey(call.Account, z.ID))
	switch {
	case errors.Is(err, kvstore.ErrNotFound), err == nil && status.State != stateActive:
		return out, nil // the zone is not published; the server may have another one of its name
	case err != nil:
		return nil, storeError("read status", statusKey(call.Account, z.ID), err)
	}
	var rcode, nameserver string
	var data, decisions []string
	if s.deps.Explain != nil {
		rcode, data, decisions, err = s.deps.Explain(ctx, presentationName(name), typ, clientOf(in))
	} else {
		rcode, data, nameserver, err = s.deps.Answer(ctx, presentationName(z.Name), presentationName(name), typ)
	}
	if len(decisions) > 0 {
		*out.Protocol += " (" + strings.Join(decisions, "; ") + ")"
	}
	if err != nil {
		return nil, storeError("query the DNS server for", name, err)
	}
	out.ResponseCode, out.RecordData = &rcode, append(out.RecordData, data...)
	if nameserver != "" {
		out.Nameserver = &nameserver
	}
	return out, nil
}

// checkClient checks the members that describe the client of the simulated query.
func checkClient(in *api.TestDNSAnswerRequest) error {
	for _, m := range []struct {
		name string
		ip   *string
	}{{"ResolverIP", in.ResolverIP}, {"EDNS0ClientSubnetIP", in.EDNS0ClientSubnetIP}} {
		if m.ip == nil {
			continue
		}
		if _, err := netip.ParseAddr(*m.ip); err != nil {
			return invalidInput("%s '%s' is not an IP address", m.name, clip(*m.ip))
		}
	}
	if in.EDNS0ClientSubnetMask == nil {
		return nil
	}
	bits, err := strconv.Atoi(*in.EDNS0ClientSubnetMask)
	if err != nil || bits < 0 || in.EDNS0ClientSubnetIP == nil || !clientOf(in).IsValid() {
		return invalidInput("EDNS0ClientSubnetMask '%s' must be a number of bits, and needs EDNS0ClientSubnetIP", clip(*in.EDNS0ClientSubnetMask))
	}
	return nil
}

// clientOf is the network that the simulated query comes from.
func clientOf(in *api.TestDNSAnswerRequest) netip.Prefix {
	addr, _ := netip.ParseAddr(value(cmp.Or(in.EDNS0ClientSubnetIP, in.ResolverIP)))
	bits, err := strconv.Atoi(value(in.EDNS0ClientSubnetMask))
	switch {
	case err == nil:
	case in.EDNS0ClientSubnetIP == nil:
		bits = addr.BitLen()
	case addr.Is4():
		bits = 24
	default:
		bits = 64
	}
	return netip.PrefixFrom(addr, bits).Masked()
}
