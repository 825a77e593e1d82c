package s3

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/s3/index"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/providers/objectstore"
)

const (
	pinPrefix = "download."
	// pinLifetime is how long a pin counts. It bounds what the pins of a killed gateway keep.
	pinLifetime = 24 * time.Hour
	// pinTimeout bounds how long an unavailable store delays a download.
	pinTimeout = 2 * time.Second
	// largestUnpinned is the longest read of one blob that needs no pin on any engine: it takes a moment.
	largestUnpinned = 4 << 20
)

// pin is the record of a download in progress. Other gateways leave its blobs to the sweep instead of deleting them.
type pin struct {
	Blobs []string `json:"blobs"`
}

// openBlobsSurvive reports whether a blob that is being read can be deleted without breaking the read.
func (s *Service) openBlobsSurvive() bool {
	store, ok := s.host.Blobs.(interface{ ReadsSurviveDelete() bool })
	return ok && store.ReadsSurviveDelete()
}

func (s *Service) needsPin(extents []extent) bool {
	return len(extents) > 1 || len(extents) == 1 && extents[0].length > largestUnpinned && !s.openBlobsSurvive()
}

// pin protects the blobs of a download until unpin is called. It returns objectstore.ErrNotFound if the object has
// been replaced already. While the store is unavailable the download goes without a pin: nothing is replaced then.
func (s *Service) pin(ctx context.Context, b *bucket, o index.Object, extents []extent) (unpin func(), err error) {
	if !s.needsPin(extents) {
		return func() {}, nil
	}
	record := &pin{}
	for _, e := range extents {
		record.Blobs = append(record.Blobs, e.blob)
	}
	key := pinPrefix + rand.Text()
	unpin = func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), pinTimeout)
		defer cancel()
		_ = s.pins.Delete(ctx, key) // else it expires
	}
	short, cancel := context.WithTimeout(ctx, pinTimeout)
	defer cancel()
	if _, err := s.pins.Create(short, key, record); err != nil {
		s.host.Log.Info("cannot protect a download from overwrites", "error", err)
		return unpin, nil
	}
	// A writer changes the index and then reads the pins. So it either sees this pin, or its change is visible here.
	now, err := s.index.Get(short, b.ID, o.Key, o.VersionID)
	gone := errors.Is(err, index.ErrNoKey) || errors.Is(err, index.ErrNoVersion) || errors.Is(err, index.ErrNoBucket)
	kept := slices.ContainsFunc(now.Parts, func(p index.Part) bool { return p.Blob == extents[0].blob })
	if gone || err == nil && !kept {
		unpin()
		return nil, fmt.Errorf("the object was replaced: %w", objectstore.ErrNotFound)
	}
	return unpin, nil
}

// pinnedBlobs returns the blobs that any gateway is sending, and deletes expired pins.
func (s *Service) pinnedBlobs(ctx context.Context) (map[string]bool, error) {
	pinned := map[string]bool{}
	var expired []kvstore.Record[pin]
	for record, err := range s.pins.ListShared(ctx, pinPrefix) {
		if err != nil {
			return nil, fmt.Errorf("list downloads: %w", err)
		}
		if time.Since(record.Created) > pinLifetime {
			expired = append(expired, record)
			continue
		}
		for _, blob := range record.Value.Blobs {
			pinned[blob] = true
		}
	}
	for _, record := range expired {
		_ = s.pins.DeleteAt(ctx, record.Key, record.Rev) // else the next call does
	}
	return pinned, nil
}

// unpinned returns those of some freed blobs that no gateway is sending.
func (s *Service) unpinned(ctx context.Context, freed []string) ([]string, error) {
	pinned, err := s.pinnedBlobs(ctx)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(freed, func(blob string) bool { return pinned[blob] }), nil
}
