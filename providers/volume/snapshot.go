package volume

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sync/atomic"

	"github.com/klauspost/compress/zstd"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/providers/objectstore"
)

const (
	// transfers is how many chunks are in flight, which bounds the memory of an upload or a restore.
	transfers = 4
	// holeSize is the smallest run of zeros that a restore leaves as a hole.
	holeSize = 64 << 10
)

// UploadOptions say where a snapshot goes.
type UploadOptions struct {
	// Prefix begins the keys of all new blobs, and ends with a slash.
	Prefix string
	// Parent is the manifest of a snapshot whose chunks are shared, "" for none. It must outlive the upload.
	Parent string
	// Progress, unless nil, is told the percentage that is done. It is called concurrently.
	Progress func(percent int)
	// Encrypted must be set for a LUKS file.
	Encrypted bool
	// Patch stores a chunk that differs little from the parent's as a patch to it. If nothing differs, the result is
	// the parent itself.
	Patch bool
}

func (o UploadOptions) report(percent int) {
	if o.Progress != nil {
		o.Progress(percent)
	}
}

func newEncoder() (*zstd.Encoder, error) {
	return zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(transfers))
}

func newDecoder() (*zstd.Decoder, error) {
	return zstd.NewReader(nil, zstd.WithDecoderMaxMemory(2*chunkSize), zstd.WithDecoderConcurrency(transfers))
}

// Upload stores a file as a snapshot and returns the key of its manifest. The file must not change meanwhile.
func (s *Store) Upload(ctx context.Context, blobs objectstore.Store, name string, o UploadOptions) (string, error) {
	f, size, err := open(s.Path(name))
	if err != nil {
		return "", err
	}
	defer f.Close()
	chunks, err := allocatedChunks(f)
	if err != nil {
		return "", err
	}
	return uploadChunks(ctx, blobs, f, size, chunks, o)
}

// uploadChunks stores the given chunks of a disk, and their manifest.
func uploadChunks(
	ctx context.Context, blobs objectstore.Store, f io.ReaderAt, size int64, chunks []chunk, o UploadOptions,
) (_ string, err error) {
	m := &manifest{Version: manifestVersion, Size: size, Encrypted: o.Encrypted, Chunks: chunks}
	u := uploader{file: f, size: size, blobs: blobs, prefix: o.Prefix}
	if u.encoder, err = newEncoder(); err != nil {
		return "", err
	}
	defer u.encoder.Close()
	if u.parent, err = openParent(ctx, blobs, o, u.encoder); err != nil {
		return "", err
	}
	defer u.parent.close()
	var done atomic.Int64
	err = eachChunk(ctx, m.Chunks, func(ctx context.Context, c *chunk, buf []byte) error {
		err := u.upload(ctx, c, buf)
		if err == nil {
			o.report(int(100 * done.Add(1) / int64(len(m.Chunks))))
		}
		return err
	})
	if err != nil {
		return "", err
	}
	m.Chunks = slices.DeleteFunc(m.Chunks, func(c chunk) bool { return c.Blob == "" })
	if u.parent.standsFor(m) {
		return o.Parent, nil
	}
	key := objectstore.NewKey(o.Prefix)
	if err := m.write(ctx, blobs, key); err != nil {
		return "", err
	}
	return key, nil
}

// allocatedChunks lists the chunks of a file that are not entirely holes.
func allocatedChunks(f *os.File) (chunks []chunk, err error) {
	for at := int64(0); ; at += chunkSize {
		at, err = f.Seek(at, unix.SEEK_DATA)
		if errors.Is(err, unix.ENXIO) {
			return chunks, nil
		}
		if err != nil {
			return nil, err
		}
		at -= at % chunkSize
		chunks = append(chunks, chunk{Offset: at})
	}
}

// eachChunk calls do for all chunks, a few at a time, with a buffer of chunkSize.
func eachChunk(ctx context.Context, chunks []chunk, do func(context.Context, *chunk, []byte) error) error {
	group, ctx := errgroup.WithContext(ctx)
	var next atomic.Int64
	for range min(transfers, len(chunks)) {
		group.Go(func() error {
			buf := make([]byte, chunkSize)
			for ctx.Err() == nil {
				i := next.Add(1) - 1
				if i >= int64(len(chunks)) {
					return nil
				}
				if err := do(ctx, &chunks[i], buf); err != nil {
					return err
				}
			}
			return context.Cause(ctx)
		})
	}
	return group.Wait()
}

type uploader struct {
	file    io.ReaderAt
	size    int64
	blobs   objectstore.Store
	prefix  string
	parent  parent
	encoder *zstd.Encoder
}

// upload fills in a chunk; one of zeros gets no blob.
func (u *uploader) upload(ctx context.Context, c *chunk, buf []byte) error {
	buf = buf[:min(chunkSize, u.size-c.Offset)]
	if _, err := u.file.ReadAt(buf, c.Offset); err != nil || allZero(buf) {
		return err
	}
	return u.store(ctx, c, buf)
}

// store fills in a chunk with the given content.
func (u *uploader) store(ctx context.Context, c *chunk, buf []byte) error {
	c.SHA256 = checksum(buf)
	if shared, err := u.parent.share(ctx, c); shared || err != nil {
		return err
	}
	packed := u.encoder.EncodeAll(buf, nil)
	base, patch, err := u.parent.diff(ctx, c.Offset, buf, len(packed))
	if err != nil {
		return err
	}
	key := objectstore.NewKey(u.prefix)
	c.Blob = key
	if patch != nil {
		c.Blob = base.Blob
		c.Patches = append(slices.Clone(base.Patches), key)
		packed = patch
	}
	_, err = u.blobs.Put(ctx, key, bytes.NewReader(packed), int64(len(packed)))
	return err
}

// Restore writes the snapshot with a manifest into the target, and verifies every chunk. The key "" writes nothing.
func (d Target) Restore(ctx context.Context, blobs objectstore.Store, key string) error {
	m, err := readManifest(ctx, blobs, key)
	if err != nil || key == "" {
		return err
	}
	if m.Encrypted {
		return errors.New("an encrypted snapshot cannot be restored to a volume without a key")
	}
	return d.restore(ctx, blobs, m)
}

func (d Target) restore(ctx context.Context, blobs objectstore.Store, m *manifest) error {
	if m.Size > d.Size {
		return fmt.Errorf("a snapshot of %d bytes does not fit a volume of %d", m.Size, d.Size)
	}
	decoder, err := newDecoder()
	if err != nil {
		return err
	}
	defer decoder.Close()
	return eachChunk(ctx, m.Chunks, func(ctx context.Context, c *chunk, buf []byte) error {
		data, err := readChunk(ctx, blobs, decoder, c, buf)
		if err != nil {
			return err
		}
		return writeSparse(d.Disk, data, c.Offset)
	})
}

// readChunk returns the verified content of a chunk, in buf.
func readChunk(
	ctx context.Context, blobs objectstore.Store, decoder *zstd.Decoder, c *chunk, buf []byte,
) ([]byte, error) {
	packed, err := readBlob(ctx, blobs, c.Blob)
	if err != nil {
		return nil, err
	}
	data, err := decoder.DecodeAll(packed, buf[:0])
	if err == nil {
		if _, err := applyPatches(ctx, blobs, decoder, c.Patches, data); err != nil {
			return nil, err
		}
	}
	if err != nil || checksum(data) != c.SHA256 {
		return nil, fmt.Errorf("%w: chunk %s does not match its checksum", ErrCorrupt, c.Blob)
	}
	return data, nil
}

// writeSparse writes each run of blocks that are not all zeros.
func writeSparse(f io.WriterAt, data []byte, at int64) error {
	isHole := func(i int) bool { return allZero(data[i:min(i+holeSize, len(data))]) }
	for start := 0; start < len(data); start += holeSize {
		end := start
		for end < len(data) && !isHole(end) {
			end = min(end+holeSize, len(data))
		}
		if end == start {
			continue
		}
		if _, err := f.WriteAt(data[start:end], at+int64(start)); err != nil {
			return err
		}
		start = end
	}
	return nil
}

func allZero(b []byte) bool { return len(b) == 0 || b[0] == 0 && bytes.Equal(b[1:], b[:len(b)-1]) }

func checksum(b []byte) string {
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:])
}
