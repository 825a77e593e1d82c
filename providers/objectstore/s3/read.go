package s3

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/providers/objectstore"
)

// Get implements objectstore.Store.
func (b *Bucket) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	if whole := offset == 0 && length == objectstore.ToEnd; !whole && (length <= 0 || offset < 0) {
		info, err := b.Stat(ctx, key) // HTTP has no empty range
		if err == nil {
			length, err = objectstore.Span(info.Size, offset, length)
		}
		if err != nil {
			return nil, err
		}
	}
	if length == 0 {
		return http.NoBody, nil
	}
	return b.download(ctx, key, offset, length)
}

// Stat implements objectstore.Store.
func (b *Bucket) Stat(ctx context.Context, key string) (objectstore.Info, error) {
	resp, err := b.send(ctx, request{method: http.MethodHead, key: key})
	if refusal, ok := errors.AsType[*responseError](err); ok && refusal.status < 500 {
		// Only a body tells a missing key from a missing bucket.
		resp, err = b.send(ctx, request{method: http.MethodGet, key: key})
	}
	if err != nil {
		return objectstore.Info{}, err
	}
	defer resp.Body.Close()
	written, err := http.ParseTime(resp.Header.Get("Last-Modified"))
	return objectstore.Info{Key: key, Size: resp.ContentLength, Written: written}, err
}

// Locate implements objectstore.Engine. The endpoint's own copies are not visible.
func (b *Bucket) Locate(ctx context.Context, name string, skip []string) (objectstore.Replica, error) {
	return objectstore.LocateOnly(ctx, b, b.url.Host, name, skip)
}

// Delete implements objectstore.Store.
func (b *Bucket) Delete(ctx context.Context, key string) error {
	if key == "" { // it would delete the bucket
		return objectstore.ErrKey
	}
	_, err := b.call(ctx, request{method: http.MethodDelete, key: key}, nil)
	if errors.Is(err, objectstore.ErrNotFound) {
		return nil
	}
	return err
}

// List implements objectstore.Store.
func (b *Bucket) List(ctx context.Context, prefix string, visit func(objectstore.Info) error) error {
	query := url.Values{"list-type": {"2"}, "prefix": {b.prefix + prefix}}
	for {
		var page struct {
			XMLName               xml.Name `xml:"ListBucketResult"`
			IsTruncated           bool
			NextContinuationToken string
			Contents              []struct {
				Key          string
				Size         int64
				LastModified time.Time
			}
		}
		if _, err := b.call(ctx, request{method: http.MethodGet, query: query}, &page); err != nil {
			return err
		}
		for _, object := range page.Contents {
			if !strings.HasPrefix(object.Key, b.prefix+prefix) || strings.HasSuffix(object.Key, "/") {
				continue
			}
			info := objectstore.Info{Key: object.Key[len(b.prefix):], Size: object.Size, Written: object.LastModified}
			if err := visit(info); err != nil {
				return err
			}
		}
		if !page.IsTruncated {
			return nil
		}
		if page.NextContinuationToken == "" || page.NextContinuationToken == query.Get("continuation-token") {
			return fmt.Errorf("list %s: the response is truncated and has no new continuation token", &b.url)
		}
		query.Set("continuation-token", page.NextContinuationToken)
	}
}

// Usage counts the blobs.
func (b *Bucket) Usage(ctx context.Context) (usage objectstore.Usage, err error) {
	err = b.List(ctx, "", func(info objectstore.Info) error {
		usage.Add(info)
		return nil
	})
	return usage, err
}
