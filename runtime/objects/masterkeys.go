package objects

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/providers/objectstore/framed"
)

const (
	masterKeysKey = "keys"
	// masterKeyUse separates master keys from the other secrets that derive from a sealing key.
	masterKeyUse = "blob master key"
	// rotationCheck is how often a daemon checks whether the sealing key was replaced.
	rotationCheck = time.Second
)

// masterKeys is the record of the master keys that rotations of the sealing key have added, oldest first. None is ever
// removed. The cloud's first master key is not in it: that one is derived from the first sealing key, so that blobs
// can be read with a backup of any age.
type masterKeys struct {
	Keys []masterKey `json:"keys"`
}

type masterKey struct {
	// SealingKey is the ID of the sealing key that was current when the master key was created.
	SealingKey string `json:"sealing_key"`
	Sealed     string `json:"sealed"`
}

// newMasterKey returns the master key of the current sealing key. It is derived and not random, so that a cloud whose
// record lacks it, after a restore or the loss of the bucket, adds the same key again.
func newMasterKey(sealer *seal.Sealer) (masterKey, error) {
	derived, err := sealer.DeriveAccepted(masterKeyUse)
	if err != nil {
		return masterKey{}, err
	}
	current := derived[0]
	key := masterKey{SealingKey: current.KeyID}
	key.Sealed, err = sealer.Seal(current.Secret, key.context())
	return key, err
}

func (k masterKey) context() string { return Bucket + " key " + k.SealingKey }

// covers reports whether there is a master key that no earlier sealing key reveals.
func (m masterKeys) covers(sealer *seal.Sealer) bool {
	current := sealer.CurrentKeyID()
	createdUnderCurrent := func(k masterKey) bool { return k.SealingKey == current }
	return current == sealer.KeyID() || slices.ContainsFunc(m.Keys, createdUnderCurrent)
}

// open returns all master keys, newest first.
func (m masterKeys) open(sealer *seal.Sealer) (framed.Keyring, error) {
	var keyring framed.Keyring
	for _, key := range slices.Backward(m.Keys) {
		secret, err := sealer.Open(key.Sealed, key.context())
		if err != nil {
			return nil, fmt.Errorf("open a master key of the object store: %w", err)
		}
		keyring = append(keyring, framed.NewMasterKey(secret))
	}
	first, err := sealer.Derive(masterKeyUse)
	if err != nil {
		return nil, err
	}
	return append(keyring, framed.NewMasterKey(first)), nil
}

// oldestFirst returns the keyring for conversions. A converted blob keeps its key, so older backups refer to it, and
// those lack the newer master keys.
func oldestFirst(keyring framed.Keyring) framed.Keyring {
	keyring = slices.Clone(keyring)
	slices.Reverse(keyring)
	return keyring
}

// followRotations adds a master key whenever the sealing key is replaced, until ctx ends.
func (n *Node) followRotations(ctx context.Context) {
	for retry.Sleep(ctx, rotationCheck) == nil {
		sealer := n.keys.Load().sealer
		if last := n.last.Load(); last == nil || last.view.masterKeys.covers(sealer) {
			continue
		}
		if err := n.addMasterKey(ctx, sealer); err != nil && ctx.Err() == nil {
			n.log.Warn("cannot add a master key for new blobs yet", "error", err)
		}
	}
}

func (n *Node) addMasterKey(ctx context.Context, sealer *seal.Sealer) error {
	ctx, cancel := context.WithTimeout(ctx, viewTimeout)
	defer cancel()
	bucket := n.layouts.Bucket()
	record, revision, err := load[masterKeys](ctx, bucket, masterKeysKey)
	if err != nil {
		return err
	}
	if !record.covers(sealer) {
		key, err := newMasterKey(sealer)
		if err != nil {
			return err
		}
		record.Keys = append(record.Keys, key)
		value, err := kvstore.NewStore[masterKeys](bucket, recordVersion).Encode(record)
		if err != nil {
			return err
		}
		_, err = bucket.Update(ctx, masterKeysKey, value, revision)
		if err != nil && !errors.Is(err, kvstore.ErrConflict) { // a conflict: another daemon was first
			return err
		}
	}
	_, err = n.view(ctx, 0)
	return err
}
