package replicated

import (
	"context"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/pki"
	"github.com/mulgadc/spinifex/providers/objectstore/files"
)

func TestUnlessSilent_WaitsForANodeThatSendsSomething(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &Node{name: "n2"}
		n.liveness.probing.Store(true) // there is no server to probe
		start := time.Now()
		err := n.unlessSilent(t.Context(), func(ctx context.Context) error {
			ticker := time.NewTicker(silentAfter / 2)
			defer ticker.Stop()
			for range 20 {
				<-ticker.C
				n.liveness.reads.Add(1)
			}
			require.NoError(t, ctx.Err())
			<-ctx.Done()
			return ctx.Err()
		})
		require.ErrorIs(t, err, errSilent)
		assert.InDelta(t, 11*silentAfter, time.Since(start), float64(probeAfter))
		assert.True(t, n.Suspect())
	})
}

func TestPut_TakesAnotherNodeForOneThatIsSilent(t *testing.T) {
	ca, err := pki.DeriveCA("test", make([]byte, 32))
	require.NoError(t, err)
	disk := func() *files.Store { return files.New(t.TempDir(), func(int64) int64 { return 0 }) }
	listen := func() net.Listener {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		t.Cleanup(func() { _ = listener.Close() })
		return listener
	}
	hung, live := listen(), listen()
	server := Server{Identity: NewIdentity(ca, "live"), Files: disk(), Log: slog.New(slog.DiscardHandler)}
	var serving sync.WaitGroup
	t.Cleanup(serving.Wait)
	serving.Go(func() { _ = server.Serve(t.Context(), live) })
	id := NewIdentity(ca, "local")
	store := Store{
		NewNode(id, "local", "", disk()),
		NewNode(id, "hung", hung.Addr().String(), nil),
		NewNode(id, "live", live.Addr().String(), nil),
	}
	defer store[2].Close()

	// The handshake with the hung node would time out only after this.
	ctx, cancel := context.WithTimeout(t.Context(), 2*connectTimeout-time.Second)
	defer cancel()
	_, err = store.PutAt(ctx, []string{"local", "hung"}, "test/blob", strings.NewReader("data"), 4)
	require.NoError(t, err)
	second, err := server.Files.Get(t.Context(), "test/blob", 0, 4)
	require.NoError(t, err)
	defer second.Close()
	text, err := io.ReadAll(second)
	require.NoError(t, err)
	assert.Equal(t, "data", string(text))
	assert.True(t, store[1].Suspect())
}
