package s3

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/mulgadc/spinifex/domains/s3/index"
)

const (
	// overwriteDelay outlasts every commit that was in progress during an overwrite.
	overwriteDelay = lookupTime + 10*time.Second
	// overwriteSkew allows for the clocks of the nodes that date versions.
	overwriteSkew = time.Minute
	// maxOverwritten bounds the blobs that wait for their deletion. The sweep deletes any others.
	maxOverwritten = 100_000
)

// overwrites is the state of freeOverwritten.
type overwrites struct {
	// delay is zero on a single server, which never rejects a write that it stores.
	delay   time.Duration
	waiting atomic.Int64
}

// freeOverwritten frees the blobs that a new object or part of a key has replaced.
//
// In a cluster, a deposed leader can report a conflict for a write that its successor stores. If that write is replaced
// before its transaction runs again, the transaction cannot tell, and stores the same blob a second time. So the blobs
// stay until their writers have finished, and are deleted only if the key does not refer to them then.
func (s *Service) freeOverwritten(ctx context.Context, bucketID, key string, write index.Result) {
	if s.overwrites.delay == 0 || len(write.Freed) == 0 {
		s.free(ctx, write.Freed...)
		return
	}
	write.Object = index.Object{} // or the timer would keep it in memory
	count := int64(len(write.Freed))
	if s.overwrites.waiting.Add(count) > maxOverwritten {
		s.overwrites.waiting.Add(-count)
		return
	}
	since := s.oldestOpenCommit()
	time.AfterFunc(s.overwrites.delay, func() {
		defer s.overwrites.waiting.Add(-count)
		// The request's context would keep the request in memory.
		ctx, cancel := context.WithTimeout(context.Background(), freeTime)
		defer cancel()
		unused, err := s.index.UnusedSince(ctx, bucketID, key, since, write)
		if err != nil {
			s.host.Log.Debug("blobs of overwritten objects are left for garbage collection", "error", err)
			return
		}
		s.free(ctx, unused...)
	})
}

// freeDeleted frees the blobs of a deletion. It treats a version whose writer may still be running as overwritten, and
// likewise one that a new delete marker has replaced. Older versions release their space immediately, unless they were
// restored: those keep their old dates.
func (s *Service) freeDeleted(ctx context.Context, bucketID string, deletion index.Result) {
	if deletion.FreedImport == "" && deletion.Object.Modified.Before(s.oldestOpenCommit()) {
		s.free(ctx, deletion.Freed...)
		return
	}
	s.freeOverwritten(ctx, bucketID, deletion.Object.Key, deletion)
}

// oldestOpenCommit returns the earliest date of a version whose transaction may run again.
func (s *Service) oldestOpenCommit() time.Time {
	return s.host.Clock.Now().Add(-lookupTime - overwriteSkew)
}
