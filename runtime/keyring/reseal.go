package keyring

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/foundation/fault"
	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

const (
	// maxPasses bounds how often a bucket is read. A service that read a record before it was resealed may copy the
	// old text to another key, so only a pass that changes nothing proves that the bucket is done.
	maxPasses = 10
	// maxConflicts bounds the attempts for one record within a pass.
	maxConflicts = 20
	// markAttempts is how often one attempt sends its writes, each time with the current mark.
	markAttempts = 3

	batchRecords = 64
	batchBytes   = 2 << 20
)

// Reseal re-encrypts, under the current key, the secrets that a replaced key protects in the streams' buckets. It
// returns the number of records that it changed. Services may write meanwhile, and it is safe to interrupt and repeat.
func Reseal(
	ctx context.Context, sealer *seal.Sealer, streams []string, open func(bucket string) *kvstore.Bucket,
) (int, error) {
	r := resealer{sealer: sealer, replaced: replacedKeys(sealer.State())}
	if len(r.replaced) == 0 {
		return 0, nil
	}
	total := 0
	for _, stream := range slices.Sorted(slices.Values(streams)) {
		// An external NATS server may also hold other applications' buckets.
		name, ok := kvstore.StreamBucket(stream)
		if !ok || !strings.HasPrefix(name, "spinifex-") || name == kvstore.SyncBucket {
			continue
		}
		changed, err := r.bucket(ctx, open(name))
		total += changed
		if err != nil {
			return total, fmt.Errorf("re-encrypt the secrets in %s: %w", name, err)
		}
	}
	return total, nil
}

type resealer struct {
	sealer   *seal.Sealer
	replaced map[string]bool // by key id
}

func (r resealer) bucket(ctx context.Context, bucket *kvstore.Bucket) (changed int, err error) {
	for range maxPasses {
		batches, err := r.staleBatches(ctx, bucket)
		if err != nil || len(batches) == 0 {
			return changed, err
		}
		for _, keys := range batches {
			n, err := r.batch(ctx, bucket, keys)
			changed += n
			if err != nil {
				return changed, err
			}
		}
	}
	return changed, errors.New("records under a replaced key are still being written")
}

// markKey returns the key of the mark that package records keeps for a record's account.
func markKey(key string) string {
	account, _, _ := strings.Cut(key, ".")
	return account + ".mark"
}

// staleBatches lists the keys that need resealing. Records that share a mark share batches, because each write of the
// mark conflicts with every change of that account in progress, and a steady stream of them would starve its services.
func (r resealer) staleBatches(ctx context.Context, bucket *kvstore.Bucket) ([][]string, error) {
	sizes := map[string]int{}
	marks := map[string]bool{}
	for entry, err := range bucket.List(ctx, "") {
		switch {
		case err != nil:
			return nil, err
		case r.value(bucket.Name(), entry.Value) != nil:
			sizes[entry.Key] = len(entry.Value)
		case entry.Key == markKey(entry.Key):
			marks[entry.Key] = true
		}
	}
	var batches [][]string
	var previousMark string
	var size int
	for _, key := range slices.Sorted(maps.Keys(sizes)) {
		mark := markKey(key)
		last := len(batches) - 1
		size += sizes[key]
		if mark == previousMark && marks[mark] && len(batches[last]) < batchRecords && size <= batchBytes {
			batches[last] = append(batches[last], key)
			continue
		}
		batches = append(batches, []string{key})
		previousMark = mark
		size = sizes[key]
	}
	return batches, nil
}

// batch reseals records by compare-and-swap, and returns how many it changed. It splits the batch after a conflict, so
// that a busy record does not hold back the others. What keeps conflicting is left to the next pass.
func (r resealer) batch(ctx context.Context, bucket *kvstore.Bucket, keys []string) (int, error) {
	for range maxConflicts {
		changed, err := r.tryBatch(ctx, bucket, keys)
		if !errors.Is(err, kvstore.ErrConflict) {
			return changed, err
		}
		if half := len(keys) / 2; half > 0 {
			first, err := r.batch(ctx, bucket, keys[:half])
			if err != nil {
				return first, err
			}
			second, err := r.batch(ctx, bucket, keys[half:])
			return first + second, err
		}
	}
	return 0, nil
}

func (r resealer) tryBatch(ctx context.Context, bucket *kvstore.Bucket, keys []string) (int, error) {
	var writes []kvstore.Write
	for _, key := range keys {
		entry, err := bucket.Get(ctx, key)
		if errors.Is(err, kvstore.ErrNotFound) {
			continue
		}
		if err != nil {
			return 0, err
		}
		if value := r.value(bucket.Name(), entry.Value); value != nil {
			writes = append(writes, kvstore.Write{Key: key, Value: value, Expect: &entry.Rev})
		}
	}
	if len(writes) == 0 {
		return 0, nil
	}
	// In a busy account, most conflicts are the mark's, and the records need not be read again.
	var err error
	for range markAttempts {
		if err = commit(ctx, bucket, writes); !errors.Is(err, kvstore.ErrConflict) {
			break
		}
	}
	if err != nil {
		return 0, err
	}
	return len(writes), nil
}

// commit writes records of one account. Package records shows a change only when the account's mark follows it, and
// detects conflicts only by that mark.
func commit(ctx context.Context, bucket *kvstore.Bucket, writes []kvstore.Write) error {
	mark, err := bucket.Get(ctx, markKey(writes[0].Key))
	switch {
	case err == nil:
		writes = append(slices.Clip(writes), kvstore.Write{Key: mark.Key, Value: mark.Value, Expect: &mark.Rev})
	case !errors.Is(err, kvstore.ErrNotFound):
		return err
	}
	_, err = bucket.Batch(fault.Point(ctx, fault.Write), writes)
	return err
}

// value returns a record with its secrets resealed and every other byte unchanged, or nil if there is nothing to do.
func (r resealer) value(bucket string, value []byte) []byte {
	if !bytes.Contains(value, []byte(`"v1.`)) && !bytes.Contains(value, []byte(`"v2.`)) {
		return nil
	}
	decoder := json.NewDecoder(bytes.NewReader(value))
	decoder.UseNumber()
	var document any
	if decoder.Decode(&document) != nil {
		return nil
	}
	var result []byte
	for _, text := range sealedTexts(bucket, document, false) {
		if id, _ := seal.SealedWith(text); !r.replaced[id] {
			continue
		}
		resealed, err := r.sealer.Reseal(text)
		if err != nil {
			continue // the text is damaged, so no key opens it
		}
		quoted := []byte(`"` + text + `"`)
		if bytes.Contains(value, quoted) {
			value = bytes.ReplaceAll(value, quoted, []byte(`"`+resealed+`"`))
			result = value
		}
	}
	return result
}

// sealedTexts returns the strings in and below a document's sealed fields. Other fields are users' text, which must not
// change even if it looks sealed, as a stored session token does.
func sealedTexts(bucket string, document any, inSealedField bool) []string {
	var texts []string
	switch v := document.(type) {
	case string:
		if inSealedField {
			texts = append(texts, v)
		}
	case []any:
		for _, element := range v {
			texts = append(texts, sealedTexts(bucket, element, inSealedField)...)
		}
	case map[string]any:
		for name, field := range v {
			if !strings.EqualFold(name, "tags") {
				texts = append(texts, sealedTexts(bucket, field, inSealedField || isSealedField(bucket, name))...)
			}
		}
	}
	return texts
}

// isSealedField reports whether a field holds sealed text. The exceptions to the prefix are older than that rule.
func isSealedField(bucket, name string) bool {
	switch bucket + " " + name {
	case "spinifex-iam secret", "spinifex-iam private", "spinifex-rds password", "spinifex-eks secrets":
		return true
	}
	return strings.HasPrefix(name, "sealed")
}
