package records_test

import (
	"fmt"
	"net"
	"regexp"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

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

func TestChange_StoredDespiteConflictInBusyAccount(t *testing.T) {
	cases := map[string]struct{ changed, busy string }{
		"update":                  {changed: "counter", busy: "other"},
		"creation, updated since": {changed: "new", busy: "new"},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				srv, _, js := testkit.StartTestJetStream(t)
				other := node(t, js, nil)
				conn := &rejectingConn{Conn: testkit.Must(srv.InProcessConn())(t), meanwhile: func() {
					for i := range 64 {
						add(t, other, alice, c.busy, 100+i)
					}
				}}
				r := node(t, testkit.NewJetStream(t, testkit.Connect(t, srv, nats.InProcessServer(conn))), nil)
				add(t, r, alice, "counter", 0)

				conn.armed.Store(true)
				ctx, wrote := kvstore.TrackWrites(t.Context())
				decisions := 0
				_, err := records.Change(ctx, r, func(tx *records.Tx) (any, error) {
					decisions++
					tx.Put(&thing{Account: alice, ID: c.changed, N: decisions})
					return nil, nil
				}, alice)
				assert.ErrorIs(t, err, kvsync.ErrUnknownOutcome)
				assert.Equal(t, 1, decisions)
				assert.True(t, wrote())
			})
		})
	}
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
