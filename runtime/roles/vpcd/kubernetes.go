package vpcd

import (
	"context"
	"strings"

	"github.com/miekg/dns"
)

// askFromInside forwards a question. A Kubernetes endpoint with private access publishes its private addresses as
// "<vpc>.<name>", and within that VPC they answer for its name.
func (r *resolver) askFromInside(ctx context.Context, guest string, q query) *dns.Msg {
	if q.typ == dns.TypeA && strings.HasSuffix(q.name, "."+r.region+".eks."+r.base+".") {
		private := q
		private.name, private.signatures = q.insider.VPC+"."+q.name, false
		if found := r.forward.ask(ctx, guest, private); found != nil && len(found.Answer) > 0 {
			found = found.Copy()
			for _, rr := range found.Answer {
				rr.Header().Name = q.name
			}
			return found
		}
	}
	return r.forward.ask(ctx, guest, q)
}
