package keyadmin

import (
	"context"
	"fmt"
	"time"

	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/runtime/keyring"
)

// DefaultGrace is the life of the longest STS session, so that a rotation cuts none short.
const DefaultGrace = 36 * time.Hour

// Rotation is the result of a rotation of the sealing key.
type Rotation struct {
	Key string `json:"key"`
	// Resumed is true if the command finished a rotation that an earlier one began.
	Resumed bool `json:"resumed"`
	// Records is the number of records that this command re-encrypted.
	Records int `json:"records"`
	// AcceptedUntil is when tokens of the previous key become invalid.
	AcceptedUntil time.Time `json:"accepted_until"`
	// Silent are the nodes that were down. They get the key when they start.
	Silent []string `json:"silent,omitempty"`
}

func rotationFinished(state seal.State) bool { return state.Resealed == state.Newest() }

// Rotate replaces the sealing key, or finishes an interrupted rotation. Tokens of all earlier keys are accepted for at
// most the grace period after it has finished. If none is requested, an interrupted rotation keeps its own, and a new
// one gets DefaultGrace.
func (a *KeyAdmin) Rotate(ctx context.Context, requested *time.Duration) (result Rotation, err error) {
	state := a.sealer.State()
	result.Resumed = !rotationFinished(state)
	if result.Resumed {
		result.Key = state.Newest()
		a.progress("resuming the rotation to key " + result.Key)
	} else if result.Key, err = a.member.File.Generate(); err != nil {
		return result, err
	}
	// The grace period is stored before the key is published, so that no interruption loses it.
	grace, err := a.settleGrace(ctx, result.Key, requested)
	if err != nil {
		return result, err
	}
	if !result.Resumed {
		if state, err = a.addSealingKey(ctx, state, result.Key); err != nil {
			return result, err
		}
	}

	if state.Current != result.Key {
		a.progress("distributing key " + result.Key)
		if _, err := a.awaitState(ctx, state); err != nil {
			return result, err
		}
		if state, err = a.publish(ctx, state, func(s *seal.State) { s.Current = result.Key }); err != nil {
			return result, err
		}
	}
	a.progress(fmt.Sprintf("sealing with key %s; backups from now on need it", result.Key))
	if _, err := a.awaitState(ctx, state); err != nil {
		return result, err
	}

	a.progress("re-encrypting the stored secrets")
	if result.Records, err = ResealStore(ctx, a.conn, a.size, a.sealer); err != nil {
		return result, err
	}

	if err := a.awaitSandboxesBeforeRevocation(ctx, grace); err != nil {
		return result, err
	}

	// The grace period starts only now, when no process issues tokens with an earlier key any more.
	result.AcceptedUntil = time.Now().Add(grace).UTC().Truncate(time.Second)
	state, err = a.publish(ctx, state, func(s *seal.State) {
		s.Resealed = result.Key
		for i, key := range s.Keys[:len(s.Keys)-1] {
			if key.AcceptedUntil.IsZero() || key.AcceptedUntil.After(result.AcceptedUntil) {
				s.Keys[i].AcceptedUntil = result.AcceptedUntil
			}
		}
	})
	if err != nil {
		return result, err
	}
	a.forgetGrace(ctx, result.Key)
	result.Silent, err = a.awaitState(ctx, state)
	return result, err
}

// ResealStore re-encrypts the secrets of all buckets under the current key.
func ResealStore(ctx context.Context, conn *messaging.Conn, size clustersize.Size, sealer *seal.Sealer) (int, error) {
	streams, err := kvstore.StreamNames(ctx, conn.JetStream())
	if err != nil {
		return 0, err
	}
	open := func(name string) *kvstore.Bucket { return kvstore.Open(conn.JetStream(), name, kvstore.WithSize(size)) }
	return keyring.Reseal(ctx, sealer, streams, open)
}

func (a *KeyAdmin) addSealingKey(ctx context.Context, state seal.State, id string) (seal.State, error) {
	return a.publish(ctx, state, func(s *seal.State) {
		s.Keys = append(s.Keys, seal.KeyState{ID: id, Created: time.Now().UTC().Truncate(time.Second)})
	})
}
