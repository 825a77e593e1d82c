package awsingress

import (
	"context"
	"maps"

	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/api/ssm"
)

// allowsDefaultDocument reports whether a denied StartSession that names no document would be allowed if it named the
// shell's. Under the condition ssm:SessionDocumentAccessCheck, AWS requires the permission on that document, but not
// that the caller names it.
func (p *Pipeline) allowsDefaultDocument(ctx context.Context, x *exchange, denied *aws.Authorization) bool {
	in, ok := denied.Input.(*ssm.StartSessionRequest)
	if !ok || in.DocumentName != nil {
		return false
	}
	named := *in
	named.DocumentName = new("SSM-SessionManagerRunShell")
	a := *denied
	a.Input = &named
	a.Resources = x.op.Resources(x.call, &named)
	a.Conditions = maps.Clone(denied.Conditions)
	maps.Copy(a.Conditions, x.op.Conditions(x.call, &named))
	return p.opts.Authorize(ctx, &a) == nil
}
