package messaging

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"time"
)

// ErrStreamBroken is a Stream that has lost a message, or whose other end is gone or silent.
var ErrStreamBroken = errors.New("messaging: the stream is broken")

const (
	// streamWindow bounds the bytes that one end has sent and the other has not read.
	streamWindow = 512 << 10
	streamChunk  = 64 << 10
	// Each end sends a message every streamPing, and gives up after streamPatience of them without hearing one.
	streamPing     = 2 * time.Second
	streamPatience = 8
)

// The flags of a segment.
const (
	flagOpen   = 1 << iota
	flagEOF    // the sender writes no more
	flagClosed // nor does it read
	flagReset  // it has given up; the data says why
)

// segment is one message of a Stream. Each repeats the sender's whole state, so the next one reveals a loss.
type segment struct {
	flags byte
	// offset counts the bytes that the sender has written before data, consumed those that it has read.
	offset, consumed uint64
	data             []byte
}

const segmentHeader = 17

func (g segment) encode() []byte {
	b := append(make([]byte, 0, segmentHeader+len(g.data)), g.flags)
	return append(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, g.offset), g.consumed), g.data...)
}

func decodeSegment(b []byte) segment {
	if len(b) < segmentHeader {
		return resetSegment("malformed message")
	}
	return segment{b[0], binary.BigEndian.Uint64(b[1:]), binary.BigEndian.Uint64(b[9:]), b[segmentHeader:]}
}

func resetSegment(why string) segment { return segment{flags: flagReset, data: []byte(why)} }

// Stream is a net.Conn over NATS messages, with flow control. Nothing is sent twice: a loss breaks it.
type Stream struct {
	name    string
	publish func([]byte) error
	release func()
	done    chan struct{}
	writing sync.Mutex // keeps the chunks of one Write together

	mu      sync.Mutex
	changed sync.Cond
	inbox   bytes.Buffer
	// The other end has read acked of the bytes sent. It was told of reported of the bytes consumed.
	sent, acked, consumed, reported uint64
	flags, peerFlags                byte
	fault                           error
	opening, ended                  bool
	silent                          int
	ping                            *time.Timer
	readBy, writeBy                 time.Time
}

// newStream starts one end. release is called once, when it needs no more messages.
func newStream(name string, publish func([]byte) error, release func()) *Stream {
	s := &Stream{name: name, publish: publish, release: release, done: make(chan struct{})}
	s.changed.L = &s.mu
	s.update(func() { s.ping = time.AfterFunc(streamPing, func() { s.update(s.keepAlive) }) })
	return s
}

// update changes the state and wakes all who wait. The methods up to Read need the lock that it takes.
func (s *Stream) update(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
	s.changed.Broadcast()
}

func (s *Stream) keepAlive() {
	if s.silent++; s.silent > streamPatience {
		s.reset("the peer is not responding")
	}
	if !s.opening { // a listener that has just started would reset a stream that it does not know
		s.send(nil)
	}
	if !s.ended {
		s.ping.Reset(streamPing)
	}
}

func (s *Stream) send(data []byte) {
	if s.ended {
		return
	}
	if err := s.publish(segment{s.flags, s.sent, s.consumed, data}.encode()); err != nil {
		s.end(fmt.Errorf("%w: %w", ErrStreamBroken, err))
	}
	s.sent, s.reported = s.sent+uint64(len(data)), s.consumed
}

func (s *Stream) reset(why string) {
	if !s.ended {
		_ = s.publish(resetSegment(why).encode()) // or the other end notices the silence
		s.end(fmt.Errorf("%w: %s", ErrStreamBroken, why))
	}
}

func (s *Stream) end(fault error) {
	if !s.ended {
		s.ended, s.fault = true, fault
		s.ping.Stop()
		s.release()
		close(s.done)
		s.changed.Broadcast()
	}
}

func (s *Stream) receive(g segment) {
	s.silent, s.opening = 0, false
	switch {
	case s.ended:
	case g.flags&flagReset != 0:
		s.end(fmt.Errorf("%w: %s", ErrStreamBroken, bounded(string(g.data))))
	case g.flags&flagOpen != 0:
		s.send(nil)
	case g.offset != s.consumed+uint64(s.inbox.Len()):
		s.reset("a message was lost")
	case s.inbox.Len()+len(g.data) > streamWindow || g.consumed > s.sent:
		s.reset("flow control was violated")
	default:
		s.inbox.Write(g.data)
		s.acked, s.peerFlags = max(s.acked, g.consumed), s.peerFlags|g.flags
		if g.flags&flagClosed != 0 {
			s.end(nil)
		}
	}
}

// await waits until ready or the end of the stream. The deadline may change meanwhile.
func (s *Stream) await(deadline *time.Time, ready func() bool) error {
	for {
		switch {
		case s.flags&flagClosed != 0:
			return net.ErrClosed
		case !deadline.IsZero() && !time.Now().Before(*deadline):
			return os.ErrDeadlineExceeded
		case s.ended || ready():
			return nil
		case deadline.IsZero():
			s.changed.Wait()
		default:
			timer := time.AfterFunc(time.Until(*deadline), func() { s.update(func() {}) })
			s.changed.Wait()
			timer.Stop()
		}
	}
}

// Read implements net.Conn. It returns io.EOF only after all that the other end has written.
func (s *Stream) Read(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.await(&s.readBy, func() bool { return s.inbox.Len() > 0 || s.peerFlags&flagEOF != 0 }); err != nil {
		return 0, err
	}
	if s.inbox.Len() == 0 && s.peerFlags&flagEOF == 0 {
		return 0, cmp.Or(s.fault, ErrStreamBroken)
	}
	n, err := s.inbox.Read(p)
	if s.consumed += uint64(n); s.consumed-s.reported >= streamWindow/4 {
		s.send(nil)
	}
	return n, err
}

// Write implements net.Conn. It blocks while the other end does not read.
func (s *Stream) Write(p []byte) (n int, err error) {
	s.writing.Lock()
	defer s.writing.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	room := func() int { return streamWindow - int(s.sent-s.acked) }
	for n < len(p) {
		if err := s.await(&s.writeBy, func() bool { return room() > 0 || s.flags&flagEOF != 0 }); err != nil {
			return n, err
		}
		if s.ended || s.flags&flagEOF != 0 {
			return n, cmp.Or(s.fault, io.ErrClosedPipe)
		}
		size := min(len(p)-n, room(), streamChunk)
		if s.send(p[n : n+size]); !s.ended {
			n += size
		}
	}
	return n, nil
}

// CloseWrite ends the other end's input.
func (s *Stream) CloseWrite() (err error) {
	s.update(func() {
		s.flags |= flagEOF
		s.send(nil)
		err = s.fault
	})
	return err
}

// Close implements net.Conn. The other end can still read what was written.
func (s *Stream) Close() error {
	s.update(func() {
		s.flags |= flagEOF | flagClosed
		s.send(nil)
		s.end(nil)
	})
	return nil
}

// Abort breaks the stream, so that the other end does not take what it has read for complete.
func (s *Stream) Abort(why string) { s.update(func() { s.reset(why) }) }

// Done is closed when either end has closed the stream, or it is broken. There may still be bytes to read.
func (s *Stream) Done() <-chan struct{} { return s.done }

// SetDeadline implements net.Conn.
func (s *Stream) SetDeadline(t time.Time) error {
	s.update(func() { s.readBy, s.writeBy = t, t })
	return nil
}

// SetReadDeadline implements net.Conn.
func (s *Stream) SetReadDeadline(t time.Time) error {
	s.update(func() { s.readBy = t })
	return nil
}

// SetWriteDeadline implements net.Conn.
func (s *Stream) SetWriteDeadline(t time.Time) error {
	s.update(func() { s.writeBy = t })
	return nil
}

// LocalAddr implements net.Conn. Both ends have the same.
func (s *Stream) LocalAddr() net.Addr { return &net.UnixAddr{Net: "nats", Name: s.name} }

// RemoteAddr implements net.Conn.
func (s *Stream) RemoteAddr() net.Addr { return s.LocalAddr() }
