package storecheck

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/stretchr/testify/require"
)

// compressed returns a block as the server compresses it.
func compressed(t testing.TB, records []byte) []byte {
	body, err := server.S2Compression.Compress(records)
	require.NoError(t, err)
	info := server.CompressionInfo{Algorithm: server.S2Compression, OriginalSize: uint64(len(records))}
	return append(info.MarshalMetadata(), body...)
}

func FuzzParseBlock(f *testing.F) {
	index, data := newFixture(f).block()
	f.Add(data)
	f.Add(compressed(f, data))
	f.Add(slices.Concat([]byte("\xff\xff\xff\x7f"), data[4:], make([]byte, sectorSize)))
	f.Fuzz(func(t *testing.T, data []byte) {
		b := parseBlock(stream, index, data)
		end, damaged := -1, 0
		for _, bad := range b.bad {
			require.True(t, end < bad.from && bad.from < bad.to && bad.to <= len(b.data), "spans %v", b.bad)
			require.NotContains(t, b.describe("1.blk", bad), "{", "a value must not reach a log")
			end = bad.to
			damaged += bad.to - bad.from
		}
		kept := b.withoutBadSpans()
		require.Len(t, kept, len(b.data)-damaged)
		salvaged := parseBlock(stream, index, kept)
		require.Empty(t, salvaged.bad)
		require.Equal(t, b.lastSeq, salvaged.lastSeq)
	})
}

// Overwriting a part of a block must cost no record outside that part.
func FuzzOverwrittenBlock(f *testing.F) {
	index, original := newFixture(f).block()
	f.Add(uint16(0), []byte("\xff\xff\xff\x7f"))
	f.Add(uint16(100), make([]byte, 200))
	f.Fuzz(func(t *testing.T, offset uint16, damage []byte) {
		data := slices.Clone(original)
		from := int(offset) % len(data)
		to := from + copy(data[from:], damage)
		kept := parseBlock(stream, index, data).withoutBadSpans()
		intact := &block{data: original}
		for start := 0; start < len(original); {
			end := start + intact.claimedLength(start)
			if end <= from || start >= to {
				require.True(t, bytes.Contains(kept, original[start:end]), "the record at %d is lost", start)
			}
			start = end
		}
	})
}

// Whatever has become of damage.json, the stream must still count as damaged.
func FuzzReadReport(f *testing.F) {
	for _, state := range []State{Damaged, Salvaged} {
		text, err := json.Marshal(Report{Stream: stream, State: state, Detail: "1.blk is missing", LastSeq: 7})
		require.NoError(f, err)
		f.Add(text)
		f.Add(bytes.Replace(text, []byte(stream), []byte("KV_thingr"), 1))
	}
	store := Store{Dir: f.TempDir()}
	dir := store.streamDir(stream)
	require.NoError(f, os.MkdirAll(dir, 0o700))
	f.Fuzz(func(t *testing.T, text []byte) {
		require.NoError(t, os.WriteFile(filepath.Join(dir, reportFile), text, 0o600))
		reports, err := store.Verify(t.Context())
		require.NoError(t, err)
		require.Len(t, reports, 1)
		require.Contains(t, []State{Damaged, Salvaged}, reports[0].State)
		require.Equal(t, stream, reports[0].Stream)
		require.Equal(t, dir, reports[0].Path)
	})
}
