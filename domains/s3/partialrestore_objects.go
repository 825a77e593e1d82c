package s3

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/domains/domainapi/restoreapi"
	"github.com/mulgadc/spinifex/domains/s3/index"
	"github.com/mulgadc/spinifex/foundation/state/btree"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/providers/objectstore"
)

// errSkipKey ends the restore of one key.
var errSkipKey = errors.New("skip the key's older versions")

// restorePlan is what a restore has yet to copy.
type restorePlan struct {
	// keys counts all selected keys.
	keys  int
	bytes int64
	blobs objectstore.KeySet
}

// eachKey calls visit, concurrently, for the selected keys of the backup.
func (r *bucketRestore) eachKey(ctx context.Context, visit func(ctx context.Context, key string) error) error {
	workers, ctx := errgroup.WithContext(ctx)
	workers.SetLimit(restoreapi.Workers)
	err := r.objects.Versions(ctx, r.from.ID, r.prefix, func(o index.Object) error {
		if o.Latest {
			workers.Go(func() error { return visit(ctx, o.Key) })
		}
		return context.Cause(ctx)
	})
	switch failure := workers.Wait(); {
	case errors.Is(failure, index.ErrNoBucket):
		return fmt.Errorf("the bucket %s was deleted during the restore", r.to.Name)
	case failure != nil:
		return failure
	case errors.Is(err, index.ErrNoBucket):
		return fmt.Errorf("the bucket %s was deleted during the backup: choose an earlier one", r.from.Name)
	}
	return err
}

func (r *bucketRestore) present(ctx context.Context, e *index.Exported) (bool, error) {
	if !r.resumed {
		return false, nil
	}
	return r.service.index.Has(ctx, r.to.ID, e)
}

// plan also checks the KMS keys, so that nothing is written if one is unusable.
func (r *bucketRestore) plan(ctx context.Context) (*restorePlan, error) {
	var mu sync.Mutex
	plan := &restorePlan{blobs: objectstore.KeySet{}}
	add := func(ctx context.Context, e *index.Exported) error {
		present, err := r.present(ctx, e)
		if err == nil && !present && e.Encryption.Kind == index.SSEKMS {
			_, err = r.job.Keys.Choose(ctx, e.Encryption.KeyARN, "")
		}
		mu.Lock()
		defer mu.Unlock()
		if e.Latest {
			plan.keys++
		}
		if present || err != nil {
			return err
		}
		plan.bytes += e.Size
		for _, part := range e.Parts {
			plan.blobs.Add(part.Blob)
		}
		return nil
	}
	err := r.eachKey(ctx, func(ctx context.Context, key string) error {
		err := r.objects.Export(ctx, r.from.ID, key, func(e *index.Exported) error { return add(ctx, e) })
		if errors.Is(err, index.ErrOccupied) {
			return nil
		}
		return err
	})
	if err == nil && plan.keys == 0 && r.prefix != "" {
		err = fmt.Errorf("the bucket %s has no key with the prefix %q in the backup", r.from.Name, r.prefix)
	}
	return plan, err
}

func (r *bucketRestore) copyObjects(ctx context.Context, keys int) error {
	advance := r.job.Track("keys", keys)
	return r.eachKey(ctx, func(ctx context.Context, key string) error {
		err := r.objects.Export(ctx, r.from.ID, key, func(e *index.Exported) error { return r.restoreVersion(ctx, e) })
		switch {
		case errors.Is(err, index.ErrOccupied):
			r.job.Update(func(result *restoreapi.Result) { result.Kept.Add(key) })
		case err != nil && !errors.Is(err, errSkipKey):
			return fmt.Errorf("restore %q: %w", key, err)
		}
		return advance(ctx)
	})
}

func (r *bucketRestore) restoreVersion(ctx context.Context, e *index.Exported) error {
	present, err := r.present(ctx, e)
	if err != nil {
		return err
	}
	if present {
		return r.countPresent(ctx, e)
	}
	written, err := r.copyParts(ctx, e)
	if err == nil {
		err = r.setAttributes(ctx, e)
	}
	if err != nil {
		r.service.deleteBlobs(ctx, written, false)
		return r.tolerate(e, err)
	}
	bounded, cancel := context.WithTimeout(ctx, lookupTime) // see overwriteDelay
	defer cancel()
	switch err := r.service.index.Import(bounded, r.to.ID, e); {
	case err != nil && !btree.MayHaveCommitted(err):
		r.service.deleteBlobs(ctx, written, false)
		return err
	case err != nil:
		return err
	}
	r.job.Update(func(result *restoreapi.Result) { result.Restored++ })
	return nil
}

// countPresent counts a version that the bucket has, or lists it if only its record is left, as after a recovery.
func (r *bucketRestore) countPresent(ctx context.Context, e *index.Exported) error {
	o, err := r.service.index.Get(ctx, r.to.ID, e.Key, e.VersionID)
	if errors.Is(err, index.ErrNoKey) || errors.Is(err, index.ErrNoVersion) { // a client has just deleted it
		return index.ErrOccupied
	}
	if err != nil {
		return err
	}
	for _, part := range o.Parts {
		if part.Blob == "" {
			continue
		}
		switch _, err := r.service.host.Blobs.Stat(ctx, part.Blob); {
		case objectstore.IsLoss(err):
			item := fmt.Sprintf("%q version %s exists, but its data is lost", e.Key, e.VersionID)
			r.job.Update(func(result *restoreapi.Result) { result.Missing.Add(item) })
			r.job.Note("To replace objects whose data is lost, restore them into a new bucket and copy them back.")
			return nil
		case err != nil:
			return err
		}
	}
	r.job.Update(func(result *restoreapi.Result) { result.Present++ })
	return nil
}

// tolerate lists a version that cannot be restored, and returns any other failure.
func (r *bucketRestore) tolerate(e *index.Exported, failure error) error {
	if !objectstore.IsLoss(failure) && !errors.Is(failure, restoreapi.ErrUndecryptable) &&
		!errors.Is(failure, formats.ErrNotEnabled) {
		return failure
	}
	what := fmt.Sprintf("%q version %s", e.Key, e.VersionID)
	var outcome error
	if e.Latest { // an older version must not pass for the current one
		what = fmt.Sprintf("%q", e.Key)
		outcome = errSkipKey
	}
	r.job.Update(func(result *restoreapi.Result) { result.Missing.Add(what + ": " + failure.Error()) })
	return outcome
}

func (r *bucketRestore) setAttributes(ctx context.Context, e *index.Exported) error {
	if e.Owner != "" {
		e.Owner = r.to.Account
	}
	e.SetACL("")
	if e.Lock == (index.Lock{}) {
		return nil
	}
	if r.job.KeepLocks {
		return r.job.Cloud.Check(ctx, r.to.Account) // see checkMayLock
	}
	e.Lock = index.Lock{}
	r.job.Note("Retention periods and legal holds were not restored: see --keep-locks.")
	return nil
}

// copyParts gives a version its own blobs. It returns those that it has written, also after an error.
func (r *bucketRestore) copyParts(ctx context.Context, e *index.Exported) (written []string, _ error) {
	copyBlob, err := r.blobCopier(ctx, e)
	if err != nil {
		return nil, err
	}
	for i, part := range e.Parts {
		if part.Blob == "" {
			continue
		}
		if e.Parts[i].Blob, err = copyBlob(ctx, part.Blob); err != nil {
			return written, err
		}
		written = append(written, e.Parts[i].Blob)
	}
	return written, nil
}

// blobCopier returns the function that copies a blob of a version and returns its new key.
func (r *bucketRestore) blobCopier(
	ctx context.Context, e *index.Exported,
) (_ func(context.Context, string) (string, error), err error) {
	var dataKey []byte
	var from objectstore.Store = r.blobs
	switch e.Encryption.Kind {
	case index.SSECustomer:
		if !r.service.formatEnabled(formats.BlobCopies) {
			return nil, fmt.Errorf("the restore of SSE-C objects %w", formats.ErrNotEnabled)
		}
		return r.blobs.CopyEncrypted, nil
	case index.SSEKMS:
		if dataKey, err = r.rewrap(ctx, e); err != nil {
			return nil, err
		}
		from = r.blobs.Encrypting(dataKey)
	}
	to, err := r.service.blobs(objectKey{Encryption: e.Encryption, dataKey: dataKey})
	return func(ctx context.Context, blob string) (string, error) {
		key := objectstore.NewKey(blobPrefix)
		return key, restoreapi.CopyBlob(ctx, from, blob, to, key)
	}, err
}

// rewrap binds the data key of a version to the name of the new bucket, and returns it.
func (r *bucketRestore) rewrap(ctx context.Context, e *index.Exported) ([]byte, error) {
	wrapped, err := base64.StdEncoding.DecodeString(e.Encryption.WrappedKey)
	if err != nil {
		return nil, fmt.Errorf("decode the data key: %w", err)
	}
	original := kmsContext(r.from, e.Key, e.Encryption)
	key, err := r.job.Rewrap(ctx, wrapped, original, kmsContext(r.to, e.Key, e.Encryption))
	e.Encryption.KeyARN = key.KeyARN
	e.Encryption.WrappedKey = base64.StdEncoding.EncodeToString(key.Ciphertext)
	return key.Plaintext, err
}
