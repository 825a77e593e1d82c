package awsingress

import (
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"reflect"
	"strings"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/foundation/seats"
)

// downloadBuffer is how much of an object is read and sent at a time.
const downloadBuffer = 128 << 10

// beginTransfer hands the body to an operation that moves an object. From here on the request is bounded by its
// progress, not by its duration.
func (p *Pipeline) beginTransfer(_ context.Context, x *exchange) error {
	if !x.op.Transfers {
		return nil
	}
	x.releaseMemory(forInput) // a function may run for minutes, and its payload is not parsed
	if err := p.hold(x, p.owner(x)); err != nil || x.s3 == nil || !x.matched.Streams() {
		return err
	}
	if x.r.ContentLength == 0 && expectsContinue(x.r) {
		// net/http omits this for an empty body, after which botocore misreads the next answer on the connection.
		x.w.ResponseWriter.WriteHeader(http.StatusContinue)
	}
	body := reflect.ValueOf(x.in).Elem().FieldByName(x.matched.Operation.Input.Payload)
	body.Set(reflect.ValueOf(io.NopCloser(x.s3.stream.Payload)))
	return nil
}

// hold trades the request's places for one among the transfers. A body over BodyLimit that is in memory keeps its place.
func (p *Pipeline) hold(x *exchange, account string) error {
	if x.s3 != nil || int64(len(x.body)) <= p.opts.BodyLimit {
		x.leave()
	}
	// Each service has its own share, so that an account's long polls leave room for its objects.
	if err := p.reserve(x, &p.pools.transfers, account+" "+x.service.name); err != nil {
		_ = retry.Sleep(x.r.Context(), rejectionDelay)
		return err
	}
	if x.transferSeat == nil {
		x.transferSeat = seats.From(x.r.Context())
		x.transferSeat.Busy()
	}
	if x.w.status == http.StatusSwitchingProtocols { // the deadlines are the handler's now
		return nil
	}
	x.w.stall = p.opts.StallTimeout
	if x.streamed != nil {
		x.streamed.stall = p.opts.StallTimeout
	}
	x.w.extendDeadline()
	return nil
}

func expectsContinue(r *http.Request) bool {
	return strings.EqualFold(r.Header.Get("Expect"), "100-continue")
}

// requestBody is the body of a request for S3 or a mount. Its errors are S3's.
type requestBody struct {
	body    io.Reader
	control *http.ResponseController
	// stall is how long one read may take; 0 leaves the server's deadline for the whole request.
	stall time.Duration

	// mu is needed because an engine's HTTP client may still be reading after the operation has failed.
	mu    sync.Mutex
	bytes int64
	err   error
}

func newRequestBody(x *exchange) *requestBody {
	if len(x.r.TransferEncoding) > 0 && x.r.Header.Get("X-Amz-Decoded-Content-Length") == "" {
		x.w.Header().Set("Connection", "close") // see readBody; the SDKs send every upload over HTTPS in chunks
	}
	b := &requestBody{body: x.r.Body, control: http.NewResponseController(x.w)}
	if x.r.ContentLength == 0 {
		b.err = io.EOF
	}
	return b
}

func (b *requestBody) Read(p []byte) (n int, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.err != nil { // past the end, net/http would take a deadline that passes for a client that has left
		return 0, b.err
	}
	if b.stall > 0 {
		_ = b.control.SetReadDeadline(time.Now().Add(b.stall)) // without a connection nothing stalls
	}
	n, b.err = b.body.Read(p)
	b.bytes += int64(n)
	if errors.Is(b.err, os.ErrDeadlineExceeded) {
		b.err = &aws.Error{Code: "RequestTimeout", Status: http.StatusBadRequest, Message: "Your socket connection to " +
			"the server was not read from or written to within the timeout period. Idle connections will be closed."}
	} else if b.err != nil && !errors.Is(b.err, io.EOF) {
		b.err = aws.Errorf("IncompleteBody",
			"You did not provide the number of bytes specified by the Content-Length HTTP header.")
	}
	return n, b.err
}

// abandon ends the body of a request that has failed. It reads on for a while, because a client that is still sending
// sees a closed connection and not the answer.
func (b *requestBody) abandon(x *exchange, continueTimeout time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	withheld := b.bytes == 0 && expectsContinue(x.r) && time.Since(x.received) < continueTimeout
	if b.err == nil && !withheld {
		_ = b.control.SetReadDeadline(time.Now().Add(discardTime)) // as in Read
		_, b.err = io.CopyN(io.Discard, b.body, discardLimit)
		x.bodyDiscarded = true
	}
	if !errors.Is(b.err, io.EOF) || len(x.r.TransferEncoding) > 0 || expectsContinue(x.r) {
		x.w.Header().Set("Connection", "close")
	}
	b.err = http.ErrBodyReadAfterClose
}
