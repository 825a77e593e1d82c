// Package stall ends HTTP requests whose server has stopped sending, without limiting a transfer that makes progress.
package stall

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"time"
)

// Transport is an http.RoundTripper that limits the wait for a response and for each read of its body.
type Transport struct {
	Next    http.RoundTripper
	Timeout time.Duration
	// Err is wrapped by the error of a stalled request, such as "the registry has sent nothing".
	Err error
}

// RoundTrip implements http.RoundTripper.
func (t Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancel(r.Context())
	watched := &body{transport: t, timer: time.AfterFunc(t.Timeout, cancel), cancel: cancel}
	response, err := t.Next.RoundTrip(r.WithContext(ctx))
	if err := watched.disarm(err); err != nil {
		cancel()
		return nil, err
	}
	watched.ReadCloser = response.Body
	response.Body = watched
	return response, nil
}

// body counts only the time in Read: a slow disk is not the server's fault.
type body struct {
	io.ReadCloser
	transport Transport
	timer     *time.Timer
	cancel    context.CancelFunc
}

func (b *body) Read(p []byte) (int, error) {
	b.timer.Reset(b.transport.Timeout)
	n, err := b.ReadCloser.Read(p)
	return n, b.disarm(err)
}

func (b *body) disarm(err error) error {
	if !b.timer.Stop() {
		return fmt.Errorf("%w for %s", b.transport.Err, b.transport.Timeout)
	}
	return err
}

func (b *body) Close() error {
	defer b.cancel()
	return b.ReadCloser.Close()
}
