package s3

import (
	"bytes"
	"context"
	"crypto/md5"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/mulgadc/spinifex/foundation/aws/sigv4"
	"github.com/mulgadc/spinifex/providers/objectstore"
)

const (
	maxAnswer = 8 << 20
	// stallTimeout is how long a connection may move no byte.
	stallTimeout = time.Minute
)

// Options say where a bucket is.
type Options struct {
	// URL is http(s)://HOST[:PORT]/BUCKET[/PREFIX].
	URL             string `json:"url"`
	Region          string `json:"region"`
	AccessKeyID     string `json:"access_key_id"`
	SecretAccessKey string `json:"secret_access_key"`
	SessionToken    string `json:"session_token,omitempty"`
	// CA has the certificates (PEM) to trust in place of the system's.
	CA []byte `json:"ca,omitempty"`
}

// Bucket is an objectstore.Store below a prefix of a bucket. It takes any key that S3 takes.
type Bucket struct {
	opts      Options
	url       url.URL // of the bucket
	prefix    string
	transport *http.Transport

	// retryLimit and notify are the arguments of RetryFor.
	retryLimit time.Duration
	notify     func(error)
	notices    rate.Sometimes
	responded  atomic.Bool
}

// New checks the options. It does no I/O.
func New(opts Options) (*Bucket, error) {
	u, err := url.Parse(opts.URL)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil ||
		strings.Trim(u.Path, "/") == "" {
		return nil, errors.New("expected the URL of a bucket, http(s)://HOST[:PORT]/BUCKET[/PREFIX]")
	}
	b := &Bucket{opts: opts, transport: &http.Transport{
		DialContext: dial, Proxy: http.ProxyFromEnvironment, DisableCompression: true,
		MaxIdleConnsPerHost: 64, IdleConnTimeout: 15 * time.Second,
	}}
	b.notices.Interval = time.Minute
	name, prefix, _ := strings.Cut(strings.Trim(u.Path, "/")+"/", "/")
	b.url, b.prefix = url.URL{Scheme: u.Scheme, Host: u.Host, Path: "/" + name}, prefix
	if len(opts.CA) > 0 {
		roots := x509.NewCertPool()
		if !roots.AppendCertsFromPEM(bytes.TrimPrefix(opts.CA, []byte("\ufeff"))) {
			return nil, errors.New("the CA bundle has no certificate in PEM format")
		}
		b.transport.TLSClientConfig = &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}
	}
	return b, nil
}

// Close closes idle connections.
func (b *Bucket) Close() { b.transport.CloseIdleConnections() }

func dial(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := (&net.Dialer{Timeout: 5 * time.Second}).DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	return stallConn{conn}, nil
}

// stallConn fails when the server hangs, however long a healthy transfer takes.
type stallConn struct{ net.Conn }

func (c stallConn) Read(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(stallTimeout)) // Read reports a closed connection
	return c.Conn.Read(p)
}

func (c stallConn) Write(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(stallTimeout)) // Write reports a closed connection
	return c.Conn.Write(p)
}

type request struct {
	method, key string // no key: the bucket
	query       url.Values
	byteRange   string
	body        []byte
}

// describe adds the request to an error.
func (b *Bucket) describe(r request, err error) error {
	return fmt.Errorf("%s %s/%s%s: %w", r.method, &b.url, b.prefix, r.key, err)
}

// send repeats a request while the endpoint is unavailable.
func (b *Bucket) send(ctx context.Context, r request) (resp *http.Response, err error) {
	err = b.retry(ctx, r, func() error {
		resp, err = b.sendOnce(ctx, r)
		return err
	})
	return resp, err
}

func (b *Bucket) sendOnce(ctx context.Context, r request) (*http.Response, error) {
	target := b.url
	if r.key != "" {
		target.Path += "/" + b.prefix + r.key
	}
	target.RawQuery = r.query.Encode()
	req, err := http.NewRequestWithContext(ctx, r.method, target.String(), bytes.NewReader(r.body))
	if err != nil {
		return nil, err
	}
	if r.byteRange != "" {
		req.Header.Set("Range", r.byteRange)
	}
	if r.method == http.MethodPut {
		sum := md5.Sum(r.body)
		req.Header.Set("Content-MD5", base64.StdEncoding.EncodeToString(sum[:]))
	}
	sigv4.SignS3(req, r.body, b.opts.Region, time.Now(), sigv4.Credentials{
		AccessKeyID: b.opts.AccessKeyID, Secret: b.opts.SecretAccessKey, SessionToken: b.opts.SessionToken,
	})
	resp, err := b.transport.RoundTrip(req)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", objectstore.ErrUnavailable, err)
	}
	b.responded.Store(true)
	if resp.StatusCode/100 == 2 {
		return resp, nil
	}
	defer resp.Body.Close()
	refusal := &responseError{status: resp.StatusCode}
	if region := resp.Header.Get("X-Amz-Bucket-Region"); region != b.opts.Region {
		refusal.region = region
	}
	_ = xml.NewDecoder(io.LimitReader(resp.Body, 16<<10)).Decode(refusal) // the status is all that some answers have
	return nil, refusal
}

// call sends a request and decodes its XML response into out, unless that is nil.
func (b *Bucket) call(ctx context.Context, r request, out any) (header http.Header, _ error) {
	err := b.retry(ctx, r, func() error {
		resp, err := b.sendOnce(ctx, r)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		header = resp.Header
		text, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
		if err == nil && out != nil {
			reflect.ValueOf(out).Elem().SetZero() // a failed attempt may have decoded a part
			err = xml.Unmarshal(text, out)
		}
		if err != nil {
			return fmt.Errorf("%w: the response was %.200q: %w", objectstore.ErrUnavailable, text, err)
		}
		return nil
	})
	return header, err
}

type responseError struct {
	status        int
	Code, Message string
	// region is the bucket's, if the response names another one than the request.
	region string
}

func (e *responseError) Error() string {
	text := strings.TrimSpace(fmt.Sprintf("HTTP %d %s %s", e.status, e.Code, e.Message))
	if e.region != "" {
		text += fmt.Sprintf(" (the bucket is in region %q: use that region and its endpoint)", e.region)
	}
	return text
}

func (e *responseError) Unwrap() error {
	switch {
	case e.Code == "NoSuchKey":
		return objectstore.ErrNotFound
	case e.status == http.StatusRequestedRangeNotSatisfiable:
		return objectstore.ErrRange
	case e.status == http.StatusInsufficientStorage,
		slices.Contains([]string{"QuotaExceeded", "InsufficientCapacity", "XMinioStorageFull"}, e.Code):
		return objectstore.ErrFull
	case e.status == http.StatusNotImplemented:
		return nil
	case e.status >= 500, e.status == http.StatusTooManyRequests, e.status == http.StatusRequestTimeout,
		e.Code == "RequestTimeout", e.Code == "BadDigest": // the body was damaged on its way
		return objectstore.ErrUnavailable
	}
	return nil
}
