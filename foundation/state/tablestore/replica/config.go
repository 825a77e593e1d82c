package replica

import (
	"context"
	"io"
	"log/slog"
	"time"

	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/foundation/state/replog"
)

const (
	// BlobPrefix begins the keys of all checkpoints and archive segments.
	BlobPrefix = "tablestore/"
	// LogBytes is the size limit that a log must have at least. The owner stops writes well below it, so that
	// deletions and the records that allow a trim always fit.
	LogBytes = 1 << 30
)

// LogReader reads a log, or a copy of one. Its methods are those of replog.Log.
type LogReader interface {
	Next(ctx context.Context, after uint64) (uint64, []byte, error)
	Last(ctx context.Context) (uint64, []byte, error)
}

// Log is the replicated log. *kvstore.Log implements it.
type Log interface {
	replog.Log
	// Trim drops the records numbered below before.
	Trim(ctx context.Context, before uint64) error
	// News is signalled when another writer appends. Signals may be lost.
	News() <-chan struct{}
	// Extent returns the number of the first record, and how many later ones the log has lost.
	Extent(ctx context.Context) (first, missing uint64, _ error)
	// HasLostEnd reports whether an append would leave a gap, because the last records have disappeared.
	HasLostEnd(ctx context.Context) (bool, error)
}

// Blobs is the part of objectstore.Store that holds checkpoints and archive segments.
type Blobs interface {
	Put(ctx context.Context, key string, body io.Reader, size int64) (int64, error)
	Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error)
	Delete(ctx context.Context, key string) error
}

// Config describes one node's replica of one log.
type Config struct {
	// Name identifies the log in messages and in the keys of blobs. It has only letters, digits and hyphens.
	Name string
	// Dir is the directory of the view, which the replica creates and may empty.
	Dir    string
	Log    Log
	Blobs  Blobs
	Sealer *seal.Sealer
	// Cache is shared by all replicas of a process.
	Cache  *Cache
	Logger *slog.Logger
	// Now is the clock of transactions. The default is time.Now.
	Now func() time.Time
	// CheckEmpty, which may be nil, is called if the log has no records. While it fails, the replica keeps its view
	// and appends nothing.
	CheckEmpty func(context.Context) error
}

// State says what a replica is doing.
type State string

// The states of a replica.
const (
	// Starting means that the view is closed, or has not reached the end of the log yet.
	Starting State = "starting"
	// Rebuilding means that the view is being loaded from the object store.
	Rebuilding State = "rebuilding"
	Following  State = "following"
	Owning     State = "owning"
)

// Status describes a replica for operators.
type Status struct {
	State State `json:"state"`
	// Applied is the number of the last record in the view.
	Applied uint64 `json:"applied"`
	// ViewBytes is the size of the view on this node's disk.
	ViewBytes int64 `json:"view_bytes"`
	// LogBytes is the size of the records that are not archived yet.
	LogBytes int64 `json:"log_bytes"`
	// BlobBytes is the size of the checkpoint and the archive in the object store.
	BlobBytes    int64     `json:"blob_bytes"`
	Checkpointed time.Time `json:"checkpointed,omitzero"`
	Scrubbed     time.Time `json:"scrubbed,omitzero"`
	// Rebuilds counts the views that this process has discarded.
	Rebuilds int `json:"rebuilds,omitzero"`
	// ViewUnderOldKey says that a replaced sealing key still opens the view. The replica repairs that automatically.
	ViewUnderOldKey bool `json:"view_under_old_key,omitzero"`
	// Problems lists what is failing now.
	Problems []string `json:"problems,omitzero"`
}

// Copy describes a log that no longer changes, as in a backup.
type Copy struct {
	// Dir is where ReadCopy creates a temporary directory for the view. The default is os.TempDir.
	Dir    string
	Log    LogReader
	Blobs  Blobs // only Get is used
	Sealer *seal.Sealer
	// View, if set, is the Config.Dir of a stopped replica, which is not changed. If its view fits the log, ReadCopy
	// starts from it, and needs only the blobs after it.
	View string
}
