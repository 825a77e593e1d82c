package blobadmin

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/runtime/objects"
)

const (
	// scrubStartWait covers the election of a new leader.
	scrubStartWait    = 2 * time.Minute
	scrubPollInterval = 250 * time.Millisecond
)

// ScrubBlobs requests a scrub. If progress is not nil, it waits for the scrub to finish, calls progress periodically,
// and returns the result.
func ScrubBlobs(ctx context.Context, cfg *config.Config, conn *messaging.Conn,
	progress func(*objects.Scrub)) (*objects.Scrub, error) {
	store, err := OpenBlobs(ctx, cfg, conn)
	if err != nil {
		return nil, err
	}
	defer store.Close()
	request, err := store.RequestScrub(ctx)
	if err != nil || progress == nil {
		return &objects.Scrub{Request: request}, err
	}
	return waitForScrub(ctx, store, request, progress)
}

// EncryptBlobs encrypts the blobs of earlier releases, or waits for the scrub that is already doing so. It returns the
// scrub and the number of blobs that are still not encrypted.
func EncryptBlobs(ctx context.Context, cfg *config.Config, conn *messaging.Conn,
	progress func(*objects.Scrub)) (scrub *objects.Scrub, left int64, err error) {
	store, err := OpenBlobs(ctx, cfg, conn)
	if err != nil {
		return nil, 0, err
	}
	defer store.Close()
	request, err := store.RequestEncryption(ctx)
	if err != nil {
		return nil, 0, err
	}
	if scrub, err = waitForScrub(ctx, store, request, progress); err != nil {
		return nil, 0, err
	}
	left, err = store.CountUnencrypted(ctx)
	return scrub, left, err
}

func waitForScrub(ctx context.Context, store *objects.Store, request uint64,
	progress func(*objects.Scrub)) (*objects.Scrub, error) {
	requested := time.Now()
	ticker := time.NewTicker(scrubPollInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-ticker.C:
		}
		scrub, err := store.LastScrub(ctx)
		switch {
		case err != nil:
			return nil, fmt.Errorf("%w; the scrub continues, see spinifex objects status", err)
		case scrub.Request >= request && !scrub.Finished.IsZero():
			return scrub, nil
		case scrub.Request >= request:
			progress(scrub)
		case time.Since(requested) > scrubStartWait:
			return nil, errors.New("the scrub was requested but has not started yet: see spinifex locks show " +
				objects.ScrubLease)
		}
	}
}
