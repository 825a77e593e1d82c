package kvstore

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"iter"
	"math"
	"time"

	"github.com/klauspost/compress/s2"
)

// ArchiveMagic begins the snapshots in which the server lists messages. Older servers send a tar file of the store.
const ArchiveMagic = "NATSARC1"

const (
	// maxPieceMessages bounds the messages of one chunk of a restore, because the server may sync after each.
	maxPieceMessages = 64
	// slowPiece is the time for one chunk above which the next ones get fewer messages.
	slowPiece = 250 * time.Millisecond
)

// OpenArchive returns the uncompressed content of a snapshot's chunks. The caller must close it.
func OpenArchive(chunks iter.Seq2[[]byte, error]) io.ReadCloser {
	next, stop := iter.Pull2(chunks)
	source := &chunkReader{next: next, stop: stop}
	return struct {
		io.Reader
		io.Closer
	}{s2.NewReader(source), source}
}

type chunkReader struct {
	next func() ([]byte, error, bool)
	stop func()
	rest []byte
	err  error
}

func (r *chunkReader) Read(p []byte) (int, error) {
	for len(r.rest) == 0 {
		if r.err != nil {
			return 0, r.err
		}
		var more bool
		if r.rest, r.err, more = r.next(); !more {
			r.err = io.EOF
		}
	}
	n := copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

func (r *chunkReader) Close() error {
	r.stop()
	return nil
}

// encodeChunk appends a piece of an archive to chunk, as complete blocks that the server can read immediately.
func encodeChunk(encoder *s2.Writer, chunk, piece []byte) ([]byte, error) {
	buffer := bytes.NewBuffer(chunk)
	encoder.Reset(buffer)
	if _, err := encoder.Write(piece); err != nil {
		return nil, err
	}
	err := encoder.Flush()
	return buffer.Bytes(), err
}

// splitter cuts an archive into pieces that the server can store well within its timeout.
type splitter struct {
	in    *bufio.Reader
	piece bytes.Buffer
	// messages is the limit for the next piece.
	messages int
	// rest is the unread part of the current entry. It is negative before the first one.
	rest int64
}

func newSplitter(archive io.Reader) *splitter {
	return &splitter{in: bufio.NewReader(archive), messages: 1, rest: -1}
}

// adapt sets the size of the next piece from the time that the server needed for the last.
func (s *splitter) adapt(took time.Duration) {
	if took > slowPiece {
		s.messages = max(1, s.messages/2)
	} else {
		s.messages = min(s.messages+1, maxPieceMessages)
	}
}

// next returns a piece that is valid until the next call, or io.EOF.
func (s *splitter) next() ([]byte, error) {
	s.piece.Reset()
	var err error
	for entries := 0; err == nil && s.piece.Len() < snapshotChunk; {
		if s.rest <= 0 {
			if entries == s.messages {
				break
			}
			entries++
			if s.rest, err = s.measureEntry(); err != nil {
				break
			}
		}
		var n int64
		n, err = io.CopyN(&s.piece, s.in, min(s.rest, int64(snapshotChunk-s.piece.Len())))
		s.rest -= n
	}
	if err != nil && (err != io.EOF || s.piece.Len() == 0) {
		return nil, err
	}
	return s.piece.Bytes(), nil
}

// measureEntry returns the size of the next entry. What it does not understand counts as one endless entry, which the
// server then judges.
func (s *splitter) measureEntry() (int64, error) {
	const (
		fields  = 5 // the name's length, time, sequence, and the lengths of headers and payload
		endless = math.MaxInt64
	)
	head, err := s.in.Peek(fields * binary.MaxVarintLen64)
	if err != nil && (!errors.Is(err, io.EOF) || len(head) == 0) {
		return 0, err
	}
	if s.rest < 0 {
		if bytes.HasPrefix(head, []byte(ArchiveMagic)) {
			return int64(len(ArchiveMagic)), nil
		}
		return endless, nil
	}
	var size int64
	for field := range fields {
		value, n := binary.Uvarint(head)
		isLength := field == 0 || field > 2
		if n <= 0 || isLength && value > math.MaxUint32 {
			return endless, nil
		}
		head = head[n:]
		size += int64(n)
		if isLength {
			size += int64(value)
		}
	}
	return size, nil
}
