package series

import (
	"fmt"
	"math"
	"runtime/metrics"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/cloudwatch/cloudwatchapi"
	"github.com/mulgadc/spinifex/foundation/state/btree"
)

// The checksum of the compression rejects nearly every change, so the targets of compressed formats take the plain
// bytes. FuzzDecompress covers the rest.

// hugeNumber is a damaged length.
const hugeNumber = "\xff\xff\xff\xff\x07"

func allocated() uint64 {
	sample := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

// requireBounded fails if decode allocates far more than an input of that size can need.
func requireBounded(t *testing.T, size int, decode func()) {
	before := allocated()
	decode()
	require.Less(t, allocated()-before, uint64(16<<20+1024*size))
}

// requireSameText compares values that may contain NaN.
func requireSameText(t *testing.T, want, got any) {
	require.Equal(t, fmt.Sprintf("%+v", want), fmt.Sprintf("%+v", got))
}

func sampleCells() []cell {
	one := []Weighted{{Value: 12.5, Count: 1}}
	many := []Weighted{{Value: -1, Count: 2}, {Value: math.Pi, Count: 0.5}}
	return []cell{
		{at: 60, unit: "Percent", Summary: summarize(one), values: one},
		{at: 120, unit: "Count", Summary: summarize(many), values: many},
		{at: 180, unit: "Count", precision: hidden, Summary: Summary{Count: 3, Sum: 6, Min: 1, Max: 3}},
		{at: 240, precision: rounded, Summary: summarize(many), values: many},
	}
}

func sampleIdentity() identity {
	return identify(cloudwatchapi.Metric{Namespace: "App", Name: "Load", Dimensions: map[string]string{"Host": "a"}})
}

func samplePoints() (points []byte) {
	for _, c := range sampleCells()[:3] {
		points = appendPoint(points, c)
	}
	return points
}

func FuzzDecompress(f *testing.F) {
	f.Add(encodeBlock(sampleCells())[1:])
	f.Add([]byte("\x28\xb5\x2f\xfd\xa0\xff\xff\xff\x7f\x01\x00\x00")) // a frame that claims 2 GiB
	f.Fuzz(func(t *testing.T, stored []byte) {
		before := allocated()
		d := decompress(stored)
		require.LessOrEqual(t, len(d.rest), maxDecoded)
		require.Less(t, allocated()-before, uint64(8*maxDecoded))
	})
}

func FuzzDecodeBlock(f *testing.F) {
	f.Add(decompress(encodeBlock(sampleCells())[1:]).rest)
	f.Add(decompress(encodeBlock(nil)[1:]).rest)
	f.Add([]byte(hugeNumber))
	f.Fuzz(func(t *testing.T, plain []byte) {
		block := compress([]byte{format}, plain)
		var cells []cell
		var err error
		requireBounded(t, len(plain), func() { cells, err = decodeBlock(nil, block, minutes) })
		if err != nil {
			return
		}
		again, err := decodeBlock(nil, encodeBlock(cells), minutes)
		require.NoError(t, err)
		requireSameText(t, cells, again)
		rollUp(cells, 100*day, 0)
	})
}

func FuzzDecodeRecord(f *testing.F) {
	for _, r := range []record{
		{},
		{at: 1, batches: []batch{{account: "a", series: []seriesPoints{{sampleIdentity(), samplePoints()}}}}},
		{at: 2, deleted: []string{"a"}, reported: reportedPosition{Sequence: 3, Time: 4}},
		{manifest: &manifest{Version: 1, Position: 1, Deleted: map[string]deletion{"b": {Record: 1, At: 2}}}},
	} {
		stored, err := r.encode()
		require.NoError(f, err)
		f.Add(decompress(stored[1+nonceSize:]).rest)
	}
	f.Add([]byte("\x00\x00\x00\x00" + hugeNumber))
	f.Fuzz(func(t *testing.T, plain []byte) {
		stored := compress(append([]byte{format}, make([]byte, nonceSize)...), plain)
		var r *record
		var err error
		requireBounded(t, len(plain), func() { r, err = decodeRecord(stored) })
		if err != nil {
			return
		}
		newHead(manifest{}).apply(r, len(stored))
		stored, err = r.encode()
		require.NoError(t, err)
		again, err := decodeRecord(stored)
		require.NoError(t, err)
		requireSameText(t, r.manifest, again.manifest) // JSON turns empty maps into nil
		again.manifest = r.manifest
		require.Equal(t, r, again)
	})
}

func FuzzDecodePoints(f *testing.F) {
	f.Add(samplePoints())
	f.Add([]byte("\x00\x00\x00\x01" + hugeNumber))
	decode := func(points []byte) (cells []cell, err error) {
		err = decodePoints(points, func(c cell) {
			c.values = slices.Clone(c.values)
			cells = append(cells, c)
		})
		return cells, err
	}
	f.Fuzz(func(t *testing.T, points []byte) {
		var cells []cell // those before an error must be whole too
		requireBounded(t, len(points), func() { cells, _ = decode(points) })
		var encoded []byte
		for _, c := range cells {
			encoded = appendPoint(encoded, c)
		}
		again, err := decode(encoded)
		require.NoError(t, err)
		requireSameText(t, cells, again)
	})
}

func FuzzDecodeRoot(f *testing.F) {
	tail := encodeBlock(sampleCells())
	sample := root{position: 9, nextChunk: 3, parts: []part{
		{tier: hours, first: 0, last: hour, size: 1000, chunk: 2},
		{tier: minutes, first: 60, last: 240, size: len(tail), tail: tail},
	}}
	f.Add(sample.encode())
	f.Fuzz(func(t *testing.T, stored []byte) {
		var r *root
		var err error
		requireBounded(t, len(stored), func() { r, err = decodeRoot(stored) })
		if err != nil {
			return
		}
		again, err := decodeRoot(r.encode())
		require.NoError(t, err)
		require.Equal(t, r, again)
	})
}

func FuzzDecodeIndexRow(f *testing.F) {
	f.Add(indexRow{identity: sampleIdentity(), written: 1, oldest: 2, due: 3, bytes: 4}.encode())
	f.Add("\x01" + hugeNumber)
	f.Fuzz(func(t *testing.T, value string) {
		row, err := decodeIndexRow(btree.Row{Key: "a/key", Value: value})
		if err != nil {
			return
		}
		again, err := decodeIndexRow(btree.Row{Key: row.key(), Value: row.encode()})
		require.NoError(t, err)
		require.Equal(t, row, again)
		metric := row.identity.metric()
		require.Equal(t, metric, identify(metric).metric())
	})
}
