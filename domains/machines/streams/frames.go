package streams

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
)

const maxFrame = 1 << 20

// The kinds of frames.
const (
	kindRequest byte = iota + 1
	kindResult
	kindStdin
	kindStdinEnd
	kindStdout
	kindStderr
	kindResize
)

// request is a Run if it has a Process, else a Dial.
type request struct {
	Account string               `json:"account"`
	Machine string               `json:"machine"`
	Process *machinesapi.Process `json:"process,omitzero"`
	Network string               `json:"network,omitzero"`
	Address string               `json:"address,omitzero"`
}

type result struct {
	Code    int    `json:"code,omitzero"`
	Message string `json:"error,omitzero"`
	// Sentinel is the text of the error of machinesapi that the failure wraps.
	Sentinel string `json:"sentinel,omitzero"`
}

func resultOf(code int, err error) result {
	if err == nil {
		return result{Code: code}
	}
	r := result{Message: err.Error()}
	for _, known := range []error{
		machinesapi.ErrNotFound, machinesapi.ErrInvalid, machinesapi.ErrNotRunning, machinesapi.ErrRefused,
		machinesapi.ErrUnreachable,
	} {
		if errors.Is(err, known) {
			r.Sentinel = known.Error()
		}
	}
	return r
}

func decodeResult(body []byte) (code int, err error) {
	var r result
	if err := json.Unmarshal(body, &r); err != nil || r.Message == "" {
		return r.Code, err
	}
	return 0, remoteError(r)
}

type remoteError result

// Error implements error.
func (e remoteError) Error() string { return e.Message }

// Is serves errors.Is.
func (e remoteError) Is(target error) bool { return e.Sentinel == target.Error() }

// writeFrame uses one Write, so that goroutines can share a stream.
func writeFrame(w io.Writer, kind byte, body []byte) error {
	_, err := w.Write(append(binary.BigEndian.AppendUint32([]byte{kind}, uint32(len(body))), body...))
	return err
}

func writeJSON(w io.Writer, kind byte, v any) error {
	body, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return writeFrame(w, kind, body)
}

// readFrame never returns io.EOF, because a frame and not the end of the stream says that something is complete.
func readFrame(r io.Reader) (kind byte, body []byte, err error) {
	var head [5]byte
	if _, err = io.ReadFull(r, head[:]); err == nil {
		size := binary.BigEndian.Uint32(head[1:])
		if size > maxFrame {
			return 0, nil, fmt.Errorf("frame of %d bytes exceeds the limit of %d", size, maxFrame)
		}
		body = make([]byte, size)
		_, err = io.ReadFull(r, body)
	}
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return head[0], body, err
}

// frameWriter turns writes into frames of one kind.
type frameWriter struct {
	stream io.Writer
	kind   byte
}

// Write implements io.Writer.
func (w frameWriter) Write(p []byte) (n int, err error) {
	for chunk := range slices.Chunk(p, maxFrame) {
		if err := writeFrame(w.stream, w.kind, chunk); err != nil {
			return n, err
		}
		n += len(chunk)
	}
	return n, nil
}
