package repository

import (
	"context"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"iter"
	"sync"

	"golang.org/x/sync/errgroup"
)

const (
	// packSize keeps a pack within one S3 request.
	packSize = 8 << 20
	idSize   = 16
	// entrySize bounds a chunk's entry in the trailer, and trailerSize the rest of the trailer.
	entrySize   = idSize + 5
	trailerSize = 1 << 10
)

// The first byte of a chunk's plaintext.
const (
	storedRaw        = 0
	storedCompressed = 1
)

// chunkID is a keyed hash of a chunk's content.
type chunkID [idSize]byte

func (r *Repository) chunkID(data []byte) chunkID {
	mac := hmac.New(sha256.New, r.idKey)
	mac.Write(data)
	return chunkID(mac.Sum(nil)[:idSize])
}

// pack describes a file of chunks.
type pack struct {
	name    string
	key     []byte
	entries []packEntry // in the order of the file

	size int64
	// indexFile is the index file that covers the pack, if any.
	indexFile string
}

type packEntry struct {
	id     chunkID
	length uint32
}

// location is where a chunk is stored.
type location struct {
	pack           *pack
	offset, length uint32
}

func (l location) end() uint32 { return l.offset + l.length }

// chunks yields the chunks of the pack with their locations.
func (p *pack) chunks() iter.Seq2[chunkID, location] {
	return func(yield func(chunkID, location) bool) {
		at := location{pack: p}
		for _, entry := range p.entries {
			at.length = entry.length
			if !yield(entry.id, at) {
				return
			}
			at.offset += entry.length
		}
	}
}

// appendTo encodes the pack's description for its trailer or an index file.
func (p *pack) appendTo(b []byte) []byte {
	b = appendText(b, p.name)
	b = append(b, p.key...)
	b = binary.AppendUvarint(b, uint64(len(p.entries)))
	for _, entry := range p.entries {
		b = append(b, entry.id[:]...)
		b = binary.AppendUvarint(b, uint64(entry.length))
	}
	return b
}

func decodePacks(data []byte) ([]*pack, error) {
	var packs []*pack
	d := decoder{rest: data}
	for d.more() {
		p := &pack{name: d.text()}
		p.key = append(p.key, d.bytes(keySize)...)
		p.entries = make([]packEntry, d.count())
		for i := range p.entries {
			p.entries[i].id = d.id()
			p.entries[i].length = uint32(d.number())
		}
		packs = append(packs, p)
	}
	return packs, d.err
}

// readTrailer reads a pack's description from the end of its file: the sealed description, then its length.
func (r *Repository) readTrailer(ctx context.Context, name string, size int64) (p *pack, err error) {
	err = confirmDamage(func() error {
		p, err = r.readTrailerOnce(ctx, name, size)
		return err
	})
	return p, err
}

func (r *Repository) readTrailerOnce(ctx context.Context, name string, size int64) (*pack, error) {
	damaged := fmt.Errorf("%s: %w", name, ErrDamaged)
	end := size - 4
	if end <= 0 {
		return nil, damaged
	}
	field, err := r.get(ctx, name, end, 4)
	if err != nil {
		return nil, err
	}
	length := int64(binary.BigEndian.Uint32(field))
	if length == 0 || length > end {
		return nil, damaged
	}
	sealed, err := r.get(ctx, name, end-length, length)
	if err != nil {
		return nil, err
	}
	plain, err := r.unseal(name, sealed)
	if err != nil {
		return nil, err
	}
	packs, err := decodePacks(plain)
	if err != nil || len(packs) != 1 {
		return nil, damaged
	}
	return packs[0], nil
}

// openChunk authenticates and decrypts a chunk in place. The result may still be compressed: see expandChunk.
func openChunk(aead cipher.AEAD, id chunkID, at location, stored []byte) ([]byte, error) {
	plain, err := aead.Open(stored[:0], nonce(at.offset), stored, id[:])
	if err != nil || len(plain) == 0 {
		return nil, fmt.Errorf("%s: %w", at.pack.name, ErrDamaged)
	}
	return plain, nil
}

// expandChunk returns the content of an opened chunk.
func (r *Repository) expandChunk(plain []byte) ([]byte, error) {
	if plain[0] == storedCompressed {
		return r.decoder.DecodeAll(plain[1:], nil)
	}
	return plain[1:], nil
}

// packer collects chunks into packs and uploads them in the background. It is safe for concurrent use. It adds to the
// index at once, so after an error the index describes chunks that were never stored.
type packer struct {
	index *index
	// put uploads a pack. After fail, the uploads end and err returns its first argument.
	put     func(name string, data []byte) error
	fail    context.CancelCauseFunc
	err     func() error
	uploads errgroup.Group

	mu      sync.Mutex // also guards the index
	current *pack
	aead    cipher.AEAD
	buffer  []byte
}

func newPacker(ctx context.Context, x *index) *packer {
	ctx, fail := context.WithCancelCause(ctx)
	p := &packer{index: x, fail: fail}
	p.put = func(name string, data []byte) error { return x.repo.put(ctx, name, data) }
	p.err = func() error { return context.Cause(ctx) }
	p.uploads.SetLimit(parallelTransfers)
	return p
}

// add stores a chunk unless the repository has it.
func (p *packer) add(data []byte, compress bool) (chunkID, error) {
	id := p.index.repo.chunkID(data)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.index.has(id) {
		return id, p.err()
	}
	return id, p.store(id, data, compress)
}

// store appends a chunk to the current pack. The caller holds mu, or is the only user.
func (p *packer) store(id chunkID, data []byte, compress bool) error {
	kind := byte(storedRaw)
	if compress {
		if compressed := p.index.repo.encoder.EncodeAll(data, nil); len(compressed) < len(data) {
			kind = storedCompressed
			data = compressed
		}
	}
	length := 1 + len(data) + tagSize
	if p.current != nil && len(p.buffer)+length+(len(p.current.entries)+1)*entrySize+trailerSize > packSize {
		p.upload()
	}
	if p.current == nil {
		name := randomName()
		p.current = &pack{name: packsFolder + name[:2] + "/" + name, key: randomBytes(keySize)}
		p.aead = newCipher(p.current.key)
		p.buffer = make([]byte, 0, packSize)
	}
	at := location{pack: p.current, offset: uint32(len(p.buffer)), length: uint32(length)}
	p.buffer = append(append(p.buffer, kind), data...)
	p.buffer = p.aead.Seal(p.buffer[:at.offset], nonce(at.offset), p.buffer[at.offset:], id[:])
	p.current.entries = append(p.current.entries, packEntry{id: id, length: at.length})
	p.index.chunks[id] = at
	return p.err()
}

// upload starts writing the current pack. It blocks while too many uploads are running.
func (p *packer) upload() {
	full, data := p.current, p.buffer
	p.current = nil
	p.buffer = nil
	trailer, err := p.index.repo.seal(full.name, full.appendTo(nil))
	if err != nil {
		p.fail(err)
		return
	}
	data = binary.BigEndian.AppendUint32(append(data, trailer...), uint32(len(trailer)))
	full.size = int64(len(data))
	p.index.packs[full.name] = full
	p.uploads.Go(func() error {
		if err := p.put(full.name, data); err != nil {
			p.fail(err)
		}
		return nil
	})
}

// flush returns once every chunk is durably stored.
func (p *packer) flush() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.current != nil {
		p.upload()
	}
	_ = p.uploads.Wait() // err has the failures
	return p.err()
}

// close stops the uploads.
func (p *packer) close() {
	p.fail(context.Canceled)
	_ = p.uploads.Wait()
}
