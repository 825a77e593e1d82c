package objects

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/mulgadc/spinifex/foundation/fault"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/providers/objectstore"
)

// The points of a conversion at which a test can kill the process. Package framed has the earlier ones.
const (
	pointVerified = "objects.convert.verified"
	pointDeleted  = "objects.convert.deleted"
	pointMarking  = "objects.convert.marking"
)

// ErrNotEncrypting means that some node cannot read encrypted blobs yet.
var ErrNotEncrypting = fmt.Errorf("blob encryption %w: see spinifex cluster status", formats.ErrNotEnabled)

// EncryptWhen makes the store encrypt new blobs while enabled returns true. Call it before the store is used.
func (s *Store) EncryptWhen(enabled func() bool) { s.encrypting = enabled }

// form returns the form of new blobs.
func (s *Store) form() objectstore.Form {
	switch {
	case s.encrypting():
		return objectstore.Encrypted
	case s.framing():
		return objectstore.Framed
	}
	return objectstore.Plain
}

// outdated reports whether the blob with a stored name is to be converted to another form.
func outdated(name string, wanted objectstore.Form) bool {
	form := objectstore.FormOf(name)
	return form != wanted && form != objectstore.Encrypted && wanted != objectstore.Plain
}

// Encrypting implements objectstore.Encrypter.
func (s *Store) Encrypting(dataKey []byte) objectstore.Store {
	return encryptingStore{Store: s, blobs: func(e engine) objectstore.Store { return e.Encrypting(dataKey) }}
}

// encryptingStore is a Store that writes and reads only encrypted blobs.
type encryptingStore struct {
	*Store
	blobs selector
}

// Put implements objectstore.Store.
func (s encryptingStore) Put(ctx context.Context, key string, body io.Reader, size int64) (int64, error) {
	return s.put(ctx, s.blobs, key, body, size)
}

// Get implements objectstore.Store.
func (s encryptingStore) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	return s.get(ctx, s.blobs, key, offset, length)
}

// RequestEncryption is RequestScrub, but joins a requested scrub that is already encrypting the old blobs.
func (s *Store) RequestEncryption(ctx context.Context) (uint64, error) {
	if !s.encrypting() {
		return 0, ErrNotEncrypting
	}
	last, _, err := load[scrubRecord](ctx, s.holders.Bucket(), scrubKey)
	if err != nil {
		return 0, err
	}
	if last.Requested && last.Encrypting && last.Finished.IsZero() {
		return last.Request, nil
	}
	return s.RequestScrub(ctx)
}

// CountUnencrypted returns how many blobs on the responding nodes are not encrypted.
func (s *Store) CountUnencrypted(ctx context.Context) (count int64, err error) {
	v, err := s.view(ctx, 0)
	if err != nil {
		return 0, err
	}
	for _, e := range v.engines {
		usage, err := e.raw.Usage(ctx)
		if err != nil {
			return 0, fmt.Errorf("list %s: %w", e.spec.name(), err)
		}
		count += usage.Unencrypted
	}
	return count, nil
}

// markEncrypted tells the owners which blobs are encrypted. Every node must respond, or it may have a plain copy.
func (b *batch) markEncrypted(ctx context.Context) error {
	ctx = fault.Point(ctx, pointMarking)
	var errs []error
	for _, owner := range b.owners {
		if owner.MarkEncrypted == nil {
			continue
		}
		encrypted, err := b.listEncrypted(ctx, owner.Prefix)
		if err == nil {
			err = owner.MarkEncrypted(ctx, encrypted)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("update the records of %s blobs: %w", owner.Prefix, err))
		}
	}
	return errors.Join(errs...)
}

// listEncrypted returns a function that reports whether a blob exists in encrypted form and in no other.
func (b *batch) listEncrypted(ctx context.Context, prefix string) (func(key string) bool, error) {
	encrypted, others := objectstore.KeySet{}, objectstore.KeySet{}
	for _, e := range slices.Backward(b.view.engines) { // in the direction that blobs move
		err := e.raw.List(ctx, prefix, func(info objectstore.Info) error {
			if objectstore.FormOf(info.Key) == objectstore.Encrypted {
				encrypted.Add(info.Content().Key)
			} else {
				others.Add(info.Content().Key)
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	if err := b.checkLayout(ctx, b.view, 0); err != nil {
		return nil, err
	}
	return func(key string) bool { return encrypted.Count(key) > 0 && others.Count(key) == 0 }, nil
}
