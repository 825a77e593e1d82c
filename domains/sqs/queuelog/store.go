package queuelog

import (
	"container/list"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/replog"
)

const (
	// recordFormat is the first byte of a stored record. The sealed data key and the encrypted operations follow.
	recordFormat = 1
	// recordsPerKey stays far below the limit of AES-GCM with random nonces.
	recordsPerKey = 1 << 24
	// cacheBytes bounds the decrypted records that the owner of one log keeps.
	cacheBytes = 8 << 20
	// cacheEntryBytes is the memory that a cached record needs beside its data.
	cacheEntryBytes = 128
	// readAhead is how many records a replay, a receive or a cleaning pass reads at once.
	readAhead = 16

	attemptTimeout = 3 * time.Second
	readAttempts   = 3
	retryPause     = 50 * time.Millisecond
)

// DroppedRecord replaces a record that an operator's salvage has dropped, and counts as an empty one. A record that is
// merely missing stops the log instead, because another replica may still have it. No format begins with a zero.
const DroppedRecord = "\x00dropped"

var (
	errRead    = errors.New("the stream does not respond")
	errTrimmed = errors.New("the record is not in the log")
)

// Log is a sequence of records numbered from 1, with the semantics of kvstore.Log.
type Log interface {
	replog.Log
	Trim(ctx context.Context, before uint64) error
}

// dataKey encrypts records. Each record carries its key in sealed form, so that trimming never loses a key.
type dataKey struct {
	aead       cipher.AEAD
	sealed     string
	sealingKey string
	uses       int
}

type cachedRecord struct {
	number uint64
	data   []byte
}

// store encrypts, appends, reads and caches the records of one log.
type store struct {
	log    Log
	name   string
	sealer *seal.Sealer

	writeKey dataKey  // used by one appender at a time
	readKeys sync.Map // sealed key → cipher.AEAD
	reads    singleflight.Group

	mu     sync.Mutex // guards everything below
	cached map[uint64]*list.Element
	recent list.List // of cachedRecord, most recently used first
	bytes  int
	// lastUse has the number of the last record of each sealed data key.
	lastUse map[string]uint64
	// lastDropped is the number of the last DroppedRecord, or 0.
	lastDropped uint64
}

func newStore(log Log, name string, sealer *seal.Sealer) *store {
	return &store{
		log: log, name: name, sealer: sealer, cached: map[uint64]*list.Element{}, lastUse: map[string]uint64{},
	}
}

func newAEAD(secret []byte) (cipher.AEAD, error) {
	block, err := aes.NewCipher(secret)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

func (s *store) encrypt(number uint64, plain []byte) ([]byte, error) {
	if current := s.sealer.CurrentKeyID(); s.writeKey.sealingKey != current || s.writeKey.uses >= recordsPerKey {
		secret := make([]byte, 32)
		rand.Read(secret)
		sealed, err := s.sealer.Seal(secret, s.name)
		if err != nil {
			return nil, err
		}
		aead, err := newAEAD(secret)
		if err != nil {
			return nil, err
		}
		s.writeKey = dataKey{aead: aead, sealed: sealed, sealingKey: current}
	}
	s.writeKey.uses++
	s.noteKey(s.writeKey.sealed, number)
	record := make([]byte, 0, len(plain)+len(s.writeKey.sealed)+64)
	record = appendText(append(record, recordFormat), s.writeKey.sealed)
	return s.writeKey.aead.Seal(record, nil, plain, binary.BigEndian.AppendUint64(nil, number)), nil
}

func (s *store) decrypt(number uint64, record []byte) ([]byte, error) {
	if string(record) == DroppedRecord {
		s.noteDropped(number)
		return nil, nil
	}
	d := decoder{rest: record}
	if format := d.number(); format > recordFormat {
		return nil, kvstore.ErrNewerVersion
	}
	sealed := string(d.bytes())
	if d.failed {
		return nil, errMalformed
	}
	s.noteKey(sealed, number)
	aead, known := s.readKeys.Load(sealed)
	if !known {
		secret, err := s.sealer.Open(sealed, s.name)
		if err != nil {
			return nil, err
		}
		if aead, err = newAEAD(secret); err != nil {
			return nil, err
		}
		s.readKeys.Store(sealed, aead)
	}
	// If the server has lost the end of the log, it stores a takeover's empty record under a later number.
	if len(d.rest) == aead.(cipher.AEAD).Overhead() {
		return nil, nil
	}
	return aead.(cipher.AEAD).Open(nil, nil, d.rest, binary.BigEndian.AppendUint64(nil, number))
}

// append writes a record with a given number. After ErrFull, ErrTooLarge and replog.ErrLostRace the record is not in
// the log, with the exception of replog.ErrLeaderFull. After other errors it may be.
func (s *store) append(ctx context.Context, number uint64, plain []byte) error {
	record, err := s.encrypt(number, plain)
	if err != nil {
		return fmt.Errorf("encrypt record %d: %w", number, err)
	}
	err = replog.Commit(ctx, s.log, number-1, record, attemptTimeout)
	switch {
	case errors.Is(err, replog.ErrFull):
		return fmt.Errorf("%w: %w", ErrFull, err)
	case errors.Is(err, replog.ErrTooLarge):
		return fmt.Errorf("%w: %w", ErrTooLarge, err)
	case err != nil:
		return fmt.Errorf("append record %d: %w", number, err)
	}
	s.keep(number, plain)
	return nil
}

// isFenced reports whether an append failed because another owner has appended to the log, or has trimmed it.
func isFenced(err error) bool {
	return errors.Is(err, replog.ErrLostRace) || errors.Is(err, replog.ErrTrimmed)
}

// next is Log.Next with a few retries. Its errors match errRead.
func (s *store) next(ctx context.Context, after uint64) (uint64, []byte, error) {
	for try := 1; ; try++ {
		attempt, cancel := context.WithTimeout(ctx, attemptTimeout)
		number, record, err := s.log.Next(attempt, after)
		cancel()
		if err == nil {
			return number, record, nil
		}
		if try == readAttempts || retry.Sleep(ctx, retryPause) != nil {
			return 0, nil, fmt.Errorf("%w: %w", errRead, err)
		}
	}
}

// nextDecrypted is next with decryption, which a replay then does in parallel.
func (s *store) nextDecrypted(ctx context.Context, after uint64) (uint64, []byte, error) {
	number, record, err := s.next(ctx, after)
	if err == nil && number == after+1 {
		record, err = s.decrypt(number, record)
	}
	return number, record, err
}

// fetch reads and decrypts a record, without the cache.
func (s *store) fetch(ctx context.Context, number uint64) ([]byte, error) {
	found, record, err := s.nextDecrypted(ctx, number-1)
	if err == nil && found != number {
		err = errTrimmed
	}
	if err != nil {
		return nil, fmt.Errorf("read record %d: %w", number, err)
	}
	return record, nil
}

// readAll yields records in the order of their numbers, and reads ahead. It stops after the first error.
func readAll(
	ctx context.Context, numbers iter.Seq[uint64], read func(context.Context, uint64) ([]byte, error),
) iter.Seq2[cachedRecord, error] {
	type result struct {
		cachedRecord
		err error
	}
	return func(yield func(cachedRecord, error) bool) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		var pending []chan result
		deliver := func(keep int) bool {
			for ; len(pending) > keep; pending = pending[1:] {
				r := <-pending[0]
				if !yield(r.cachedRecord, r.err) || r.err != nil {
					return false
				}
			}
			return true
		}
		for number := range numbers {
			done := make(chan result, 1)
			pending = append(pending, done)
			go func() {
				data, err := read(ctx, number)
				done <- result{cachedRecord{number, data}, err}
			}()
			if !deliver(readAhead) {
				return
			}
		}
		deliver(0)
	}
}

// read returns a record through the cache. The caller must not change it.
func (s *store) read(ctx context.Context, number uint64) ([]byte, error) {
	if data := s.lookup(number); data != nil {
		return data, nil
	}
	data, err, _ := s.reads.Do(strconv.FormatUint(number, 10), func() (any, error) {
		data, err := s.fetch(context.WithoutCancel(ctx), number) // other callers share the result
		if err == nil {
			s.keep(number, data)
		}
		return data, err
	})
	return data.([]byte), err
}

// readPatiently is read that retries until ctx ends.
func (s *store) readPatiently(ctx context.Context, number uint64) ([]byte, error) {
	for {
		data, err := s.read(ctx, number)
		if !errors.Is(err, errRead) || retry.Sleep(ctx, retryPause) != nil {
			return data, err
		}
	}
}

func (s *store) lookup(number uint64) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	entry := s.cached[number]
	if entry == nil {
		return nil
	}
	s.recent.MoveToFront(entry)
	return entry.Value.(cachedRecord).data
}

func (s *store) keep(number uint64, data []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.cached[number] != nil {
		return
	}
	s.cached[number] = s.recent.PushFront(cachedRecord{number, data})
	s.bytes += cap(data) + cacheEntryBytes
	for s.bytes > cacheBytes {
		s.evict(s.recent.Back())
	}
}

func (s *store) evict(entry *list.Element) {
	record := s.recent.Remove(entry).(cachedRecord)
	delete(s.cached, record.number)
	s.bytes -= cap(record.data) + cacheEntryBytes
}

// trim drops the records before a number from the log and from the cache.
func (s *store) trim(ctx context.Context, before uint64) error {
	ctx, cancel := context.WithTimeout(ctx, 3*attemptTimeout)
	defer cancel()
	if err := s.log.Trim(ctx, before); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for number, entry := range s.cached {
		if number < before {
			s.evict(entry)
		}
	}
	return nil
}

// takeOver replays the log and appends an empty record, after which every append of a former owner fails.
func (s *store) takeOver(ctx context.Context) (*state, error) {
	first, _, err := s.next(ctx, 0)
	if err != nil {
		return nil, fmt.Errorf("read the first record: %w", err)
	}
	loaded := newState(max(first, 1))
	for {
		before := loaded.lastRecord()
		err := s.catchUp(ctx, loaded)
		if errors.Is(err, errRead) && loaded.lastRecord() > before && retry.Sleep(ctx, 2*time.Second) == nil {
			continue // an election of the stream's leader must not discard a long replay
		}
		if err != nil {
			return nil, err
		}
		err = s.append(ctx, loaded.lastRecord()+1, nil)
		if isFenced(err) {
			continue
		}
		if errors.Is(err, replog.ErrRetryRefused) { // the record is empty, so its outcome does not matter
			err = fmt.Errorf("%w: %w", ErrFull, err)
		}
		if errors.Is(err, ErrFull) && len(loaded.records) > 0 {
			err = errors.Join(err, s.trim(ctx, loaded.firstLive())) // may make room for the next attempt
		}
		if err != nil {
			return nil, err
		}
		loaded.beginRecord()
		// The log may have been trimmed or restored from a backup, and numbers in receipt handles must not repeat.
		loaded.lastNumber = max(loaded.lastNumber, uint64(time.Now().UnixNano()))
		return loaded, nil
	}
}

// catchUp applies the records up to the last that exists now. A former owner may continue to append.
func (s *store) catchUp(ctx context.Context, loaded *state) error {
	attempt, cancel := context.WithTimeout(ctx, attemptTimeout)
	last, _, err := s.log.Last(attempt)
	cancel()
	if err != nil {
		return fmt.Errorf("read the last record: %w", err)
	}
	loaded.now = time.Now().UnixMilli()
	if loaded.lastRecord() >= last {
		return nil
	}
	for record, err := range replog.Replay(ctx, s.nextDecrypted, loaded.lastRecord(), readAhead) {
		if err != nil {
			return fmt.Errorf("read record %d: %w", loaded.lastRecord()+1, err)
		}
		if err := loaded.replay(record.Data); err != nil || record.Number == last {
			return err
		}
	}
	return fmt.Errorf("read record %d: %w", loaded.lastRecord()+1, errTrimmed)
}
