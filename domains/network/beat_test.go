package network

import (
	"log/slog"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/network/networkapi"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/internal/testkit"
)

type writeCounter struct{ atomic.Int32 }

func (c *writeCounter) Write(p []byte) (int, error) {
	c.Add(1)
	return len(p), nil
}

func TestRunBeat_WarnsOnlyOfRepeatedFailures(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCloud(t)
		var warnings writeCounter
		s, err := New(Deps{
			Node: "n1", Underlay: netip.MustParseAddr("10.0.0.1"), Driver: &fakeDriver{shared: &c.shared},
			EC2: c.bucket(ec2api.Bucket), Network: c.bucket(networkapi.Bucket),
			Lease: kvsync.NewLease(kvstore.OpenSyncBucket(c.js), ReconcileLeaseKey, "n1/vpcd", time.Minute),
			Log:   slog.New(slog.NewTextHandler(&warnings, &slog.HandlerOptions{Level: slog.LevelWarn})),
		})
		require.NoError(t, err)
		c.background(s.RunBeat)
		outage := func(beats time.Duration) {
			c.wire.setCut(t, true)
			<-time.After(beats * beatEvery)
			c.wire.setCut(t, false)
			<-time.After(beatEvery)
		}
		<-time.After(beatEvery / 2)
		outage(1)
		outage(1)
		require.Zero(t, warnings.Load())
		outage(5)
		require.EqualValues(t, 1, warnings.Load())
	})
}
