package replog_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/replog"
)

const (
	requestTimeout = 100 * time.Millisecond
	maxRecordBytes = 64
)

var errDisconnected = errors.New("disconnected")

// server is a log that behaves like a replicated JetStream stream.
type server struct {
	// requests has the requests in transit, which may outlive their callers.
	requests sync.WaitGroup

	mu sync.Mutex // guards everything below
	// history has every record that was ever stored, of which the first trimmed cannot be read.
	history []string
	trimmed uint64
	// syncing is set while a record is accepted but not yet readable.
	syncing bool
	full    bool
}

type response struct {
	number uint64
	data   []byte
	err    error
}

func (s *server) end() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return uint64(len(s.history))
}

// admit checks the storage limit before the sequence, as a cluster does, or after it, as a single server does.
func (s *server) admit(after uint64, record []byte, limitFirst bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case len(record) > maxRecordBytes:
		return replog.ErrTooLarge
	case s.full && limitFirst:
		return replog.ErrFull
	case s.syncing || after != uint64(len(s.history)):
		return kvsync.ErrRevisionMismatch
	case s.full:
		return replog.ErrFull
	}
	s.syncing = true
	return nil
}

func (s *server) store(record []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.history = append(s.history, string(record))
	s.syncing = false
}

func (s *server) next(after uint64) response {
	s.mu.Lock()
	defer s.mu.Unlock()
	after = max(after, s.trimmed)
	if after >= uint64(len(s.history)) {
		return response{}
	}
	return response{number: after + 1, data: []byte(s.history[after])}
}

// client is one writer's connection to a server.
type client struct {
	server *server
	seed   uint64
	// faultRate is the probability of each kind of fault.
	faultRate float64
	// refusals counts the appends that returned ErrFull or ErrTooLarge.
	refusals int
}

// delay returns how long a message is in transit. A late one outlasts its caller's timeout.
func (c *client) delay(random *rand.Rand) <-chan time.Time {
	limit := 2 * time.Millisecond
	if random.Float64() < c.faultRate {
		limit = 4 * requestTimeout
	}
	return time.After(1 + time.Duration(random.Int64N(int64(limit))))
}

// call sends a request over the faulty network. Its faults depend only on the seed, the virtual time and the position,
// so the order in which concurrent reads start does not change a schedule.
func (c *client) call(ctx context.Context, position uint64, serve func(*rand.Rand) response) response {
	random := rand.New(rand.NewPCG(c.seed+position<<40, uint64(time.Now().UnixNano())))
	responses := make(chan response, 1)
	c.server.requests.Go(func() {
		if random.Float64() < c.faultRate {
			return // the request is lost
		}
		if random.Float64() < c.faultRate {
			responses <- response{err: errDisconnected} // the request still arrives
		}
		<-c.delay(random)
		result := serve(random)
		<-c.delay(random)
		if random.Float64() >= c.faultRate && len(responses) == 0 {
			responses <- result
		}
	})
	select {
	case result := <-responses:
		return result
	case <-ctx.Done():
		return response{err: ctx.Err()}
	}
}

func (c *client) Append(ctx context.Context, after uint64, record []byte) error {
	result := c.call(ctx, after, func(random *rand.Rand) response {
		if err := c.server.admit(after, record, random.IntN(2) == 0); err != nil {
			return response{err: err}
		}
		<-c.delay(random)
		c.server.store(record)
		if random.Float64() < c.faultRate {
			return response{err: kvsync.ErrRevisionMismatch} // a deposed leader responds first
		}
		return response{}
	})
	if errors.Is(result.err, replog.ErrFull) || errors.Is(result.err, replog.ErrTooLarge) {
		c.refusals++
	}
	return result.err
}

func (c *client) Next(ctx context.Context, after uint64) (uint64, []byte, error) {
	result := c.call(ctx, after, func(*rand.Rand) response { return c.server.next(after) })
	return result.number, result.data, result.err
}

func (c *client) Last(ctx context.Context) (uint64, []byte, error) {
	result := c.call(ctx, 0, func(*rand.Rand) response { return c.server.next(c.server.end() - 1) })
	return result.number, result.data, result.err
}
