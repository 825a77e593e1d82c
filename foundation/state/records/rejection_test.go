package records_test

import (
	"errors"
	"fmt"
	"net"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// rejectingConn turns the acknowledgement of one batch into a conflict, as if a deposed leader had responded first.
type rejectingConn struct {
	net.Conn
	armed atomic.Bool
	// unreadable replaces the acknowledgement with garbage instead.
	unreadable bool
	// meanwhile, if set, runs before the response is delivered.
	meanwhile func()
}

func (c *rejectingConn) InProcessConn() (net.Conn, error) { return c, nil }

func (c *rejectingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	ack := regexp.MustCompile(`\{"stream":[^}]*"batch":[^}]*\}`).Find(p[:n])
	if ack != nil && c.armed.Swap(false) {
		response := `{"error":{"err_code":10071}}`
		if c.meanwhile != nil {
			c.meanwhile()
		}
		if c.unreadable {
			response = "?"
		}
		copy(ack, fmt.Sprintf("%-*s", len(ack), response))
	}
	return n, err
}

func TestChange_StoredDespiteConflict(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		srv, _, _ := testkit.StartTestJetStream(t)
		conn := &rejectingConn{Conn: testkit.Must(srv.InProcessConn())(t)}
		r := node(t, testkit.NewJetStream(t, testkit.Connect(t, srv, nats.InProcessServer(conn))), nil)
		add(t, r, alice, "first", 1)

		conn.armed.Store(true)
		ctx, wrote := kvstore.TrackWrites(t.Context())
		result, err := records.Change(ctx, r, func(tx *records.Tx) (string, error) {
			if records.Find[thing](tx.Snapshot(alice), "second") != nil {
				return "duplicate", assert.AnError
			}
			tx.Put(&thing{Account: alice, ID: "second"})
			return "created", nil
		}, alice)
		require.False(t, conn.armed.Load(), "the batch was rejected")
		require.NoError(t, err)
		assert.Equal(t, "created", result)
		assert.True(t, wrote())
	})
}

func TestChange_LostResponseOfBusyAccountIsNotAppliedTwice(t *testing.T) {
	for others, want := range map[int]error{63: nil, 64: kvsync.ErrUnknownOutcome} {
		testkit.Bubble(t, func(t *testing.T) {
			srv, _, js := testkit.StartTestJetStream(t)
			other := node(t, js, nil)
			conn := &rejectingConn{Conn: testkit.Must(srv.InProcessConn())(t), unreadable: true, meanwhile: func() {
				for i := range others {
					add(t, other, alice, "busy", i)
				}
			}}
			r := node(t, testkit.NewJetStream(t, testkit.Connect(t, srv, nats.InProcessServer(conn))), nil)
			add(t, r, alice, "counter", 0)

			conn.armed.Store(true)
			_, err := records.Change(t.Context(), r, func(tx *records.Tx) (int, error) {
				counter := records.Edit[thing](tx, alice, "counter")
				counter.N++
				tx.Put(counter)
				return counter.N, nil
			}, alice)
			assert.ErrorIs(t, err, want)
			assert.Equal(t, 1, records.Find[thing](testkit.Must(r.Read(t.Context(), alice))(t), "counter").N)
		})
	}
}

// The others overwrite the change, so neither the mark nor the record shows that it was stored.
func TestChange_StoredDespiteConflictInBusyAccount(t *testing.T) {
	cluster := testkit.StartTestCluster(t, 3)
	replicated := kvstore.WithSize(testkit.Must(clustersize.Declare(3))(t))
	_, js := cluster.Connect(t, 0)
	other := node(t, js, nil, replicated)
	add(t, other, alice, "counter", 0)
	conn := &rejectingConn{Conn: testkit.Must(cluster.Servers[1].InProcessConn())(t), meanwhile: func() {
		for i := range 64 {
			add(t, other, alice, "counter", 100+i)
		}
	}}
	_, js = cluster.Connect(t, 1, nats.InProcessServer(conn))
	r := node(t, js, nil, replicated)

	// Until the client trusts the stream's leader, it confirms the rejection immediately and the change succeeds.
	testkit.Eventually(t, time.Minute, func() (bool, string) {
		testkit.Must(r.Read(t.Context(), alice))(t)
		conn.armed.Store(true)
		ctx, wrote := kvstore.TrackWrites(t.Context())
		decisions := 0
		_, err := records.Change(ctx, r, func(tx *records.Tx) (any, error) {
			decisions++
			tx.Put(&thing{Account: alice, ID: "counter", N: 1})
			return nil, nil
		}, alice)
		require.Equal(t, 1, decisions)
		require.True(t, wrote())
		stored := strings.Contains(fmt.Sprint(err), "a rejected write was stored")
		return stored && errors.Is(err, kvsync.ErrUnknownOutcome), fmt.Sprint(err)
	})
}

func TestChange_RealConflictInBusyAccountIsDecidedAgain(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		srv, _, js := testkit.StartTestJetStream(t)
		other := node(t, js, nil)
		r := node(t, testkit.NewJetStream(t, testkit.Connect(t, srv)), nil)
		add(t, r, alice, "counter", 0)

		overtake := sync.OnceFunc(func() {
			for i := range 65 {
				add(t, other, alice, "counter", i+1)
			}
		})
		result, err := records.Change(t.Context(), r, func(tx *records.Tx) (int, error) {
			overtake()
			counter := records.Edit[thing](tx, alice, "counter")
			counter.N++
			tx.Put(counter)
			tx.Put(&thing{Account: alice, ID: "new"})
			return counter.N, nil
		}, alice)
		require.NoError(t, err)
		assert.Equal(t, 66, result)
	})
}
