package awsingress

import (
	"context"
	"fmt"
	"log/slog"
	"reflect"
	"sync"
	"time"

	"go.opentelemetry.io/otel/metric"

	"github.com/mulgadc/spinifex/domains/sts/stsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/sigv4"
	"github.com/mulgadc/spinifex/foundation/state/auditlog"
	"github.com/mulgadc/spinifex/foundation/state/compat"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

// invokeTimeout bounds one call between services, and so the reservation of its quotas.
const invokeTimeout = 30 * time.Second

// InvokerOptions configure an Invoker. Region, Authorize and Log are required.
type InvokerOptions struct {
	// Operations returns the operations of this process, with their handlers. It is called once, at the first call,
	// because the services are constructed with the Invoker. Without it, Invoke finds no operation.
	Operations func() []aws.Operation
	Region     string
	Authorize  Authorizer
	// Lookup finds the key of Identity.Caller, and Sessions assumes Identity.Role.
	Lookup   func(ctx context.Context, accessKeyID, sessionToken string) (*sigv4.Credentials, error)
	Sessions stsapi.Sessions
	// BucketPolicy is S3Options.Policy. It may be nil.
	BucketPolicy func(ctx context.Context, arn string) (aws.ResourcePolicy, error)
	// Compat has the behaviors of an earlier release that the cloud keeps. It may be nil.
	Compat *compat.Gate
	// Admit wraps a Dispatcher with the enforcement of quotas. It may be nil.
	Admit func(Dispatcher) Dispatcher
	// Pace, Audit and Meter are as in Options. Only calls on behalf of a user are paced.
	Pace  Pace
	Audit func(context.Context, auditlog.Event) error
	Meter metric.Meter
	Log   *slog.Logger
}

// Invoker implements aws.Invoker with the stages of the Pipeline from authorization to the audit log. It applies no
// rate limit. It is safe for concurrent use.
type Invoker struct {
	opts     InvokerOptions
	pipeline func() (*Pipeline, error)
	refusals recentRefusals
	sessions sessionCache
}

// NewInvoker returns an Invoker. It does no I/O.
func NewInvoker(opts InvokerOptions) *Invoker {
	i := &Invoker{opts: opts}
	i.pipeline = sync.OnceValues(func() (*Pipeline, error) { return i.newPipeline(Options{}) })
	return i
}

// newPipeline completes opts with the parts that the shared stages use.
func (i *Invoker) newPipeline(opts Options) (*Pipeline, error) {
	opts.Authorize = i.opts.Authorize
	opts.Dispatcher = newLocalDispatcher(i.opts.Admit)
	opts.Region = i.opts.Region
	opts.Audit = i.opts.Audit
	opts.Pace = i.opts.Pace
	opts.Meter = i.opts.Meter
	opts.Log = i.opts.Log
	if i.opts.Operations != nil {
		opts.Operations = i.opts.Operations()
	}
	if opts.S3 == nil && i.opts.BucketPolicy != nil {
		opts.S3 = &S3Options{Policy: i.opts.BucketPolicy}
	}
	return newPipeline(opts)
}

// Invoke implements aws.Invoker.
func (i *Invoker) Invoke(ctx context.Context, as aws.Identity, service, operation string, in any) (any, error) {
	p, x, err := i.prepare(ctx, as, service, operation, in)
	if err != nil {
		return nil, err
	}
	if as.Caller != nil {
		if err := p.pace(ctx, x); err != nil {
			return nil, err
		}
	}
	out, _, err := i.run(ctx, p, as, x)
	return out, err
}

// prepare finds a call's operation, resolves its identity and validates its input.
func (i *Invoker) prepare(
	ctx context.Context, as aws.Identity, service, operation string, in any,
) (*Pipeline, *exchange, error) {
	p, err := i.pipeline()
	if err != nil {
		return nil, nil, err
	}
	callee, op, err := p.services.operation(service, operation)
	if err != nil {
		return nil, nil, err
	}
	if want := op.NewInput(); reflect.TypeOf(in) != reflect.TypeOf(want) {
		return nil, nil, fmt.Errorf("ingress: the input of %s %s is %T, want %T", service, operation, in, want)
	}
	x, err := i.begin(ctx, as, callee, op)
	if err != nil {
		return nil, nil, err
	}
	x.in = in
	if callee.wire.Model().Operations[operation].Input != nil {
		x.inputFault = callee.wire.Validate(operation, in)
	}
	return p, x, nil
}

// Do implements aws.Invoker.
func (i *Invoker) Do(
	ctx context.Context, as aws.Identity, action aws.Action, run func(context.Context) (string, error),
) error {
	p, err := i.pipeline()
	if err != nil {
		return err
	}
	op := aws.Operation{Service: action.Service, Name: action.Name, Mutating: true}
	op.Handler = func(ctx context.Context, _ *aws.Call, _ any) (any, error) {
		arn, err := run(ctx)
		return struct{ ARN string }{arn}, err // the audit stage collects the ARNs in a response
	}
	if action.Resource != "" {
		op.Resources = func(*aws.Call, any) []string { return []string{action.Resource} }
	}
	x, err := i.begin(ctx, as, &service{}, op)
	if err != nil {
		return err
	}
	x.in = struct{}{}
	_, _, err = i.run(ctx, p, as, x)
	return err
}

// Permit implements aws.Invoker.
func (i *Invoker) Permit(ctx context.Context, as aws.Identity) (aws.Permit, error) {
	p, err := i.pipeline()
	if err != nil {
		return nil, err
	}
	first, err := i.begin(ctx, as, &service{}, aws.Operation{})
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context, need aws.Permission, on aws.ResourcePolicy) error {
		// Each evaluation has its own time and deadline, however long the service keeps this function.
		x := *first
		x.received = time.Now()
		x.call = new(*first.call)
		x.call.Deadline = x.received.Add(invokeTimeout)
		return p.permit(&x)(ctx, need, on)
	}, nil
}

// WithinQuota implements aws.Invoker.
func (i *Invoker) WithinQuota(
	ctx context.Context, account string, uses []aws.Use, write func(context.Context) error,
) error {
	p, err := i.pipeline()
	if err != nil {
		return err
	}
	call := &aws.Call{Account: account, Region: i.opts.Region, Deadline: time.Now().Add(invokeTimeout)}
	ctx, cancel := context.WithDeadline(ctx, call.Deadline)
	defer cancel()
	op := aws.Operation{Handler: func(ctx context.Context, _ *aws.Call, _ any) (any, error) { return nil, write(ctx) }}
	_, err = p.opts.Dispatcher.Call(ctx, call, op.WithQuota(uses...), nil)
	return err
}

// run takes a call through the stages. If dispatched is false, the call has failed without an effect.
func (i *Invoker) run(
	ctx context.Context, p *Pipeline, as aws.Identity, x *exchange,
) (out any, dispatched bool, err error) {
	wrote := func() bool { return false }
	handler := x.op.Handler
	x.op.Handler = func(ctx context.Context, call *aws.Call, in any) (any, error) {
		ctx, wrote = kvstore.TrackWrites(ctx)
		if x.assumedRole {
			ctx = context.WithValue(ctx, ownSessionKey{}, x.session)
		}
		return handler(ctx, call, in)
	}
	if err = p.authorise(ctx, x); err == nil {
		err = p.dryRun(ctx, x)
	}
	dispatched = err == nil
	if dispatched {
		err = p.dispatch(ctx, x)
	}
	if i.worthAuditing(as, x, wrote(), err) {
		p.audit(ctx, x, auditedError(err))
	}
	return x.out, dispatched, err
}

// localDispatcher runs handlers on the caller's goroutine and with its context, which may carry a leader's fence.
type localDispatcher struct {
	// admitted enforces quotas. It is nil if there are none.
	admitted Dispatcher
}

func newLocalDispatcher(admit func(Dispatcher) Dispatcher) localDispatcher {
	if admit == nil {
		return localDispatcher{}
	}
	return localDispatcher{admitted: admit(localDispatcher{})}
}

// Call implements Dispatcher. The hidden accounts of services have no quotas.
func (d localDispatcher) Call(ctx context.Context, call *aws.Call, op aws.Operation, in any) (any, error) {
	if d.admitted != nil && aws.IsAccount(call.Account) {
		return d.admitted.Call(ctx, call, op, in)
	}
	return op.Handler(ctx, call, in)
}
