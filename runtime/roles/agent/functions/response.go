package functions

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"

	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
)

// AWS's limits.
const (
	maxResponseBytes = 6<<20 + 100
	maxStreamBytes   = 200 << 20
)

// readResponse returns an invocation's result, and the HTTP status for the runtime. The result is nil if the response
// broke off.
func readResponse(r *response, in *lambdaapi.Invocation) (*lambdaapi.Result, int) {
	request := r.request
	streamed := in.Stream != nil && !r.failed
	limit := int64(maxResponseBytes)
	if streamed && request.Header.Get("Lambda-Runtime-Function-Response-Mode") == "streaming" {
		limit = maxStreamBytes
	}
	if request.ContentLength > limit {
		return tooLarge(limit)
	}
	var payload bytes.Buffer
	var target io.Writer = &payload
	if streamed {
		target = &detachableWriter{target: in.Stream(request.Header.Get("Content-Type"))}
	} else {
		payload.Grow(int(max(request.ContentLength, 0)) + bytes.MinRead)
	}
	if _, err := io.Copy(target, io.LimitReader(request.Body, limit)); err != nil {
		return nil, http.StatusBadRequest
	}
	// This also reads the trailers.
	if _, err := io.ReadFull(request.Body, make([]byte, 1)); err == nil {
		return tooLarge(limit)
	} else if err != io.EOF {
		return nil, http.StatusBadRequest
	}

	result := &lambdaapi.Result{Payload: payload.Bytes()}
	if r.failed {
		result.FunctionError = unhandled
	}
	if errorType := request.Trailer.Get(errorTypeHeader); errorType != "" {
		body, err := base64.StdEncoding.DecodeString(request.Trailer.Get("Lambda-Runtime-Function-Error-Body"))
		if err != nil || len(body) == 0 {
			body = errorBody(errorType, "The function failed during its response")
		}
		result = &lambdaapi.Result{Payload: body, FunctionError: unhandled}
	}
	return result, http.StatusAccepted
}

func tooLarge(limit int64) (*lambdaapi.Result, int) {
	message := fmt.Sprintf("Response payload size exceeded maximum allowed payload size (%d bytes).", limit)
	result := &lambdaapi.Result{Payload: errorBody(errorResponseTooLarge, message), FunctionError: unhandled}
	return result, http.StatusRequestEntityTooLarge
}

// detachableWriter discards everything after its target's first error: a function runs on when its caller has left.
type detachableWriter struct {
	target io.Writer
	err    error
}

func (w *detachableWriter) Write(p []byte) (int, error) {
	if w.err == nil {
		_, w.err = w.target.Write(p)
	}
	return len(p), nil
}
