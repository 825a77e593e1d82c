package volume

import (
	"context"
	"io"

	"github.com/mulgadc/spinifex/providers/objectstore"
)

// ChunkSize is the unit in which snapshots are read and stored.
const ChunkSize = chunkSize

// Target is a disk of zeros that a snapshot is restored to.
type Target struct {
	// Disk is written concurrently.
	Disk io.WriterAt
	Size int64
}

// Source is a disk that is not a local file, and does not change.
type Source struct {
	// Disk is read concurrently, in whole chunks, each once, and roughly in the order of Chunks.
	Disk io.ReaderAt
	Size int64
	// Chunks are the ascending offsets of the chunks that may have data.
	Chunks []int64
}

// Upload stores the disk as a snapshot and returns the key of its manifest.
func (s Source) Upload(ctx context.Context, blobs objectstore.Store, o UploadOptions) (string, error) {
	var chunks []chunk
	for _, offset := range s.Chunks {
		chunks = append(chunks, chunk{Offset: offset})
	}
	return uploadChunks(ctx, blobs, s.Disk, s.Size, chunks, o)
}
