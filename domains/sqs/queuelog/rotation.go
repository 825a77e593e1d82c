package queuelog

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

// noteKey records that a record is encrypted with a data key.
func (s *store) noteKey(sealed string, number uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lastUse[sealed] = max(s.lastUse[sealed], number)
}

func (s *store) noteDropped(number uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lastDropped = max(s.lastDropped, number)
}

// lastReplaced returns the number of the last record from first on that should leave the log, or 0: a replaced sealing
// key opens it, or it is a DroppedRecord, which version 0.3 cannot read.
func (s *store) lastReplaced(first uint64) (last uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.lastUse, func(_ string, number uint64) bool { return number < first })
	if s.lastDropped >= first {
		last = s.lastDropped
	}
	state := s.sealer.State()
	position := func(id string) int {
		return slices.IndexFunc(state.Keys, func(key seal.KeyState) bool { return key.ID == id })
	}
	for sealed, number := range s.lastUse {
		if id, _ := seal.SealedWith(sealed); position(id) < position(state.Current) {
			last = max(last, number)
		}
	}
	return last
}

// UnderOtherKeys returns the logs that still begin with a record under another sealing key than key, with the number
// of that record. After a rotation their owners copy the messages forward, which raises the numbers.
func UnderOtherKeys(
	ctx context.Context, conn *messaging.Conn, size clustersize.Size, key string,
) (map[string]uint64, error) {
	streams := newStreams(conn, size)
	ids, err := streams.List(ctx)
	if err != nil {
		return nil, err
	}
	behind := map[string]uint64{}
	for _, id := range ids {
		number, record, err := firstRecord(ctx, streams, id)
		if err != nil {
			return nil, fmt.Errorf("read queue log %s: %w", id, err)
		}
		d := decoder{rest: record}
		d.number() // the format
		if sealedWith, _ := seal.SealedWith(string(d.bytes())); number != 0 && sealedWith != key {
			behind[id] = number
		}
	}
	return behind, nil
}

func firstRecord(ctx context.Context, streams *kvstore.Logs, id string) (uint64, []byte, error) {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	log, err := streams.Open(ctx, id, "reader")
	if err != nil {
		return 0, nil, err
	}
	defer log.Close()
	return log.Next(ctx, 0)
}
