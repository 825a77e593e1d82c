package quota

import (
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestPrivateKind_CountedByDaemon(t *testing.T) {
	c := newCloud(t)
	ctx := t.Context()
	conn, err := messaging.Connect(ctx, messaging.Options{InProcess: c.srv, Name: "n1/daemon"})
	require.NoError(t, err)
	t.Cleanup(conn.Close)
	private := func(d *Deps) {
		d.RPC = rpc.Endpoint{Conn: conn, Log: slog.New(slog.DiscardHandler)}
		d.Limits = map[string]int64{"toys.toys": 2}
		for i := range d.Kinds {
			d.Kinds[i].Private = true
		}
	}
	owner := c.gateway(private)
	onDenial := func() {}
	g := c.gateway(private, func(d *Deps) {
		for i, k := range d.Kinds {
			d.Kinds[i].Denied = func(limit int64) *aws.Error {
				onDenial()
				return k.Denied(limit)
			}
		}
		open := d.Open
		d.Open = func(name string) *kvstore.Bucket {
			assert.NotEqual(t, "spinifex-toys", name, "the gateway must not open the bucket")
			return open(name)
		}
	})
	toys := owner.open("spinifex-toys")
	rev, err := toys.Create(ctx, alice+".toy.old", []byte("10"))
	require.NoError(t, err)
	require.NoError(t, g.create(ctx, alice, "a"), "daemons of an older release do not block creation")

	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	for _, loop := range owner.countingLoops() {
		running.Go(func() { _ = loop.Run(ctx) })
	}
	testkit.Eventually(t, 10*time.Second, func() (bool, string) {
		_, err := remote{g.Service, "spinifex-toys"}.ask(ctx, true)
		return err == nil, "no daemon counts"
	})
	stop := g.reconciles(t)
	g.wantLine(t, alice, "toys.toys", 2, 0, 10*time.Second)
	// Without enforcement nothing is reserved, so only the daemon's count reveals a change.
	_, err = toys.Create(ctx, bob+".toy.x", []byte("10"))
	require.NoError(t, err)
	g.wantLine(t, bob, "toys.toys", 1, 0, 10*time.Second)
	require.NoError(t, toys.Delete(ctx, bob+".toy.x"))
	g.wantLine(t, bob, "toys.toys", 0, 0, 10*time.Second)
	stop()
	assert.Equal(t, "TooManyToys", code(g.create(ctx, alice, "b")))

	require.NoError(t, toys.DeleteAt(ctx, alice+".toy.old", rev))
	assert.NoError(t, g.create(ctx, alice, "b"), "a deletion makes room immediately")
	assert.Equal(t, "TooManyToys", code(g.create(ctx, alice, "c")))

	require.NoError(t, toys.Delete(ctx, alice+".toy.b"))
	onDenial = func() {
		_, _, err := owner.usage.Update(ctx, recordKey(alice, "toys.toys"), func(r *usageRecord) error {
			r.Used = 1
			return nil
		})
		assert.NoError(t, err)
	}
	assert.NoError(t, g.create(ctx, alice, "c"), "the reconciler lowers the counter just before the recount")
}
