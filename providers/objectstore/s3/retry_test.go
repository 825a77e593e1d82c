package s3

import (
	"bytes"
	"crypto/md5"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/providers/objectstore"
)

const content = "0123456789abcdefghijklmnopqrstuvwxyz"

// endpoint responds in place of the network. It gets the number of the request, from 1.
type endpoint struct {
	requests int
	respond  func(n int, r *http.Request) (*http.Response, error)
}

func (e *endpoint) RoundTrip(r *http.Request) (*http.Response, error) {
	e.requests++
	return e.respond(e.requests, r)
}

func newBucket(t *testing.T, e *endpoint) *Bucket {
	b, err := New(Options{URL: "http://endpoint.invalid/bucket", Region: "us-east-1"})
	require.NoError(t, err)
	b.transport.RegisterProtocol("http", e)
	b.RetryFor(5*time.Minute, nil)
	return b
}

func serve(r *http.Request) *http.Response {
	w := httptest.NewRecorder()
	http.ServeContent(w, r, "", time.Now(), strings.NewReader(content))
	return w.Result()
}

func reply(status int, body string) *http.Response {
	return &http.Response{StatusCode: status, Header: http.Header{}, Body: io.NopCloser(strings.NewReader(body))}
}

func breakAfter(resp *http.Response, n int64) *http.Response {
	if resp.ContentLength < 0 || resp.ContentLength > n {
		resp.Body = io.NopCloser(io.MultiReader(io.LimitReader(resp.Body, n), iotest.ErrReader(io.ErrUnexpectedEOF)))
	}
	return resp
}

func get(t *testing.T, b *Bucket, offset, length int64) (string, error) {
	body, err := b.Get(t.Context(), "key", offset, length)
	if err != nil {
		return "", err
	}
	defer body.Close()
	data, err := io.ReadAll(body)
	return string(data), err
}

func TestGet_UnusualResponses(t *testing.T) {
	for name, respond := range map[string]func(int, *http.Request) *http.Response{
		"chunked": func(_ int, r *http.Request) *http.Response {
			resp := serve(r)
			resp.ContentLength = -1
			return resp
		},
		"range ignored": func(_ int, r *http.Request) *http.Response {
			r.Header.Del("Range")
			return serve(r)
		},
		"every connection breaks": func(_ int, r *http.Request) *http.Response { return breakAfter(serve(r), 3) },
		"chunked, and breaks after the last byte": func(n int, r *http.Request) *http.Response {
			resp := serve(r)
			if resp.ContentLength = -1; n == 1 {
				return breakAfter(resp, 100)
			}
			return resp
		},
		"another range at first": func(n int, r *http.Request) *http.Response {
			if n == 1 {
				r.Header.Set("Range", "bytes=20-29")
			}
			return serve(r)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				e := &endpoint{respond: func(n int, r *http.Request) (*http.Response, error) {
					return respond(n, r), nil
				}}
				got, err := get(t, newBucket(t, e), 5, 10)
				require.NoError(t, err)
				assert.Equal(t, content[5:15], got)

				e.requests = 0
				got, err = get(t, newBucket(t, e), 0, objectstore.ToEnd)
				require.NoError(t, err)
				assert.Equal(t, content, got)

				_, err = get(t, newBucket(t, e), 30, 10)
				require.ErrorIs(t, err, objectstore.ErrRange)
			})
		})
	}
}

func TestRetry_OutageLengths(t *testing.T) {
	for outage, wantErr := range map[time.Duration]error{4 * time.Minute: nil, time.Hour: objectstore.ErrUnavailable} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			e := &endpoint{respond: func(_ int, r *http.Request) (*http.Response, error) {
				if time.Since(began) < outage {
					return reply(http.StatusServiceUnavailable, "<Error><Code>SlowDown</Code></Error>"), nil
				}
				return serve(r), nil
			}}
			b, notices := newBucket(t, e), 0
			b.RetryFor(5*time.Minute, func(error) { notices++ })
			_, err := get(t, b, 0, 1)
			require.ErrorIs(t, err, wantErr)
			assert.Less(t, time.Since(began), 6*time.Minute)
			assert.Less(t, e.requests, 40)
			assert.InDelta(t, 4, notices, 1)
		})
	}
}

func TestRetry_WrongSettingsFailQuickly(t *testing.T) {
	for message, respond := range map[string]func(int, *http.Request) (*http.Response, error){
		"connection refused": func(int, *http.Request) (*http.Response, error) {
			return nil, errors.New("connection refused")
		},
		`the bucket is in region "eu-west-1"`: func(int, *http.Request) (*http.Response, error) {
			resp := reply(http.StatusMovedPermanently, "")
			resp.Header.Set("X-Amz-Bucket-Region", "eu-west-1")
			return resp, nil
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			_, err := get(t, newBucket(t, &endpoint{respond: respond}), 0, 1)
			require.ErrorContains(t, err, message)
			assert.Less(t, time.Since(began), 2*time.Second)
		})
	}
}

func TestList_PageIsCutOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const page = "<ListBucketResult><Contents><Key>a</Key></Contents></ListBucketResult>"
		b := newBucket(t, &endpoint{respond: func(n int, _ *http.Request) (*http.Response, error) {
			if n == 1 {
				return reply(http.StatusOK, page[:len(page)-5]), nil
			}
			return reply(http.StatusOK, page), nil
		}})
		usage, err := b.Usage(t.Context())
		require.NoError(t, err)
		assert.EqualValues(t, 1, usage.Blobs)
	})
}

func TestPut_ResponseToCompletionIsLost(t *testing.T) {
	part := md5.Sum([]byte("part"))
	stored := fmt.Sprintf(`"%x-2"`, md5.Sum(append(part[:], part[:]...)))
	for etag, succeeds := range map[string]bool{stored: true, `"an-earlier-object-2"`: false} {
		synctest.Test(t, func(t *testing.T) {
			completed := false
			b := newBucket(t, &endpoint{respond: func(_ int, r *http.Request) (*http.Response, error) {
				resp := reply(http.StatusOK, "<Result><UploadId>1</UploadId></Result>")
				switch {
				case r.Method == http.MethodPut:
					resp.Header.Set("ETag", fmt.Sprintf(`"%x"`, part))
				case r.Method == http.MethodHead:
					resp.Header.Set("ETag", etag)
				case !r.URL.Query().Has("uploadId"):
				case completed:
					resp = reply(http.StatusNotFound, "<Error><Code>NoSuchUpload</Code></Error>")
				default:
					completed = true
					return nil, io.ErrUnexpectedEOF
				}
				return resp, nil
			}})
			_, err := b.Put(t.Context(), "key", bytes.NewReader(make([]byte, firstPart+1)), firstPart+1)
			assert.Equal(t, succeeds, err == nil, err)
		})
	}
}
