package kvstore

import (
	"errors"
	"fmt"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/kvsync/natskv"
)

var (
	// ErrNotFound means that a key is absent or deleted. It also matches kvsync.ErrNotFound.
	ErrNotFound = fmt.Errorf("kvstore: key not found: %w", kvsync.ErrNotFound)
	// ErrConflict means that a key was not at the expected revision. It also matches kvsync.ErrRevisionMismatch.
	ErrConflict = fmt.Errorf("kvstore: revision conflict: %w", kvsync.ErrRevisionMismatch)
	// ErrFenced means that a write through a Fence was rejected because a later acquisition of the lease has fenced the
	// bucket. Nothing was written. It also matches kvsync.ErrLost.
	ErrFenced = fmt.Errorf("kvstore: fenced by a later leader: %w", kvsync.ErrLost)
	// ErrTooLarge means that a value exceeds the server's size limit.
	ErrTooLarge = errors.New("kvstore: value too large")
	// ErrReserved means that a key starts with "_". Only this package writes such keys.
	ErrReserved = errors.New("kvstore: keys that begin with _ are reserved")
	// ErrServerTooOld means that the NATS server is older than MinServerVersion.
	ErrServerTooOld = natskv.ErrServerTooOld
	// ErrUnfit means that a bucket's stream has settings that are wrong and cannot be repaired.
	ErrUnfit = errors.New("kvstore: bucket unusable")
	// ErrNewerVersion means that a newer release wrote the record or bucket, so this release must not use it.
	ErrNewerVersion = errors.New("kvstore: written by a newer release")
)

// marked is an error that also matches a sentinel, without repeating it in its text.
type marked struct {
	error
	kind error
}

func (m *marked) Unwrap() []error { return []error{m.error, m.kind} }

// translate gives an error of natskv this package's sentinel beside kvsync's.
func translate(err error) error {
	switch {
	case err == nil, errors.Is(err, ErrNotFound), errors.Is(err, ErrConflict), errors.Is(err, ErrFenced):
		return err
	case errors.Is(err, kvsync.ErrNotFound):
		return &marked{err, ErrNotFound}
	case errors.Is(err, kvsync.ErrRevisionMismatch):
		return &marked{err, ErrConflict}
	case errors.Is(err, nats.ErrMaxPayload), hasCode(err, 10054):
		return &marked{err, ErrTooLarge}
	}
	return err
}

func hasCode(err error, code jetstream.ErrorCode) bool {
	api, ok := errors.AsType[*jetstream.APIError](err)
	return ok && api.ErrorCode == code
}

// Away reports whether err means that the store is unreachable or has lost its quorum.
func Away(err error) bool { return errors.Is(err, kvsync.ErrUnavailable) || hasCode(err, 10008) }

// NoStorage reports whether err means that the NATS servers have too little storage for a stream.
func NoStorage(err error) bool { return hasCode(err, 10047) }

// unavailable is an open that was not waited for or did not succeed.
func unavailable(bucket string, cause error) error {
	return &natskv.Error{Op: "open", Bucket: bucket, Kind: kvsync.ErrUnavailable, Err: cause}
}

// FencedError describes a write that was rejected with [ErrFenced].
type FencedError struct {
	Bucket   string
	LeaseKey string
	Mine     uint64 // the generation that was rejected
	Theirs   uint64 // the generation of the bucket's current fence; 0 if the fence is gone
}

// Error names the lease and both generations.
func (e *FencedError) Error() string {
	return fmt.Sprintf("%v: %s %s: generation %d refused, the bucket is fenced at %d",
		ErrFenced, e.Bucket, e.LeaseKey, e.Mine, e.Theirs)
}

// Unwrap returns ErrFenced.
func (e *FencedError) Unwrap() error { return ErrFenced }
