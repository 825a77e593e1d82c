package awsingress

import (
	"context"
	"io"
	"net/http"
	"time"

	"github.com/mulgadc/spinifex/foundation/aws/wire"
)

const (
	// bodyStep is how much of a body is reserved at a time. Beyond BodyLimit, each step must arrive in bodyStepTime.
	bodyStep     = 256 << 10
	bodyStepTime = 10 * time.Second
	// bodyTime is the server's time for reading a request. Waiting for memory does not count towards it.
	bodyTime = time.Minute
	// siteCopies is how many times a site has a body in memory: as it arrived, in base64, in an event and in a message.
	siteCopies = 4
)

// readReserved reads a body of at most limit bytes, and reserves memory as it arrives: a declared length costs its
// sender nothing. length is negative if it is unknown.
func (p *Pipeline) readReserved(
	ctx context.Context, x *exchange, kind int, body io.Reader, length, limit int64,
) ([]byte, error) {
	if length < 0 || length > limit {
		length = limit
	}
	free, copies := p.opts.BodyLimit, int64(1)
	if kind == forSite { // its smaller bodies leave their pool while the request runs
		free, copies = smallBody, siteCopies
	}
	if length <= free {
		return wire.ReadBody(body, limit)
	}
	x.memory[kind] = p.memory[kind].newClaim(p.memoryOwner(x), copies*length)
	if kind == forSite && x.from != nil {
		x.memory[kind].overdraft = p.memory[kind].total * nestedPercent / 100
	}
	steps := &steppedReader{body: body, allowed: free}
	steps.allow = func(size int64) error {
		if err := p.growMemory(ctx, x, kind, copies*size); err != nil {
			return err
		}
		if x.call == nil { // anyone can send such a body
			left := bodyTime + x.memoryWait - time.Since(x.received)
			if size > p.opts.BodyLimit {
				left = min(left, bodyStepTime)
			}
			// Without a connection nothing stalls.
			_ = http.NewResponseController(x.w).SetReadDeadline(time.Now().Add(left))
		}
		return nil
	}
	content, err := wire.ReadBody(steps, limit)
	if err != nil {
		x.releaseMemory(kind)
	}
	if steps.refusal == nil {
		return content, err
	}
	if x.s3 == nil { // S3 discards the body of every failed request
		x.discardBody(limit)
	}
	return nil, steps.refusal
}

// steppedReader calls allow with the new total before it reads each further bodyStep.
type steppedReader struct {
	body          io.Reader
	allow         func(size int64) error
	read, allowed int64
	refusal       error
}

// Read implements io.Reader.
func (r *steppedReader) Read(p []byte) (int, error) {
	if r.read == r.allowed {
		if r.refusal = r.allow(r.allowed + bodyStep); r.refusal != nil {
			return 0, r.refusal
		}
		r.allowed += bodyStep
	}
	n, err := r.body.Read(p[:min(int64(len(p)), r.allowed-r.read)])
	r.read += int64(n)
	return n, err
}
