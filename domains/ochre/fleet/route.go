package fleet

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/domains/ochre/catalog"
	"github.com/mulgadc/spinifex/domains/ochre/engine"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	// readyWait is how long a call waits for its endpoint: less than the 60 s after which SDKs give up.
	readyWait   = 50 * time.Second
	dialTimeout = 3 * time.Second
	retryPause  = 200 * time.Millisecond
	// maxConnections are from one gateway to one engine; more requests wait in the gateway.
	maxConnections = 32
	// keepAlive is less than the 5 s after which llama.cpp and vLLM close a connection.
	keepAlive = 3 * time.Second
)

// errUnreachable is a request that was not sent.
var errUnreachable = errors.New("the endpoint is unreachable")

// Address is where a node takes connections to its engines from the processes of another.
func Address(to, from string) string { return "spinifex.ochre." + to + "." + from }

// Client returns the way to an account's endpoint for a model. A request starts the endpoint if need be.
func (f *Fleet) Client(account string, m *catalog.Model) engine.Client {
	return engine.Client{Model: m, Transport: route{f, account, m.ID}}
}

type route struct {
	*Fleet
	account, model string
}

// RoundTrip implements http.RoundTripper. It outwaits the replacement of an unreachable endpoint. A request that was
// sent and not answered is repeated only once, because it may be what kills the engine.
func (r route) RoundTrip(req *http.Request) (*http.Response, error) {
	waiting, cancel := context.WithTimeout(req.Context(), readyWait)
	defer cancel()
	for repeated := false; waiting.Err() == nil; _ = retry.Sleep(waiting, retryPause) {
		e, err := r.ready(waiting)
		if err != nil && (waiting.Err() != nil || kvstore.Away(err) || errors.Is(err, kvstore.ErrConflict)) {
			continue
		}
		if err != nil {
			return nil, err
		}
		attempt := *req
		if attempt.Body, err = req.GetBody(); err != nil {
			return nil, err
		}
		resp, err := r.pool(e).RoundTrip(&attempt)
		if errors.Is(err, errUnreachable) {
			continue
		}
		if err == nil || repeated || waiting.Err() != nil {
			return resp, err
		}
		repeated = true
	}
	return nil, &aws.Error{Code: "ModelNotReadyException", Status: http.StatusTooManyRequests,
		Message: "Model is not ready for inference. Wait and try your request again."}
}

func (r route) ready(ctx context.Context) (e *Endpoint, err error) {
	ended := r.until(ctx, func() bool {
		if e = Serving(r.snapshot(), r.account, r.model); e == nil {
			err = r.ensure(ctx, r.account, r.model)
		}
		return err != nil || e != nil && e.State == Ready
	})
	return e, cmp.Or(ended, err)
}

func transport(dial func(context.Context) (net.Conn, error), pooled bool) *http.Transport {
	return &http.Transport{
		DialContext:     func(ctx context.Context, _, _ string) (net.Conn, error) { return dial(ctx) },
		MaxConnsPerHost: maxConnections, MaxIdleConnsPerHost: maxConnections, IdleConnTimeout: keepAlive,
		DisableCompression: true, DisableKeepAlives: !pooled,
	}
}

func (f *Fleet) pool(e *Endpoint) *http.Transport {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.pools[e.ID] == nil {
		f.pools[e.ID] = transport(f.dialer(e), true)
	}
	return f.pools[e.ID]
}

// closePools lets go of endpoints that drain. Connections in use close when their answers end.
func (f *Fleet) closePools() {
	s := f.snapshot()
	f.mu.Lock()
	pools := maps.Clone(f.pools)
	f.mu.Unlock()
	for id, pool := range pools {
		if e := records.Find[Endpoint](s, id); e == nil || e.State == Draining {
			pool.CloseIdleConnections()
			f.mu.Lock()
			delete(f.pools, id)
			f.mu.Unlock()
		}
	}
}

func (f *Fleet) dialer(e *Endpoint) func(context.Context) (net.Conn, error) {
	return func(ctx context.Context) (conn net.Conn, err error) {
		ctx, cancel := context.WithTimeout(ctx, dialTimeout)
		defer cancel()
		if f.local != nil && e.Node == f.opts.Node {
			conn, err = f.local.dial(ctx, e.ID)
		} else {
			conn, err = f.dialRemote(ctx, e)
		}
		if err != nil {
			return nil, fmt.Errorf("%w: %w", errUnreachable, err)
		}
		return conn, nil
	}
}

// dialRemote sends the endpoint's id in a line, which Runner.relay acknowledges with one byte.
func (f *Fleet) dialRemote(ctx context.Context, e *Endpoint) (net.Conn, error) {
	s, err := f.opts.Conn.OpenStream(ctx, Address(e.Node, f.opts.Node))
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { s.Abort("no response") })()
	if _, err = io.WriteString(s, e.ID+"\n"); err == nil {
		_, err = io.ReadFull(s, make([]byte, 1))
	}
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// relay connects another process with an engine, until either closes. An engine stops generating then.
func (r *Runner) relay(ctx context.Context, s *messaging.Stream) {
	in := bufio.NewReader(s)
	id, err := in.ReadSlice('\n')
	if err != nil {
		return
	}
	conn, err := r.dial(ctx, string(bytes.TrimSpace(id)))
	if err != nil {
		s.Abort(err.Error())
		return
	}
	// HTTP's framing tells both ends whether they have got everything.
	var copying sync.WaitGroup
	copying.Go(func() {
		_, _ = io.Copy(conn, in)
		_ = conn.Close()
	})
	_, _ = io.Copy(s, io.MultiReader(strings.NewReader("\n"), conn))
	_, _ = s.Close(), conn.Close()
	copying.Wait()
}
