package s3

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"

	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/domains/s3/index"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/s3"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

const (
	mostDeletes = 1000
	// deleteWorkers is how many keys are deleted at once; the index commits them together.
	deleteWorkers = 64
)

// remove deletes a key or a version, and returns the delete marker that was written or the version that was removed.
func (s *Service) remove(ctx context.Context, r *request, key, versionID string, ifMatch *string,
	bypass *bool) (index.Object, error) {
	condition, err := writeCondition(ifMatch, nil)
	if err != nil {
		return index.Object{}, err
	}
	var result index.Result
	c := r.causes(api.EventS3ObjectRemovedDelete).deletion(versionID)
	err = s.withBypass(ctx, r, bypass, key, versionKey(versionID), func(objects *index.Index) error {
		return s.notifying(objects, r.bucket, key, c, func(objects *index.Index) (err error) {
			result, err = objects.Delete(ctx, r.bucket.ID, r.bucket.Versioning, key, versionID, condition)
			return err
		})
	})
	if err == nil {
		s.freeDeleted(ctx, r.bucket.ID, result)
	}
	return result.Object, err
}

func (s *Service) deleteObject(ctx context.Context, r *request,
	in *api.DeleteObjectRequest) (*api.DeleteObjectOutput, error) {
	o, err := s.remove(ctx, r, *in.Key, r.params["VersionId"], in.IfMatch, in.BypassGovernanceRetention)
	return &api.DeleteObjectOutput{
		DeleteMarker: optional(o.DeleteMarker), VersionId: cmp.Or(in.VersionId, versionOf(r.bucket, o)),
	}, err
}

func (s *Service) deleteObjects(ctx context.Context, r *request,
	in *api.DeleteObjectsRequest) (*api.DeleteObjectsOutput, error) {
	targets := in.Delete.Objects
	if len(targets) > mostDeletes {
		return nil, malformedXML(fmt.Sprintf("a request can delete at most %d objects.", mostDeletes))
	}
	removed, errs := make([]index.Object, len(targets)), make([]error, len(targets))
	var workers errgroup.Group
	workers.SetLimit(deleteWorkers)
	for i, target := range targets {
		workers.Go(func() error {
			removed[i], errs[i] = s.deleteOne(ctx, r, target, in.BypassGovernanceRetention)
			return nil
		})
	}
	_ = workers.Wait() // each error is part of the answer
	out := &api.DeleteObjectsOutput{}
	for i, target := range targets {
		if errs[i] != nil {
			e, ok := errors.AsType[*aws.Error](clientError(errs[i], r.bucket.Name, *target.Key))
			if !ok || e.Status == http.StatusServiceUnavailable {
				return nil, errs[i] // clients retry a request that failed, and no single key
			}
			out.Errors = append(out.Errors,
				api.Error{Key: target.Key, VersionId: target.VersionId, Code: &e.Code, Message: &e.Message})
		} else if !resource.Value(in.Delete.Quiet) {
			deleted := api.DeletedObject{Key: target.Key, VersionId: target.VersionId}
			if removed[i].DeleteMarker {
				deleted.DeleteMarker, deleted.DeleteMarkerVersionId = new(true), &removed[i].VersionID
			}
			out.Deleted = append(out.Deleted, deleted)
		}
	}
	return out, nil
}

func (s *Service) deleteOne(ctx context.Context, r *request, target api.ObjectIdentifier,
	bypass *bool) (index.Object, error) {
	key, versionID := *target.Key, resource.Value(target.VersionId)
	if err := checkKey(key); err != nil {
		return index.Object{}, err
	}
	keys := versionKey(versionID)
	if target.ETag != nil {
		keys["s3:if-match"] = []string{*target.ETag}
	}
	if err := r.may(ctx, versioned("DeleteObject", versionID), r.bucket, key, keys); err != nil {
		return index.Object{}, err
	}
	if err := r.mayCompare(ctx, key, resource.Value(target.ETag)); err != nil {
		return index.Object{}, err
	}
	if target.Size != nil || target.LastModifiedTime != nil {
		return index.Object{}, notImplemented("the conditions Size and LastModifiedTime of directory buckets")
	}
	removed, err := s.remove(ctx, r, key, versionID, target.ETag, bypass)
	if errors.Is(err, index.ErrBadVersion) {
		err = noSuchVersion(key)
	}
	return removed, err
}
