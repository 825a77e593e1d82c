package records_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// Unique values, such as public addresses, are allocated by changes that share one account and look at the others.
func TestOthers_SkippedMark(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		srv, _, js := testkit.StartTestJetStream(t)
		release := make(chan struct{})
		lagging := node(t, js, func(account string) {
			if account == alice {
				<-release
			}
		})
		testkit.Must(lagging.Read(t.Context(), alice))(t)
		stream := testkit.Must(js.Stream(t.Context(), "KV_things"))(t)
		watch := <-stream.ConsumerNames(t.Context()).Name()
		testkit.Must(stream.PauseConsumer(t.Context(), watch, time.Now().Add(time.Hour)))(t)

		writer := node(t, testkit.NewJetStream(t, testkit.Connect(t, srv)), nil)
		testkit.Must(records.Change(t.Context(), writer, func(tx *records.Tx) (int, error) {
			tx.Put(&thing{Account: bob, ID: "address"})
			return 0, nil
		}, alice, bob))(t)
		add(t, writer, bob, "later", 1) // overwrites bob's mark
		testkit.Must(stream.ResumeConsumer(t.Context(), watch))(t)
		synctest.Wait()

		var taken atomic.Bool
		done := make(chan error, 1)
		go func() {
			_, err := records.Change(t.Context(), lagging, func(tx *records.Tx) (int, error) {
				for _, other := range tx.Others() {
					taken.Store(taken.Load() || records.Find[thing](other, "address") != nil)
				}
				tx.Put(&thing{Account: alice, ID: "decision"})
				return 0, nil
			}, alice)
			done <- err
		}()
		synctest.Wait()
		close(release)
		require.NoError(t, <-done)
		assert.True(t, taken.Load(), "the change was committed without seeing bob's address")
	})
}

func TestChange_SharedMarkIsLast(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		var published []string
		r := node(t, js, func(account string) { published = append(published, account) })
		testkit.Must(r.Read(t.Context(), alice))(t)
		testkit.Must(records.Change(t.Context(), r, func(tx *records.Tx) (int, error) {
			tx.Put(&thing{Account: alice, ID: "pin"})
			return 0, nil
		}, "cloud", alice))(t)
		synctest.Wait()
		assert.Equal(t, []string{alice, "cloud"}, published, "a change of the shared scope must see alice's records")
	})
}
