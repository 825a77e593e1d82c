package storecheck

import (
	"bytes"
	"fmt"
	"os"
	"testing"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestSalvage_Placeholders(t *testing.T) {
	const log, first, last = "log-1", 3, 60
	content := func(sequence uint64) []byte { return fmt.Appendf(nil, "record-%02d-%02000d", sequence, 0) }
	ctx := t.Context()
	f := newFixture(t)
	f.start()
	// The size limit selects small blocks.
	config := jetstream.StreamConfig{Name: log, Subjects: []string{"log"}, MaxBytes: 127_000}
	written := testkit.Must(f.js.CreateStream(ctx, config))(t)
	for sequence := uint64(1); sequence <= last; sequence++ {
		testkit.Must(f.js.Publish(ctx, "log", content(sequence), jetstream.WithExpectLastSequence(sequence-1)))(t)
	}
	require.NoError(t, written.Purge(ctx, jetstream.WithPurgeSequence(first)))
	f.stop()
	require.GreaterOrEqual(t, len(testkit.Must(f.blocks(log))(t)), 4)

	// The first block loses one record in its middle and its last one, and the second is deleted.
	data := testkit.Must(os.ReadFile(f.blockFile(log, 1)))(t)
	data[bytes.Index(data, content(5))] ^= 1
	data[len(data)-100] ^= 1
	require.NoError(t, os.WriteFile(f.blockFile(log, 1), data, 0o600))
	require.NoError(t, os.Remove(f.blockFile(log, 2)))
	var intact []byte
	for _, index := range testkit.Must(f.blocks(log))(t) {
		intact = append(intact, testkit.Must(os.ReadFile(f.blockFile(log, index)))(t)...)
	}

	opts := SalvageOptions{Apply: true, Placeholders: map[string]string{"log-": "dropped"}}
	require.Len(t, testkit.Must(f.Salvage(ctx, opts))(t), 1)
	require.NoError(t, f.CheckComplete(ctx))
	f.start()
	salvaged := testkit.Must(f.js.Stream(ctx, log))(t)
	dropped := 0
	for sequence := uint64(first); sequence <= last; sequence++ {
		want := content(sequence)
		if !bytes.Contains(intact, want) {
			want = []byte("dropped")
			dropped++
		}
		got := testkit.Must(salvaged.GetMsg(ctx, sequence, jetstream.WithGetMsgSubject("log")))(t)
		require.Equal(t, sequence, got.Sequence)
		require.Equal(t, want, got.Data, "record %d", sequence)
	}
	assert.Greater(t, dropped, 10)
	testkit.Must(f.js.Publish(ctx, "log", nil, jetstream.WithExpectLastSequencePerSubject(last)))(t)
}
