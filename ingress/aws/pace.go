package awsingress

import (
	"context"

	"github.com/mulgadc/spinifex/foundation/aws"
)

// Pace may delay a call that will have an audit event. If it returns false, the call is throttled and has none.
type Pace func(ctx context.Context, account string, op *aws.Operation) bool

func (p *Pipeline) pace(ctx context.Context, x *exchange) error {
	if p.opts.Pace == nil || !p.audits(x.op) || p.opts.Pace(ctx, x.call.Account, x.op) {
		return nil
	}
	return p.throttled(ctx, x, "rate")
}
