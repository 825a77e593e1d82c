package eventstream

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math"
	"time"
)

const (
	// MaxHeaders is the most bytes that the headers of a message may have.
	MaxHeaders = 128 << 10
	// MaxMessage is the most bytes that a message may have.
	MaxMessage = 24 << 20

	preludeLen  = 8
	checksumLen = 4
	// overhead is what a message has besides headers and payload.
	overhead = preludeLen + 2*checksumLen
)

// ErrCorrupt is returned by Read for bytes that are no message.
var ErrCorrupt = errors.New("event stream: message is corrupt")

// Header is one header of a message. Value is a bool, int8, int16, int32, int64, []byte, string,
// time.Time (to the millisecond) or [16]byte (a UUID).
type Header struct {
	Name  string
	Value any
}

// Message is one message.
type Message struct {
	Headers []Header
	Payload []byte
}

// Get returns the value of a header, nil where there is none.
func (m Message) Get(name string) any {
	for _, h := range m.Headers {
		if h.Name == name {
			return h.Value
		}
	}
	return nil
}

// Types of header values.
const (
	typeTrue byte = iota
	typeFalse
	typeByte
	typeShort
	typeInteger
	typeLong
	typeBytes
	typeString
	typeTimestamp
	typeUUID
)

// Append adds the message to dst. It fails for a header that cannot be written and for a message that
// is too large.
func Append(dst []byte, m Message) ([]byte, error) {
	start := len(dst)
	dst = append(dst, make([]byte, preludeLen+checksumLen)...)
	for _, h := range m.Headers {
		var err error
		if dst, err = appendHeader(dst, h); err != nil {
			return nil, fmt.Errorf("event stream: header %q: %w", h.Name, err)
		}
	}
	headers := len(dst) - start - preludeLen - checksumLen
	total := overhead + headers + len(m.Payload)
	if headers > MaxHeaders || total > MaxMessage {
		return nil, fmt.Errorf("event stream: a message of %d bytes with %d header bytes exceeds the limits %d and %d",
			total, headers, MaxMessage, MaxHeaders)
	}
	binary.BigEndian.PutUint32(dst[start:], uint32(total))
	binary.BigEndian.PutUint32(dst[start+4:], uint32(headers))
	binary.BigEndian.PutUint32(dst[start+preludeLen:], crc32.ChecksumIEEE(dst[start:start+preludeLen]))
	dst = append(dst, m.Payload...)
	return binary.BigEndian.AppendUint32(dst, crc32.ChecksumIEEE(dst[start:])), nil
}

func appendHeader(dst []byte, h Header) ([]byte, error) {
	if len(h.Name) == 0 || len(h.Name) > math.MaxUint8 {
		return nil, fmt.Errorf("a name must have 1 to %d bytes", math.MaxUint8)
	}
	dst = append(dst, byte(len(h.Name)))
	dst = append(dst, h.Name...)
	switch v := h.Value.(type) {
	case bool:
		if v {
			return append(dst, typeTrue), nil
		}
		return append(dst, typeFalse), nil
	case int8:
		return append(dst, typeByte, byte(v)), nil
	case int16:
		return binary.BigEndian.AppendUint16(append(dst, typeShort), uint16(v)), nil
	case int32:
		return binary.BigEndian.AppendUint32(append(dst, typeInteger), uint32(v)), nil
	case int64:
		return binary.BigEndian.AppendUint64(append(dst, typeLong), uint64(v)), nil
	case []byte:
		return appendSized(append(dst, typeBytes), string(v))
	case string:
		return appendSized(append(dst, typeString), v)
	case time.Time:
		return binary.BigEndian.AppendUint64(append(dst, typeTimestamp), uint64(v.UnixMilli())), nil
	case [16]byte:
		return append(append(dst, typeUUID), v[:]...), nil
	}
	return nil, fmt.Errorf("a %T is not a valid header value", h.Value)
}

func appendSized(dst []byte, v string) ([]byte, error) {
	if len(v) > math.MaxInt16 {
		return nil, fmt.Errorf("a value can have at most %d bytes", math.MaxInt16)
	}
	return append(binary.BigEndian.AppendUint16(dst, uint16(len(v))), v...), nil
}

// Read reads one message of at most limit bytes. At the end of the stream it returns io.EOF; a message
// that is cut off, too large or damaged is ErrCorrupt, after which the stream is of no more use.
func Read(r io.Reader, limit int) (Message, error) {
	var prelude [preludeLen + checksumLen]byte
	if _, err := io.ReadFull(r, prelude[:]); err != nil {
		if errors.Is(err, io.EOF) {
			return Message{}, io.EOF
		}
		return Message{}, corrupt("prelude: %w", err)
	}
	total, headers := int(binary.BigEndian.Uint32(prelude[:])), int(binary.BigEndian.Uint32(prelude[4:]))
	if binary.BigEndian.Uint32(prelude[preludeLen:]) != crc32.ChecksumIEEE(prelude[:preludeLen]) {
		return Message{}, corrupt("prelude checksum mismatch")
	}
	if total < overhead || total > min(limit, MaxMessage) || headers > min(total-overhead, MaxHeaders) {
		return Message{}, corrupt("length %d with headers of %d", total, headers)
	}
	rest := make([]byte, total-len(prelude))
	if _, err := io.ReadFull(r, rest); err != nil {
		return Message{}, corrupt("body: %w", err)
	}
	body, sum := rest[:len(rest)-checksumLen], rest[len(rest)-checksumLen:]
	if binary.BigEndian.Uint32(sum) != crc32.Update(crc32.ChecksumIEEE(prelude[:]), crc32.IEEETable, body) {
		return Message{}, corrupt("checksum mismatch")
	}
	m := Message{Payload: body[headers:]}
	for b := body[:headers]; len(b) > 0; {
		h, n, err := readHeader(b)
		if err != nil {
			return Message{}, err
		}
		m.Headers = append(m.Headers, h)
		b = b[n:]
	}
	return m, nil
}

func corrupt(format string, args ...any) error {
	return fmt.Errorf("%w: %w", ErrCorrupt, fmt.Errorf(format, args...))
}

// readHeader reads the header at the start of b and returns how many bytes it has.
func readHeader(b []byte) (Header, int, error) {
	name := int(b[0])
	at := 1 + name
	if name == 0 || len(b) < at+1 {
		return Header{}, 0, corrupt("a header is truncated")
	}
	h := Header{Name: string(b[1:at])}
	kind := b[at]
	at++
	size, known := map[byte]int{typeTrue: 0, typeFalse: 0, typeByte: 1, typeShort: 2, typeInteger: 4, typeLong: 8, typeBytes: 2, typeString: 2, typeTimestamp: 8, typeUUID: 16}[kind]
	if !known || len(b) < at+size {
		return Header{}, 0, corrupt("header %q of type %d is truncated or has an unknown type", h.Name, kind)
	}
	v := b[at : at+size]
	at += size
	switch kind {
	case typeTrue, typeFalse:
		h.Value = kind == typeTrue
	case typeByte:
		h.Value = int8(v[0])
	case typeShort:
		h.Value = int16(binary.BigEndian.Uint16(v))
	case typeInteger:
		h.Value = int32(binary.BigEndian.Uint32(v))
	case typeLong:
		h.Value = int64(binary.BigEndian.Uint64(v))
	case typeTimestamp:
		h.Value = time.UnixMilli(int64(binary.BigEndian.Uint64(v))).UTC()
	case typeUUID:
		h.Value = [16]byte(v)
	case typeBytes, typeString:
		n := int(binary.BigEndian.Uint16(v))
		if len(b) < at+n || n > math.MaxInt16 {
			return Header{}, 0, corrupt("the value of header %q is truncated", h.Name)
		}
		h.Value = b[at : at+n : at+n]
		if kind == typeString {
			h.Value = string(b[at : at+n])
		}
		at += n
	}
	return h, at, nil
}
