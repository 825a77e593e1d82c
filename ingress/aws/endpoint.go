package awsingress

import (
	"context"
	"crypto/sha256"
	"net/http"
	"net/netip"

	"github.com/mulgadc/spinifex/foundation/aws"
)

// Origin is where a request from within a VPC comes from.
type Origin struct {
	// Account has the VPC endpoint that the request came through.
	Account  string `json:"account"`
	Endpoint string `json:"endpoint"`
	// Machine is set instead of Endpoint for a request through a machine's relay, which leads to all services.
	Machine string `json:"machine,omitzero"`
	// Source is the client's address in its VPC.
	Source netip.AddrPort `json:"source"`
}

type originKey struct{}

// Through marks the requests of a connection as those that came through a VPC endpoint. from is asked when a request is there.
func Through(ctx context.Context, from func() *Origin) context.Context {
	return context.WithValue(ctx, originKey{}, from)
}

func originOf(ctx context.Context) *Origin {
	if from, ok := ctx.Value(originKey{}).(func() *Origin); ok {
		return from()
	}
	return nil
}

// client is the address that counts for lockouts and limits. VPCs may have the same addresses: a client in one is known by an IPv6
// network of its own, of those that are nobody's (fd00::/8).
func (x *exchange) client() netip.Addr {
	if x.from == nil {
		return x.source
	}
	sum := sha256.Sum256([]byte(x.from.Endpoint + x.from.Machine + " " + x.source.String()))
	var a [16]byte
	a[0] = 0xfd
	copy(a[1:], sum[:7])
	return netip.AddrFrom16(a)
}

// enter looks up the VPC endpoint that a request came through. It leads to one service.
func (p *Pipeline) enter(ctx context.Context, x *exchange) error {
	if x.from == nil || x.from.Machine != "" {
		return nil
	}
	endpoint, err := p.opts.Endpoint(ctx, *x.from)
	if err != nil {
		return aws.Unavailable("The VPC endpoint cannot be looked up at present; try again.").WithCause(err)
	}
	if endpoint == nil {
		return x.service.admissionFault(&aws.Error{Code: "AccessDenied", Status: http.StatusForbidden, Message: "The VPC endpoint '" + x.from.Endpoint + "' does not exist."})
	}
	if endpoint.Service != x.service.name {
		return x.service.admissionFault(&aws.Error{
			Code: "SignatureDoesNotMatch", Status: http.StatusForbidden, Message: "Credential should be scoped to correct service: '" + endpoint.Service + "'.",
		})
	}
	x.endpoint = endpoint
	return nil
}
