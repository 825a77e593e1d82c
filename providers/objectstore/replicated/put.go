package replicated

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/providers/objectstore"
)

// slowAfter is how long the second copy of a blob may take after the first, before another node is tried too.
const slowAfter = time.Second

var errSlow = errors.New("its disk is slow")

// Put implements objectstore.Store. With three nodes or more it succeeds only once two have the blob. Of two nodes one
// is enough, or the cloud would be less available than a single node.
func (s Store) Put(ctx context.Context, key string, body io.Reader, size int64) (int64, error) {
	return s.PutAt(ctx, nil, key, body, size)
}

// PutAt implements framed.Placer.
func (s Store) PutAt(ctx context.Context, places []string, key string, body io.Reader, size int64) (int64, error) {
	if len(s) == 1 && s[0].local {
		return s[0].store.Put(ctx, key, body, size)
	}
	if err := objectstore.CheckName(key); err != nil {
		return 0, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	order := s.placement(key, places, nil)
	first := min(copies, len(order))
	checked := objectstore.NewBody(ctx, body, size)
	u := &upload{store: s, key: key, places: places, results: make(chan putResult, copies+1)}
	pipes := u.open(ctx, order[:first], size)
	_, err := io.Copy(pipes, checked)
	if err != nil && err != errNoReceiver {
		cancel() // not the nodes' fault
		pipes.close(err)
		for range u.pending {
			<-u.results
		}
		return 0, err
	}
	pipes.close(err)
	stored, err := u.wait(ctx, checked.Len())
	switch {
	case len(stored) == 0:
		return 0, err
	case len(stored) < copies && len(s) > copies:
		untriedFirst := slices.Concat(order[first:], order[:first])
		if again := copyToOne(ctx, untriedFirst, stored[0], key, checked.Len()); again != nil {
			return 0, fmt.Errorf("store a second copy of %s: %w", key, again)
		}
	}
	return checked.Len(), nil
}

// upload is the writing of one blob's copies.
type upload struct {
	store  Store
	key    string
	places []string
	// pending has the nodes whose result has not been received.
	pending []*Node
	// results has room for every node's result, because an abandoned write can end after the put.
	results chan putResult
}

type putResult struct {
	node *Node
	err  error
}

// start runs a node's write in the background.
func (u *upload) start(ctx context.Context, n *Node, write func() error) {
	u.pending = append(u.pending, n)
	go func() {
		err := write()
		if ctx.Err() == nil {
			n.putFailed.note(err)
		}
		u.results <- putResult{n, err}
	}()
}

// open starts a put on each node, and returns the pipes that take the body.
func (u *upload) open(ctx context.Context, nodes []*Node, size int64) fanOut {
	hasSpare := len(u.store) > len(nodes)
	var pipes fanOut
	for i, n := range nodes {
		reader, writer := io.Pipe()
		pipes = append(pipes, writer)
		put := func(ctx context.Context) error {
			_, err := n.store.Put(ctx, u.key, reader, size)
			return err
		}
		u.start(ctx, n, func() error {
			defer reader.Close()
			// The first node is always waited for, so that the body, which can be read only once, is stored somewhere.
			if hasSpare && i > 0 {
				return n.unlessSilent(ctx, put)
			}
			return put(ctx)
		})
	}
	return pipes
}

// wait returns the nodes that have stored the blob, once they are enough or no write is left, with the others' errors.
func (u *upload) wait(ctx context.Context, size int64) ([]*Node, error) {
	var stored []*Node
	var errs []error
	var overdue <-chan time.Time
	for len(u.pending) > 0 && len(stored) < copies {
		select {
		case <-overdue:
			u.bypassSlowNode(ctx, stored[0], size)
		case result := <-u.results:
			u.pending = slices.DeleteFunc(u.pending, func(n *Node) bool { return n == result.node })
			if result.err != nil {
				errs = append(errs, result.err)
				continue
			}
			stored = append(stored, result.node)
			overdue = time.After(slowAfter)
		}
	}
	return stored, errors.Join(errs...)
}

// bypassSlowNode makes later puts avoid the pending node, and copies the blob to a better one if there is any. The slow
// write continues, and counts if it ends first. If both complete, the blob has a third copy.
func (u *upload) bypassSlowNode(ctx context.Context, from *Node, size int64) {
	slow := u.pending[0]
	slow.slow.note(errSlow)
	best := u.store.placement(u.key, u.places, []string{from.name})[0]
	if best.slow.recent() {
		return
	}
	u.start(ctx, best, func() error { return objectstore.Copy(ctx, best.store, from.store, u.key, size) })
}

var errNoReceiver = errors.New("no node is receiving the body")

// fanOut writes to every pipe that is still read.
type fanOut []*io.PipeWriter

func (f fanOut) Write(p []byte) (int, error) {
	err := errNoReceiver
	for _, pipe := range f {
		if _, failed := pipe.Write(p); failed == nil {
			err = nil
		}
	}
	return len(p), err
}

func (f fanOut) close(err error) {
	for _, pipe := range f {
		pipe.CloseWithError(err)
	}
}

// copyToOne copies a blob to the first of the other nodes that takes it.
func copyToOne(ctx context.Context, candidates []*Node, from *Node, key string, size int64) error {
	var errs []error
	for _, n := range candidates {
		if n == from {
			continue
		}
		err := objectstore.Copy(ctx, n.store, from.store, key, size)
		if err == nil {
			return nil
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}
