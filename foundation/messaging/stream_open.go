package messaging

import (
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
)

// reopenEvery repeats an opening: the listener may be starting, or its server may not know the way back yet.
const reopenEvery = 250 * time.Millisecond

// The subjects of a stream are "<address>.<direction>.<id>".
const (
	toListener = ".in."
	toCaller   = ".out."
)

// StreamSubjects match the messages to and from the listener at an address.
func StreamSubjects(address string) (in, out string) {
	return address + toListener + "*", address + toCaller + "*"
}

// OpenStream connects to the process that runs ServeStreams for an address. ctx bounds only the opening.
func (c *Conn) OpenStream(ctx context.Context, address string) (*Stream, error) {
	id := rand.Text()
	var s *Stream
	made, heard := make(chan struct{}), make(chan struct{})
	hear := sync.OnceFunc(func() { close(heard) })
	sub, err := c.nc.Subscribe(address+toCaller+id, func(msg *nats.Msg) {
		<-made
		s.update(func() { s.receive(decodeSegment(msg.Data)) })
		hear()
	})
	if err != nil {
		return nil, fmt.Errorf("messaging: open a stream to %s: %w", address, err)
	}
	s = newStream(address, c.publisher(address+toListener+id), func() { _ = sub.Unsubscribe() })
	s.update(func() { s.opening = true })
	close(made)
	for err == nil {
		if err = s.publish(segment{flags: flagOpen}.encode()); err != nil {
			break
		}
		select {
		case <-heard:
			return s, nil
		case <-s.done:
			if err = s.fault; err == nil {
				return s, nil
			}
		case <-ctx.Done():
			err = context.Cause(ctx)
		case <-time.After(reopenEvery):
		}
	}
	s.Abort("the caller cancelled")
	return nil, fmt.Errorf("messaging: open a stream to %s: %w", address, err)
}

func (c *Conn) publisher(subject string) func([]byte) error {
	return func(data []byte) error { return c.nc.Publish(subject, data) }
}

// ServeStreams calls serve for each stream to an address, which may have wildcards, and closes the stream after it.
// Streams beyond limit are refused. When ctx ends it breaks all streams, waits for serve and returns the cause.
func (c *Conn) ServeStreams(ctx context.Context, address string, limit int, serve func(*Stream)) error {
	l := &streamListener{conn: c, limit: limit, serve: serve, open: map[string]*Stream{}}
	in, _ := StreamSubjects(address)
	sub, err := c.nc.Subscribe(in, l.receive)
	if err != nil {
		return fmt.Errorf("messaging: serve streams at %s: %w", address, err)
	}
	defer func() { _ = sub.Unsubscribe() }() // fails only when the connection is gone
	defer l.stop()
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-c.closed:
		return fmt.Errorf("messaging: serve streams at %s: %w", address, nats.ErrConnectionClosed)
	}
}

type streamListener struct {
	conn    *Conn
	limit   int
	serve   func(*Stream)
	serving sync.WaitGroup

	mu   sync.Mutex
	open map[string]*Stream // by subject; nil after stop
}

func (l *streamListener) receive(msg *nats.Msg) {
	l.mu.Lock()
	defer l.mu.Unlock()
	g := decodeSegment(msg.Data)
	if s := l.open[msg.Subject]; s != nil {
		s.update(func() { s.receive(g) })
		return
	}
	at := strings.LastIndex(msg.Subject, toListener)
	address := msg.Subject[:at]
	publish := l.conn.publisher(address + toCaller + msg.Subject[at+len(toListener):])
	switch {
	case g.flags&(flagReset|flagClosed) != 0:
	case g.flags&flagOpen == 0 || l.open == nil:
		_ = publish(resetSegment("the listener has stopped").encode()) // or the caller notices the silence
	case len(l.open) >= l.limit:
		_ = publish(resetSegment(fmt.Sprintf("the listener is at its limit of %d streams", l.limit)).encode())
	default:
		s := newStream(address, publish, func() {})
		s.update(func() { s.receive(g) })
		l.open[msg.Subject] = s
		l.serving.Go(func() {
			l.serve(s)
			_ = s.Close()
			l.mu.Lock()
			defer l.mu.Unlock()
			delete(l.open, msg.Subject)
		})
	}
}

func (l *streamListener) stop() {
	l.mu.Lock()
	for _, s := range l.open {
		s.Abort("the listener has stopped")
	}
	l.open = nil
	l.mu.Unlock()
	l.serving.Wait()
}
