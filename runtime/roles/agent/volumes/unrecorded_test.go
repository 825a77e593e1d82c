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

func TestUnrecordedDisks_MarkerEndsWithRecord(t *testing.T) {
	inCloud(t, func(t *testing.T, c *cloud) {
		marker := c.a.markerPath("vol.0")
		c.interruptAcquire("vol")
		require.FileExists(t, marker)
		done, err := c.a.turns.Take(t.Context(), "vol") // so that no task removes the marker
		require.NoError(t, err)
		_, a, state, v := c.cancelledAcquire("vol")
		require.NoError(t, a.hold(t.Context(), state, v))
		assert.NoFileExists(t, marker)
		done()

		require.NoError(t, os.WriteFile(marker, nil, 0o600)) // as after a kill just after the record was written
		c.restartA()
		c.awaitNoMarker()
		assert.FileExists(t, c.a.files.Path("vol.0"))
	})
}

func (c *cloud) awaitNoMarker() {
	testkit.Eventually(c.t, time.Minute, func() (bool, string) {
		_, err := os.Stat(c.a.markerPath("vol.0"))
		return os.IsNotExist(err), "the marker is left"
	})
}

func TestUnrecordedDisks_KeptIfPossiblyUsed(t *testing.T) {
	withReplication(t, func(t *testing.T, c *cloud) {
		c.interruptAcquire("vol")
		marker, err := os.Stat(c.a.markerPath("vol.0"))
		require.NoError(t, err)
		require.NoError(t, os.Chtimes(c.a.files.Path("vol.0"), time.Time{}, marker.ModTime().Add(time.Second)))
		require.NoError(t, c.DeleteVolume(t.Context(), "vol"))
		c.awaitNoMarker()
		assert.FileExists(t, c.a.files.Path("vol.0"))

		c.interruptAcquire("data")
		image := unrecordedDisk{volume: "data", name: c.a.pool.names()[0], isImage: true}
		require.NoError(t, c.a.removeIfUnused(t.Context(), image, time.Now().Add(-2*unrecordedImageAge)))
		assert.Len(t, c.a.pool.names(), 1)
	})
}

func TestHolderGrace_Expires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		parent, cancelParent := context.WithTimeout(t.Context(), time.Minute)
		defer cancelParent()
		began := time.Now()
		ctx, cancel := withHolderGrace(parent)
		defer cancel()
		<-ctx.Done()
		assert.Equal(t, time.Minute+holderGrace, time.Since(began))
	})
}
