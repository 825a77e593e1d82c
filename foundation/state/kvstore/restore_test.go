package kvstore

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/testkit"
)

const archivedRecords = 500

func archiveOfRecords(t *testing.T) (*StreamSnapshot, []byte) {
	_, _, js := testkit.StartTestJetStream(t)
	bucket := Open(js, "records")
	for i := range archivedRecords {
		testkit.Must(bucket.Put(t.Context(), fmt.Sprint("key.", i), []byte("value")))(t)
	}
	snapshot, chunks, err := SnapshotStream(t.Context(), js, BucketStream("records"))
	require.NoError(t, err)
	archive := OpenArchive(chunks)
	defer archive.Close()
	return snapshot, testkit.Must(io.ReadAll(archive))(t)
}

func requireRestored(t *testing.T, js jetstream.JetStream) {
	t.Helper()
	stream := testkit.Must(js.Stream(t.Context(), BucketStream("records")))(t)
	require.EqualValues(t, archivedRecords, stream.CachedInfo().State.Msgs)
}

// delay is an empty reader that takes time.
type delay time.Duration

func (d delay) Read([]byte) (int, error) {
	<-time.After(time.Duration(d))
	return 0, io.EOF
}

func TestRestoreArchive_SlowSource(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		snapshot, archive := archiveOfRecords(t)
		_, _, js := testkit.StartTestJetStream(t)
		wait, middle := delay(2*time.Minute), len(archive)/2
		slow := io.MultiReader(wait, bytes.NewReader(archive[:middle]), wait, bytes.NewReader(archive[middle:]), wait)
		require.NoError(t, RestoreArchive(t.Context(), js, snapshot, 1, slow))
		requireRestored(t, js)
	})
}

func TestRestoreArchive_FailureLeavesNoStream(t *testing.T) {
	snapshot, archive := archiveOfRecords(t)
	half, broken := archive[:len(archive)/2], errors.New("broken")
	// Each case has its own server. NATS removes a deleted stream's files in the background, and keeps them if a stream
	// of the same name is deleted again meanwhile.
	for _, sourceFails := range []bool{true, false} {
		_, _, js := testkit.StartTestJetStream(t)
		if sourceFails {
			source := io.MultiReader(bytes.NewReader(half), iotest.ErrReader(broken))
			require.ErrorIs(t, RestoreArchive(t.Context(), js, snapshot, 1, source), broken)
		} else {
			require.Error(t, RestoreArchive(t.Context(), js, snapshot, 1, bytes.NewReader(half)))
		}
		assert.Empty(t, testkit.Must(StreamNames(t.Context(), js))(t))

		require.NoError(t, RestoreArchive(t.Context(), js, snapshot, 1, bytes.NewReader(archive)))
		require.Error(t, RestoreArchive(t.Context(), js, snapshot, 1, bytes.NewReader(archive)))
		requireRestored(t, js)
	}
}

// pausingServer delays one chunk of a restore on its way to the server.
type pausingServer struct {
	nats.InProcessConnProvider
	net.Conn
	chunks atomic.Int32
}

func (p *pausingServer) InProcessConn() (_ net.Conn, err error) {
	p.Conn, err = p.InProcessConnProvider.InProcessConn()
	return p, err
}

func (p *pausingServer) Write(data []byte) (int, error) {
	if !bytes.Contains(data, []byte("PUB $JS.SNAPSHOT.RESTORE.")) || p.chunks.Add(1) != 10 {
		return p.Conn.Write(data)
	}
	// The caller holds a mutex, and virtual time stands still while another goroutine waits for one.
	late := bytes.Clone(data)
	time.AfterFunc(7*time.Second, func() { _, _ = p.Conn.Write(late) })
	return len(data), nil
}

func TestRetryStalled_ServerGivesUp(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		snapshot, archive := archiveOfRecords(t)
		srv, _, _ := testkit.StartTestJetStream(t)
		conn := testkit.Connect(t, srv, nats.InProcessServer(&pausingServer{InProcessConnProvider: srv}))
		js, tries := testkit.NewJetStream(t, conn), 0
		require.NoError(t, RetryStalled(t.Context(), func() error {
			tries++
			return RestoreArchive(t.Context(), js, snapshot, 1, bytes.NewReader(archive))
		}))
		assert.Equal(t, 2, tries)
		requireRestored(t, js)
	})
}

func TestSplitter_FollowsTheSpeedOfSyncs(t *testing.T) {
	_, archive := archiveOfRecords(t)
	for _, sync := range []time.Duration{0, 20 * time.Millisecond, time.Second} {
		s := newSplitter(bytes.NewReader(archive))
		var joined []byte
		var storing time.Duration
		for {
			piece, err := s.next()
			if err != nil {
				require.ErrorIs(t, err, io.EOF)
				break
			}
			joined = append(joined, piece...)
			s.adapt(storing) // the server takes a piece once it has stored the previous one
			messages := bytes.Count(piece, []byte("$KV.records."))
			storing = time.Duration(messages) * sync
			require.LessOrEqual(t, messages, maxPieceMessages)
			require.LessOrEqual(t, storing, restoreStall)
		}
		assert.Equal(t, archive, joined)
	}
}

func FuzzSplitter(f *testing.F) {
	f.Add([]byte("a tar file"))
	f.Add([]byte(ArchiveMagic + "\x01\x02\x03\x00\x02abc\x00\x00\x00\x00\x00"))
	f.Add(append([]byte(ArchiveMagic), bytes.Repeat([]byte{0xff}, 2*snapshotChunk)...))
	f.Fuzz(func(t *testing.T, archive []byte) {
		s := newSplitter(bytes.NewReader(archive))
		var joined []byte
		for piece, err := s.next(); err == nil; piece, err = s.next() {
			require.NotEmpty(t, piece)
			require.LessOrEqual(t, len(piece), snapshotChunk)
			joined = append(joined, piece...)
		}
		require.True(t, bytes.Equal(archive, joined))
	})
}
