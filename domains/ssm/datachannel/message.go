package datachannel

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"time"
)

// The types of messages.
const (
	typeInput       = "input_stream_data"
	typeOutput      = "output_stream_data"
	typeAcknowledge = "acknowledge"
	typeClosed      = "channel_closed"
)

// The types of payloads.
const (
	payloadData              = 1
	payloadSize              = 3
	payloadHandshakeRequest  = 5
	payloadHandshakeResponse = 6
	payloadHandshakeComplete = 7
	payloadFlag              = 10
)

const (
	// flagTerminate is the payload by which a client ends its session.
	flagTerminate = "\x00\x00\x00\x02"
	// flagConnectError tells a client that a forwarded connection has failed.
	flagConnectError = "\x00\x00\x00\x03"
)

// headerLength is without the last field.
const headerLength = 116

// header begins each binary message, in big-endian order.
type header struct {
	Length        uint32
	Type          [32]byte // padded with spaces
	Schema        uint32
	Created       int64 // Unix milliseconds
	Sequence      int64
	Flags         uint64
	ID            [16]byte // a UUID, its second half first
	Digest        [sha256.Size]byte
	PayloadType   uint32
	PayloadLength uint32
}

type message struct {
	header
	payload []byte
}

func (m message) kind() string { return string(bytes.Trim(m.Type[:], " \x00")) }

func (m message) uuid() string {
	return fmt.Sprintf("%x-%x-%x-%x-%x", m.ID[8:12], m.ID[12:14], m.ID[14:], m.ID[:2], m.ID[2:8])
}

func encode(kind string, sequence int64, payloadType uint32, payload []byte) []byte {
	h := header{
		Length: headerLength, Type: [32]byte(fmt.Appendf(nil, "%-32s", kind)), Schema: 1, Created: time.Now().UnixMilli(),
		Sequence: sequence, Digest: sha256.Sum256(payload), PayloadType: payloadType, PayloadLength: uint32(len(payload)),
	}
	_, _ = rand.Read(h.ID[:])
	h.ID[14], h.ID[0] = h.ID[14]&0x0f|0x40, h.ID[0]&0x3f|0x80 // version and variant
	out, _ := binary.Append(nil, binary.BigEndian, h)         // fails only for a type without a fixed size
	return append(out, payload...)
}

func decode(raw []byte) (m message, err error) {
	n, err := binary.Decode(raw, binary.BigEndian, &m.header)
	if m.payload = raw[n:]; err != nil || m.Length != headerLength || int(m.PayloadLength) != len(m.payload) {
		return m, errors.New("the client sent a malformed message")
	}
	return m, nil
}
