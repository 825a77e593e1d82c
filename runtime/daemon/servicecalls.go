package daemon

import (
	"context"

	"github.com/mulgadc/spinifex/domains/iam"
	"github.com/mulgadc/spinifex/domains/sts"
	"github.com/mulgadc/spinifex/domains/sts/stsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/state/auditlog"
	awsingress "github.com/mulgadc/spinifex/ingress/aws"
	"github.com/mulgadc/spinifex/runtime/node"
)

// newInvoker returns what runs the calls between services. The services are built with it, so it reaches them through
// w at the first call. In a gateway without a daemon it only evaluates permissions and invokes functions.
func (w *wiring) newInvoker() aws.Invoker {
	options := awsingress.InvokerOptions{
		Region:    w.host.Region,
		Authorize: w.directory.Authorize,
		Lookup:    w.directory.SigningKey,
		Audit:     func(ctx context.Context, e auditlog.Event) error { return w.p.audit.AppendUnlessBehind(ctx, e) },
		Meter:     w.host.Meter("ingress/aws"),
		Log:       w.host.Log,
	}
	if w.p.runs(node.RoleDaemon) {
		options.Operations = func() []aws.Operation { return w.list.Operations() }
		options.Sessions = lateSessions{w}
		options.Admit = func(next awsingress.Dispatcher) awsingress.Dispatcher { return w.quotas.Gate(next) }
		options.BucketPolicy = func(ctx context.Context, arn string) (aws.ResourcePolicy, error) {
			return w.s3.Policy(ctx, arn)
		}
	} else {
		options.Operations = func() []aws.Operation { return w.invocations.Hosted().Operations }
		options.Sessions = sts.Wire(w.host, iam.Wire(w.host), nil)
	}
	return awsingress.NewInvoker(options)
}

// lateSessions lets the invoker be created before STS.
type lateSessions struct{ w *wiring }

// AssumeForService implements stsapi.Sessions.
func (s lateSessions) AssumeForService(ctx context.Context, r stsapi.ServiceRequest) (*stsapi.Session, string, error) {
	return s.w.sessions.AssumeForService(ctx, r)
}
