package replica

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"

	"github.com/klauspost/compress/s2"

	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/foundation/state/tablestore"
)

const (
	recordFormat  = 1
	recordContext = "tablestore record"
	// recordOverhead is an upper estimate of a record's header and the log's own framing.
	recordOverhead = 320
	// recordsPerKey keeps random nonces far from a collision.
	recordsPerKey = 1 << 24
	dataKeyBytes  = 32
	hashBytes     = 16
)

// A batch spans one or more records. A record that begins a batch abandons an unfinished one.
const (
	beginsBatch = 1 << iota
	endsBatch
)

// The operations in a batch. Each has two byte strings.
const (
	opSet = iota + 1
	opDelete
	opDeleteRange // an empty end is open
)

var errDamagedLog = errors.New("the log is damaged")

var errWrongChecksum = errors.New("wrong checksum")

// position describes a log up to one record. Every record has it in plain text, authenticated with the payload.
type position struct {
	Number uint64 `json:"number"`
	// Offset is the estimated size of all records so far.
	Offset uint64 `json:"offset"`
	// Time is that of the latest transaction, and Began that of the first, in microseconds.
	Time  int64 `json:"time"`
	Began int64 `json:"began"`
	// ManifestAt and WrittenAt are the latest records that have a manifest and that changed rows.
	ManifestAt uint64 `json:"manifest_at"`
	WrittenAt  uint64 `json:"written_at"`
	// All records from KeySince on are under the sealing key KeyID.
	KeySince uint64 `json:"key_since"`
	KeyID    string `json:"key_id"`
	// Hash identifies the history. It is the record's authentication tag, which covers the previous record's.
	Hash [hashBytes]byte `json:"hash"`
}

func appendPosition(out []byte, p position) []byte {
	numbers := [...]uint64{p.Number, p.Offset, uint64(p.Time), uint64(p.Began), p.ManifestAt, p.WrittenAt, p.KeySince}
	for _, n := range numbers {
		out = binary.AppendUvarint(out, n)
	}
	return appendBytes(appendBytes(out, p.KeyID), p.Hash[:])
}

func appendBytes[T string | []byte](out []byte, data T) []byte {
	return append(binary.AppendUvarint(out, uint64(len(data))), data...)
}

func appendOp[K, V string | []byte](out []byte, op byte, key K, value V) []byte {
	return appendBytes(appendBytes(append(out, op), key), value)
}

// decoder reads fields. After malformed input it sets failed and returns zero values.
type decoder struct {
	rest   []byte
	failed bool
}

func (d *decoder) number() uint64 {
	n, size := binary.Uvarint(d.rest)
	if size <= 0 {
		*d = decoder{failed: true}
		return 0
	}
	d.rest = d.rest[size:]
	return n
}

func (d *decoder) bytes() []byte {
	size := d.number()
	if size > uint64(len(d.rest)) {
		*d = decoder{failed: true}
		return nil
	}
	data := d.rest[:size]
	d.rest = d.rest[size:]
	return data
}

func (d *decoder) position() position {
	p := position{
		Number: d.number(), Offset: d.number(), Time: int64(d.number()), Began: int64(d.number()),
		ManifestAt: d.number(), WrittenAt: d.number(), KeySince: d.number(), KeyID: string(d.bytes()),
	}
	copy(p.Hash[:], d.bytes())
	return p
}

// eachOp decodes the operations of a whole batch.
func eachOp(ops []byte, visit func(op uint64, key, value []byte) error) error {
	for d := (decoder{rest: ops}); len(d.rest) > 0; {
		op, key, value := d.number(), d.bytes(), d.bytes()
		if d.failed || op < opSet || op > opDeleteRange {
			return fmt.Errorf("%w: malformed operation", errDamagedLog)
		}
		if err := visit(op, key, value); err != nil {
			return err
		}
	}
	return nil
}

// record is an entry of the log or of a checkpoint. It is stored as its format, flags, position (with the previous
// record's hash), sealed data key and manifest, followed by the compressed and encrypted payload.
type record struct {
	position
	previous [hashBytes]byte
	flags    uint64
	manifest []byte
	payload  []byte

	sealedKey, header, ciphertext []byte
}

// parseRecord reads the plain part of a record, without authenticating it.
func parseRecord(data []byte) (record, error) {
	d := decoder{rest: data}
	if format := d.number(); format > recordFormat {
		return record{}, fmt.Errorf("a record has format %d, which needs a newer release of Spinifex", format)
	}
	r := record{flags: d.number(), position: d.position(), sealedKey: d.bytes(), manifest: d.bytes()}
	if len(d.rest) < hashBytes {
		return record{}, fmt.Errorf("%w: malformed record", errDamagedLog)
	}
	r.header = data[:len(data)-len(d.rest)]
	r.ciphertext = d.rest
	r.previous = r.Hash
	r.Hash = hashOf(data)
	return r, nil
}

func hashOf(data []byte) [hashBytes]byte { return [hashBytes]byte(data[len(data)-hashBytes:]) }

type dataKey struct {
	aead       cipher.AEAD
	sealed     string
	sealingKey string
	uses       int
}

// codec encrypts and decrypts records. Each record carries its sealed data key, so that a trim never loses a key.
type codec struct {
	buffers bufferPool
	sealer  *seal.Sealer

	mu          sync.Mutex
	write, read dataKey
}

func newAEAD(secret []byte) (cipher.AEAD, error) {
	block, err := aes.NewCipher(secret)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

func newSecret() []byte {
	secret := make([]byte, dataKeyBytes)
	_, _ = rand.Read(secret) // never fails
	return secret
}

func (c *codec) writeKey() (dataKey, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if current := c.sealer.CurrentKeyID(); c.write.sealingKey != current || c.write.uses >= recordsPerKey {
		secret := newSecret()
		sealed, err := c.sealer.SealWith(current, secret, recordContext)
		if err != nil {
			return dataKey{}, err
		}
		aead, err := newAEAD(secret)
		if err != nil {
			return dataKey{}, err
		}
		c.write = dataKey{aead: aead, sealed: sealed, sealingKey: current}
	}
	c.write.uses++
	return c.write, nil
}

func (c *codec) readKey(sealed []byte) (cipher.AEAD, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.read.aead == nil || c.read.sealed != string(sealed) {
		secret, err := c.sealer.Open(string(sealed), recordContext)
		if errors.Is(err, seal.ErrAltered) || errors.Is(err, seal.ErrMalformed) {
			err = fmt.Errorf("%w: %w", errDamagedLog, err)
		}
		if err != nil {
			return nil, err
		}
		aead, err := newAEAD(secret)
		if err != nil {
			return nil, err
		}
		c.read = dataKey{aead: aead, sealed: string(sealed)}
	}
	return c.read.aead, nil
}

// encode returns the record that follows a position, and its own position.
func (c *codec) encode(after position, flags uint64, manifest, payload []byte) ([]byte, position, error) {
	key, err := c.writeKey()
	if err != nil {
		return nil, position{}, fmt.Errorf("create a data key: %w", err)
	}
	//lint:ignore SA1019 S2 is the stored format, which earlier releases must read.
	compressed := s2.Encode(c.buffers.get(), payload)
	defer c.buffers.put(compressed)
	size := len(compressed) + len(manifest) + recordOverhead
	next := after
	next.Number++
	next.Offset += uint64(size)
	if next.Number == 1 {
		next.Began = next.Time
	}
	if len(manifest) > 0 {
		next.ManifestAt = next.Number
	}
	if len(payload) > 0 {
		next.WrittenAt = next.Number
	}
	if next.KeyID != key.sealingKey {
		next.KeyID = key.sealingKey
		next.KeySince = next.Number
	}
	header := append(make([]byte, 0, size), recordFormat, byte(flags))
	header = appendPosition(header, next)
	header = appendBytes(appendBytes(header, key.sealed), manifest)
	data := key.aead.Seal(header, nil, compressed, header)
	next.Hash = hashOf(data)
	return data, next, nil
}

// decode authenticates a record and decrypts its payload.
func (c *codec) decode(data []byte) (record, error) {
	r, err := parseRecord(data)
	if err != nil {
		return record{}, err
	}
	aead, err := c.readKey(r.sealedKey)
	if err != nil {
		return record{}, fmt.Errorf("open the key of record %d: %w", r.Number, err)
	}
	compressed, err := aead.Open(nil, nil, r.ciphertext, r.header)
	if err != nil {
		return record{}, fmt.Errorf("%w: record %d: %w", errDamagedLog, r.Number, err)
	}
	if size, err := s2.DecodedLen(compressed); err != nil || size > 2*tablestore.MaxTxBytes {
		return record{}, fmt.Errorf("%w: record %d has an invalid length", errDamagedLog, r.Number)
	}
	if r.payload, err = s2.Decode(nil, compressed); err != nil {
		return record{}, fmt.Errorf("%w: record %d: %w", errDamagedLog, r.Number, err)
	}
	return r, nil
}
