package index

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/btree"
)

func TestAVersionSurvivesItsEncoding(t *testing.T) {
	v := &version{versioned: true, null: "n", upload: "u", manifest: "m", chunks: 2, stamp: newStamp(1), Object: Object{
		Key: "a\x00b", Modified: time.UnixMilli(1e12).UTC(), DeleteMarker: true, Size: 5 << 40, ETag: "etag",
		Checksum: Checksum{"CRC32", "sum-1", true},
		Parts:    []Part{{Number: 1, Blob: "blob", Size: 7, ETag: "part", Checksum: Checksum{"CRC32", "sum", false}}},
		Attributes: Attributes{"owner", map[string]string{"h": "1", "i": ""}, map[string]string{"m": "é"},
			map[string]string{"t": "3"}, "STANDARD_IA", Encryption{}, Lock{}},
	}}
	v.VersionID = v.id()
	v.imported = true
	stored := v.encode()
	require.Equal(t, v, must(decodeVersion(btree.Row{Key: v.rowKey(), Value: stored})))

	for n := range len(stored) {
		_, err := decodeVersion(btree.Row{Key: v.rowKey(), Value: stored[:n]})
		assert.Error(t, err, "cut at %d", n)
	}
	v.Encryption = Encryption{SSEKMS, "arn", "wrapped", map[string]string{"x": "y"}, true, "check"}
	stored = v.encode()
	require.Equal(t, v, must(decodeVersion(btree.Row{Key: v.rowKey(), Value: stored})))
	for _, lock := range []Lock{{LegalHold: "OFF"}, {Retention{Compliance, time.UnixMilli(2e12).UTC()}, HoldOn}} {
		v.Lock = lock
		stored = v.encode()
		require.Equal(t, v, must(decodeVersion(btree.Row{Key: v.rowKey(), Value: stored})))
	}
	newer := stored + "a field of a later release"
	assert.Equal(t, newer, must(decodeVersion(btree.Row{Key: v.rowKey(), Value: newer})).encode())
}
