package backup

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
	"time"
)

const (
	magic = "spinifex-backup 1\n"
	// maxFrame bounds the payload of a frame, in octets.
	maxFrame = 4 << 20

	kindHeader   = 'H'
	kindStream   = 'S'
	kindData     = 'D'
	kindEnd      = 'E'
	kindChecksum = 'Z'
)

// ErrForeign is a file that is no backup of this product, or one of a later release.
var ErrForeign = errors.New("not a backup that this release can read")

// ErrDamaged is a backup that is not as it was written.
var ErrDamaged = errors.New("the backup is corrupt")

// Header says what a backup is of.
type Header struct {
	Created time.Time `json:"created"`
	// Version of the program that wrote it.
	Version string `json:"version"`
	// SealingKey is the id of the key with which secrets in the records are sealed.
	SealingKey string `json:"sealing_key"`
	// KeySerial and Authorities are from the cloud's seal.State. Backups of some releases lack them.
	KeySerial   uint64   `json:"key_serial,omitzero"`
	Authorities []string `json:"authorities,omitzero"`
	// Generation is the highest one that any lease had.
	Generation uint64 `json:"generation"`
	// Streams that follow, in their order.
	Streams []string `json:"streams"`
}

// frameWriter writes frames and sums them up.
type frameWriter struct {
	out io.Writer
	sum hash.Hash
	n   int64
}

func newFrameWriter(w io.Writer) (*frameWriter, error) {
	f := &frameWriter{out: w, sum: sha256.New()}
	return f, f.write([]byte(magic))
}

func (f *frameWriter) write(b []byte) error {
	n, err := f.out.Write(b)
	f.n += int64(n)
	f.sum.Write(b)
	return err
}

func (f *frameWriter) frame(kind byte, payload []byte) error {
	if len(payload) > maxFrame {
		return fmt.Errorf("a frame of %d bytes is larger than %d", len(payload), maxFrame)
	}
	head := binary.BigEndian.AppendUint32([]byte{kind}, uint32(len(payload)))
	crc := crc32.Update(crc32.Checksum(head, castagnoli()), castagnoli(), payload)
	for _, part := range [][]byte{head, payload, binary.BigEndian.AppendUint32(nil, crc)} {
		if err := f.write(part); err != nil {
			return err
		}
	}
	return nil
}

func (f *frameWriter) json(kind byte, v any) error {
	payload, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return f.frame(kind, payload)
}

func castagnoli() *crc32.Table { return crc32.MakeTable(crc32.Castagnoli) } // made once by the package

// frameReader reads frames and checks each.
type frameReader struct {
	in  io.Reader
	sum hash.Hash
}

func newFrameReader(r io.Reader) (*frameReader, error) {
	f := &frameReader{in: r, sum: sha256.New()}
	begin := make([]byte, len(magic))
	if _, err := io.ReadFull(r, begin); err != nil || !bytes.Equal(begin, []byte(magic)) {
		return nil, ErrForeign
	}
	f.sum.Write(begin)
	return f, nil
}

// next returns a frame whose checksum is right.
func (f *frameReader) next() (kind byte, payload []byte, err error) {
	head := make([]byte, 5)
	if _, err := io.ReadFull(f.in, head); err != nil {
		return 0, nil, cutOff(err)
	}
	size := binary.BigEndian.Uint32(head[1:])
	if size > maxFrame {
		return 0, nil, fmt.Errorf("%w: a frame of %d bytes", ErrDamaged, size)
	}
	rest := make([]byte, size+4)
	if _, err := io.ReadFull(f.in, rest); err != nil {
		return 0, nil, cutOff(err)
	}
	payload = rest[:size]
	crc := crc32.Update(crc32.Checksum(head, castagnoli()), castagnoli(), payload)
	if crc != binary.BigEndian.Uint32(rest[size:]) {
		return 0, nil, fmt.Errorf("%w: checksum mismatch", ErrDamaged)
	}
	if head[0] == kindChecksum {
		if !bytes.Equal(payload, f.sum.Sum(nil)) {
			return 0, nil, fmt.Errorf("%w: overall checksum mismatch", ErrDamaged)
		}
		return head[0], payload, nil
	}
	f.sum.Write(head)
	f.sum.Write(rest)
	return head[0], payload, nil
}

func cutOff(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("%w: it is truncated", ErrDamaged)
	}
	return err
}

// header reads the first frame.
func (f *frameReader) header() (Header, error) {
	var h Header
	kind, payload, err := f.next()
	if err != nil {
		return h, err
	}
	if kind != kindHeader || json.Unmarshal(payload, &h) != nil {
		return h, fmt.Errorf("%w: it does not begin with a header", ErrDamaged)
	}
	return h, nil
}

// Check reads a backup to its end and returns its header. An error is ErrForeign, ErrDamaged or one of the
// reader.
func Check(r io.Reader) (Header, error) {
	f, err := newFrameReader(r)
	if err != nil {
		return Header{}, err
	}
	h, err := f.header()
	if err != nil {
		return h, err
	}
	begun, ended := 0, 0
	for {
		kind, _, err := f.next()
		if err != nil {
			return h, err
		}
		switch {
		case kind == kindStream && begun == ended:
			begun++
		case kind == kindData && begun > ended:
		case kind == kindEnd && begun > ended:
			ended++
		case kind == kindChecksum && begun == ended && ended == len(h.Streams):
			if _, err := io.ReadFull(r, make([]byte, 1)); !errors.Is(err, io.EOF) {
				return h, fmt.Errorf("%w: unexpected data after its end", ErrDamaged)
			}
			return h, nil
		default:
			return h, fmt.Errorf("%w: unexpected frame of kind %q", ErrDamaged, kind)
		}
	}
}
