package volume

import (
	"context"
	"crypto/subtle"
	"errors"
	"fmt"
	"slices"

	"github.com/klauspost/compress/zstd"

	"github.com/mulgadc/spinifex/providers/objectstore"
)

// A patch is the compressed XOR of two versions of a chunk. Unchanged bytes become zeros, so its size follows the bytes
// that changed, wherever they are.

// maxPatches bounds the blobs that reading one chunk takes.
const maxPatches = 16

// blobs returns the keys of all blobs of a chunk.
func (c chunk) blobs() []string { return append([]string{c.Blob}, c.Patches...) }

func (c chunk) equal(other chunk) bool {
	return c.Offset == other.Offset && c.SHA256 == other.SHA256 && slices.Equal(c.blobs(), other.blobs())
}

// applyPatches changes data by each patch in turn, and returns their stored size.
func applyPatches(
	ctx context.Context, blobs objectstore.Store, decoder *zstd.Decoder, patches []string, data []byte,
) (stored int, err error) {
	var delta []byte
	for _, key := range patches {
		packed, err := readBlob(ctx, blobs, key)
		if err != nil {
			return 0, err
		}
		delta, err = decoder.DecodeAll(packed, slices.Grow(delta[:0], len(data)))
		if err != nil || len(delta) != len(data) {
			return 0, fmt.Errorf("%w: patch %s cannot be decoded", ErrCorrupt, key)
		}
		subtle.XORBytes(data, data, delta)
		stored += len(packed)
	}
	return stored, nil
}

// parent is the snapshot that an upload builds on. The zero value is none. It is safe for concurrent use.
type parent struct {
	blobs      objectstore.Store
	byChecksum map[string]chunk

	// The rest is set only with UploadOptions.Patch.
	manifest *manifest
	byOffset map[int64]chunk
	encoder  *zstd.Encoder
	decoder  *zstd.Decoder
}

// openParent reads the parent of an upload. A damaged one counts as none: it must not prevent a good snapshot.
func openParent(ctx context.Context, blobs objectstore.Store, o UploadOptions, encoder *zstd.Encoder) (parent, error) {
	m, err := readManifest(ctx, blobs, o.Parent)
	if objectstore.IsLoss(err) || errors.Is(err, ErrCorrupt) {
		return parent{}, nil
	}
	if err != nil || o.Parent == "" {
		return parent{}, err
	}
	p := parent{blobs: blobs, byChecksum: make(map[string]chunk, len(m.Chunks))}
	for _, c := range m.Chunks {
		p.byChecksum[c.SHA256] = c
	}
	if !o.Patch {
		return p, nil
	}
	p.manifest = m
	p.byOffset = make(map[int64]chunk, len(m.Chunks))
	for _, c := range m.Chunks {
		p.byOffset[c.Offset] = c
	}
	p.encoder = encoder
	p.decoder, err = newDecoder()
	return p, err
}

func (p *parent) close() {
	if p.decoder != nil {
		p.decoder.Close()
	}
}

// standsFor reports whether the parent's manifest can be used in place of m.
func (p *parent) standsFor(m *manifest) bool {
	return p.manifest != nil && p.manifest.Size == m.Size && p.manifest.Encrypted == m.Encrypted &&
		slices.EqualFunc(p.manifest.Chunks, m.Chunks, chunk.equal)
}

// share gives c the blobs of the parent's chunk with the same checksum, and reports whether there is one. A chunk that
// the parent has lost is not shared, so that the loss is not inherited.
func (p *parent) share(ctx context.Context, c *chunk) (bool, error) {
	same, found := p.byOffset[c.Offset]
	if !found || same.SHA256 != c.SHA256 {
		same, found = p.byChecksum[c.SHA256]
	}
	if !found {
		return false, nil
	}
	for _, key := range same.blobs() {
		_, err := p.blobs.Stat(ctx, key)
		if errors.Is(err, objectstore.ErrNotFound) {
			return false, nil
		}
		if err != nil {
			return false, err
		}
	}
	c.Blob = same.Blob
	c.Patches = same.Patches
	return true, nil
}

// diff returns a patch that turns the blobs of base into content. The patch is nil if the chunk is better stored whole,
// which takes wholeSize bytes. A damaged parent is never built on.
func (p *parent) diff(
	ctx context.Context, offset int64, content []byte, wholeSize int,
) (base chunk, patch []byte, err error) {
	base, found := p.byOffset[offset]
	if !found {
		return base, nil, nil
	}
	original, latest, stored, err := p.read(ctx, base)
	if objectstore.IsLoss(err) || errors.Is(err, ErrCorrupt) {
		return base, nil, nil
	}
	if err != nil || len(latest) != len(content) {
		return base, nil, err
	}
	patch = p.encode(latest, content)
	if len(base.Patches) >= maxPatches || stored+len(patch) > wholeSize {
		base.Patches = nil // one patch replaces them all
		patch = p.encode(original, content)
	}
	if len(patch) > wholeSize/2 {
		return base, nil, nil
	}
	return base, patch, nil
}

// read returns a chunk's content before and after its patches, and their stored size.
func (p *parent) read(ctx context.Context, c chunk) (original, latest []byte, stored int, err error) {
	packed, err := readBlob(ctx, p.blobs, c.Blob)
	if err != nil {
		return nil, nil, 0, err
	}
	original, err = p.decoder.DecodeAll(packed, make([]byte, 0, chunkSize))
	if err != nil {
		return nil, nil, 0, ErrCorrupt
	}
	latest = slices.Clone(original)
	stored, err = applyPatches(ctx, p.blobs, p.decoder, c.Patches, latest)
	if err == nil && checksum(latest) != c.SHA256 {
		err = ErrCorrupt
	}
	return original, latest, stored, err
}

// encode returns the patch from old to content. It overwrites old.
func (p *parent) encode(old, content []byte) []byte {
	subtle.XORBytes(old, old, content)
	return p.encoder.EncodeAll(old, nil)
}
