package storecheck

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

const (
	stream = "KV_things"
	keys   = 6
)

// fixture is a store that the real server has written, so these tests notice when its format changes.
type fixture struct {
	Store
	t    testing.TB
	js   jetstream.JetStream
	stop func()
}

func key(i int) string   { return fmt.Sprintf("account.thing.%d", i) }
func value(i int) []byte { return fmt.Appendf(nil, `{"value":"number-%d"}`, i) }

// newFixture returns a stopped server's store, whose records have headers or none.
func newFixture(t testing.TB) *fixture {
	f := &fixture{Store: Store{Dir: t.TempDir()}, t: t}
	bucket := f.start()
	for i := range keys {
		write := bucket.Put
		if i%2 == 0 {
			write = bucket.Create
		}
		_, err := write(t.Context(), key(i), value(i))
		require.NoError(t, err)
	}
	f.stop()
	return f
}

func (f *fixture) start() *kvstore.Bucket {
	require.NoError(f.t, f.MarkOpen())
	srv, err := server.NewServer(&server.Options{JetStream: true, StoreDir: f.Dir, DontListen: true, NoSigs: true})
	require.NoError(f.t, err)
	srv.Start()
	require.True(f.t, srv.ReadyForConnections(time.Minute))
	conn, err := nats.Connect("", nats.InProcessServer(srv), nats.Timeout(time.Minute))
	require.NoError(f.t, err)
	f.stop = func() {
		conn.Close()
		srv.Shutdown()
		srv.WaitForShutdown()
	}
	f.t.Cleanup(f.stop)
	f.js, err = jetstream.New(conn)
	require.NoError(f.t, err)
	return kvstore.Open(f.js, "things")
}

// block returns the number and the content of the last block, which has all records.
func (f *fixture) block() (int, []byte) {
	indexes, err := f.blocks(stream)
	require.NoError(f.t, err)
	index := indexes[len(indexes)-1]
	data, err := os.ReadFile(f.blockFile(stream, index))
	require.NoError(f.t, err)
	return index, data
}

func (f *fixture) change(edit func(data []byte) []byte) {
	index, data := f.block()
	require.NoError(f.t, os.WriteFile(f.blockFile(stream, index), edit(data), 0o600))
}

func (f *fixture) flipValue(i int) {
	f.change(func(data []byte) []byte {
		data[bytes.Index(data, value(i))+3] ^= 1
		return data
	})
}

// setRecordTime changes the time of a record without headers, and keeps it valid.
func (f *fixture) setRecordTime(i int, stored time.Time) {
	index, _ := f.block()
	f.change(func(data []byte) []byte {
		b := parseBlock(stream, index, data)
		at := bytes.Index(data, []byte("$KV.things."+key(i))) - prefixSize
		end := at + b.claimedLength(at) - checksumSize
		binary.LittleEndian.PutUint64(data[at+12:], uint64(stored.UnixNano()))
		b.hash.Reset()
		b.hash.Write(data[at+4 : at+20])
		b.hash.Write(data[at+prefixSize : end])
		copy(data[end:], b.hash.Sum(nil))
		require.True(f.t, b.valid(at, b.claimedLength(at)))
		return data
	})
}

func (f *fixture) setModified(stream string, modified time.Time) {
	indexes, err := f.blocks(stream)
	require.NoError(f.t, err)
	require.NoError(f.t, os.Chtimes(f.blockFile(stream, slices.Max(indexes)), modified, modified))
}

func (f *fixture) verify() []Report {
	reports, err := f.Verify(f.t.Context())
	require.NoError(f.t, err)
	return reports
}

func (f *fixture) scrubber() (scrub func() []Report) {
	s := NewScrubber(f.Store, func([]string) []string { return nil }, slog.New(slog.DiscardHandler))
	return func() []Report {
		s.Scrub(f.t.Context(), time.Now().Add(time.Hour))
		require.Empty(f.t, s.Unverified())
		reports, err := f.Reports()
		require.NoError(f.t, err)
		return reports
	}
}

func TestParseBlock_EveryFlippedBitIsDamage(t *testing.T) {
	index, data := newFixture(t).block()
	require.Empty(t, parseBlock(stream, index, data).bad)
	first := bytes.Index(data, []byte("$KV.things."+key(0))) - prefixSize
	for bit := first * 8; bit < len(data)*8; bit++ {
		flipped := slices.Clone(data)
		flipped[bit/8] ^= 1 << (bit % 8)
		bad := parseBlock(stream, index, flipped).bad
		require.Len(t, bad, 1, "byte %d, bit %d", bit/8, bit%8)
		require.Less(t, bad[0].to-bad[0].from, 200, "only one record is lost")
		if bad[0].from%sectorSize < sectorSize-prefixSize && bad[0].to/sectorSize == bad[0].from/sectorSize {
			require.False(t, bad[0].torn, "byte %d, bit %d", bit/8, bit%8)
		}
	}
}

func TestParseBlock_EveryInterruptedWriteIsTorn(t *testing.T) {
	index, data := newFixture(t).block()
	for size := range data {
		for _, bad := range parseBlock(stream, index, data[:size]).bad {
			require.True(t, bad.torn, "cut at %d", size)
		}
	}
	// The file has grown, and its new sectors were never written.
	unwritten := append(slices.Clone(data[:sectorSize]), make([]byte, len(data)-sectorSize)...)
	bad := parseBlock(stream, index, unwritten).bad
	require.Len(t, bad, 1)
	assert.True(t, bad[0].torn)
}

// The server ignores the size in a compressed block's header, and reads all records.
func TestParseBlock_WrongSizeOfCompressedBlock(t *testing.T) {
	index, records := newFixture(t).block()
	for bit := range 7 {
		data := compressed(t, records)
		data[len(compressedMagic)+1] ^= 1 << bit
		assert.Equal(t, records, parseBlock(stream, index, data).withoutBadSpans(), "bit %d", bit)
	}
}

func TestCheckComplete_DamagedReport(t *testing.T) {
	f := newFixture(t)
	require.NoError(t, writeReport(Report{Stream: stream, State: "damagef", Path: f.streamDir(stream)}))
	assert.ErrorContains(t, f.CheckComplete(t.Context()), "is damaged")
}

func TestVerify_RecordsOfEveryKind(t *testing.T) {
	f := &fixture{Store: Store{Dir: t.TempDir()}, t: t}
	f.start()
	for name, compression := range map[string]jetstream.StoreCompression{
		"plain": jetstream.NoCompression, "compressed": jetstream.S2Compression,
	} {
		s, err := f.js.CreateStream(t.Context(), jetstream.StreamConfig{
			Name: name, Subjects: []string{name + ".>"}, Compression: compression, MaxBytes: 100_000,
		})
		require.NoError(t, err)
		for i := range 60 {
			_, err := f.js.Publish(t.Context(), fmt.Sprint(name, ".", i), make([]byte, 1500))
			require.NoError(t, err)
		}
		require.NoError(t, s.DeleteMsg(t.Context(), 3))
		require.NoError(t, s.SecureDeleteMsg(t.Context(), 5))
	}
	f.stop()
	require.NoError(t, f.MarkClosed())
	assert.Empty(t, f.verify())
	first, err := os.ReadFile(f.blockFile("compressed", 1))
	require.NoError(t, err)
	assert.True(t, bytes.HasPrefix(first, []byte(compressedMagic)))
}

func TestVerify_TruncatedBlock(t *testing.T) {
	f := newFixture(t)
	require.NoError(t, f.MarkClosed())
	f.change(func(data []byte) []byte { return data[:len(data)-5] })
	require.Len(t, f.verify(), 1, "after a clean stop")
	require.NoError(t, f.MarkOpen())
	assert.Empty(t, f.verify(), "after a crash it is a torn write")
}

func TestVerify_ZeroedSectorAfterCrash(t *testing.T) {
	for name, c := range map[string]struct {
		// The stream is written again after pause, and is then idle until the crash, which ends the uptime.
		pause, idle, uptime time.Duration
		reports             int
	}{
		"Recent":           {pause: time.Minute, idle: time.Minute, uptime: 2 * time.Hour},
		"OldRecord":        {pause: time.Hour, uptime: 2 * time.Hour, reports: 1},
		"IdleStream":       {idle: time.Hour, uptime: 2 * time.Hour, reports: 1},
		"RewrittenAtStart": {pause: time.Hour, uptime: time.Minute},
		"InterruptedStart": {idle: time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.Clustered = true
			bucket := f.start()
			put := func(b *kvstore.Bucket, i int, data []byte) {
				_, err := b.Put(t.Context(), key(i), data)
				require.NoError(t, err)
			}
			large := bytes.Repeat([]byte("x"), 3*sectorSize)
			put(bucket, keys, large)
			put(bucket, keys+1, value(0))
			put(bucket, keys+2, value(0))
			put(kvstore.Open(f.js, "leases"), 0, value(0))
			f.stop()

			f.change(func(data []byte) []byte {
				sector := (bytes.Index(data, large)/sectorSize + 1) * sectorSize
				clear(data[sector : sector+sectorSize])
				return data
			})
			crashed := time.Now()
			written := crashed.Add(-c.idle)
			f.setRecordTime(keys+1, written.Add(-c.pause))
			f.setRecordTime(keys+2, written)
			f.setModified(stream, written)
			f.setModified("KV_leases", crashed)
			require.NoError(t, os.Chtimes(f.startedFile(), time.Time{}, crashed.Add(-c.uptime)))
			assert.Len(t, f.verify(), c.reports)
		})
	}
}

func TestVerify_MissingBlock(t *testing.T) {
	f := newFixture(t)
	require.NoError(t, f.MarkClosed())
	index, _ := f.block()
	require.NoError(t, os.Remove(f.blockFile(stream, index)))
	assert.ErrorContains(t, f.CheckComplete(t.Context()), ".blk is missing")
}

func TestSalvage_KeepsTheOtherRecords(t *testing.T) {
	f := newFixture(t)
	f.flipValue(2)
	_, damaged := f.block()
	require.ErrorContains(t, f.CheckComplete(t.Context()), `in the record "things.account.thing.2"`)

	losses, err := f.Salvage(t.Context(), SalvageOptions{})
	require.NoError(t, err)
	require.Len(t, losses, 1)
	index, unchanged := f.block()
	require.Equal(t, damaged, unchanged)

	losses, err = f.Salvage(t.Context(), SalvageOptions{Apply: true})
	require.NoError(t, err)
	original, err := os.ReadFile(fmt.Sprintf("%s/%d.blk", losses[0].Originals, index))
	require.NoError(t, err)
	assert.Equal(t, damaged, original)
	require.NoError(t, f.CheckComplete(t.Context()))
	bucket := f.start()
	for i := range keys {
		entry, err := bucket.Get(t.Context(), key(i))
		if i == 2 {
			assert.ErrorIs(t, err, kvstore.ErrNotFound)
			continue
		}
		require.NoError(t, err)
		assert.Equal(t, value(i), entry.Value)
	}
}

// Verify derives the time of a crash from the blocks, so a salvage must not look like a later write.
func TestSalvage_KeepsTheTimeOfABlock(t *testing.T) {
	f := newFixture(t)
	f.flipValue(2)
	written := time.Now().Add(-time.Hour).Truncate(time.Second)
	f.setModified(stream, written)
	losses, err := f.Salvage(t.Context(), SalvageOptions{Apply: true})
	require.NoError(t, err)
	require.Len(t, losses, 1)
	index, _ := f.block()
	assert.WithinDuration(t, written, f.modified(stream, index), 0)
}

func TestScrubber_RecordsDamage(t *testing.T) {
	f := newFixture(t)
	scrub := f.scrubber()
	f.change(func(data []byte) []byte { return append(data, 1, 2, 3) })
	require.Empty(t, scrub(), "a write in progress")
	f.flipValue(1)
	require.Len(t, scrub(), 1)

	f.flipValue(1)
	assert.Len(t, f.verify(), 1, "it stays marked when the evidence is gone")
}

// The server truncates a block at a record whose sequence is damaged, without a word.
func TestScrubber_BlockTruncatedAtARecord(t *testing.T) {
	f := newFixture(t)
	scrub := f.scrubber()
	require.Empty(t, scrub())
	f.change(func(data []byte) []byte { return data[:bytes.Index(data, []byte("$KV.things."+key(3)))-prefixSize] })
	reports := scrub()
	index, _ := f.block()
	if identify(f.blockFile(stream, index)) == (fileID{}) {
		assert.Empty(t, reports, "without creation times, a truncated file cannot be told from a replaced one")
		return
	}
	require.Len(t, reports, 1)
	assert.Contains(t, reports[0].Detail, "has been truncated")
}

func TestReplaceable(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(dir+"/"+server.JetStreamMetaFile, []byte(`{"num_replicas":3}`), 0o600))
	current := Copy{Condition: CopyIntact, LastSeq: 10}
	behind := Copy{Condition: CopyIntact, LastSeq: 9}
	damaged := Copy{Condition: CopyDamaged}
	down := Copy{Condition: CopyUnreachable}
	old := Copy{Condition: CopyUnchecked}
	absent := Copy{Condition: CopyAbsent}
	as := func(role Role, c Copy) Copy {
		c.Role = role
		return c
	}
	for name, c := range map[string]struct {
		others Copies
		want   bool
	}{
		"one current copy":             {Copies{current, damaged}, true},
		"a majority that is behind":    {Copies{behind, behind}, true},
		"one copy that is behind":      {Copies{behind, down}, false},
		"all damaged":                  {Copies{damaged, damaged}, false},
		"nobody answers":               {Copies{down, down}, false},
		"nodes of an earlier release":  {Copies{old, old}, true},
		"one node of an older release": {Copies{old, down}, false},
		"the stream was deleted":       {Copies{absent, absent}, true},
		"one node lost its disk":       {Copies{absent, down}, false},
		"a damaged leader":             {Copies{as(Follower, current), as(Leader, damaged)}, false},
		"a damaged candidate":          {Copies{as(Candidate, current), as(Candidate, damaged)}, false},
		"a damaged follower":           {Copies{as(Leader, current), as(Follower, damaged)}, true},
		"no leader during a rebuild":   {Copies{as(Candidate, current), damaged}, true},
		"a damaged copy is ahead":      {Copies{as(Candidate, current), {Condition: CopyDamaged, LastSeq: 11}}, false},
		"the leader does not answer":   {Copies{as(Follower, current), down}, false},
		"the third node is down":       {Copies{as(Candidate, current), down}, true},
		"an earlier release leads":     {Copies{as(Follower, current), as(Follower, damaged), old, down}, true},
	} {
		assert.Equal(t, c.want, Store{}.Replaceable(Report{LastSeq: 10, Path: dir}, c.others), name)
	}
}

func TestMoveAside_IncompleteUntilRebuilt(t *testing.T) {
	f := newFixture(t)
	f.Clustered = true
	condition := func() Condition {
		found, err := f.Inspect(t.Context(), stream)
		require.NoError(t, err)
		return found.Condition
	}
	require.Equal(t, CopyIntact, condition())
	f.flipValue(0)
	require.Equal(t, CopyDamaged, condition())

	require.NoError(t, f.MoveAside(f.verify()[0]))
	assert.Equal(t, CopyDamaged, condition(), "no other node may rely on it")
	assert.ErrorContains(t, f.CheckComplete(t.Context()), "is not rebuilt yet")

	reports, err := f.Reports()
	require.NoError(t, err)
	require.NoError(t, f.FinishRebuild(reports[0]))
	assert.NoError(t, f.CheckComplete(t.Context()))
}

func TestRejectRebuild_KeepsTheOriginalFiles(t *testing.T) {
	f := newFixture(t)
	f.flipValue(2)
	original := f.verify()[0]
	rebuild := func(r Report) Report {
		require.NoError(t, f.MoveAside(r))
		require.NoError(t, os.MkdirAll(f.blocksDir(r.Stream), 0o700))
		aside, err := f.asideReports()
		require.NoError(t, err)
		return aside[slices.IndexFunc(aside, func(r Report) bool { return r.State == Rebuilding })]
	}
	r := rebuild(original)
	kept := r.Path + "-original" // the names have only milliseconds
	require.NoError(t, os.Rename(r.Path, kept))
	r.Path = kept
	for range 2 {
		require.NoError(t, f.RejectRebuild(r))
		require.NoError(t, f.FinishRebuild(r))
		require.ErrorContains(t, f.CheckComplete(t.Context()), "leader changed")
		r = rebuild(f.verify()[0])
	}
	require.NoError(t, f.FinishRebuild(r))
	require.NoError(t, f.CheckComplete(t.Context()))
	reports, err := f.Reports()
	require.NoError(t, err)
	require.Len(t, reports, 1)
	assert.Equal(t, kept, reports[0].Path)
	assert.Equal(t, original.Detail, reports[0].Detail)
}
