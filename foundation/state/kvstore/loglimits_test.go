package kvstore_test

import (
	"errors"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/replog"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestLogAppend_StorageLimits(t *testing.T) {
	const limit, unlimited = 64 << 10, -1
	cases := map[string]struct{ stream, account, server int64 }{
		"stream":  {limit, unlimited, 16 * limit},
		"account": {unlimited, limit, 16 * limit},
		"server":  {unlimited, unlimited, limit},
	}
	for name, limits := range cases {
		t.Run(name, func(t *testing.T) {
			srv := testkit.StartTestServer(t, &server.Options{
				DontListen: true, JetStream: true, StoreDir: t.TempDir(), JetStreamMaxStore: limits.server,
			})
			tiers := map[string]server.JetStreamAccountLimits{"": {MaxStore: limits.account, MaxStreams: unlimited}}
			require.NoError(t, srv.GlobalAccount().UpdateJetStreamLimits(tiers))
			conn := testkit.Connect(t, srv)
			logs := kvstore.NewLogs(testkit.NewJetStream(t, conn), size(t, 1), "test", limits.stream)
			require.NoError(t, logs.Create(t.Context(), "x"))
			log := openLog(t, logs, "a")

			err := log.Append(t.Context(), 0, make([]byte, conn.MaxPayload()+1))
			assert.ErrorIs(t, err, kvstore.ErrTooLarge)
			assert.ErrorIs(t, err, replog.ErrTooLarge)

			var stored uint64
			for ; stored < 4; stored++ {
				if err = log.Append(t.Context(), stored, make([]byte, limit/2)); err != nil {
					break
				}
			}
			assert.ErrorIs(t, err, kvstore.ErrFull)
			assert.Equal(t, name != "stream", errors.Is(err, kvstore.ErrServerFull))
			last, _, err := log.Last(t.Context())
			require.NoError(t, err)
			assert.Equal(t, stored, last, "the refused record is not in the log")
		})
	}
}
