package keyadmin

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

const graceRecordVersion = 1

// graceRecord is the grace period that an operator chose for an unfinished rotation, in messaging.NodesBucket.
type graceRecord struct {
	Grace time.Duration `json:"grace_ns"`
	// Proof shows that the author had the rotation's new key, like keyring.Record.Proof.
	Proof string `json:"proof"`
}

// graceKey includes the id of the new sealing key, so that the record applies to no other rotation.
func graceKey(keyID string) string { return "rotation-grace." + keyID }

func (r *graceRecord) proofContext(keyID string) string {
	return fmt.Sprintf("%s %d", graceKey(keyID), r.Grace)
}

// settleGrace returns the grace period of the rotation to a key: the requested one, which it stores, or else the
// stored one, or else DefaultGrace.
func (a *KeyAdmin) settleGrace(ctx context.Context, keyID string, requested *time.Duration) (time.Duration, error) {
	if requested != nil {
		return *requested, a.storeGrace(ctx, keyID, *requested)
	}
	record, _, err := kvstore.NewStore[graceRecord](a.member.Nodes, graceRecordVersion).Get(ctx, graceKey(keyID))
	if errors.Is(err, kvstore.ErrNotFound) {
		return DefaultGrace, nil
	}
	if err != nil {
		return 0, fmt.Errorf("read the rotation's grace period: %w", err)
	}
	author, _ := seal.SealedWith(record.Proof)
	if _, err := a.sealer.Open(record.Proof, record.proofContext(keyID)); err != nil || author != keyID {
		return 0, errors.New("the rotation's stored grace period is not authentic: specify --grace")
	}
	a.progress(fmt.Sprintf("keeping the rotation's grace period of %s", record.Grace))
	return record.Grace, nil
}

func (a *KeyAdmin) storeGrace(ctx context.Context, keyID string, grace time.Duration) (err error) {
	record := &graceRecord{Grace: grace}
	if record.Proof, err = a.sealer.SealWith(keyID, nil, record.proofContext(keyID)); err != nil {
		return err
	}
	value, err := kvstore.NewStore[graceRecord](a.member.Nodes, graceRecordVersion).Encode(record)
	if err == nil {
		_, err = a.member.Nodes.Put(ctx, graceKey(keyID), value)
	}
	if err != nil {
		return fmt.Errorf("store the rotation's grace period: %w", err)
	}
	return nil
}

// forgetGrace removes the record of a finished rotation. A failure is harmless, because nothing reads it again.
func (a *KeyAdmin) forgetGrace(ctx context.Context, keyID string) {
	if entry, err := a.member.Nodes.Get(ctx, graceKey(keyID)); err == nil {
		_ = a.member.Nodes.DeleteAt(ctx, entry.Key, entry.Rev)
	}
}
