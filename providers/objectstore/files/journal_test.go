package files

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/providers/objectstore"
	"github.com/mulgadc/spinifex/providers/objectstore/storetest"
)

// startJournaled returns a store with a running journal, in virtual time.
func startJournaled(t *testing.T) (s *Store, stop func()) {
	s = New(t.TempDir(), nil)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { s.RunJournal(ctx, slog.New(slog.DiscardHandler)) })
	synctest.Wait()
	stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(stop)
	return s, stop
}

// putConcurrently stores n blobs of a form while another put is in progress, and returns them by name.
func putConcurrently(t *testing.T, s *Store, form objectstore.Form, n, size int) map[string][]byte {
	s.journal.puts.Add(1)
	defer s.journal.puts.Add(-1)
	blobs := map[string][]byte{}
	var puts sync.WaitGroup
	for range n {
		name := form.Name(objectstore.NewKey("test/"))
		data := storetest.Random(size)
		blobs[name] = data
		puts.Go(func() {
			_, err := s.Put(t.Context(), name, bytes.NewReader(data), int64(size))
			assert.NoError(t, err)
		})
	}
	puts.Wait()
	return blobs
}

func segments(t *testing.T, s *Store) []string {
	paths, err := filepath.Glob(filepath.Join(s.dir, journalDir, "*"))
	require.NoError(t, err)
	return paths
}

func requireBlobs(t *testing.T, s *Store, want map[string][]byte) {
	t.Helper()
	require.Len(t, storetest.Keys(t, s, ""), len(want))
	for name, data := range want {
		body, err := s.Get(t.Context(), name, 0, objectstore.ToEnd)
		require.NoError(t, err)
		got, err := io.ReadAll(body)
		require.NoError(t, err)
		require.NoError(t, body.Close())
		require.True(t, bytes.Equal(data, got), "content of %s", name)
	}
}

func TestRecover_RestoresUnsyncedFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := startJournaled(t)
		blobs := putConcurrently(t, s, objectstore.Encrypted, 12, 4096)
		requireBlobs(t, s, blobs)

		// After a power cut, a file that was not synced may be missing, short or zeroed.
		crashed := New(t.TempDir(), nil)
		require.NoError(t, os.CopyFS(crashed.dir, os.DirFS(s.dir)))
		for i, name := range storetest.Keys(t, crashed, "") {
			path, err := crashed.path(name)
			require.NoError(t, err)
			if i%3 == 0 {
				require.NoError(t, os.RemoveAll(path))
			} else {
				require.NoError(t, os.WriteFile(path, make([]byte, 2048*(i%3)), 0o600))
			}
		}
		require.NoError(t, crashed.Recover())
		requireBlobs(t, crashed, blobs)
		assert.Empty(t, segments(t, crashed))
	})
}

func TestJournal_Checkpoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, stop := startJournaled(t)
		blobs := putConcurrently(t, s, objectstore.Encrypted, 3, 100)
		require.Len(t, segments(t, s), 1)
		deleted := storetest.Keys(t, s, "")[0]
		require.NoError(t, s.Delete(t.Context(), deleted))
		delete(blobs, deleted)
		<-time.After(checkpointAfter)
		synctest.Wait()
		assert.Empty(t, segments(t, s))
		requireBlobs(t, s, blobs)

		putConcurrently(t, s, objectstore.Encrypted, 3, 100)
		require.Len(t, segments(t, s), 1)
		stop()
		putConcurrently(t, s, objectstore.Encrypted, 3, 100)
		assert.Empty(t, segments(t, s), "a stopped store needs no replay")
	})
}

func TestJournal_Bypassed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := startJournaled(t)
		_, err := s.Put(t.Context(), objectstore.Encrypted.Name("test/alone"), bytes.NewReader(nil), 0)
		require.NoError(t, err)
		putConcurrently(t, s, objectstore.Plain, 2, 100)
		putConcurrently(t, s, objectstore.Encrypted, 2, maxJournaled+1)
		assert.Empty(t, segments(t, s))

		putConcurrently(t, s, objectstore.Encrypted, 1, 100)
		g := s.journal.current
		g.size = maxSegmentSize - 1
		putConcurrently(t, s, objectstore.Encrypted, 1, 100)
		putConcurrently(t, s, objectstore.Encrypted, 1, 100)
		assert.Len(t, g.unsynced, 2, "a full segment takes no more")
		assert.Len(t, storetest.Keys(t, s, ""), 8)
	})
}

func TestJournal_FailedAppend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := startJournaled(t)
		blobs := putConcurrently(t, s, objectstore.Encrypted, 1, 100)
		require.NoError(t, s.journal.current.file.Close())
		_, err := s.Put(t.Context(), objectstore.Encrypted.Name("test/failed"), bytes.NewReader(nil), 0)
		assert.ErrorIs(t, err, os.ErrClosed)
		requireBlobs(t, s, blobs)
		putConcurrently(t, s, objectstore.Encrypted, 1, 100)
	})
}

func TestPutSmall_WrongLength(t *testing.T) {
	s := New(t.TempDir(), nil)
	for _, actual := range []int{9, 11} {
		_, err := s.Put(t.Context(), objectstore.Encrypted.Name("test/a"), bytes.NewReader(make([]byte, actual)), 10)
		assert.ErrorIs(t, err, objectstore.ErrLength)
	}
	assert.Empty(t, storetest.Keys(t, s, ""))
}

func TestDecodeRecords_DamagedTail(t *testing.T) {
	first := record{name: "test/a", data: []byte("first")}
	last := record{name: "test/b", data: []byte("last")}
	head := first.appendTo(nil, "segment")
	whole := last.appendTo(slices.Clone(head), "segment")
	decode := func(content []byte) []record { return slices.Collect(decodeRecords("segment", content)) }
	require.Equal(t, []record{first, last}, decode(whole))

	damaged := map[string][]byte{
		"zeros":           append(slices.Clone(head), make([]byte, 100)...),
		"another segment": last.appendTo(slices.Clone(head), "deleted"),
	}
	for i := len(head); i < len(whole); i++ {
		flipped := slices.Clone(whole)
		flipped[i] ^= 0x80
		damaged[fmt.Sprint("flipped at ", i)] = flipped
		damaged[fmt.Sprint("cut at ", i)] = whole[:i]
	}
	for name, content := range damaged {
		assert.Equal(t, []record{first}, decode(content), name)
	}
}

func TestDecodeRecords_ContinuesAfterDamage(t *testing.T) {
	first := record{name: "test/a", data: []byte("first")}
	last := record{name: "test/b", data: []byte("last")}
	head := first.appendTo(nil, "segment")
	whole := last.appendTo(slices.Clone(head), "segment")

	damaged := map[string][]byte{"zeros": last.appendTo(make([]byte, len(head)), "segment")}
	for i := range head {
		flipped := slices.Clone(whole)
		flipped[i] ^= 0x01
		damaged[fmt.Sprint("flipped at ", i)] = flipped
	}
	for name, content := range damaged {
		assert.Equal(t, []record{last}, slices.Collect(decodeRecords("segment", content)), name)
	}
}
