package awsingress

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"net/http"
	"net/netip"
	"time"

	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/sigv4"
	"github.com/mulgadc/spinifex/foundation/aws/wire"
	"github.com/mulgadc/spinifex/foundation/seats"
	"github.com/mulgadc/spinifex/foundation/state/compat"
	"github.com/mulgadc/spinifex/ingress/aws/emptylists"
)

// exchange is one request and what the stages have found out about it.
type exchange struct {
	// w and r are nil for a call between services.
	w        *answerWriter
	r        *http.Request
	received time.Time
	id       string // request id
	source   netip.Addr
	compat   *compat.Gate
	// from is set of a request from within a VPC, endpoint is what it came through.
	from     *Origin
	endpoint *aws.Endpoint
	// sender is set for a request that a service has rendered.
	sender *forwardedBy
	// serviceToken is the session token of a call between services.
	serviceToken string
	// invokedBy names the calling service in the audit log, if the call itself does not.
	invokedBy string

	scope   sigv4.Scope // as claimed; verified once call is set
	service *service    // nil for one that the cloud has not
	body    []byte
	call    *aws.Call
	session any // of the key that signed, as its look-up tells it
	matched *wire.Request
	op      *aws.Operation
	in, out any
	// emptyList is set if the operation lists a kind of resource that cannot exist.
	emptyList *emptylists.List
	// inputFault is what is wrong with the input; authorise reports it, so that the call is audited.
	inputFault error
	audited    bool // its event was kept, or tried to be
	parameters auditedRequest
	// owners is set if the operation has a Guard and may be audited.
	owners *resourceOwners
	// plan is what the call is authorized against. It is nil for an operation with a Guard.
	plan *aws.Plan
	// resolved are the ARNs of the operation's Refs.
	resolved []string
	// assumedRole is true if a service has assumed a role for this call.
	assumedRole bool

	// s3 is set of a request for S3.
	s3 *s3Exchange
	// streamed is the body where the handler reads it: for S3 and for mounts.
	streamed *requestBody
	// bodyDiscarded is set once the rest of a rejected request's body has been read, as far as it will be.
	bodyDiscarded bool
	// guarded returns the context that the operation's Guard has made for its handler.
	guarded func() context.Context
	// transferSeat is the connection's seat while a transfer keeps it busy.
	transferSeat *seats.Seat

	// slots are the request's places in the pools.
	slots []slot
	// memory has the request's reservations by kind, and memoryWait is how long it has waited for them.
	memory     [memoryKinds]*claim
	memoryWait time.Duration
	// seat gathers the answer, once there is one.
	seat *seats.Seat

	// code is the error code that was answered, cause what lies behind it.
	code  string
	cause error
}

func newExchange(w http.ResponseWriter, r *http.Request, now time.Time) *exchange {
	x := &exchange{w: &answerWriter{ResponseWriter: w}, r: r, received: now, id: newRequestID()}
	if peer, err := netip.ParseAddrPort(r.RemoteAddr); err == nil {
		x.source = peer.Addr().Unmap()
	}
	x.from = originOf(r.Context())
	x.sender = senderOf(r.Context())
	return x
}

// internal reports whether the exchange is a call between services, which has no HTTP request.
func (x *exchange) internal() bool { return x.r == nil }

// send sends an answer that was gathered. The client may take its time: of the exchange only that is kept meanwhile.
func (x *exchange) send() {
	x.body, x.matched, x.in, x.out = nil, nil, nil, nil
	if x.seat != nil && x.w.status != 0 {
		_ = http.NewResponseController(x.w).Flush() // of the server's buffers to the seat, which does not fail
	}
	x.seat.Send()
}

// bytesIn is how much of the body was read.
func (x *exchange) bytesIn() int64 {
	if x.streamed != nil {
		return x.streamed.bytes
	}
	return int64(len(x.body))
}

// action is the operation's name, as far as the model has it.
func (x *exchange) action() string {
	if x.matched != nil {
		return x.matched.Operation.Name
	}
	if x.op != nil {
		return x.op.Name
	}
	return ""
}

// serviceName is the service's signing name, "unknown" for one that the cloud has not.
func (x *exchange) serviceName() string {
	if x.service != nil {
		return x.service.name
	}
	return "unknown"
}

// newRequestID returns a random UUID, the form of AWS's request ids.
func newRequestID() string {
	var b [16]byte
	_, _ = rand.Read(b[:]) // never fails
	b[6], b[8] = b[6]&0x0f|0x40, b[8]&0x3f|0x80
	text := [36]byte{8: '-', 13: '-', 18: '-', 23: '-'}
	hex.Encode(text[:], b[:4])
	hex.Encode(text[9:], b[4:6])
	hex.Encode(text[14:], b[6:8])
	hex.Encode(text[19:], b[8:10])
	hex.Encode(text[24:], b[10:])
	return string(text[:])
}

// answerWriter remembers what was answered.
type answerWriter struct {
	http.ResponseWriter
	status int // 0 until the header is written
	bytes  int64
	// begin is called before so many bytes of an answer are written, and what it returns after; nil is not.
	begin func(bytes int) (end func())
	// stall is how long one write may take; 0 leaves the server's deadline for the whole answer.
	stall time.Duration
	// forS3 selects S3's spelling of header names.
	forS3 bool
}

func (w *answerWriter) extendDeadline() {
	if w.stall > 0 { // without a connection it fails, and nothing stalls
		_ = http.NewResponseController(w.ResponseWriter).SetWriteDeadline(time.Now().Add(w.stall))
	}
}

// WriteHeader remembers the status.
func (w *answerWriter) WriteHeader(status int) {
	if w.status == 0 {
		w.status = status
	}
	w.extendDeadline()
	if w.forS3 {
		lowerAmzHeaders(w.Header())
	}
	w.ResponseWriter.WriteHeader(status)
}

// Write counts the bytes.
func (w *answerWriter) Write(b []byte) (int, error) {
	if w.status == 0 {
		w.status = http.StatusOK
	}
	w.extendDeadline()
	if w.begin != nil {
		defer w.begin(len(b))()
	}
	n, err := w.ResponseWriter.Write(b)
	w.bytes += int64(n)
	return n, err
}

// Unwrap lets http.ResponseController reach the connection.
func (w *answerWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// newExchange returns the exchange of a request that has just arrived.
func (p *Pipeline) newExchange(w http.ResponseWriter, r *http.Request) *exchange {
	x := newExchange(w, r, time.Now())
	x.compat = p.opts.Compat
	return x
}
