package api

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"

	"google.golang.org/protobuf/encoding/protowire"
)

var (
	// ErrNotFound is a container, task or process that containerd does not have.
	ErrNotFound = errors.New("not found in containerd")
	// ErrUnavailable is a call that got no answer. It may have been carried out.
	ErrUnavailable = errors.New("containerd is not responding")
)

const (
	// frameHeader precedes a gRPC message: a compression flag and the length.
	frameHeader = 5
	maxResponse = 4 << 20

	statusOK          = "0"
	statusCanceled    = "1"
	statusNotFound    = "5"
	statusUnavailable = "14"
)

// Client calls one containerd, in one of its namespaces. It holds no connection between calls.
type Client struct {
	Socket    string
	Namespace string
}

// NewClient returns the client for the containers of a directory. Each directory has a namespace, because several
// clouds on a host have containers of the same id.
func NewClient(socket, dir string) Client {
	sum := sha256.Sum256([]byte(dir))
	return Client{Socket: socket, Namespace: fmt.Sprintf("spinifex-%x", sum[:4])}
}

// call makes a unary call.
func (c Client) call(ctx context.Context, method string, in message) (message, error) {
	frame := append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(in))), in...)
	address := "http://containerd/containerd.services." + method
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, address, bytes.NewReader(frame))
	if err != nil {
		return nil, err
	}
	req.Header = http.Header{
		"Content-Type": {"application/grpc"}, "Te": {"trailers"}, "Containerd-Namespace": {c.Namespace},
	}
	resp, body, err := c.roundTrip(req)
	if err != nil {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		return nil, fmt.Errorf("%w at %s: %w", ErrUnavailable, c.Socket, err)
	}
	// A failure without a body has its trailers among the headers.
	trailer := func(name string) string { return cmp.Or(resp.Trailer.Get(name), resp.Header.Get(name)) }
	reason, _ := url.PathUnescape(trailer("Grpc-Message"))
	switch status := trailer("Grpc-Status"); {
	case status == statusOK && len(body) >= frameHeader:
		return body[frameHeader:], nil
	case status == statusNotFound:
		return nil, fmt.Errorf("%w: %s", ErrNotFound, reason)
	case status == statusUnavailable || status == statusCanceled:
		return nil, fmt.Errorf("%w at %s: %s", ErrUnavailable, c.Socket, reason)
	}
	return nil, fmt.Errorf("containerd: %s", cmp.Or(reason, "no gRPC response to "+method))
}

func (c Client) roundTrip(req *http.Request) (*http.Response, []byte, error) {
	transport := &http.Transport{
		Protocols: &http.Protocols{},
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, "unix", c.Socket)
		},
	}
	transport.Protocols.SetUnencryptedHTTP2(true)
	conn, err := transport.NewClientConn(req.Context(), "http", "containerd:80")
	if err != nil {
		return nil, nil, err
	}
	defer func() { _ = conn.Close() }()
	resp, err := conn.RoundTrip(req)
	if err != nil {
		return nil, nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxResponse))
	return resp, body, err
}

// message is an encoded protocol buffer.
type message []byte

func (m message) bytes(field protowire.Number, v []byte) message {
	return protowire.AppendBytes(protowire.AppendTag(m, field, protowire.BytesType), v)
}

func (m message) text(field protowire.Number, v string) message { return m.bytes(field, []byte(v)) }

func (m message) number(field protowire.Number, v uint64) message {
	return protowire.AppendVarint(protowire.AppendTag(m, field, protowire.VarintType), v)
}

// numberAt reads an integer field; one that is absent is 0.
func (m message) numberAt(field protowire.Number) (int, error) {
	for len(m) > 0 {
		number, kind, size := protowire.ConsumeField(m)
		if size < 0 {
			return 0, fmt.Errorf("containerd's answer: %w", protowire.ParseError(size))
		}
		if number == field && kind == protowire.VarintType {
			v, _ := protowire.ConsumeVarint(m[protowire.SizeTag(field):])
			return int(v), nil
		}
		m = m[size:]
	}
	return 0, nil
}
