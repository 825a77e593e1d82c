package rbd

import (
	"bytes"
	"encoding/binary"
	"io"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/providers/volume"
)

const chunk = volume.ChunkSize

// record encodes a record of the stream without the package's writer.
func record(tag byte, numbers ...int64) []byte {
	b := []byte{tag}
	for _, n := range numbers {
		b = binary.LittleEndian.AppendUint64(b, uint64(n))
	}
	return b
}

func extent(offset int64, data string) []byte {
	return append(record('w', offset, int64(len(data))), data...)
}

func diffOf(records ...[]byte) []byte {
	return slices.Concat([]byte("rbd diff v1\n"), slices.Concat(records...), []byte("e"))
}

// readChunk reads into a buffer that is not empty, and returns the chunk without the zeros around its data.
func readChunk(t *testing.T, disk io.ReaderAt, offset int64) (start int, data string) {
	t.Helper()
	buf := bytes.Repeat([]byte{0xff}, chunk)
	_, err := disk.ReadAt(buf, offset)
	require.NoError(t, err)
	trimmed := bytes.TrimLeft(buf, "\x00")
	return len(buf) - len(trimmed), string(bytes.TrimRight(trimmed, "\x00"))
}

func TestDiffReader_ChunksInAnyOrder(t *testing.T) {
	stream := diffOf(
		[]byte("f\x03\x00\x00\x00old"), []byte("t\x03\x00\x00\x00new"), record('s', 4*chunk),
		extent(chunk-2, "abcd"), record('z', 2*chunk, chunk), extent(3*chunk+5, "x"), extent(3*chunk+7, "y"))
	want := []struct {
		start int
		data  string
	}{{chunk - 2, "ab"}, {0, "cd"}, {chunk, ""}, {5, "x\x00y"}}
	for _, order := range [][]int64{{0, 1, 2, 3}, {3, 1, 2, 0}} {
		r := newDiffReader(bytes.NewReader(stream))
		for _, i := range order {
			start, data := readChunk(t, r, i*chunk)
			assert.Equal(t, want[i].start, start, "chunk %d of %v", i, order)
			assert.Equal(t, want[i].data, data, "chunk %d of %v", i, order)
		}
		assert.NoError(t, r.finish())
	}
}

func TestDiffReader_EveryTruncationIsAnError(t *testing.T) {
	stream := diffOf([]byte("t\x01\x00\x00\x00s"), record('s', 16), extent(1, "data"), record('z', 8, 8))
	for n := range stream {
		r := newDiffReader(bytes.NewReader(stream[:n]))
		_, err := r.ReadAt(make([]byte, 16), 0)
		require.ErrorIs(t, err, errTruncated, "%d bytes", n)
		require.ErrorIs(t, r.finish(), errTruncated, "%d bytes", n)
	}
}

func TestDiffReader_MalformedStreams(t *testing.T) {
	for name, c := range map[string]struct {
		stream []byte
		want   string
	}{
		"other version":   {[]byte("rbd diff v2\ne"), "unknown format"},
		"unknown record":  {diffOf([]byte("p")), "unknown record"},
		"overlap":         {diffOf(extent(0, "abc"), extent(2, "d")), "out of order"},
		"negative offset": {diffOf(extent(-1, "a")), "out of order"},
		"negative length": {diffOf(record('w', 0, -1)), "out of order"},
		"huge length":     {diffOf(record('w', 0, 1<<62)), "incomplete"},
		"huge name":       {diffOf([]byte("f\xff\xff\xff\xff")), "incomplete"},
	} {
		_, err := newDiffReader(bytes.NewReader(c.stream)).ReadAt(make([]byte, 16), 0)
		assert.ErrorContains(t, err, c.want, name)
	}
}

// A snapshot would silently lack the data of a chunk that nobody reads.
func TestDiffReader_UnreadDataIsAnError(t *testing.T) {
	for _, only := range []int64{0, chunk} {
		r := newDiffReader(bytes.NewReader(diffOf(extent(0, "a"), extent(chunk, "b"))))
		readChunk(t, r, only)
		assert.ErrorContains(t, r.finish(), "not listed", "after the chunk at %d", only)
	}
}

func TestDiffReader_BoundsReadAhead(t *testing.T) {
	var extents [][]byte
	for i := range int64(2 * maxReadAhead) {
		extents = append(extents, extent(i*chunk, "a"))
	}
	r := newDiffReader(bytes.NewReader(diffOf(extents...)))
	_, err := r.ReadAt(make([]byte, 16), 2*maxReadAhead*chunk)
	assert.ErrorContains(t, err, "not listed")
	assert.Len(t, r.ahead, maxReadAhead+1)
}

func TestDiffWriter_ConcurrentWritesStayWhole(t *testing.T) {
	var stream bytes.Buffer
	w := newDiffWriter(&stream)
	var writers errgroup.Group
	for offset := range int64(50) {
		writers.Go(func() error {
			_, err := w.WriteAt([]byte("data"), offset*100)
			return err
		})
	}
	require.NoError(t, writers.Wait())
	w.end()
	assert.Equal(t, len(diffOf())+50*len(extent(0, "data")), stream.Len())
	for offset := range int64(50) {
		assert.True(t, bytes.Contains(stream.Bytes(), extent(offset*100, "data")), "write %d", offset)
	}
}
