package awsingress

import (
	"io"
	"net/http"
	"time"
)

// linger discards the body of a request that was rejected in place of "100 Continue". A client need not wait for that
// status, and closing a connection with unread data resets it, which loses the response. A client that did wait reads
// the response and closes the connection.
func (x *exchange) linger() {
	if x.w.status < http.StatusBadRequest || x.r.ProtoMajor != 1 || !expectsContinue(x.r) || x.bytesIn() > 0 {
		return
	}
	if x.r.ContentLength == 0 || x.bodyDiscarded {
		return
	}
	if x.w.Header().Get("Content-Length") == "" {
		return // the response ends only when the handler returns
	}
	control := http.NewResponseController(x.w)
	if control.Flush() != nil {
		return
	}
	// net/http has closed the request's body, because it assumes that the client waited. A shutdown does not wait
	// for a hijacked connection, so the client may then have to retry.
	conn, buffered, err := control.Hijack()
	if err != nil {
		return
	}
	defer conn.Close()
	limit := int64(discardLimit)
	if x.r.ContentLength > 0 {
		limit = min(limit, x.r.ContentLength)
	}
	// Whether the rest arrives makes no difference to the response.
	_ = conn.SetReadDeadline(time.Now().Add(discardTime))
	_, _ = io.CopyN(io.Discard, buffered, limit)
}
