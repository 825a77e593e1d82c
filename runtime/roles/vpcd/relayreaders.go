package vpcd

import (
	"bytes"
	"io"
	"sync/atomic"

	"github.com/mulgadc/spinifex/foundation/seats"
)

// activityReader marks a connection as active whenever bytes arrive, so that a full listener evicts idle ones first.
type activityReader struct {
	io.Reader
	seat *seats.Seat
}

func (r activityReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	if n > 0 {
		r.seat.Heard()
	}
	return n, err
}

// detectedBytes covers a TLS ClientHello, or an HTTP request up to its Host header.
const detectedBytes = 8 << 10

// nameDetector searches a client's first bytes for a host name, which TLS and HTTP both send in plain text. A client
// can hide the name, so the result must not grant access.
type nameDetector struct {
	io.Reader
	name string

	head   []byte
	absent atomic.Bool
}

func (d *nameDetector) Read(p []byte) (int, error) {
	n, err := d.Reader.Read(p)
	if wanted := min(n, detectedBytes-len(d.head)); wanted > 0 {
		d.head = append(d.head, bytes.ToLower(p[:wanted])...)
		d.absent.Store(!bytes.Contains(d.head, []byte(d.name)))
	}
	return n, err
}

// mayUseName reports whether the client has sent the name, or nothing yet. It is safe to call during Read.
func (d *nameDetector) mayUseName() bool { return !d.absent.Load() }
