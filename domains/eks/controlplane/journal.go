package controlplane

import (
	"context"
	"errors"
	"time"

	"github.com/mulgadc/spinifex/domains/eks/store"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/replog"
)

const (
	// A page ends after pageBytes or pageTime.
	pageBytes, pageTime = 1 << 20, 500 * time.Millisecond
	// pollEvery is how late a control plane sees another's write if the notice of it is lost.
	pollEvery = 2 * time.Second
)

// Stores make and delete the stores of clusters, by their ids. Create and Delete are idempotent.
type Stores interface {
	// Create is only for a cluster that has never served: an empty store must not pass for a lost one.
	Create(ctx context.Context, cluster string) error
	Delete(ctx context.Context, cluster string) error
	List(ctx context.Context) ([]string, error)
}

// Journal is a store.Log in JetStream.
type Journal struct{ *kvstore.Log }

// Append implements store.Log.
func (j Journal) Append(ctx context.Context, after uint64, data []byte) (bool, error) {
	switch err := j.Log.Append(ctx, after, data); {
	case errors.Is(err, kvstore.ErrConflict):
		return false, nil
	case errors.Is(err, kvstore.ErrServerFull), errors.Is(err, replog.ErrLeaderFull):
		// Compaction cannot help and another server may have room, so the control plane must wait and retry.
		return false, errors.New(err.Error())
	case errors.Is(err, kvstore.ErrFull):
		// A cluster checks its storage limits before the record's number. Control planes of earlier releases take
		// ErrNoSpace to mean "not written", even if this call repeats an append that has succeeded.
		if number, _, err := j.Next(ctx, after); err != nil || number != 0 {
			return false, err
		}
		return false, store.ErrNoSpace
	case errors.Is(err, kvstore.ErrTooLarge):
		return false, store.ErrTooLarge
	default:
		return err == nil, err
	}
}

// Read implements store.Log. Kubernetes relies on linearizable reads, so a deposed leader must not serve it.
func (j Journal) Read(ctx context.Context, after uint64) (page store.Page, err error) {
	if err := j.ConfirmLeader(ctx); err != nil {
		return store.Page{}, err
	}
	for size, began := 0, time.Now(); !page.More; page.More = size > pageBytes || time.Since(began) > pageTime {
		var data []byte
		if after, data, err = j.Next(ctx, after); after == 0 {
			break
		}
		page.Entries, size = append(page.Entries, store.Entry{Number: after, Data: data}), size+len(data)
	}
	return page, err
}

// Last implements store.Log.
func (j Journal) Last(ctx context.Context) (store.Entry, error) {
	number, data, err := j.Log.Last(ctx)
	return store.Entry{Number: number, Data: data}, err
}

// Await implements store.Log.
func (j Journal) Await(ctx context.Context) error {
	select {
	case <-j.News():
	case <-time.After(pollEvery):
	case <-ctx.Done():
	}
	return ctx.Err()
}
