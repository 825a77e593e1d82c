package framed

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/mulgadc/spinifex/providers/objectstore"
)

// hedgeAfter is how long the lookup of one form may take before the other form is looked up too. Proving that a name
// does not exist needs an answer from every node, and a node that hangs must not delay the blobs of the other form.
const hedgeAfter = 250 * time.Millisecond

// Mixed is an objectstore.Store of all blobs in an engine: framed ones, and the plain ones of earlier releases.
type Mixed struct {
	Framed Store
	// Enabled reports whether new blobs are framed. Both forms are always read.
	Enabled func() bool
	// CheckPlain, unless nil, can reject the read of a plain blob, which has no checksums of its own.
	CheckPlain func(ctx context.Context, key string) error
}

// Put implements objectstore.Store.
func (m Mixed) Put(ctx context.Context, key string, body io.Reader, size int64) (int64, error) {
	if m.Enabled() {
		return m.Framed.Put(ctx, key, body, size)
	}
	return m.Framed.Engine.Put(ctx, key, body, size)
}

// locate returns a copy in either form.
func (m Mixed) locate(ctx context.Context, key string) (objectstore.Replica, error) {
	type answer struct {
		replica objectstore.Replica
		err     error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers := make(chan answer, 2)
	ask := func(name string) {
		replica, err := m.Framed.Engine.Locate(ctx, name, nil)
		answers <- answer{replica, err}
	}
	likely, other := Name(key), key
	if !m.Enabled() {
		likely, other = other, likely
	}
	go ask(likely)
	hedge := time.AfterFunc(hedgeAfter, func() { ask(other) })
	defer hedge.Stop()
	first := <-answers
	if first.err == nil {
		return first.replica, nil
	}
	if hedge.Stop() {
		ask(other)
	}
	second := <-answers
	if second.err == nil {
		return second.replica, nil
	}
	if err := bestError(second.err, first.err); !errors.Is(err, objectstore.ErrNotFound) {
		return objectstore.Replica{}, err
	}
	return m.Framed.Engine.Locate(ctx, Name(key), nil) // it may have been converted between the two lookups
}

// Get implements objectstore.Store.
func (m Mixed) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	replica, err := m.locate(ctx, key)
	if err != nil {
		return nil, err
	}
	if replica.Key != key {
		return m.Framed.read(ctx, replica, offset, length)
	}
	if m.CheckPlain != nil {
		if err := m.CheckPlain(ctx, key); err != nil {
			return nil, err
		}
	}
	body, err := replica.Open(ctx, offset, length)
	if err != nil {
		body, err = m.Framed.Engine.Get(ctx, key, offset, length) // tries the other copies
	}
	if errors.Is(err, objectstore.ErrNotFound) {
		return m.Framed.Get(ctx, key, offset, length) // converted meanwhile
	}
	return body, err
}

// Stat implements objectstore.Store.
func (m Mixed) Stat(ctx context.Context, key string) (objectstore.Info, error) {
	replica, err := m.locate(ctx, key)
	return replica.Content(), err
}

// Delete implements objectstore.Store.
func (m Mixed) Delete(ctx context.Context, key string) error {
	if err := m.Framed.Engine.Delete(ctx, key); err != nil {
		return err
	}
	return m.Framed.Delete(ctx, key)
}

// List implements objectstore.Store. It may miss a blob that is converted meanwhile.
func (m Mixed) List(ctx context.Context, prefix string, visit func(objectstore.Info) error) error {
	visit = objectstore.Unique(visit)
	return m.Framed.Engine.List(ctx, prefix, func(info objectstore.Info) error { return visit(info.Content()) })
}
