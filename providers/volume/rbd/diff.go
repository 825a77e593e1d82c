package rbd

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/mulgadc/spinifex/providers/volume"
)

// The stream of "rbd export-diff" and "rbd import-diff" is a banner, and records that begin with a tag. Numbers are
// little-endian. See https://docs.ceph.com/en/latest/dev/rbd-diff/.
const (
	diffBanner = "rbd diff v1\n"

	tagFromSnapshot = 'f' // le32 length, name
	tagToSnapshot   = 't' // le32 length, name
	tagSize         = 's' // le64 size
	tagWrite        = 'w' // le64 offset, le64 length, data
	tagZero         = 'z' // le64 offset, le64 length
	tagEnd          = 'e'
)

// maxReadAhead bounds the chunks that a diffReader keeps for later reads.
const maxReadAhead = 32

var errTruncated = errors.New("the exported image is incomplete")

// diffWriter turns concurrent writes into a stream for "rbd import-diff".
type diffWriter struct {
	mu     sync.Mutex
	stream io.Writer
	err    error
}

func newDiffWriter(stream io.Writer) *diffWriter {
	w := &diffWriter{stream: stream}
	_ = w.write([]byte(diffBanner)) // the error is kept
	return w
}

func (w *diffWriter) write(parts ...[]byte) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, part := range parts {
		if w.err == nil {
			_, w.err = w.stream.Write(part)
		}
	}
	return w.err
}

// WriteAt implements io.WriterAt.
func (w *diffWriter) WriteAt(data []byte, offset int64) (int, error) {
	header := binary.LittleEndian.AppendUint64([]byte{tagWrite}, uint64(offset))
	header = binary.LittleEndian.AppendUint64(header, uint64(len(data)))
	if err := w.write(header, data); err != nil {
		return 0, err
	}
	return len(data), nil
}

func (w *diffWriter) end() { _ = w.write([]byte{tagEnd}) } // the error is kept

func (w *diffWriter) failed() bool { return w.write() != nil }

// diffReader serves the reads of a volume.Source from the stream of "rbd export-diff", whose extents ascend.
type diffReader struct {
	mu     sync.Mutex
	stream *bufio.Reader
	err    error
	begun  bool
	ended  bool
	// offset and length are the unread part of the current extent. Everything before offset has been read.
	offset, length int64
	// ahead has the chunks that were read on the way to a later one.
	ahead map[int64][]byte
}

func newDiffReader(stream io.Reader) *diffReader {
	return &diffReader{stream: bufio.NewReader(stream), ahead: map[int64][]byte{}}
}

// ReadAt reads the chunk at an offset.
func (r *diffReader) ReadAt(buf []byte, offset int64) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	clear(buf)
	copy(buf, r.ahead[offset])
	delete(r.ahead, offset)
	for r.err == nil && r.nextData() && r.offset < offset+int64(len(buf)) {
		start := r.offset - r.offset%volume.ChunkSize
		if start == offset {
			r.readInto(buf, start)
			continue
		}
		if r.ahead[start] == nil {
			r.ahead[start] = make([]byte, volume.ChunkSize)
		}
		r.readInto(r.ahead[start], start)
		if len(r.ahead) > maxReadAhead {
			r.err = errors.New("the exported image has data that was not listed")
		}
	}
	if r.err != nil {
		return 0, r.err
	}
	return len(buf), nil
}

// finish returns an error unless the stream is complete and all its data has been read.
func (r *diffReader) finish() error {
	if r.nextData() || r.err == nil && len(r.ahead) > 0 {
		return errors.New("the exported image has data that was not listed")
	}
	return r.err
}

// readInto reads the part of the current extent that belongs to the chunk at start.
func (r *diffReader) readInto(chunk []byte, start int64) {
	part := chunk[r.offset-start:]
	part = part[:min(int64(len(part)), r.length)]
	r.read(part)
	r.offset += int64(len(part))
	r.length -= int64(len(part))
}

// nextData advances to an extent with unread data, and reports whether there is one.
func (r *diffReader) nextData() bool {
	if !r.begun {
		r.begun = true
		if banner := r.read(make([]byte, len(diffBanner))); r.err == nil && string(banner) != diffBanner {
			r.err = fmt.Errorf("the exported image has the unknown format %q", banner)
		}
	}
	for r.err == nil && r.length == 0 && !r.ended {
		r.readRecord()
	}
	return r.err == nil && !r.ended
}

func (r *diffReader) readRecord() {
	switch tag := r.read(make([]byte, 1))[0]; {
	case r.err != nil:
	case tag == tagFromSnapshot, tag == tagToSnapshot:
		length := binary.LittleEndian.Uint32(r.read(make([]byte, 4)))
		_, _ = r.stream.Discard(int(length)) // the next read fails too
	case tag == tagSize:
		r.readNumber()
	case tag == tagZero:
		r.readNumber()
		r.readNumber()
	case tag == tagWrite:
		previous := r.offset
		r.offset = r.readNumber()
		r.length = r.readNumber()
		if r.err == nil && (r.offset < previous || r.length < 0) {
			r.err = errors.New("the extents of the exported image are out of order")
		}
	case tag == tagEnd:
		r.ended = true
	default:
		r.err = fmt.Errorf("the exported image has the unknown record %q", tag)
	}
}

func (r *diffReader) readNumber() int64 {
	return int64(binary.LittleEndian.Uint64(r.read(make([]byte, 8))))
}

func (r *diffReader) read(buf []byte) []byte {
	if r.err != nil {
		return buf
	}
	if _, err := io.ReadFull(r.stream, buf); err != nil {
		r.err = fmt.Errorf("%w: %w", errTruncated, err)
	}
	return buf
}
