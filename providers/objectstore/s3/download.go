package s3

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"

	"github.com/mulgadc/spinifex/providers/objectstore"
)

// download reads a range of an object. If a connection breaks, it requests the rest.
type download struct {
	bucket *Bucket
	key    string
	// offset is the position of the next byte, and left how many remain, or objectstore.ToEnd if that is unknown.
	offset, left int64
	body         io.ReadCloser
	backoff      backoff
	err          error
	// resume replaces a broken connection.
	resume func(cause error) error
}

func (b *Bucket) download(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	d := &download{bucket: b, key: key, offset: offset, left: length}
	d.resume = func(cause error) error {
		if err := b.pause(ctx, &d.backoff, cause); err != nil {
			return err
		}
		return d.open(ctx)
	}
	if err := d.open(ctx); err != nil {
		return nil, err
	}
	return d, nil
}

func (d *download) request() request {
	r := request{method: http.MethodGet, key: d.key}
	switch {
	case d.left > 0:
		r.byteRange = fmt.Sprintf("bytes=%d-%d", d.offset, d.offset+d.left-1)
	case d.offset > 0:
		// The last byte is read again, because a range at the very end of an object is an error.
		r.byteRange = fmt.Sprintf("bytes=%d-", d.offset-1)
	}
	return r
}

// open requests the remaining bytes.
func (d *download) open(ctx context.Context) error {
	r := d.request()
	return d.bucket.retry(ctx, r, func() error {
		resp, err := d.bucket.sendOnce(ctx, r)
		if err != nil {
			return err
		}
		if err := d.seek(resp); err != nil {
			return errors.Join(err, resp.Body.Close())
		}
		d.body = resp.Body
		return nil
	})
}

// seek checks which bytes a response has, and skips those before the offset. A proxy may ignore the range, or omit
// Content-Length.
func (d *download) seek(resp *http.Response) error {
	start, size, err := d.locate(resp)
	if err != nil {
		return err
	}
	if size >= 0 {
		if d.left, err = objectstore.Span(size, d.offset, d.left); err != nil {
			d.left = 0
			return err
		}
	}
	if _, err := io.CopyN(io.Discard, resp.Body, d.offset-start); err != nil {
		return fmt.Errorf("%w: %w", objectstore.ErrUnavailable, err)
	}
	return nil
}

// locate returns the position at which a response begins, and the size of the object or -1.
func (d *download) locate(resp *http.Response) (start, size int64, _ error) {
	header := resp.Header.Get("Content-Range")
	partial := resp.StatusCode == http.StatusPartialContent
	switch {
	case resp.StatusCode == http.StatusOK && header == "":
		return 0, resp.ContentLength, nil
	case partial && header == "" && d.left > 0 && resp.ContentLength == d.left:
		return d.offset, -1, nil
	}
	var end int64
	var total string
	_, err := fmt.Sscanf(header, "bytes %d-%d/%s", &start, &end, &total)
	if size = -1; err == nil && total != "*" {
		size, err = strconv.ParseInt(total, 10, 64)
	}
	if err != nil || start < 0 || start > d.offset {
		return 0, 0, fmt.Errorf("%w: HTTP %d with Content-Range %q does not match the requested range %q",
			objectstore.ErrUnavailable, resp.StatusCode, header, d.request().byteRange)
	}
	return start, size, nil
}

func (d *download) Read(p []byte) (n int, _ error) {
	for n == 0 && d.err == nil && len(p) > 0 {
		n, d.err = d.read(p)
	}
	return n, d.err
}

// read returns no error if it has replaced a broken connection.
func (d *download) read(p []byte) (int, error) {
	if d.left == 0 {
		return 0, io.EOF
	}
	if d.left > 0 {
		p = p[:min(int64(len(p)), d.left)]
	}
	n, err := d.body.Read(p)
	d.offset += int64(n)
	if d.left > 0 {
		d.left -= int64(n)
	}
	if n > 0 {
		d.backoff = backoff{}
	}
	switch {
	case err == nil:
		return n, nil
	case d.left == 0, err == io.EOF && d.left == objectstore.ToEnd:
		return n, io.EOF
	case err == io.EOF:
		err = io.ErrUnexpectedEOF
	}
	_ = d.body.Close() // it has already failed
	return n, d.resume(d.bucket.describe(d.request(), fmt.Errorf("%w: %w", objectstore.ErrUnavailable, err)))
}

func (d *download) Close() error {
	d.err = http.ErrBodyReadAfterClose
	return d.body.Close()
}
