package s3

import (
	"cmp"
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"hash"
	"io"
	"net/http"
	"reflect"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/domains/s3/index"
	api "github.com/mulgadc/spinifex/foundation/aws/api/s3"
	"github.com/mulgadc/spinifex/foundation/aws/checksum"
	"github.com/mulgadc/spinifex/foundation/state/btree"
	"github.com/mulgadc/spinifex/providers/objectstore"
)

const (
	// blobPrefix begins the keys of all blobs of S3.
	blobPrefix = "s3/"
	// largestPut bounds one request's body: an object that is not uploaded in parts, or a part.
	largestPut = 5 << 30
	// defaultChecksum is what S3 computes for an object whose writer asks for none.
	defaultChecksum = "CRC64NVME"
	// parallelHash is the size of a read from which hashing it in another goroutine pays.
	parallelHash = 16 << 10
)

// expected is what a client says about the bytes that it sends.
type expected struct {
	md5 *string // Content-MD5
	// algorithm is that of the additional checksum to compute, "" for none. value is "" where the client sends it in a
	// trailer, which the gateway verifies, or not at all.
	algorithm, value string
}

// expectedOf reads the members ContentMD5, ChecksumAlgorithm and Checksum<algorithm>.
func expectedOf(p params) (expected, error) {
	e := expected{algorithm: p["ChecksumAlgorithm"]}
	if p.has("ContentMD5") {
		e.md5 = new(p["ContentMD5"])
	}
	for _, algorithm := range checksum.Algorithms() {
		value, ok := p["Checksum"+algorithm]
		if !ok {
			continue
		}
		if e.algorithm != "" && e.algorithm != algorithm {
			return e, invalidRequest("Expecting a single x-amz-checksum- header. Multiple checksum Types are not allowed.")
		}
		h, err := checksum.New(algorithm)
		if err != nil {
			return e, err
		}
		if raw, err := base64.StdEncoding.DecodeString(value); err != nil || len(raw) != h.Size() {
			return e, invalidRequest("Value for %s%s header is invalid.", checksum.HeaderPrefix, strings.ToLower(algorithm))
		}
		e.algorithm, e.value = algorithm, value
	}
	return e, nil
}

// setChecksum sets the members Checksum<algorithm> and, where it has one, ChecksumType of a pointer to an API type.
func setChecksum(out any, c index.Checksum) {
	if c.Value == "" {
		return
	}
	v, kind := reflect.ValueOf(out).Elem(), api.ChecksumTypeFullObject
	if c.Composite {
		kind = api.ChecksumTypeComposite
	}
	for name, value := range map[string]string{"Checksum" + c.Algorithm: c.Value, "ChecksumType": kind} {
		if field := v.FieldByName(name); field.IsValid() {
			field.Set(reflect.ValueOf(&value))
		}
	}
}

func tooLarge() error {
	return withElement(fail(http.StatusBadRequest, "EntityTooLarge", "Your proposed upload exceeds the maximum allowed "+
		"size of 5 GiB for one request; use a multipart upload."), "MaxSizeAllowed", strconv.FormatInt(largestPut, 10))
}

// receive stores a body as a new blob, which exists only if the body is as expected. size is objectstore.UnknownSize
// for a POST form.
func (s *Service) receive(ctx context.Context, key objectKey, body io.Reader, size int64,
	want expected) (index.Part, error) {
	if size > largestPut {
		return index.Part{}, tooLarge()
	}
	v := &verifier{body: body, want: want, etag: md5.New()} //nolint:gosec // ETags are MD5
	part := index.Part{Blob: objectstore.NewKey(blobPrefix)}
	blobs, err := s.blobs(key)
	if err != nil {
		return index.Part{}, err
	}
	if want.algorithm != "" {
		if v.sum, err = checksum.New(want.algorithm); err != nil {
			return index.Part{}, err
		}
	}
	if part.Size, err = blobs.Put(ctx, part.Blob, v, size); err != nil {
		return index.Part{}, err
	}
	part.ETag = key.etag(v.etag.Sum(nil))
	if v.sum != nil {
		part.Checksum = index.Checksum{Algorithm: want.algorithm, Value: checksum.Value(v.sum)}
	}
	return part, nil
}

// verifier hashes a body, and ends it with an error in place of io.EOF when a checksum is wrong.
type verifier struct {
	body      io.Reader
	want      expected
	etag, sum hash.Hash
	size      int64
	// MD5 is the slowest step of an upload, so it runs beside the next read and write, on a copy.
	hashing sync.WaitGroup
	copied  []byte
}

func (v *verifier) Read(p []byte) (int, error) {
	n, err := v.body.Read(p)
	if v.size += int64(n); v.size > largestPut {
		return 0, tooLarge()
	}
	v.hashing.Wait()
	if n >= parallelHash && err == nil {
		v.copied = append(v.copied[:0], p[:n]...)
		v.hashing.Go(func() { v.etag.Write(v.copied) })
	} else {
		v.etag.Write(p[:n])
	}
	if v.sum != nil {
		v.sum.Write(p[:n])
	}
	if errors.Is(err, io.EOF) && v.want.md5 != nil {
		err = cmp.Or(checksum.VerifyMD5(v.etag.Sum(nil), *v.want.md5), err)
	}
	if errors.Is(err, io.EOF) && v.want.value != "" {
		err = cmp.Or(checksum.Verify(v.want.algorithm, v.sum, v.want.value), err)
	}
	return n, err
}

// commit makes a blob the latest version of a key.
func (s *Service) commit(ctx context.Context, b *bucket, key string, part index.Part, a index.Attributes,
	condition index.Condition, c cause) (index.Object, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lookupTime)
	defer cancel()
	if time.Since(b.read) > time.Second {
		// Versioning, a default retention or notifications may have been enabled while the body arrived.
		now, err := s.bucket(ctx, b.Name)
		if err != nil {
			s.free(ctx, part.Blob)
			return index.Object{}, err
		}
		if now.ID == b.ID {
			b.Versioning = now.Versioning
			b.ObjectLock = now.ObjectLock
			b.Notifications = now.Notifications
		}
	}
	a.Lock = b.withDefaultRetention(a.Lock, s.host.Clock.Now())
	if a.Lock != (index.Lock{}) {
		if err := s.checkMayLock(ctx, b); err != nil {
			s.free(ctx, part.Blob)
			return index.Object{}, err
		}
	}
	o := index.Object{
		Key: key, Size: part.Size, ETag: part.ETag, Checksum: part.Checksum, Attributes: a,
		Parts: []index.Part{{Blob: part.Blob, Size: part.Size}},
	}
	var result index.Result
	err := s.notifying(s.index, b, key, c, func(objects *index.Index) (err error) {
		result, err = objects.Put(ctx, b.ID, b.Versioning, o, condition)
		return err
	})
	if err == nil {
		s.freeOverwritten(ctx, b.ID, key, result)
	} else if !btree.MayHaveCommitted(err) {
		s.free(ctx, part.Blob)
	}
	return result.Object, err
}
