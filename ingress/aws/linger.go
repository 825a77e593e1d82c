package awsingress

import "net/http"

// linger discards the body of a request that was rejected in place of "100 Continue". A client need not wait for that
// status, and closing a connection with unread data resets it, which loses the response. A client that did wait reads
// the response and closes the connection.
func (x *exchange) linger() {
	if x.w.status < http.StatusBadRequest || x.r.ProtoMajor != 1 || !expectsContinue(x.r) || x.bytesIn() > 0 {
		return
	}
	if x.w.Header().Get("Content-Length") == "" {
		return // the response ends only when the handler returns
	}
	if http.NewResponseController(x.w).Flush() == nil {
		x.discardBody(discardLimit)
	}
}
