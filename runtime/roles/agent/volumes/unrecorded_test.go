package volumes

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// interruptAcquire creates a volume's disk on node a, as an Acquire does that is cancelled before it records the disk.
func (c *cloud) interruptAcquire(name string) {
	state, err := c.a.read(c.t.Context())
	require.NoError(c.t, err)
	disks, err := c.Disks(c.t.Context())
	require.NoError(c.t, err)
	ctx, cancel := context.WithCancel(c.t.Context())
	cancel()
	a := &acquisition{Manager: c.a.Manager, account: account, name: name, machine: "m"}
	if v := disks.Volumes[name]; v.Replicated {
		_, err = a.createImage(ctx, state, v)
	} else {
		err = a.hold(ctx, state, v)
	}
	require.ErrorIs(c.t, err, context.Canceled)
	synctest.Wait()
}

func TestUnrecordedDisks_RemovedWithVolume(t *testing.T) {
	withReplication(t, func(t *testing.T, c *cloud) {
		c.interruptAcquire("vol")
		c.interruptAcquire("data")
		require.FileExists(t, c.a.files.Path("vol.0"))
		require.Len(t, c.a.pool.names(), 1)

		require.NoError(t, c.DeleteVolume(t.Context(), "vol"))
		require.NoError(t, c.DeleteVolume(t.Context(), "data"))
		testkit.Eventually(t, time.Minute, func() (bool, string) {
			files, err := c.a.files.List()
			return err == nil && len(files)+len(c.a.pool.names()) == 0, "a file or an image is left"
		})
	})
}

func TestUnrecordedDisks_KeptOnceUsed(t *testing.T) {
	inCloud(t, func(t *testing.T, c *cloud) {
		c.interruptAcquire("vol")
		c.swap(c.a, "vol", "m", 1)
		synctest.Wait()

		require.NoError(t, c.b.change(t.Context(), func(tx *records.Tx) error {
			tx.Delete(records.Edit[machinesapi.Volume](tx, machinesapi.StorageScope, "vol"))
			return nil
		}))
		_, err := c.a.read(t.Context())
		require.NoError(t, err)
		synctest.Wait()
		assert.FileExists(t, c.a.files.Path("vol.0"), "only the operator removes data whose record was lost")
	})
}
