package storecheck

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/testkit"
)

const (
	logStream  = "log-1"
	logSubject = "log.records"
	logEnd     = 55

	tombstoneFlag = 1 << 62
	erasedFlag    = 1 << 63
)

func logRecord(sequence uint64) []byte { return fmt.Appendf(nil, "record-%02d-%02000d", sequence, 0) }

// newLogFixture returns a stopped server's store with a log of several blocks, which is trimmed before a record.
func newLogFixture(t *testing.T, first uint64) *fixture {
	ctx := t.Context()
	f := &fixture{Store: Store{Dir: t.TempDir()}, t: t}
	f.start()
	// The size limit selects small blocks.
	config := jetstream.StreamConfig{Name: logStream, Subjects: []string{logSubject}, MaxBytes: 127_000}
	log := testkit.Must(f.js.CreateStream(ctx, config))(t)
	for after := range uint64(logEnd) {
		testkit.Must(f.js.Publish(ctx, logSubject, logRecord(after+1), jetstream.WithExpectLastSequence(after)))(t)
	}
	require.NoError(t, log.Purge(ctx, jetstream.WithPurgeSequence(first)))
	f.stop()
	return f
}

// flipInLog damages the last byte of a text.
func (f *fixture) flipInLog(text []byte) {
	for _, index := range testkit.Must(f.blocks(logStream))(f.t) {
		data := testkit.Must(os.ReadFile(f.blockFile(logStream, index)))(f.t)
		if at := bytes.Index(data, text); at >= 0 {
			data[at+len(text)-1] ^= 1
			require.NoError(f.t, os.WriteFile(f.blockFile(logStream, index), data, 0o600))
			return
		}
	}
	require.Fail(f.t, "the log lacks the text")
}

// loseLastTwoRecords truncates the log, and lets the server mark the missing records as deleted.
func (f *fixture) loseLastTwoRecords() {
	last := slices.Max(testkit.Must(f.blocks(logStream))(f.t))
	data := testkit.Must(os.ReadFile(f.blockFile(logStream, last)))(f.t)
	end := bytes.Index(data, logRecord(logEnd-1))
	require.NoError(f.t, os.WriteFile(f.blockFile(logStream, last), data[:end], 0o600))
	f.start()
	f.stop()
}

func TestSalvage_LogWithoutPlaceholderEndsAtItsLastRecord(t *testing.T) {
	ctx := t.Context()
	f := newLogFixture(t, 3)
	opts := SalvageOptions{Apply: true, Placeholders: map[string]string{"log-": ""}}
	require.Empty(t, testkit.Must(f.Salvage(ctx, opts))(t))
	f.flipInLog(logRecord(5))
	require.Len(t, testkit.Must(f.Salvage(ctx, opts))(t), 1)
	f.start()
	f.stop()
	f.loseLastTwoRecords()
	require.Len(t, testkit.Must(f.Salvage(ctx, opts))(t), 1)
	require.Empty(t, testkit.Must(f.Salvage(ctx, opts))(t))

	f.start()
	log := testkit.Must(f.js.Stream(ctx, logStream))(t)
	state := log.CachedInfo().State
	require.EqualValues(t, 3, state.FirstSeq)
	require.EqualValues(t, logEnd-2, state.LastSeq)
	require.Equal(t, 1, state.NumDeleted, "the gap stays")

	require.NoError(t, log.Purge(ctx))
	f.stop()
	require.Empty(t, testkit.Must(f.Salvage(ctx, opts))(t), "an emptied log must not look new")
}

func TestSalvage_LeavesALogWithoutGaps(t *testing.T) {
	flip := func(sequences ...uint64) func(*fixture) {
		return func(f *fixture) {
			for _, sequence := range sequences {
				f.flipInLog(logRecord(sequence))
			}
		}
	}
	for name, test := range map[string]struct {
		first   uint64
		damage  func(*fixture)
		dropped []uint64
	}{
		"middle and end of a block": {3, flip(5, 15), []uint64{5, 15}},
		"last records":              {3, flip(logEnd-1, logEnd), []uint64{logEnd - 1, logEnd}},
		"only record":               {logEnd, flip(logEnd), []uint64{logEnd}},
		"trimmed record":            {6, flip(3), nil},
		"subject length, which has no checksum": {3, func(f *fixture) {
			data := testkit.Must(os.ReadFile(f.blockFile(logStream, 1)))(f.t)
			data[prefixSize-2] ^= 1
			require.NoError(f.t, os.WriteFile(f.blockFile(logStream, 1), data, 0o600))
			f.flipInLog(logRecord(5))
		}, []uint64{5}},
		"tombstone": {6, func(f *fixture) {
			f.flipInLog(binary.LittleEndian.AppendUint64(nil, 2|tombstoneFlag))
		}, nil},
		"end that the server has lost": {1, (*fixture).loseLastTwoRecords, []uint64{logEnd - 1, logEnd}},
		"end cut off after a clean stop": {1, func(f *fixture) {
			require.NoError(f.t, f.MarkClosed())
			last := slices.Max(testkit.Must(f.blocks(logStream))(f.t))
			size := testkit.Must(os.Stat(f.blockFile(logStream, last)))(f.t).Size()
			require.NoError(f.t, os.Truncate(f.blockFile(logStream, last), size-100))
		}, []uint64{logEnd}},
		"gap copied from another replica": {1, func(f *fixture) {
			b, _, err := f.scanBlock(logStream, 1, tolerateNothing)
			require.NoError(f.t, err)
			var data []byte
			for record := range b.parts() {
				switch sequenceOf(record) {
				case 5:
				case 6:
					data = (&logRewriter{previous: 5 | erasedFlag}).fill(b, data, 6|erasedFlag, 1)
				default:
					data = append(data, record...)
				}
			}
			require.NoError(f.t, os.WriteFile(f.blockFile(logStream, 1), data, 0o600))
		}, []uint64{5, 6}},
		"file after a crash": {3, func(f *fixture) {
			require.NoError(f.t, os.Remove(f.blockFile(logStream, 2)))
			require.Empty(f.t, f.verify())
		}, []uint64{16, 17, 18, 19, 20, 21, 22, 23, 24, 25, 26, 27, 28, 29, 30}},
	} {
		t.Run(name, func(t *testing.T) {
			ctx := t.Context()
			f := newLogFixture(t, test.first)
			opts := SalvageOptions{Apply: true, Placeholders: map[string]string{"log-": "dropped"}}
			require.Empty(t, testkit.Must(f.Salvage(ctx, opts))(t))
			test.damage(f)
			require.Len(t, testkit.Must(f.Salvage(ctx, opts))(t), 1)
			require.Empty(t, testkit.Must(f.Salvage(ctx, opts))(t))

			f.start()
			log := testkit.Must(f.js.Stream(ctx, logStream))(t)
			require.Equal(t, test.first, log.CachedInfo().State.FirstSeq)
			for sequence := test.first; sequence <= logEnd; sequence++ {
				want := logRecord(sequence)
				if slices.Contains(test.dropped, sequence) {
					want = []byte("dropped")
				}
				got := testkit.Must(log.GetMsg(ctx, sequence, jetstream.WithGetMsgSubject(logSubject)))(t)
				require.Equal(t, sequence, got.Sequence)
				require.True(t, bytes.Equal(want, got.Data), "record %d is %.12s", sequence, got.Data)
			}
			testkit.Must(f.js.Publish(ctx, logSubject, nil, jetstream.WithExpectLastSequencePerSubject(logEnd)))(t)
		})
	}
}

func TestSalvage_LogWithDamagedConfiguration(t *testing.T) {
	ctx := t.Context()
	f := newLogFixture(t, 1)
	f.flipInLog(logRecord(5))
	file := filepath.Join(f.streamDir(logStream), configFile)
	config := testkit.Must(os.ReadFile(file))(t)
	require.NoError(t, os.WriteFile(file, bytes.ReplaceAll(config, []byte(logSubject), []byte("log.Records")), 0o600))
	opts := SalvageOptions{Apply: true, Placeholders: map[string]string{"log-": "dropped"}}
	require.Len(t, testkit.Must(f.Salvage(ctx, opts))(t), 1)

	require.NoError(t, os.WriteFile(file, config, 0o600)) // as a cluster does from the stream's assignment
	f.start()
	log := testkit.Must(f.js.Stream(ctx, logStream))(t)
	got := testkit.Must(log.GetMsg(ctx, 5, jetstream.WithGetMsgSubject(logSubject)))(t)
	require.True(t, string(got.Data) == "dropped", "record %d is %.12s", got.Sequence, got.Data)
}
