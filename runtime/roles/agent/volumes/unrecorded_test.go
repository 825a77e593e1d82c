package volumes

import (
	"context"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// cancelledAcquire returns what an Acquire on node a has if it is cancelled after it has read the records.
func (c *cloud) cancelledAcquire(name string) (context.Context, *acquisition, *records.Snapshot, *machinesapi.Volume) {
	state, err := c.a.read(c.t.Context())
	require.NoError(c.t, err)
	ctx, cancel := context.WithCancel(c.t.Context())
	cancel()
	a := &acquisition{Manager: c.a.Manager, account: account, name: name, machine: "m"}
	return ctx, a, state, records.Find[machinesapi.Volume](state, name)
}

// interruptAcquire creates a volume's disk on node a, and does not record it.
func (c *cloud) interruptAcquire(name string) {
	ctx, a, state, v := c.cancelledAcquire(name)
	if v.Replicated {
		_, err := a.createImage(ctx, state, v)
		require.Error(c.t, err)
	} else {
		require.NoError(c.t, a.provide(ctx, v))
	}
	synctest.Wait()
}

func TestAcquire_CancelledWriteOfHolderIsListed(t *testing.T) {
	withReplication(t, func(t *testing.T, c *cloud) {
		ctx, a, state, v := c.cancelledAcquire("vol")
		require.NoError(t, a.hold(ctx, state, v))
		ctx, a, state, v = c.cancelledAcquire("data")
		_, err := a.attach(ctx, state, attachment{volume: "data", machine: "m"}, v)
		require.Error(t, err)
		assert.Equal(t, []string{"data", "vol"}, c.a.Held("m"))
	})
}

func TestUnrecordedDisks_RemovedWithVolume(t *testing.T) {
	withReplication(t, func(t *testing.T, c *cloud) {
		c.interruptAcquire("vol")
		c.restartA()
		c.interruptAcquire("data")
		require.FileExists(t, c.a.files.Path("vol.0"))
		require.Len(t, c.a.pool.names(), 1)

		require.NoError(t, c.DeleteVolume(t.Context(), "vol"))
		require.NoError(t, c.DeleteVolume(t.Context(), "data"))
		testkit.Eventually(t, time.Minute, func() (bool, string) {
			files, err := os.ReadDir(c.a.opts.Dir)
			return err == nil && len(files)+len(c.a.pool.names()) == 0, "a file or an image is left"
		})
	})
}

func TestUnrecordedDisks_KeptOnceUsed(t *testing.T) {
	inCloud(t, func(t *testing.T, c *cloud) {
		c.interruptAcquire("vol")
		c.swap(c.a, "vol", "m", 1)
		c.a.stop()

		require.NoError(t, c.b.change(t.Context(), func(tx *records.Tx) error {
			tx.Delete(records.Edit[machinesapi.Volume](tx, machinesapi.StorageScope, "vol"))
			return nil
		}))
		c.restartA()
		_, err := c.a.read(t.Context())
		require.NoError(t, err)
		synctest.Wait()
		assert.FileExists(t, c.a.files.Path("vol.0"), "only the operator removes data whose record was lost")
	})
}
