package queuelog

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/seal"
)

// sampleRecords returns each kind of operation as a record, and then all of them as one.
func sampleRecords() (records [][]byte) {
	const now = 1_800_000_000_000
	received := progress{sequence: 1, sent: now, visibleAt: now + 30_000, firstReceive: now, receives: 1}
	body := encodeBody(Outgoing{Group: "g", DedupID: "d", Payload: []byte("payload")})
	for _, o := range []op{
		{kind: opQueue, queue: queueKey{"a", "q"}, settings: settings{revision: 1, retention: 60_000, fifo: true}},
		{kind: opPut, number: 1, progress: progress{sequence: 1, sent: now}, group: "g", data: body},
		{kind: opPut, number: 2, progress: progress{sequence: 2, sent: now}, group: "g", data: body},
		{kind: opUpdate, number: 1, progress: received},
		{kind: opMemo, key: memoKey{1}, expires: now + 300_000, data: []byte("12345678")},
		{kind: opQueue, queue: queueKey{"a", "q"}, settings: settings{revision: 2, retention: 60_000, fifo: true}},
		{kind: opDelete, number: 1},
		{kind: opQueue, queue: queueKey{"a", "dead"}, settings: settings{revision: 1, retention: 60_000, delay: 5}},
		{kind: opUpdate, number: 2, progress: progress{sequence: 3, sent: now}, source: "q"},
		{kind: opPurge},
	} {
		records = append(records, o.appendTo(nil))
	}
	return append(records, slices.Concat(records...))
}

func FuzzDecodeOps(f *testing.F) {
	for _, record := range sampleRecords() {
		f.Add(record)
	}
	f.Add(appendNumbers([]byte{byte(opQueue)}, 1<<63))
	f.Fuzz(func(t *testing.T, record []byte) {
		for o, err := range decodeOps(record) {
			if err != nil {
				require.ErrorIs(t, err, errMalformed)
				return
			}
			require.True(t, bytes.HasSuffix(record[:o.end], o.data), "the state finds a body by its end")
			d := decoder{rest: o.appendTo(nil)}
			require.Equal(t, o.op, d.op())
			require.False(t, d.failed)
			require.Empty(t, d.rest)
		}
	})
}

// Whatever a record has, the state's counts must return to zero when its messages and memos are removed.
func FuzzReplay(f *testing.F) {
	for _, record := range sampleRecords() {
		f.Add(record)
	}
	standard := op{kind: opQueue, queue: queueKey{"a", "q"}}
	// A FIFO queue with a blocked group changes its type.
	f.Add(standard.appendTo(slices.Concat(sampleRecords()[:4]...)))
	f.Fuzz(func(t *testing.T, record []byte) {
		s := newState(1)
		s.begin(time.Unix(1_800_000_000, 0))
		if s.replay(record) != nil {
			return
		}
		for _, q := range s.queues {
			q.advance(s.now + time.Minute.Milliseconds())
			for q.all.len() > 0 {
				s.remove(q.oldest())
			}
			require.Zero(t, q.inFlight)
			require.Zero(t, q.busyGroups)
			require.Zero(t, q.ready.len())
		}
		for s.memos.len() > 0 {
			s.forget(s.memos.expiry.first())
		}
		require.Empty(t, s.usage)
		require.Zero(t, s.liveBytes)
		require.Equal(t, []recordUse{{bytes: uint32(len(record))}}, s.records)
	})
}

func FuzzDecodeBody(f *testing.F) {
	f.Add(encodeBody(Outgoing{Group: "g", DedupID: "d", Payload: []byte("payload")}))
	f.Add(encodeBody(Outgoing{}))
	f.Add(appendNumbers(nil, 1<<63))
	f.Fuzz(func(t *testing.T, body []byte) {
		var first, second Message
		if decodeBody(body, &first) != nil {
			return
		}
		encoded := encodeBody(Outgoing{Group: first.Group, DedupID: first.DedupID, Payload: first.Payload})
		require.NoError(t, decodeBody(encoded, &second))
		require.Equal(t, first, second)
	})
}

// A stored record is either rejected or exactly what was appended under its number.
func FuzzDecrypt(f *testing.F) {
	sealer, err := seal.New(make([]byte, seal.KeySize), "test")
	require.NoError(f, err)
	s := newStore(nil, "log", sealer)
	plain := []byte("operations")
	stored, err := s.encrypt(7, plain)
	require.NoError(f, err)
	opened, err := s.decrypt(7, stored)
	require.NoError(f, err)
	require.Equal(f, plain, opened)
	f.Add(uint64(7), stored)
	f.Add(uint64(8), stored)
	f.Add(uint64(7), stored[:len(stored)-len(plain)-20])
	f.Fuzz(func(t *testing.T, number uint64, record []byte) {
		if opened, err := s.decrypt(number, record); err == nil {
			require.EqualValues(t, 7, number)
			require.Equal(t, plain, opened)
		}
	})
}
