package storecheck

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash"
	"io"
	"math/bits"
	"strings"
	"time"

	"github.com/klauspost/compress/s2"
	"github.com/minio/highwayhash"
)

// A block is a sequence of records, with little-endian numbers:
//
//	length(4) sequence(8) time(8) subject length(2) subject [header length(4) headers] value checksum(8)
//
// The checksum covers neither the subject length nor the header length.
const (
	prefixSize   = 22
	checksumSize = 8
	// hasHeaders is a bit of the length. sequenceFlags mark erased records and tombstones.
	hasHeaders    = 1 << 31
	sequenceFlags = 3 << 62
	// compressedMagic begins a block that an earlier release had the server compress.
	compressedMagic = "cmp\x01"
	// maxBlockSize bounds a decompressed block. The server's blocks have at most 8 MiB, and its records 32 MiB.
	maxBlockSize = 64 << 20

	sectorSize = 512
	// fewestZeros is the shortest part of a sector that counts as unwritten when it has only zeros.
	fewestZeros = 4
)

// span is a part of a block that holds no valid record.
type span struct {
	from, to int
	// torn is true if an interrupted write could have left it.
	torn bool
	// nextStored is the time of the first message after it, or zero if there is none.
	nextStored time.Time
}

// block is a parsed block file.
type block struct {
	data    []byte // decompressed
	hash    hash.Hash
	bad     []span
	lastSeq uint64
	// lastStored is the time of the last message.
	lastStored time.Time
	// lastMessage is the record of that message. It is nil if there is none.
	lastMessage []byte
}

func parseBlock(stream string, index int, data []byte) *block {
	key := sha256.Sum256(fmt.Appendf(nil, "%s-%d", stream, index))
	digest, _ := highwayhash.New64(key[:]) // fails only for a key of another size
	b := &block{data: decompress(data), hash: digest}
	for at := 0; at < len(b.data); {
		length := b.claimedLength(at)
		if b.valid(at, length) {
			b.noteRecord(at)
			at += length
			continue
		}
		next := b.nextRecord(at + 1)
		b.bad = append(b.bad, span{from: at, to: next, torn: b.cutShort(at, next) || b.hasUnwrittenSector(at, next)})
		at = next
	}
	return b
}

// noteRecord takes the sequence and time of the valid record at an offset.
func (b *block) noteRecord(at int) {
	sequence := binary.LittleEndian.Uint64(b.data[at+4:])
	b.lastSeq = max(b.lastSeq, sequence&^sequenceFlags)
	if sequence&sequenceFlags != 0 {
		return // a tombstone has the time of the message that it deletes
	}
	b.lastMessage = b.data[at : at+b.claimedLength(at)]
	b.lastStored = time.Unix(0, int64(binary.LittleEndian.Uint64(b.data[at+12:])))
	for i := len(b.bad) - 1; i >= 0 && b.bad[i].nextStored.IsZero(); i-- {
		b.bad[i].nextStored = b.lastStored
	}
}

// decompress returns the records of a compressed block, and any other data unchanged.
func decompress(data []byte) []byte {
	rest, compressed := bytes.CutPrefix(data, []byte(compressedMagic))
	_, n := binary.Uvarint(rest) // the size has no checksum, and the server ignores it too
	if !compressed || n <= 0 || len(rest) < n+checksumSize {
		return data
	}
	body, checksum := rest[n:len(rest)-checksumSize], rest[len(rest)-checksumSize:]
	records, err := io.ReadAll(io.LimitReader(s2.NewReader(bytes.NewReader(body)), maxBlockSize))
	if err != nil {
		return data
	}
	return append(records, checksum...)
}

// claimedLength returns the length in the record at an offset, or 0 if the block ends before its subject.
func (b *block) claimedLength(at int) int {
	if len(b.data)-at < prefixSize {
		return 0
	}
	return int(binary.LittleEndian.Uint32(b.data[at:]) &^ hasHeaders)
}

// valid reports whether the record with the given length and offset is intact.
func (b *block) valid(at, length int) bool {
	if length < prefixSize+checksumSize || length > len(b.data)-at {
		return false
	}
	record := b.data[at : at+length]
	body, checksum := record[prefixSize:length-checksumSize], record[length-checksumSize:]
	subjectLength := int(binary.LittleEndian.Uint16(record[20:]))
	if subjectLength > len(body) {
		return false
	}
	subject, rest := body[:subjectLength], body[subjectLength:]
	if binary.LittleEndian.Uint32(record)&hasHeaders != 0 {
		if len(rest) < 4 {
			return false
		}
		headerLength := int64(binary.LittleEndian.Uint32(rest))
		rest = rest[4:]
		if headerLength > int64(len(rest)) || !bytes.HasSuffix(rest[:headerLength], []byte("\r\n\r\n")) {
			return false
		}
	} else if subjectMisplaced(subject, rest) {
		return false
	}
	b.hash.Reset()
	b.hash.Write(record[4:20])
	b.hash.Write(subject)
	b.hash.Write(rest)
	var sum [checksumSize]byte
	return bytes.Equal(b.hash.Sum(sum[:0]), checksum)
}

// subjectMisplaced reports whether one flipped bit in the subject length has moved the border between a key and its
// value, a JSON object. In a record without headers, that leaves the checksum valid.
func subjectMisplaced(subject, value []byte) bool {
	if len(subject) > 0 && subject[0] != '$' {
		return false // not a key of a bucket
	}
	if bytes.Contains(subject, []byte("{")) {
		return true
	}
	const keyCharacters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-/_=.$"
	object := bytes.TrimLeft(value, keyCharacters)
	moved := len(value) - len(object)
	oneBit := bits.OnesCount(uint(moved)) == 1 && moved&len(subject) == 0
	return oneBit && bytes.HasPrefix(object, []byte(`{"`)) && json.Valid(object)
}

// nextRecord returns the offset of the first valid record at or after from, or the end of the block.
func (b *block) nextRecord(from int) int {
	// These bounds spare most offsets the checksum.
	const highestSequence = 1 << 56
	latest := uint64(time.Now().AddDate(10, 0, 0).UnixNano())
	for at := from; len(b.data)-at >= prefixSize+checksumSize; at++ {
		sequence := binary.LittleEndian.Uint64(b.data[at+4:]) &^ sequenceFlags
		stamp := binary.LittleEndian.Uint64(b.data[at+12:])
		if sequence < highestSequence && stamp < latest && b.valid(at, b.claimedLength(at)) {
			return at
		}
	}
	return len(b.data)
}

// cutShort reports whether the block ends within the record at from. A whole record with a wrong length does not.
func (b *block) cutShort(from, to int) bool {
	if to < len(b.data) {
		return false
	}
	left := to - from
	return left < prefixSize || b.claimedLength(from) > left && !b.valid(from, left)
}

// hasUnwrittenSector reports whether the part of any sector between two offsets has only zeros.
func (b *block) hasUnwrittenSector(from, to int) bool {
	for from < to {
		end := min((from/sectorSize+1)*sectorSize, to)
		if end-from >= fewestZeros && len(bytes.TrimLeft(b.data[from:end], "\x00")) == 0 {
			return true
		}
		from = end
	}
	return false
}

// describe says where a span is, with the subject of its first record as far as that can be read.
func (b *block) describe(file string, s span) string {
	text := fmt.Sprintf("%s has %d damaged bytes at offset %d", file, s.to-s.from, s.from)
	record := b.data[s.from:s.to]
	if len(record) <= prefixSize {
		return text
	}
	subject := record[prefixSize:]
	subject = subject[:min(len(subject), int(binary.LittleEndian.Uint16(record[20:])))]
	// A wrong length must not put the value into a log.
	if end := bytes.IndexFunc(subject, func(r rune) bool { return r <= ' ' || r > '~' || r == '{' }); end >= 0 {
		subject = subject[:end]
	}
	if len(subject) == 0 {
		return text
	}
	return fmt.Sprintf("%s, in the record %.200q", text, strings.TrimPrefix(string(subject), "$KV."))
}

// withoutBadSpans returns the valid records.
func (b *block) withoutBadSpans() []byte {
	var kept []byte
	from := 0
	for _, s := range b.bad {
		kept = append(kept, b.data[from:s.from]...)
		from = s.to
	}
	return append(kept, b.data[from:]...)
}
