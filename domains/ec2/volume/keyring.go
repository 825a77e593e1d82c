package volume

import (
	"context"
	"errors"
	"slices"

	"github.com/mulgadc/spinifex/domains/ec2/internal/core"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/domains/machines/volumekeys"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// contextName is the encryption context of EBS. Its value is the ID of a volume or snapshot.
const contextName = "aws:ebs:id"

var errKeysMissing = errors.New("the transaction needs keys that do not exist yet")

// Keyring lets a transaction use keys without calling KMS, which it must not do because it may be repeated. A
// transaction that needs a new key is abandoned, the key is created, and the transaction runs again.
type Keyring struct {
	// ids keeps the IDs of new resources the same in every run, because a key is bound to one.
	ids     map[string]string
	created map[volumekeys.Request]machinesapi.VolumeKey
	// missing and granted describe the latest run: the keys that it lacked, and those whose grants it stores.
	missing []volumekeys.Request
	granted []machinesapi.VolumeKey
}

// NewKeyring returns an empty Keyring. Outside of WithKeys, it serves only for a rehearsal.
func NewKeyring() *Keyring {
	return &Keyring{ids: map[string]string{}, created: map[volumekeys.Request]machinesapi.VolumeKey{}}
}

// WithKeys runs a transaction until it has all its keys. The transaction must call Change.UseKeys first, and return
// the error of Keyring.Complete last.
func WithKeys[Out any](ctx context.Context, s *Service, transact func(*Keyring) (*Out, error)) (*Out, error) {
	k := NewKeyring()
	defer s.retireUnused(context.WithoutCancel(ctx), k)
	for {
		out, err := transact(k)
		if !errors.Is(err, errKeysMissing) {
			if isRejection(err) { // after any other error, the records may have been written
				k.granted = nil
			}
			return out, err
		}
		k.granted = nil
		for _, request := range k.missing {
			key, err := s.deps.Keys.Create(ctx, request)
			if err != nil {
				return nil, keyError(err)
			}
			k.created[request] = key
		}
	}
}

func isRejection(err error) bool {
	failure, ok := errors.AsType[*aws.Error](err)
	return ok && failure.Status < 500
}

// retireUnused retires the grants that no record has. One that stays is useless, because nothing is wrapped under it.
func (s *Service) retireUnused(ctx context.Context, k *Keyring) {
	for _, key := range k.created {
		if slices.Contains(k.granted, key) {
			continue
		}
		if err := s.deps.Keys.Retire(ctx, key); err != nil {
			s.deps.Log.Warn("cannot retire an unused KMS grant", "key", key.KMSKey, "grant", key.Grant, "error", err)
		}
	}
}

// updateWithKeys is update for a transaction that may create encrypted resources.
func updateWithKeys[Out any](
	ctx context.Context, s *Service, call *aws.Call, decide func(*Change) (*Out, error),
) (*Out, error) {
	return WithKeys(ctx, s, func(k *Keyring) (*Out, error) {
		return update(ctx, s, call, func(c *Change) (*Out, error) {
			c.UseKeys(k)
			out, err := decide(c)
			if err != nil {
				return nil, err
			}
			return out, k.Complete()
		})
	})
}

// UseKeys begins a run of a transaction.
func (c *Change) UseKeys(k *Keyring) {
	k.missing, k.granted = nil, nil
	c.keys = k
}

// Complete returns an error if the transaction has used placeholders, and so must not be committed.
func (k *Keyring) Complete() error {
	if len(k.missing) > 0 {
		return errKeysMissing
	}
	return nil
}

// stableHead is NewHead with the same ID in every run. slot is unique among the resources that the call creates.
func (c *Change) stableHead(slot, kind string, tags []resource.Tag) resource.Head {
	head := c.NewHead(kind, tags)
	if id, ok := c.keys.ids[slot]; ok {
		head.ID = id
	}
	c.keys.ids[slot] = head.ID
	return head
}

// newKey returns the key for a new resource, or a placeholder if it has to be created first. from is the key of the
// snapshot that the resource starts as. Without keepGrant, the key serves only as the source of other keys.
func (c *Change) newKey(id, kmsKey string, from machinesapi.VolumeKey, keepGrant bool) machinesapi.VolumeKey {
	request := volumekeys.Request{
		Caller:       c.Call,
		Service:      api.Service,
		KMSKey:       kmsKey,
		ContextName:  contextName,
		ContextValue: id,
		From:         from,
		EBS:          true,
	}
	key, ok := c.keys.created[request]
	switch {
	case !ok:
		c.keys.missing = append(c.keys.missing, request)
		return machinesapi.VolumeKey{KMSKey: kmsKey}
	case keepGrant:
		c.keys.granted = append(c.keys.granted, key)
		return key
	}
	return withoutGrant(key)
}

func withoutGrant(key machinesapi.VolumeKey) machinesapi.VolumeKey {
	key.Grant = ""
	return key
}

// kmsKeyOf returns the KmsKeyId of a resource, or nil if it is not encrypted.
func kmsKeyOf(key machinesapi.VolumeKey) *string { return core.OptionalString(key.KMSKey) }
