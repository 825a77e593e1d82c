package s3

import (
	"cmp"
	"context"
	"hash"
	"io"
	"net/url"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/s3/index"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/s3"
	"github.com/mulgadc/spinifex/foundation/aws/checksum"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/btree"
	"github.com/mulgadc/spinifex/foundation/state/compat"
)

func (s *Service) multipartOperations() []aws.Operation {
	return []aws.Operation{
		op(s, api.OpCreateMultipartUpload, "PutObject", writes|onData, s.createMultipartUpload),
		op(s, api.OpUploadPart, "PutObject", writes|onData|transfers, s.uploadPart),
		op(s, api.OpUploadPartCopy, "PutObject", writes|onData|transfers, s.uploadPartCopy),
		op(s, api.OpListParts, "ListMultipartUploadParts", onData, s.listParts),
		op(s, api.OpCompleteMultipartUpload, "PutObject", writes|onData, s.completeMultipartUpload),
		op(s, api.OpAbortMultipartUpload, "", writes|onData, s.abortMultipartUpload),
	}
}

func initiatorOf(u index.Upload) *api.Initiator {
	return &api.Initiator{ID: &u.Initiator, DisplayName: new(path.Base(u.Initiator))}
}

func (s *Service) createMultipartUpload(ctx context.Context, r *request,
	in *api.CreateMultipartUploadRequest) (*api.CreateMultipartUploadOutput, error) {
	a, err := r.attributes(in.Metadata)
	if err != nil {
		return nil, err
	}
	if a.Lock, err = r.requestedLock(ctx, in); err != nil {
		return nil, err
	}
	kind, err := uploadChecksum(r.params["ChecksumAlgorithm"], r.params["ChecksumType"])
	if err != nil {
		return nil, err
	}
	key, err := s.newKey(ctx, r, in.BucketKeyEnabled)
	if err != nil {
		return nil, err
	}
	a.Encryption = key.Encryption
	u, err := s.index.StartUpload(ctx, r.bucket.ID, index.Upload{
		Key: *in.Key, Initiator: r.call.Principal, ConditionKeys: r.keys, Checksum: kind, Attributes: a,
		DefaultChecksum: kind.Algorithm == "" && !s.host.Compat.Keeps(compat.LenientInputs),
	})
	if err != nil {
		return nil, err
	}
	abort := rulesOf(r.bucket).abort(u)
	out := &api.CreateMultipartUploadOutput{
		Bucket: &r.bucket.Name, Key: in.Key, UploadId: &u.ID,
		ChecksumAlgorithm: optional(kind.Algorithm), ChecksumType: checksumTypeOf(kind),
		AbortDate: optional(abort.at), AbortRuleId: optional(abort.rule),
	}
	r.setEncryption(out, a.Encryption)
	return out, nil
}

func badPartNumber(number int) error {
	return badArgument("partNumber", strconv.Itoa(number), "Part number must be an integer between 1 and %d, inclusive",
		index.MaxParts)
}

// uploadFor returns the upload of a part and its key, before any of the part's bytes are moved.
func (s *Service) uploadFor(ctx context.Context, r *request, number int32) (index.Upload, objectKey, error) {
	if number < 1 || number > index.MaxParts {
		return index.Upload{}, objectKey{}, badPartNumber(int(number))
	}
	if r.upload == nil {
		return index.Upload{}, objectKey{}, index.ErrNoUpload
	}
	key, err := s.uploadKey(ctx, r, *r.upload)
	return *r.upload, key, err
}

// commitPart makes a new blob a part of an upload.
func (s *Service) commitPart(ctx context.Context, b *bucket, u index.Upload, number int32, part *index.Part) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lookupTime)
	defer cancel()
	part.Number, part.Modified = int(number), time.Now().UTC().Truncate(time.Millisecond)
	freed, err := s.index.PutPart(ctx, b.ID, u.Key, u.ID, *part)
	if err == nil {
		s.freeOverwritten(ctx, b.ID, u.Key, index.Result{Freed: freed})
	} else if !btree.MayHaveCommitted(err) {
		s.free(ctx, part.Blob)
	}
	return err
}

func (s *Service) uploadPart(ctx context.Context, r *request,
	in *api.UploadPartRequest) (*api.UploadPartOutput, error) {
	u, key, err := s.uploadFor(ctx, r, *in.PartNumber)
	if err != nil {
		return nil, err
	}
	want, err := expectedOf(r.params)
	if err != nil {
		return nil, err
	}
	if err := r.bucket.requireChecksum("Put Part", u.Lock, want); err != nil {
		return nil, err
	}
	asked := cmp.Or(u.Checksum.Algorithm, want.algorithm)
	if want.algorithm != "" && want.algorithm != asked {
		return nil, checksumMismatch(asked, want.algorithm)
	}
	want.algorithm = cmp.Or(asked, defaultChecksum)
	var body io.Reader = in.Body
	var stored hash.Hash // the checksum to store, where it is not the one that the client sends
	if u.DefaultChecksum && want.algorithm != defaultChecksum {
		if stored, err = checksum.New(defaultChecksum); err != nil {
			return nil, err
		}
		body = io.TeeReader(body, stored)
	}
	room, err := s.quota.Begin(ctx, r.bucket.Account, *in.ContentLength)
	if err != nil {
		return nil, err
	}
	defer room.End()
	part, err := s.receive(ctx, key, room.Reader(ctx, body), *in.ContentLength, want)
	if err != nil {
		return nil, err
	}
	sent := part.Checksum
	if stored != nil {
		part.Checksum = index.Checksum{Algorithm: defaultChecksum, Value: checksum.Value(stored)}
	}
	if err := s.commitPart(ctx, r.bucket, u, *in.PartNumber, &part); err != nil {
		return nil, err
	}
	out := &api.UploadPartOutput{ETag: quoted(part.ETag)}
	r.setEncryption(out, u.Encryption)
	if asked != "" {
		setChecksum(out, sent)
	}
	return out, nil
}

// sourceRange reads x-amz-copy-source-range, which unlike Range must have both ends and lie within the object.
func sourceRange(header *string, size int64) (offset, length int64, err error) {
	if header == nil {
		return 0, size, nil
	}
	const name = "x-amz-copy-source-range"
	ends, ok := strings.CutPrefix(*header, "bytes=")
	from, to, _ := strings.Cut(ends, "-")
	first, firstErr := strconv.ParseUint(from, 10, 63)
	last, lastErr := strconv.ParseUint(to, 10, 63)
	if !ok || firstErr != nil || lastErr != nil || first > last {
		return 0, 0, badArgument(name, *header, "The %s value must be of the form bytes=first-last where "+
			"first and last are the zero-based offsets of the first and last bytes to copy", name)
	}
	if int64(first) >= size {
		return 0, 0, invalidRequest("The specified copy range is invalid for the source object size: %d", size)
	}
	if int64(last) >= size {
		return 0, 0, badArgument(name, *header, "Range specified is not valid for source object of size: %d", size)
	}
	return int64(first), int64(last - first + 1), nil
}

func (s *Service) uploadPartCopy(ctx context.Context, r *request,
	in *api.UploadPartCopyRequest) (*api.UploadPartCopyOutput, error) {
	u, key, err := s.uploadFor(ctx, r, *in.PartNumber)
	if err != nil {
		return nil, err
	}
	from, err := s.copySource(ctx, r, readConditions{
		in.CopySourceIfMatch, in.CopySourceIfNoneMatch, in.CopySourceIfModifiedSince, in.CopySourceIfUnmodifiedSince,
	})
	if err != nil {
		return nil, err
	}
	offset, length, err := sourceRange(in.CopySourceRange, from.object.Size)
	if err != nil {
		return nil, err
	}
	room, err := s.quota.Begin(ctx, r.bucket.Account, length)
	if err != nil {
		return nil, err
	}
	defer room.End()
	part, err := s.copyRange(ctx, room, from, key, offset, length, cmp.Or(u.Checksum.Algorithm, defaultChecksum))
	if err != nil {
		return nil, err
	}
	if err := s.commitPart(ctx, r.bucket, u, *in.PartNumber, &part); err != nil {
		return nil, err
	}
	result := &api.CopyPartResult{ETag: quoted(part.ETag), LastModified: &part.Modified}
	if u.Checksum.Algorithm != "" {
		setChecksum(result, part.Checksum)
	}
	out := &api.UploadPartCopyOutput{CopyPartResult: result, CopySourceVersionId: from.reportedVersion()}
	r.setEncryption(out, u.Encryption)
	return out, nil
}

func (s *Service) listParts(ctx context.Context, r *request, in *api.ListPartsRequest) (*api.ListPartsOutput, error) {
	limit, err := pageLimit("max-parts", in.MaxParts)
	if err != nil {
		return nil, err
	}
	after := resource.Value(in.PartNumberMarker)
	if after < 0 {
		return nil, badArgument("part-number-marker", r.params["PartNumberMarker"],
			"Argument part-number-marker must be an integer between 0 and 2147483647")
	}
	u, parts, err := s.index.Parts(ctx, r.bucket.ID, *in.Key, *in.UploadId, int(after), limit+1)
	if err != nil {
		return nil, err
	}
	if u.Checksum.Algorithm != "" || u.Encryption.Kind == index.SSEKMS { // only checksums need a customer's key
		if _, err := s.uploadKey(ctx, r, u); err != nil {
			return nil, err
		}
	}
	abort := rulesOf(r.bucket).abort(u)
	out := &api.ListPartsOutput{
		Bucket: &r.bucket.Name, Key: in.Key, UploadId: in.UploadId, Initiator: initiatorOf(u),
		Owner:             ownerOf(r.bucket.objectOwner(u.Attributes)),
		ChecksumAlgorithm: optional(u.Checksum.Algorithm), ChecksumType: checksumTypeOf(u.Checksum),
		StorageClass: storageClassOf(u.Attributes), AbortDate: optional(abort.at), AbortRuleId: optional(abort.rule),
		PartNumberMarker: &after, NextPartNumberMarker: new(int32), MaxParts: new(int32(limit)),
		IsTruncated: new(limit > 0 && len(parts) > limit),
	}
	for _, p := range parts[:min(limit, len(parts))] {
		l := api.Part{PartNumber: new(int32(p.Number)), ETag: quoted(p.ETag), Size: &p.Size, LastModified: &p.Modified}
		if u.Checksum.Algorithm != "" {
			setChecksum(&l, p.Checksum)
		}
		out.Parts, out.NextPartNumberMarker = append(out.Parts, l), l.PartNumber
	}
	return out, nil
}

func (s *Service) completeMultipartUpload(ctx context.Context, r *request,
	in *api.CompleteMultipartUploadRequest) (*api.CompleteMultipartUploadOutput, error) {
	condition, err := writeCondition(in.IfMatch, in.IfNoneMatch)
	if err != nil {
		return nil, err
	}
	if in.MultipartUpload == nil && r.upload == nil {
		return nil, index.ErrNoUpload
	}
	if in.MultipartUpload == nil {
		return nil, invalidRequest("You must specify at least one part")
	}
	if err := s.checkCompletionKey(ctx, r); err != nil {
		return nil, err
	}
	if r.bucket.ObjectLock != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, lookupTime)
		defer cancel()
		if err := s.checkMayLock(ctx, r.bucket); err != nil {
			return nil, err
		}
	}
	completion := index.Completion{
		Key: *in.Key, UploadID: *in.UploadId, Versioning: r.bucket.Versioning, Condition: condition,
		Assemble: func(u index.Upload, parts []index.Part) (index.Object, error) {
			u.Lock = r.bucket.withDefaultRetention(u.Lock, s.host.Clock.Now())
			return assemble(in, u, parts)
		},
	}
	var result index.Result
	c := r.causes(api.EventS3ObjectCreatedCompleteMultipartUpload)
	err = s.notifying(s.index, r.bucket, *in.Key, c, func(objects *index.Index) (err error) {
		result, err = objects.Complete(ctx, r.bucket.ID, completion)
		return err
	})
	if err != nil {
		return nil, err
	}
	s.freeOverwritten(ctx, r.bucket.ID, *in.Key, result)
	o := result.Object
	if again, err := assemble(in, index.Upload{Checksum: o.Checksum}, o.Parts); err != nil || again.ETag != o.ETag {
		return nil, index.ErrNoUpload // it was completed before, and this is not a retry of that request
	}
	out := &api.CompleteMultipartUploadOutput{
		Bucket: &r.bucket.Name, Key: in.Key, ETag: quoted(o.ETag), VersionId: newVersionOf(o),
		Location:   new((&url.URL{Path: "/" + r.bucket.Name + "/" + o.Key}).EscapedPath()),
		Expiration: expirationOf(r.bucket, o),
	}
	r.setEncryption(out, o.Encryption)
	if o.Encryption.Kind != index.SSECustomer || r.params.has("SSECustomerKey") {
		setChecksum(out, o.Checksum)
	}
	return out, nil
}

// checkCompletionKey requires the key of an upload. S3 demands a customer's key only if the upload has checksums.
func (s *Service) checkCompletionKey(ctx context.Context, r *request) error {
	u := r.upload
	if u == nil { // a retry, or no such upload
		return nil
	}
	if u.Encryption.Kind == index.SSECustomer && u.Checksum.Algorithm == "" && !r.params.has("SSECustomerKey") {
		return nil
	}
	_, err := s.uploadKey(ctx, r, *u)
	return err
}

func (s *Service) abortMultipartUpload(ctx context.Context, r *request,
	in *api.AbortMultipartUploadRequest) (*api.AbortMultipartUploadOutput, error) {
	if in.IfMatchInitiatedTime != nil {
		return nil, notImplemented("the headers of directory buckets")
	}
	freed, err := s.index.Abort(ctx, r.bucket.ID, *in.Key, *in.UploadId)
	s.free(ctx, freed...)
	return &api.AbortMultipartUploadOutput{}, err
}
