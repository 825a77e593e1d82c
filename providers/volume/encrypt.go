package volume

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/klauspost/compress/zstd"

	"github.com/mulgadc/spinifex/providers/objectstore"
	"github.com/mulgadc/spinifex/providers/volume/luks"
)

// Passphrase returns the passphrase of a disk. It is called only if something must be encrypted.
type Passphrase func() ([]byte, error)

// RestoreEncrypted is Restore for a LUKS file, whose size includes luks.HeaderSize. A snapshot that is not encrypted,
// or the empty one, gets a new header and is encrypted in memory.
func (d Target) RestoreEncrypted(
	ctx context.Context, blobs objectstore.Store, key string, passphrase Passphrase,
) error {
	m, err := readManifest(ctx, blobs, key)
	if err != nil {
		return err
	}
	if m.Encrypted {
		return d.restore(ctx, blobs, m)
	}
	if room := d.Size - luks.HeaderSize; m.Size > room {
		return fmt.Errorf("a snapshot of %d bytes does not fit a volume of %d", m.Size, room)
	}
	e := encryption{blobs: blobs, source: m, progress: func(int) {}}
	e.write = func(_ context.Context, data []byte, offset int64) error { return writeSparse(d.Disk, data, offset) }
	return e.run(ctx, passphrase)
}

// EncryptSnapshot stores an encrypted copy of the snapshot with a manifest, and returns the copy's manifest. For an
// empty or encrypted snapshot, that is key itself. o.Parent is not used.
func EncryptSnapshot(
	ctx context.Context, blobs objectstore.Store, key string, passphrase Passphrase, o UploadOptions,
) (string, error) {
	source, err := readManifest(ctx, blobs, key)
	if err != nil || source.Encrypted || key == "" {
		return key, err
	}
	u := uploader{blobs: blobs, prefix: o.Prefix}
	if u.encoder, err = newEncoder(); err != nil {
		return "", err
	}
	defer u.encoder.Close()

	var mu sync.Mutex
	m := &manifest{Version: manifestVersion, Size: source.Size + luks.HeaderSize, Encrypted: true}
	e := encryption{blobs: blobs, source: source, progress: o.report}
	e.write = func(ctx context.Context, data []byte, offset int64) error {
		c := chunk{Offset: offset}
		if err := u.store(ctx, &c, data); err != nil {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		m.Chunks = append(m.Chunks, c)
		return nil
	}
	if err := e.run(ctx, passphrase); err != nil {
		return "", err
	}
	slices.SortFunc(m.Chunks, func(a, b chunk) int { return int((a.Offset - b.Offset) / chunkSize) })
	copyKey := objectstore.NewKey(o.Prefix)
	return copyKey, m.write(ctx, blobs, copyKey)
}

// encryption turns a snapshot into the chunks of a LUKS file. The header is exactly one chunk.
type encryption struct {
	blobs  objectstore.Store
	source *manifest
	// write and progress are called concurrently.
	write    func(ctx context.Context, data []byte, offset int64) error
	progress func(percent int)

	cipher  *luks.Cipher
	decoder *zstd.Decoder
}

// run encrypts the snapshot's chunks, and then the zeros between them, which would otherwise read as noise.
func (e *encryption) run(ctx context.Context, passphrase Passphrase) error {
	secret, err := passphrase()
	if err != nil {
		return err
	}
	header, cipher, err := luks.NewHeader(secret)
	if err != nil {
		return err
	}
	e.cipher = cipher
	if err := e.write(ctx, header, 0); err != nil {
		return err
	}
	if len(e.source.Chunks) == 0 { // a blank disk stays blank, so that it can be formatted
		return nil
	}
	if e.decoder, err = newDecoder(); err != nil {
		return err
	}
	defer e.decoder.Close()

	stored := map[int64]*chunk{}
	for i, c := range e.source.Chunks {
		stored[c.Offset] = &e.source.Chunks[i]
	}
	usage, err := readExt4Usage(e.blockReader(ctx, stored), e.source.Size)
	if err != nil {
		return err
	}
	if err := e.encryptAll(ctx, e.source.Chunks, 0, usage.scanJournal); err != nil {
		return err
	}
	var zeros []chunk
	for offset := int64(0); offset < e.source.Size; offset += chunkSize {
		if stored[offset] == nil && !usage.isFree(offset) {
			zeros = append(zeros, chunk{Offset: offset})
		}
	}
	return e.encryptAll(ctx, zeros, 50, func([]byte) {})
}

// encryptAll shows each chunk's plaintext to inspect, and writes its ciphertext. It counts as half of the progress.
func (e *encryption) encryptAll(ctx context.Context, chunks []chunk, percent int, inspect func([]byte)) error {
	var done atomic.Int64
	return eachChunk(ctx, chunks, func(ctx context.Context, c *chunk, buf []byte) error {
		data, err := e.read(ctx, c, buf)
		if err != nil {
			return err
		}
		inspect(data)
		e.cipher.Encrypt(data, c.Offset)
		if err := e.write(ctx, data, luks.HeaderSize+c.Offset); err != nil {
			return err
		}
		e.progress(percent + int(50*done.Add(1))/len(chunks))
		return nil
	})
}

// read returns a chunk's content in buf. A chunk without a blob is zeros.
func (e *encryption) read(ctx context.Context, c *chunk, buf []byte) ([]byte, error) {
	if c.Blob != "" {
		return readChunk(ctx, e.blobs, e.decoder, c, buf)
	}
	buf = buf[:min(chunkSize, e.source.Size-c.Offset)]
	clear(buf)
	return buf, nil
}

// blockReader returns a function that reads one block of the snapshot. It caches the last chunk.
func (e *encryption) blockReader(ctx context.Context, stored map[int64]*chunk) func(int64) ([]byte, error) {
	buf := make([]byte, chunkSize)
	cached := int64(-1)
	return func(number int64) ([]byte, error) {
		offset := number * blockSize
		start := offset - offset%chunkSize
		block := make([]byte, blockSize)
		if stored[start] == nil {
			return block, nil
		}
		if cached != start {
			data, err := e.read(ctx, stored[start], buf)
			if err != nil {
				return nil, err
			}
			clear(buf[copy(buf, data):])
			cached = start
		}
		copy(block, buf[offset-start:])
		return block, nil
	}
}
