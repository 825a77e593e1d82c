package keyadmin

import (
	"context"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/runtime/keyring"
)

func TestRotate_ResumeKeepsGrace(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		srv, _, js := testkit.StartTestJetStream(t)
		file := &seal.File{Path: filepath.Join(t.TempDir(), "sealing.key")}
		sealer, err := file.LoadOrCreate()
		require.NoError(t, err)
		nodes := kvstore.Open(js, messaging.NodesBucket)
		member := &keyring.Member{File: file, Nodes: nodes}
		admin := &KeyAdmin{conn: connectInProcess(t, srv), member: member, sealer: sealer}
		interrupt := func(grace *time.Duration) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			admin.progress = func(step string) {
				if strings.HasPrefix(step, "re-encrypting") {
					cancel()
				}
			}
			_, err := admin.Rotate(ctx, grace)
			require.Error(t, err)
		}
		resume := func(grace *time.Duration, want time.Duration) {
			result, err := admin.Rotate(t.Context(), grace)
			require.NoError(t, err)
			require.True(t, result.Resumed)
			require.WithinDuration(t, time.Now().Add(want), result.AcceptedUntil, time.Minute)
			_, err = nodes.Get(t.Context(), graceKey(result.Key))
			require.ErrorIs(t, err, kvstore.ErrNotFound)
		}

		interrupt(new(time.Duration(0)))
		resume(nil, 0)

		interrupt(nil)
		resume(nil, DefaultGrace)

		interrupt(new(time.Duration(0)))
		interrupt(new(time.Hour))
		resume(nil, time.Hour)

		interrupt(new(time.Duration(0)))
		key := graceKey(sealer.State().Newest())
		_, _, err = kvstore.NewStore[graceRecord](nodes, graceRecordVersion).Update(t.Context(), key,
			func(r *graceRecord) error {
				r.Grace = DefaultGrace
				return nil
			})
		require.NoError(t, err)
		_, err = admin.Rotate(t.Context(), nil)
		require.ErrorContains(t, err, "not authentic")
		resume(new(2*time.Hour), 2*time.Hour)
	})
}

func connectInProcess(t *testing.T, srv *server.Server) *messaging.Conn {
	t.Helper()
	conn, err := messaging.Connect(t.Context(), messaging.Options{Name: "n1/daemon", InProcess: srv})
	require.NoError(t, err)
	t.Cleanup(conn.Close)
	return conn
}
