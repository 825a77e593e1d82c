package messaging

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"
	"go.opentelemetry.io/otel/propagation"

	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/lifecycle/supervise"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
)

// HeartbeatInterval is how often a daemon says that it still works on a call.
const HeartbeatInterval = time.Second

// queueGroup is the one group of all daemons: one of them gets a call.
const queueGroup = "daemons"

// Subject is where an operation is served by all daemons.
func Subject(service, operation string) string { return "aws." + service + "." + operation }

// LocalSubject is where the daemon of one node serves an operation.
func LocalSubject(service, operation, node string) string {
	return Subject(service, operation) + "." + node
}

// Headers and kinds of a daemon's messages to the caller.
const (
	headerKind = "Spinifex-Answer"
	// headerUnchanged marks the output of a handler that wrote no record. Older releases never send it.
	headerUnchanged = "Spinifex-Unchanged"

	kindOutput  = "output"  // the body is the output
	kindError   = "error"   // the body is a wireError
	kindWorking = "working" // a sign of life, no body
	kindRefused = "refused" // a wireError; nothing of the call has been carried out
)

// wireError is how an aws.Error crosses.
type wireError struct {
	Code    string          `json:"code"`
	Message string          `json:"message"`
	Status  int             `json:"status,omitzero"`
	Detail  json.RawMessage `json:"detail,omitzero"`
}

// replyOverhead is what headers and protocol take of the largest message that NATS carries.
const replyOverhead = 4 << 10

// ServiceOptions says how a Service works. The zero value of a field takes its default.
type ServiceOptions struct {
	// Version of the program in the form of SemVer, shown by the discovery of NATS services; "0.0.0".
	Version string
	// Node, when it is set, is also served on the subjects of that node. At most 63 of [-_a-zA-Z0-9].
	Node string
	// Here, when it is set, is where the gateway of the same process finds the service.
	Here *Here
	// OnlyHere omits the subscriptions, where no other process can have a gateway.
	OnlyHere bool
	// MaxConcurrent is how many handlers run at once; 64. The services with Bulk operations share as many again,
	// with their own queue.
	MaxConcurrent int
	// MaxQueued is how many more calls may wait for a handler; 1024. Further ones are refused at once.
	MaxQueued int
	// MaxPolls is how many long polls and calls with a RunTime may be in progress, in addition to the others; 8192.
	MaxPolls int
	// MaxBufferedBytes limits the total size of the requests and responses that exceed a message; 128 MiB.
	MaxBufferedBytes int
	// DrainTimeout is how long the running handlers have when the service stops, before their
	// context ends; 20 s. They then have one more second.
	DrainTimeout time.Duration
	// Log gets the errors and panics of handlers, once each. The default discards them.
	Log *slog.Logger
}

func (o ServiceOptions) withDefaults() (ServiceOptions, error) {
	if o.Version == "" {
		o.Version = "0.0.0"
	}
	if o.MaxConcurrent == 0 {
		o.MaxConcurrent = 64
	}
	if o.MaxQueued == 0 {
		o.MaxQueued = 1024
	}
	if o.MaxPolls <= 0 {
		o.MaxPolls = 8192
	}
	if o.MaxBufferedBytes <= 0 {
		o.MaxBufferedBytes = maxBufferedBytes
	}
	if o.DrainTimeout == 0 {
		o.DrainTimeout = 20 * time.Second
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.MaxConcurrent < 0 || o.MaxQueued < 0 || o.DrainTimeout < 0 {
		return o, fmt.Errorf("messaging: MaxConcurrent %d, MaxQueued %d and DrainTimeout %s must not be negative",
			o.MaxConcurrent, o.MaxQueued, o.DrainTimeout)
	}
	return o, nil
}

// Service answers the operations of a table.
type Service struct {
	conn     *nats.Conn
	ops      []aws.Operation
	table    map[string]aws.Operation // ops by subject
	verifier *Verifier
	opts     ServiceOptions

	buffers *Buffers
	pools   map[string]*pool // by AWS service
	// polling has room for the long polls and the calls with a RunTime, which use no pool.
	polling chan struct{}
	polls   cancellable
	// reads has the read-only calls that came as messages, by reply subject.
	reads cancellable

	mu      sync.Mutex
	stopped bool
	calls   sync.WaitGroup
}

// NewService makes a Service; nothing is served before Run.
func NewService(conn *nats.Conn, ops []aws.Operation, verifier *Verifier, opts ServiceOptions) (*Service, error) {
	opts, err := opts.withDefaults()
	if err != nil {
		return nil, err
	}
	table := map[string]aws.Operation{}
	for _, op := range ops {
		subject := Subject(op.Service, op.Name)
		if _, twice := table[subject]; twice {
			return nil, fmt.Errorf("messaging: operation %s of %s is registered twice", op.Name, op.Service)
		}
		table[subject] = op
		if op.Handler == nil || op.NewInput == nil || strings.ContainsAny(op.Service+op.Name, ".*> \t\r\n") || op.Service == "" || op.Name == "" {
			return nil, fmt.Errorf("messaging: operation %q of %q lacks a handler or an input type, or has no usable name", op.Name, op.Service)
		}
	}
	return &Service{
		conn: conn, ops: ops, table: table, verifier: verifier, opts: opts,
		buffers: NewBuffers(opts.MaxBufferedBytes),
		pools:   newPools(ops, opts),
		polling: make(chan struct{}, opts.MaxPolls),
	}, nil
}

// Run serves until ctx ends. Then no further calls are taken, those that have been taken are
// finished within DrainTimeout, and Run returns nil. It returns an error when the endpoints cannot
// be set up or the connection closes for good. Run must be called once.
func (s *Service) Run(ctx context.Context) error {
	// Handlers outlive ctx while the service drains.
	handlers, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	defer cancel(errStopping)

	closed := s.conn.StatusChanged(nats.CLOSED)
	defer s.conn.RemoveStatusListener(closed)
	unsubscribe, err := s.subscribeCancels()
	if err != nil {
		return err
	}
	defer unsubscribe()
	services, err := s.addServices(handlers)
	if err != nil {
		return errors.Join(err, stopServices(services))
	}
	if s.opts.Here != nil {
		defer s.opts.Here.open(handlers, s)()
	}
	var ended error
	select {
	case <-ctx.Done():
	case <-closed:
		ended = fmt.Errorf("serve AWS operations: %w", nats.ErrConnectionClosed)
	}
	s.drain(context.WithoutCancel(ctx), services, cancel)
	return ended
}

// addServices sets up one NATS service per AWS service with one endpoint per operation, and one for the node.
func (s *Service) addServices(handlers context.Context) (map[string]micro.Service, error) {
	services := map[string]micro.Service{}
	if s.opts.OnlyHere {
		return services, nil
	}
	for _, op := range s.ops {
		service, ok := services[op.Service]
		if !ok {
			var err error
			service, err = micro.AddService(s.conn, micro.Config{
				Name: "aws-" + op.Service, Version: s.opts.Version, QueueGroup: queueGroup,
				Description: "AWS operations of " + op.Service,
			})
			if err != nil {
				return services, fmt.Errorf("serve %s: %w", op.Service, err)
			}
			services[op.Service] = service
			if err := s.addLocalEndpoint(handlers, service, op.Service); err != nil {
				return services, fmt.Errorf("serve %s on node %s: %w", op.Service, s.opts.Node, err)
			}
		}
		// A wildcard here would receive calls for operations that only the daemons of a later release serve.
		subject := Subject(op.Service, op.Name)
		take := micro.HandlerFunc(func(req micro.Request) { s.take(handlers, op, req) })
		if err := service.AddEndpoint(op.Name, take, micro.WithEndpointSubject(subject)); err != nil {
			return services, fmt.Errorf("serve %s on %s: %w", op.Service, subject, err)
		}
	}
	return services, nil
}

// addLocalEndpoint serves the node's subjects of an AWS service with one wildcard, because each subscription costs a
// goroutine here and memory on every NATS server. After a refusal, the client calls the shared subject.
func (s *Service) addLocalEndpoint(handlers context.Context, service micro.Service, name string) error {
	if s.opts.Node == "" {
		return nil
	}
	take := micro.HandlerFunc(func(req micro.Request) {
		if op, ok := s.table[strings.TrimSuffix(req.Subject(), "."+s.opts.Node)]; ok {
			s.take(handlers, op, req)
		} else if req.Reply() != "" {
			msg := incoming{op: aws.Operation{Service: name}, reply: req.Reply()}
			s.answerError(msg, kindRefused, aws.Unavailable("The daemon does not serve this operation."))
		}
	})
	return service.AddEndpoint("at-"+s.opts.Node, take, micro.WithEndpointSubject(LocalSubject(name, "*", s.opts.Node)))
}

func stopServices(services map[string]micro.Service) error {
	var errs []error
	for _, service := range services {
		errs = append(errs, service.Stop())
	}
	return errors.Join(errs...)
}

// drain ends the subscriptions, then waits for the calls that have been taken.
func (s *Service) drain(ctx context.Context, services map[string]micro.Service, cancel context.CancelCauseFunc) {
	if err := errors.Join(stopServices(services), s.flush(ctx)); err != nil {
		s.opts.Log.Warn("operations did not stop cleanly", "error", err)
	}
	// What the server sent before it knew is taken while take is not refusing yet, or refused with
	// an answer that says that nothing was carried out.
	s.mu.Lock()
	s.stopped = true
	s.mu.Unlock()
	s.polls.endAll()

	done := make(chan struct{})
	go func() { s.calls.Wait(); close(done) }()
	if !waitFor(done, s.opts.DrainTimeout) {
		s.opts.Log.Warn("cancelling calls still running after the drain timeout", "drain_timeout", s.opts.DrainTimeout)
		cancel(errStopping)
		waitFor(done, time.Second)
	}
	if err := s.flush(ctx); err != nil {
		s.opts.Log.Warn("the last responses may not have been sent", "error", err)
	}
}

// errStopping is the cause with which handlers' contexts end when the daemon stops.
var errStopping = errors.New("messaging: the daemon is stopping")

// flush is bounded: a connection that is away must not hold up the end of the process.
func (s *Service) flush(ctx context.Context) error {
	if !s.conn.IsConnected() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	return s.conn.FlushWithContext(ctx)
}

func waitFor(done <-chan struct{}, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-done:
		return true
	case <-timer.C:
		return false
	}
}

// take accepts or refuses a message at once, so that no call waits behind another one of its
// operation. The answers are sent by the connection: req must not be used after take has returned.
func (s *Service) take(handlers context.Context, op aws.Operation, req micro.Request) {
	msg := incoming{op: op, subject: req.Subject(), reply: req.Reply(), header: nats.Header(req.Headers()), body: req.Data()}
	if msg.reply == "" {
		s.opts.Log.Warn("dropped a call without a reply subject", "service", op.Service, "operation", op.Name)
		return
	}
	leave, refused := s.admit(op)
	if refused != nil {
		s.answerError(msg, kindRefused, refused)
		return
	}
	go func() {
		defer leave()
		s.carryOut(handlers, msg)
	}()
}

// admit takes a place for a call until leave, or says why there is none.
func (s *Service) admit(op aws.Operation) (leave func(), refused *aws.Error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped {
		return nil, aws.Unavailable("The daemon is stopping.")
	}
	places := s.pools[op.Service].admitted
	if op.LongPoll || op.RunTime > 0 {
		places = s.polling
	}
	select {
	case places <- struct{}{}:
	default:
		return nil, aws.Unavailable("The daemon has too many calls in progress; try again.")
	}
	s.calls.Add(1)
	return func() { <-places; s.calls.Done() }, nil
}

// incoming is one message of a caller.
type incoming struct {
	op             aws.Operation
	subject, reply string
	header         nats.Header
	body           []byte
}

// carryOut verifies a call, has it performed and answers.
func (s *Service) carryOut(handlers context.Context, msg incoming) {
	stopSigns := s.signsOfLife(msg)
	defer stopSigns()

	reserved, refused := s.receiveBody(handlers, &msg)
	if msg.op.RunTime > 0 {
		s.buffers.Release(reserved) // other calls cannot wait for minutes
	} else {
		defer s.buffers.Release(reserved)
	}
	if refused != nil {
		s.answerError(msg, kindRefused, refused)
		return
	}
	verifyCtx, cancelVerify := context.WithTimeout(handlers, 5*time.Second)
	call, err := s.verifier.Verify(verifyCtx, msg.subject, msg.header, msg.body)
	cancelVerify()
	if err != nil {
		s.opts.Log.Warn("call rejected", "service", msg.op.Service, "operation", msg.op.Name,
			"gateway", bounded(first(msg.header, headerGateway)), "error", err)
		s.answerError(msg, kindRefused, refusal(err))
		return
	}
	ctx := propagation.TraceContext{}.Extract(handlers, propagation.HeaderCarrier(canonical(msg.header)))
	if abandonable(msg.op) {
		var done func()
		ctx, done = s.reads.begin(ctx, msg.reply)
		defer done()
	}
	ctx, cancel := context.WithDeadlineCause(ctx, call.Deadline.Add(msg.op.RunTime), errDeadline)
	defer cancel()
	ctx, wrote := kvstore.TrackWrites(ctx)
	out, kind, failed := s.perform(ctx, msg.op, call, input{body: msg.body})
	if failed != nil {
		s.answerError(msg, kind, failed)
		return
	}
	s.answerOutput(msg, call, out, wrote())
}

// perform waits for a slot and runs the handler. ctx must end at the deadline of the call. An error is of the
// kind kindRefused, when nothing was carried out, or kindError.
func (s *Service) perform(
	ctx context.Context, op aws.Operation, call *aws.Call, in input,
) (out any, kind string, failed *aws.Error) {
	if op.LongPoll {
		return s.performPoll(ctx, op, call, in)
	}
	if op.RunTime == 0 {
		pool := s.pools[op.Service]
		if !pool.enter(ctx) {
			return nil, kindRefused, aws.Unavailable("The daemon could not start the call before its deadline.")
		}
		defer pool.leave()
	}
	out, err := runHandler(ctx, op, call, in)
	if err != nil {
		return nil, kindError, s.visible(ctx, s.logOf(op, call), err)
	}
	return out, kindOutput, nil
}

// errDeadline is the cause with which a handler's context ends at the deadline of its call.
var errDeadline = fmt.Errorf("%w: the deadline of the call has passed", context.DeadlineExceeded)

// logOf is the log for what is said of a call.
func (s *Service) logOf(op aws.Operation, call *aws.Call) *slog.Logger {
	return s.opts.Log.With("service", op.Service, "operation", op.Name, "request_id", call.RequestID, "account", call.Account)
}

// visible turns a handler's error into what the caller may see, and logs what it may not.
func (s *Service) visible(ctx context.Context, log *slog.Logger, err error) *aws.Error {
	_, crashed := errors.AsType[*supervise.PanicError](err)
	if errors.Is(context.Cause(ctx), errAbandoned) && !crashed {
		return aws.Unavailable("The call was cancelled because its client disconnected.")
	}
	if errors.Is(err, kvsync.ErrUnavailable) && internal(err) {
		log.Warn("call failed: store unavailable", "error", err)
		if errors.Is(err, kvsync.ErrUnknownOutcome) { // it was on its way when the leader of its stream went
			return aws.Unavailable(
				"The data store did not respond in time; the request may still have been processed. Please try again.")
		}
		return aws.Unavailable("The data store is temporarily unavailable. Please try again.")
	}
	if seen, ok := errors.AsType[*aws.Error](err); ok {
		if seen.Unwrap() != nil {
			log.Info("call failed", "code", seen.Code, "error", err)
		}
		return seen
	}
	if panicked, ok := errors.AsType[*supervise.PanicError](err); ok {
		log.Error("handler panicked", "panic", panicked.Value, "stack", string(panicked.Stack))
		return aws.InternalFailure()
	}
	if cause := context.Cause(ctx); cause != nil {
		log.Warn("call cancelled before it completed", "cause", cause, "error", err)
		return aws.Unavailable("The call was cancelled before it completed; it may have been partly processed.")
	}
	log.Error("handler failed", "error", err)
	return aws.InternalFailure()
}

// internal reports whether a handler has given an error no code that tells the caller more.
func internal(err error) bool {
	seen, ok := errors.AsType[*aws.Error](err)
	return !ok || seen.Code == aws.InternalFailure().Code
}

// refusal is the answer to a call whose identity was not accepted. Which check failed is logged,
// not told.
func refusal(err error) *aws.Error {
	for _, wrong := range []error{ErrUnsigned, ErrUnknownGateway, ErrBadSignature, ErrStale, ErrReplayed} {
		if errors.Is(err, wrong) {
			return &aws.Error{Code: "InternalFailure", Status: 500, Message: notAcceptedMessage}
		}
	}
	return aws.Unavailable("The daemon cannot verify the gateway's identity now.")
}

// notAcceptedMessage is how the client tells this failure from other InternalFailures. It is not
// the fault of the one who asks, whose own signature the gateway has verified.
const notAcceptedMessage = "The daemon does not accept the identity that the gateway sent."

// runHandler decodes the input and runs the handler; its panics are errors. The caller's goroutine is this call's already.
func runHandler(ctx context.Context, op aws.Operation, call *aws.Call, given input) (out any, err error) {
	defer func() {
		if v := recover(); v != nil {
			out, err = nil, &supervise.PanicError{Value: v, Stack: debug.Stack()}
		}
	}()
	in, err := given.decode(op)
	if err != nil {
		return nil, fmt.Errorf("decode the input: %w", err)
	}
	return op.Handler(ctx, call, in)
}

// signsOfLife tells the caller every HeartbeatInterval that the call is being worked on, until the
// returned function is called.
func (s *Service) signsOfLife(msg incoming) (stop func()) {
	var (
		mu      sync.Mutex
		timer   *time.Timer
		stopped bool
	)
	mu.Lock()
	defer mu.Unlock()
	timer = time.AfterFunc(HeartbeatInterval, func() {
		mu.Lock()
		defer mu.Unlock()
		if stopped {
			return
		}
		// A sign that cannot be sent is missed by the caller, which is its purpose.
		_ = s.conn.PublishMsg(&nats.Msg{Subject: msg.reply, Header: nats.Header{headerKind: {kindWorking}}})
		timer.Reset(HeartbeatInterval)
	})
	return func() {
		mu.Lock()
		defer mu.Unlock()
		stopped = true
		timer.Stop()
	}
}

func (s *Service) answerOutput(msg incoming, call *aws.Call, out any, wrote bool) {
	body, err := json.Marshal(out)
	if err != nil {
		s.logOf(msg.op, call).Error("cannot encode output", "error", err)
		s.answerError(msg, kindError, aws.InternalFailure())
		return
	}
	if limit := bodyLimit(s.conn, msg.op); len(body) > limit {
		s.logOf(msg.op, call).Error("output is too large to send", "bytes", len(body), "limit", limit)
		s.answerError(msg, kindError, tooLargeAnswer())
		return
	}
	header := nats.Header{headerKind: {kindOutput}}
	if msg.op.Mutating && !wrote {
		header[headerUnchanged] = []string{"true"}
	}
	s.publish(msg, header, body)
}

// tooLargeMessage is how the client tells this failure from other InternalFailures.
const tooLargeMessage = "The response is too large to send; request fewer items."

func tooLargeAnswer() *aws.Error {
	return &aws.Error{Code: "InternalFailure", Status: 500, Message: tooLargeMessage}
}

func (s *Service) answerError(msg incoming, kind string, answer *aws.Error) {
	log := s.opts.Log.With("service", msg.op.Service, "operation", msg.op.Name)
	crossing, err := wireErrorOf(answer)
	if err != nil {
		log.Error("cannot encode error detail", "code", answer.Code, "error", err)
	}
	body, err := json.Marshal(crossing)
	if err == nil && len(body) > bodyLimit(s.conn, msg.op) {
		log.Error("error is too large to send", "code", answer.Code, "bytes", len(body))
		body, err = json.Marshal(wireError{Code: answer.Code, Status: answer.Status, Message: bounded(answer.Message)})
	}
	if err != nil {
		log.Error("cannot encode error", "code", answer.Code, "error", err)
		return
	}
	s.publish(msg, nats.Header{headerKind: {kind}}, body)
}

func (s *Service) publish(msg incoming, header nats.Header, body []byte) {
	response := &nats.Msg{Subject: msg.reply, Header: header, Data: body}
	detached := detachBody(s.conn, msg.op, response)
	if detached != nil {
		if !s.buffers.ReserveResponse(len(detached), msg.op.Mutating) {
			s.answerError(msg, kindError, buffersFull())
			return
		}
		defer s.buffers.Release(len(detached))
	}
	err := publishParts(s.conn, msg.reply, detached)
	if err == nil {
		err = s.conn.PublishMsg(response)
	}
	if err != nil {
		s.opts.Log.Warn("cannot send response", "service", msg.op.Service, "operation", msg.op.Name, "error", err)
	}
}

// bounded cuts what comes from outside before it is logged or sent back.
func bounded(text string) string {
	const most = 512
	if len(text) > most {
		return strings.ToValidUTF8(text[:most], "")
	}
	return text
}

// canonical copies the trace headers under the names that propagation looks for.
func canonical(h nats.Header) map[string][]string {
	return map[string][]string{
		"Traceparent": slices.Clone(h[headerTrace]),
		"Tracestate":  slices.Clone(h[headerTraceMore]),
	}
}
