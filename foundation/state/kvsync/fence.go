package kvsync

import (
	"fmt"
	"sync"
)

// CheckFence implements the fencing rule: tok may write an object unless a later acquisition has already written it.
// stored is the generation kept with the object. CheckFence returns the generation to store in the same atomic step as
// the write, or an error that matches [ErrLost].
//
// In SQL the step is one statement, and a row count of 0 means ErrLost:
//
//	UPDATE zone SET body = $2, generation = $3 WHERE id = $1 AND generation <= $3
//
// On S3, read the object, call CheckFence with its generation, and send PutObject with If-Match set to the ETag that
// you read.
func CheckFence(stored uint64, tok Token) (uint64, error) {
	if tok.Generation == 0 || tok.Generation < stored {
		return stored, fmt.Errorf("write by %s follows a write of generation %d: %w", tok, stored, ErrLost)
	}
	return tok.Generation, nil
}

// FenceChecker applies [CheckFence] for a store or device that has no conditional writes. It keeps the highest
// generation seen for each object, so all writes must go through the same checker. That state is lost on restart: if an
// object outlives the process, store its generation with it and call [FenceChecker.Seen] before the first write.
//
// The zero value is ready to use. A FenceChecker is safe for concurrent use.
type FenceChecker struct {
	mu      sync.Mutex // guards highest
	highest map[string]uint64
}

// Seen raises the recorded generation of object to at least generation.
func (f *FenceChecker) Seen(object string, generation uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.raiseLocked(object, generation)
}

// Write calls write if tok may write the object, and otherwise returns an error that matches [ErrLost]. It records the
// generation first, so older leaders are rejected from then on even if write fails. A checker runs one write at a time,
// which makes the check and the write atomic.
func (f *FenceChecker) Write(object string, tok Token, write func() error) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	generation, err := CheckFence(f.highest[object], tok)
	if err != nil {
		return fmt.Errorf("object %s: %w", object, err)
	}
	f.raiseLocked(object, generation)
	return write()
}

func (f *FenceChecker) raiseLocked(object string, generation uint64) {
	if f.highest == nil {
		f.highest = map[string]uint64{}
	}
	f.highest[object] = max(f.highest[object], generation)
}
