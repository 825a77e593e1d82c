package storecheck

import (
	"os"
	"path/filepath"
	"time"

	"github.com/mulgadc/spinifex/foundation/privatefile"
)

func (s Store) startedFile() string { return filepath.Join(s.Dir, "started") }

// markStarted records the time of the server's start. A full disk must not stop the server, and without the file
// Verify only tolerates more.
func (s Store) markStarted() {
	if os.MkdirAll(s.Dir, 0o700) != nil || privatefile.Write(s.startedFile(), nil) != nil {
		_ = os.Remove(s.startedFile())
	}
}

// wasSynced reports whether the server must have synced a span before it crashed, so that the span is no interrupted
// write. modified is the time of the block's file.
func (s Store) wasSynced(b *block, bad span, modified time.Time) bool {
	started, err := os.Stat(s.startedFile())
	// A torn end can be left from an earlier crash.
	if err != nil || bad.to == len(b.data) {
		return false
	}
	crashed := s.lastWrite()
	// At its start, the server writes the end of each stream again, with the original times.
	if crashed.Sub(started.ModTime()) < unsyncedFor {
		return false
	}
	if crashed.Sub(modified) >= unsyncedFor {
		return true
	}
	// The file's time must agree, because the leader's clock stamps the messages.
	due := bad.nextStored.Add(unsyncedFor)
	return !bad.nextStored.IsZero() && b.lastStored.After(due) && modified.After(due)
}

// lastWrite returns when any stream was last written. After a crash that is its time, because leases are renewed.
func (s Store) lastWrite() time.Time {
	var latest time.Time
	streams, _ := s.streams() // the scan reports what is unreadable
	for _, stream := range streams {
		indexes, _ := s.blocks(stream)
		if len(indexes) == 0 {
			continue
		}
		modified := s.modified(stream, indexes[len(indexes)-1])
		if modified.After(latest) && !modified.After(time.Now()) { // the clock may have been wrong
			latest = modified
		}
	}
	return latest
}
