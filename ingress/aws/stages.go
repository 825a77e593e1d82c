package awsingress

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"reflect"
	"time"

	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/hosted"
	"github.com/mulgadc/spinifex/foundation/aws/sigv4"
	"github.com/mulgadc/spinifex/foundation/aws/throttle"
	"github.com/mulgadc/spinifex/foundation/lifecycle/memorylimit"
	"github.com/mulgadc/spinifex/foundation/seats"
)

// identify finds the service that the request is for, and refuses access keys that are locked out.
func (p *Pipeline) identify(_ context.Context, x *exchange) error {
	if x.sender != nil {
		return p.identifyForwarded(x)
	}
	scope, ok := sigv4.ScopeOf(x.r)
	if ok {
		x.scope = scope
		var err error
		if x.service, err = p.services.find(scope.Service, x.r); err != nil {
			return err
		}
		if err := p.identifyAbsent(x); err != nil {
			return err
		}
	}
	if p.forS3(x) && (x.service == nil || !x.service.absent) {
		if err := p.identifyS3(x); err != nil {
			return err
		}
	}
	if err := p.lockedOut(x); err != nil {
		return err
	}
	if ok && x.service == nil {
		return foreignService(scope.Service)
	}
	return nil
}

// lockedOut rejects an access key whose secret the address has been guessing.
func (p *Pipeline) lockedOut(x *exchange) error {
	return x.lockoutError(p.lockout.barred(x.client(), x.scope.AccessKeyID, x.received))
}

// lockoutError returns nil if there is no time to wait.
func (x *exchange) lockoutError(wait time.Duration) error {
	if wait <= 0 {
		return nil
	}
	message := fmt.Sprintf("Too many requests from this address failed to authenticate. Try again in %d seconds.",
		int(wait.Seconds())+1)
	return x.service.admissionFault(&aws.Error{Code: "AccessDenied", Status: http.StatusForbidden, Message: message})
}

const (
	// discardLimit and discardTime bound how much of a body that is too large is read to its end, so
	// that the client, which is still sending, gets to see the answer.
	discardLimit = 256 << 20
	discardTime  = 5 * time.Second
)

// smallBody is what a body may have, in bytes, without room of its own. Few requests are larger.
const smallBody = 64 << 10

// readBody reads the body within the limit. One that may become large needs room from before it
// arrives, so that memory is bounded; whoever sends such bodies slowly keeps out only others of them.
//
// A body of unknown length may come with a length as well (net/http drops that), which a proxy before the
// gateway may have believed: what follows on such a connection is nobody's request, and it is closed.
func (p *Pipeline) readBody(ctx context.Context, x *exchange) error {
	if len(x.r.TransferEncoding) > 0 {
		x.w.Header().Set("Connection", "close")
	}
	limit, bodies := p.opts.BodyLimit, &p.pools.bodies
	if raised := p.opts.BodyLimits[x.scope.Service]; raised > limit && (x.r.ContentLength < 0 || x.r.ContentLength > limit) {
		limit, bodies = raised, &p.pools.oversized
	}
	if x.r.ContentLength < 0 || x.r.ContentLength > smallBody {
		// The account is unknown until the body is verified. The address keeps others from using up a key's share.
		if err := p.reserve(x, bodies, origin(x.client()).String()+" "+x.scope.AccessKeyID); err != nil {
			if !expectsContinue(x.r) {
				x.discardBody(limit)
			}
			return err
		}
	}
	if expectsContinue(x.r) && x.r.ContentLength > limit {
		// The client has not sent it yet, and need not.
		return &aws.Error{
			Code: "RequestEntityTooLarge", Status: http.StatusRequestEntityTooLarge,
			Message: fmt.Sprintf("The request body is larger than the maximum of %d bytes.", limit),
		}
	}
	body, err := p.readReserved(ctx, x, forBody, x.r.Body, x.r.ContentLength, limit)
	x.body = body
	if e, ok := errors.AsType[*aws.Error](err); ok && e.Status == http.StatusRequestEntityTooLarge {
		x.discardBody(discardLimit)
	}
	return err
}

// discardBody reads the body of a refused request, so that a client that is still sending gets to see the response.
func (x *exchange) discardBody(limit int64) {
	x.w.Header().Set("Connection", "close")
	// Whether the rest arrives makes no difference to the response.
	_ = http.NewResponseController(x.w).SetReadDeadline(time.Now().Add(discardTime))
	_, _ = io.CopyN(io.Discard, x.r.Body, limit)
	x.bodyDiscarded = true
}

// authenticate finds out who signed the request.
func (p *Pipeline) authenticate(ctx context.Context, x *exchange) error {
	if x.sender != nil {
		return p.authenticateForwarded(x)
	}
	if !sigv4.Signed(x.r) {
		if x.service = p.services.unsigned(x.r, x.body); x.service != nil {
			x.call = p.newCall(x, sigv4.Identity{Principal: aws.Anonymous})
			return nil
		}
	}
	verified, err := p.opts.Verifier.Verify(ctx, x.r, x.body)
	if err != nil {
		if locked := p.noteFailure(ctx, x, err); locked != nil {
			return locked
		}
		return x.service.admissionFault(err)
	}
	identity, scope := verified.Identity, verified.Scope
	x.body = verified.Body
	p.lockout.succeeded(x.client(), scope.AccessKeyID, x.received)
	if x.service == nil { // ScopeOf and Verify see the same request; whoever changes one meets this
		return foreignService(scope.Service)
	}
	x.scope, x.session = scope, identity.Session
	x.call = p.newCall(x, identity)
	return nil
}

func (p *Pipeline) newCall(x *exchange, who sigv4.Identity) *aws.Call {
	return &aws.Call{
		Account: who.Account, Principal: who.Principal, UserID: who.UserID,
		Session: who.SessionKind, SourceIdentity: who.SourceIdentity, SessionTags: who.SessionTags,
		Region: p.opts.Region, RequestID: x.id, SourceIP: x.source.String(),
		Deadline: time.Now().Add(p.opts.CallTimeout),

		TraceHeader: aws.CleanTraceHeader(x.r.Header.Get("X-Amzn-Trace-Id")),
	}
}

// noteFailure counts a failure against the address, and returns the error that replaces it during a lockout. What is
// not the client's fault is not counted. Nor is an expired session, whose client must learn that it needs a new one.
func (p *Pipeline) noteFailure(ctx context.Context, x *exchange, err error) error {
	failed, ok := errors.AsType[*aws.Error](err)
	if !ok || failed.Code == "ServiceUnavailable" || failed.Code == "ExpiredToken" {
		return nil
	}
	if mismatch, ok := errors.AsType[*sigv4.Mismatch](err); ok && p.opts.Log.Enabled(ctx, slog.LevelDebug) {
		first := mismatch.Difference()
		p.opts.Log.Debug("signature mismatch", "request_id", x.id, "first_difference", first.Part, "here",
			bounded(first.Here), "signed", bounded(first.Signed))
	}
	// Unknown keys count too. Otherwise being barred would show that a key exists.
	if failed.Code == "SignatureDoesNotMatch" || failed.Code == "InvalidClientTokenId" {
		p.lockout.guessed(x.client(), bounded(x.scope.AccessKeyID), x.received)
	}
	wait := p.lockout.locked(x.client(), x.scope.AccessKeyID, x.received)
	if lasts := p.lockout.failed(x.client(), x.scope.AccessKeyID, failed.Code, x.received); lasts > 0 {
		p.metrics.lockedOut(ctx)
		p.opts.Log.Warn("address locked out after too many authentication failures",
			"source_ip", x.source.String(), "duration", lasts)
	}
	return x.lockoutError(wait)
}

// find finds the operation.
func (p *Pipeline) find(_ context.Context, x *exchange) error {
	if err := x.match(x.r); err != nil {
		return p.findEmptyList(x, err)
	}
	return nil
}

func (x *exchange) match(r *http.Request) error {
	matched, err := x.service.wire.Match(r, x.body)
	if err != nil {
		return err
	}
	x.matched = matched
	op, ok := x.service.ops[matched.Operation.Name]
	if !ok {
		return x.service.wire.NotServed(matched.Operation.Name)
	}
	if op.SignatureOptional && x.call.Principal == aws.Anonymous {
		op.Unsigned = true
	}
	x.op = &op
	return nil
}

// limit refuses calls of an account that makes too many. Who does not sign is known by its address and
// by the owner of the resource.
func (p *Pipeline) limit(ctx context.Context, x *exchange) error {
	if p.opts.Throttle == (throttle.Options{}) {
		return p.pace(ctx, x)
	}
	who := x.call.Account
	if who == "" || x.call.Principal == aws.Anonymous {
		who = origin(x.client()).String() + " " + p.owner(x)
	}
	if p.throttle.Allow(who, x.service.name+" "+x.op.Name, x.received) {
		return p.pace(ctx, x)
	}
	return p.throttled(ctx, x, "rate")
}

// decode reads the input. It leaves a fault to authorise.
func (p *Pipeline) decode(_ context.Context, x *exchange) error {
	if x.in != nil { // see decodeUnsigned
		return nil
	}
	if x.emptyList != nil {
		x.decodeEmptyList()
		return nil
	}
	x.in = x.op.NewInput()
	x.inputFault = x.service.wire.Decode(x.matched, x.in)
	p.noteParameters(x)
	p.unknown.note(p.opts.Log, x.service.name, x.matched.Unknown())
	if x.call.Account == "" {
		x.call.Account = p.concerned(x)
	}
	return nil
}

// concerned is the account that an unsigned call is about: that of the resource that it names.
func (p *Pipeline) concerned(x *exchange) string {
	var names []string
	if x.inputFault == nil && x.op.Resources != nil {
		names = x.op.Resources(x.call, x.in)
	}
	if x.inputFault == nil && x.op.Refs != nil {
		for _, ref := range x.op.Refs(x.call, x.in) {
			names = append(names, ref.Name)
		}
	}
	for _, text := range names {
		if arn, err := aws.ParseARN(text); err == nil && aws.IsAccount(arn.Account) {
			return arn.Account
		}
	}
	return "000000000000" // the system's: whoever carries it out refuses it
}

// dryRun ends a call with the parameter DryRun, which EC2's operations have, when nothing but the work
// itself is left to do.
func (p *Pipeline) dryRun(_ context.Context, x *exchange) error {
	if !p.traitsOf(x.in).dryRun {
		return nil
	}
	asked := reflect.Indirect(reflect.ValueOf(x.in)).FieldByName("DryRun")
	if !asked.IsValid() || asked.IsZero() || asked.Kind() != reflect.Pointer || asked.Elem().Kind() != reflect.Bool || !asked.Elem().Bool() {
		return nil
	}
	if x.op.Service == "kms" || x.op.Service == "lambda" {
		return nil // their handlers also check the key's state or the code in a dry run
	}
	return &aws.Error{
		Code:    "DryRunOperation",
		Status:  http.StatusPreconditionFailed,
		Message: "Request would have succeeded, but DryRun flag is set.",
	}
}

// dispatch has a daemon carry the operation out.
func (p *Pipeline) dispatch(ctx context.Context, x *exchange) error {
	if x.emptyList != nil {
		return x.respondEmptyList()
	}
	if x.guarded != nil {
		ctx = x.guarded()
	}
	if x.s3 != nil && !x.internal() && x.r.Method != http.MethodGet {
		ctx = memorylimit.WithOwner(ctx, p.owner(x))
	}
	if x.op.InGateway && x.s3 == nil && !x.internal() {
		ctx = hosted.WithCaller(ctx, x.caller())
	}
	if x.op.CallsAsCaller && !x.internal() && x.call.Principal != aws.Anonymous {
		key := x.callerKey()
		x.call.Key = &aws.CallerKey{ID: key.ID, SessionToken: key.SessionToken}
	}
	if (x.op.CallsAsCaller || x.op.Unsigned) && !x.internal() {
		x.call.Forwarded = x.forwardedKeys()
	}
	if !x.internal() && !x.op.InGateway {
		x.call.Endpoint = x.endpointURL()
	}
	if x.op.Mutating && !x.op.Transfers && !x.op.LongPoll && !x.internal() {
		// A client that leaves must not interrupt a change, nor free its slot while a daemon still works on it.
		ctx = context.WithoutCancel(ctx)
	}
	if x.needsDeadline() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, x.call.Deadline)
		defer cancel()
	}
	if !x.internal() {
		seat := seats.From(ctx) // a client that waits for a daemon keeps its connection
		seat.Busy()
		defer seat.Idle()
	}
	if x.op.RunTime > 0 && !x.internal() {
		// HTTP/2 resets a stream at its write deadline, even if nothing is being written.
		_ = http.NewResponseController(x.w).SetWriteDeadline(x.call.Deadline.Add(x.op.RunTime + p.opts.StallTimeout))
	}
	if x.op.LongPoll && !x.internal() {
		return p.dispatchPoll(ctx, x)
	}
	out, err := p.opts.Dispatcher.Call(ctx, x.call, *x.op, x.in)
	x.out = out
	return err
}

// maxHostLength is the length of the longest host name with a port.
const maxHostLength = 253 + len(":65535")

// endpointURL returns the value of aws.Call.Endpoint, or "" if the request names no usable host.
func (x *exchange) endpointURL() string {
	switch {
	case x.sender != nil || x.r.Host == "" || len(x.r.Host) > maxHostLength:
		return ""
	case x.r.TLS != nil || x.r.Header.Get("X-Forwarded-Proto") == "https":
		return "https://" + x.r.Host
	}
	return "http://" + x.r.Host
}

// needsDeadline reports whether the dispatcher's context must end at the call's deadline. A call that only goes to a
// daemon needs no timer here, because the daemons' client enforces Call.Deadline.
func (x *exchange) needsDeadline() bool {
	return !x.op.Transfers && (x.op.InGateway || x.internal() || x.op.QuotaUse != nil)
}

// encode writes the answer.
func (p *Pipeline) encode(ctx context.Context, x *exchange) error {
	if events, ok := x.out.(*hosted.Events); ok {
		return x.encodeEvents(ctx, events)
	}
	if x.wantsQueryJSON() {
		return x.sendQueryJSON()
	}
	if x.r.ProtoMajor == 1 { // the connection is this answer's alone
		x.seat = seats.From(ctx)
		x.seat.Gather()
	}
	out := x.out
	x.out = nil // which is not kept for as long as the client reads
	x.w.begin = func(bytes int) func() { return p.answering(x, bytes) }
	err := x.service.wire.Encode(x.w, x.op.Name, out, x.id)
	x.w.begin = nil
	if x.w.status != 0 { // begun: a fault now is the connection's
		x.cause = err
		return nil
	}
	return err
}
