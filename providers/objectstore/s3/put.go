package s3

import (
	"context"
	"crypto/md5"
	"encoding/hex"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/providers/objectstore"
)

// partSize is that of the part with a zero-based index. It doubles every 1,500 parts, so that S3's 10,000 parts hold
// 1.2 TiB while blobs of up to 11 GiB need a buffer of only 8 MiB.
func partSize(index int) int64 { return 8 << 20 << (index / 1500) }

// firstPart has room for one of the 8 MiB parts that AWS's clients send, with its framing, so it takes one request.
const firstPart = 8<<20 + 4<<10

// PutMemory returns how much memory a Put of that size holds, up to 11 GiB.
func PutMemory(size int64) int64 { return objectstore.PieceMemory(size, firstPart) }

// Put implements objectstore.Store.
func (b *Bucket) Put(ctx context.Context, key string, body io.Reader, size int64) (int64, error) {
	checked := objectstore.NewBody(ctx, body, size)
	first, last, err := checked.Next(firstPart)
	switch {
	case err != nil:
	case last:
		_, err = b.call(ctx, request{method: http.MethodPut, key: key, body: first}, nil)
	default:
		err = b.putParts(ctx, key, first, checked)
	}
	return checked.Len(), err
}

type completedPart struct {
	PartNumber int
	ETag       string
}

func (b *Bucket) putParts(ctx context.Context, key string, part []byte, rest *objectstore.Body) (err error) {
	var upload struct {
		ID string `xml:"UploadId"`
	}
	_, err = b.call(ctx, request{method: http.MethodPost, key: key, query: url.Values{"uploads": {""}}}, &upload)
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
			defer cancel()
			_ = b.abort(ctx, key, upload.ID) // else Leftovers finds it
		}
	}()
	var parts []completedPart
	for len(part) > 0 {
		number := len(parts) + 1
		query := url.Values{"uploadId": {upload.ID}, "partNumber": {strconv.Itoa(number)}}
		header, err := b.call(ctx, request{method: http.MethodPut, key: key, query: query, body: part}, nil)
		if err != nil {
			return err
		}
		parts = append(parts, completedPart{number, header.Get("ETag")})
		if part, _, err = rest.Next(max(partSize(number), firstPart)); err != nil {
			return err
		}
	}
	return b.complete(ctx, key, upload.ID, parts)
}

func (b *Bucket) complete(ctx context.Context, key, id string, parts []completedPart) error {
	body, err := xml.Marshal(struct {
		XMLName xml.Name `xml:"CompleteMultipartUpload"`
		Part    []completedPart
	}{Part: parts})
	if err != nil {
		return err
	}
	var result struct { // this call can fail with status 200
		XMLName xml.Name `xml:"CompleteMultipartUploadResult"`
	}
	_, err = b.call(ctx, request{method: http.MethodPost, key: key, query: url.Values{"uploadId": {id}}, body: body},
		&result)
	// If only the response was lost, the repeated request finds the upload gone.
	refusal, refused := errors.AsType[*responseError](err)
	if refused && refusal.Code == "NoSuchUpload" && b.consistsOf(ctx, key, parts) {
		return nil
	}
	return err
}

// consistsOf reports whether an object has the ETag that S3 computes from the parts.
func (b *Bucket) consistsOf(ctx context.Context, key string, parts []completedPart) bool {
	sums := md5.New()
	for _, part := range parts {
		sum, err := hex.DecodeString(strings.Trim(part.ETag, `"`))
		if err != nil {
			return false
		}
		sums.Write(sum)
	}
	header, err := b.call(ctx, request{method: http.MethodHead, key: key}, nil)
	return err == nil && strings.Trim(header.Get("ETag"), `"`) == fmt.Sprintf("%x-%d", sums.Sum(nil), len(parts))
}

func (b *Bucket) abort(ctx context.Context, key, id string) error {
	_, err := b.call(ctx, request{method: http.MethodDelete, key: key, query: url.Values{"uploadId": {id}}}, nil)
	return err
}

// Leftovers returns up to one page of the multipart uploads that began before a time and never ended.
func (b *Bucket) Leftovers(ctx context.Context, before time.Time) ([]objectstore.Leftover, error) {
	var page struct {
		Upload []struct {
			Key       string
			ID        string `xml:"UploadId"`
			Initiated time.Time
		}
	}
	query := url.Values{"uploads": {""}, "prefix": {b.prefix}}
	if _, err := b.call(ctx, request{method: http.MethodGet, query: query}, &page); err != nil {
		return nil, err
	}
	var found []objectstore.Leftover
	for _, u := range page.Upload {
		key, ours := strings.CutPrefix(u.Key, b.prefix)
		if ours && key != "" && !u.Initiated.IsZero() && u.Initiated.Before(before) {
			remove := func(ctx context.Context) error { return b.abort(ctx, key, u.ID) }
			found = append(found, objectstore.Leftover{Key: key, Remove: remove})
		}
	}
	return found, nil
}
