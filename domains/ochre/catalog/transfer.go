package catalog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/foundation/stall"
)

const (
	// hubStallTimeout is how long the hub may send nothing.
	hubStallTimeout = time.Minute
	// maxAttempts bounds consecutive failures without a new byte. Their pauses outlast a rate limit of five minutes.
	maxAttempts   = 12
	maxBackoff    = time.Minute
	maxRetryAfter = 5 * time.Minute
)

var errHubStalled = errors.New("no data from the hub")

// statusError is a response without content.
type statusError struct {
	url, status string
	code        int
	retryAfter  time.Duration
}

func (e *statusError) Error() string {
	advice := "check the name; a gated model needs HF_TOKEN"
	if e.code == http.StatusTooManyRequests {
		advice = "the hub is rate limiting requests; try again later, or set HF_TOKEN for a higher limit"
	} else if e.temporary() {
		advice = "try again later"
	}
	return fmt.Sprintf("%s returned %s: %s", e.url, e.status, advice)
}

func (e *statusError) temporary() bool {
	return e.code == http.StatusTooManyRequests || e.code == http.StatusRequestTimeout || e.code >= 500
}

// retryAfter reads the header of that name, which has seconds or a date. It is 0 without one.
func retryAfter(h http.Header) time.Duration {
	if seconds, err := strconv.ParseUint(h.Get("Retry-After"), 10, 31); err == nil {
		return time.Duration(seconds) * time.Second
	}
	if at, err := http.ParseTime(h.Get("Retry-After")); err == nil {
		return time.Until(at)
	}
	return 0
}

// transfer reads one file of the hub, and resumes where a connection broke or stalled.
type transfer struct {
	hub      Hub
	location string
	// waiting is told of each pause before another attempt.
	waiting func(pause time.Duration, cause error)
	// contacted says that the hub has answered before. Otherwise a network error is final: the address may be wrong.
	contacted bool

	body io.ReadCloser
	// offset counts the bytes that were read. size is -1 if the hub does not give it.
	offset, size int64
	failures     int
}

// open starts the transfer. The caller must close it.
func (t *transfer) open(ctx context.Context) (io.Reader, error) {
	if err := t.reconnect(ctx, nil); err != nil {
		return nil, err
	}
	return readerFunc(func(p []byte) (int, error) { return t.read(ctx, p) }), nil
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

func (t *transfer) close() {
	if t.body != nil {
		_ = t.body.Close()
		t.body = nil
	}
}

func (t *transfer) read(ctx context.Context, p []byte) (int, error) {
	n, err := t.body.Read(p)
	if n > 0 {
		t.offset += int64(n)
		t.failures = 0
	}
	switch {
	case err == nil:
		return n, nil
	case t.offset == t.size, t.size < 0 && errors.Is(err, io.EOF):
		return n, io.EOF
	case errors.Is(err, io.EOF):
		err = io.ErrUnexpectedEOF
	}
	return n, t.reconnect(ctx, err)
}

// reconnect requests the rest of the file until the hub sends it. cause is why the last attempt ended, nil at first.
func (t *transfer) reconnect(ctx context.Context, cause error) error {
	for {
		t.close()
		if cause != nil {
			if err := t.pause(ctx, cause); err != nil {
				return err
			}
		}
		if cause = t.request(ctx); cause == nil {
			return nil
		}
	}
}

// pause waits before another attempt, or returns why there is none.
func (t *transfer) pause(ctx context.Context, cause error) error {
	wait := retry.Backoff{Min: time.Second, Max: maxBackoff}.Delay(t.failures)
	t.failures++
	refusal, refused := errors.AsType[*statusError](cause)
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case !t.contacted, refused && (!refusal.temporary() || refusal.retryAfter > maxRetryAfter):
		return cause
	case t.failures >= maxAttempts:
		return fmt.Errorf("no progress in %d attempts: %w", t.failures, cause)
	case refused:
		wait = max(wait, refusal.retryAfter)
	}
	t.waiting(wait, cause)
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(wait):
		return nil
	}
}

// request leaves body at offset.
func (t *transfer) request(ctx context.Context) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimSuffix(t.hub.URL, "/")+t.location, nil)
	if err != nil {
		return err
	}
	req.Header.Set("Accept-Encoding", "identity") // ranges count the bytes that are sent
	if t.offset > 0 {
		req.Header.Set("Range", fmt.Sprintf("bytes=%d-", t.offset))
	}
	if t.hub.Token != "" { // net/http drops it at a redirect to another domain
		req.Header.Set("Authorization", "Bearer "+t.hub.Token)
	}
	client := http.Client{Transport: stall.Transport{
		Next: cmp.Or(t.hub.transport, http.DefaultTransport), Timeout: hubStallTimeout, Err: errHubStalled,
	}}
	resp, err := client.Do(req)
	if err != nil {
		return err
	}
	t.contacted = true
	t.body = resp.Body
	switch resp.StatusCode {
	case http.StatusOK: // also from a mirror that ignores ranges
		t.size = resp.ContentLength
		_, err = io.CopyN(io.Discard, t.body, t.offset)
		return err
	case http.StatusPartialContent:
		if sent := resp.Header.Get("Content-Range"); !strings.HasPrefix(sent, fmt.Sprintf("bytes %d-", t.offset)) {
			return fmt.Errorf("the hub sent the range %.80q, expected one from byte %d", sent, t.offset)
		}
		return nil
	}
	return &statusError{req.URL.Redacted(), resp.Status, resp.StatusCode, retryAfter(resp.Header)}
}
