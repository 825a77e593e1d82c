package drain

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
)

// fakeFleet has the node n1, whose agent announces the drain at a given time, and no room on other nodes.
type fakeFleet struct {
	announceAt  time.Time
	unreachable bool
	machines    []*machinesapi.Machine
}

func (f *fakeFleet) Nodes(context.Context) ([]machinesapi.Node, error) {
	offer := machinesapi.Offer{Draining: !time.Now().Before(f.announceAt)}
	return []machinesapi.Node{{Name: "n1", Offer: offer, Unreachable: f.unreachable}}, nil
}

func (f *fakeFleet) List(context.Context, string) ([]*machinesapi.Machine, error) {
	return f.machines, nil
}

func (f *fakeFleet) Fits(context.Context, machinesapi.Spec, int) (int, error) {
	return 0, machinesapi.ErrNoCapacity
}

func (f *fakeFleet) add(name, node string, state machinesapi.State) *machinesapi.Machine {
	m := &machinesapi.Machine{Spec: machinesapi.Spec{Name: name, Owner: "operator"}, Node: node}
	m.State = state
	f.machines = append(f.machines, m)
	return m
}

func database(state domainapi.DrainState) []domainapi.Remaining {
	return []domainapi.Remaining{{Kind: "database", ID: "db", Machine: "rds-1", State: state}}
}

func TestWait_ListsWhatIsLeftOnceNothingMoves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		fleet := &fakeFleet{announceAt: start.Add(5 * time.Second)}
		fleet.add("rds-1", "n1", machinesapi.Running)
		fleet.add("own", "n1", machinesapi.Running)
		fleet.add("stuck", "n1", machinesapi.Running).Spec.Placement.Relocate = true
		blocked := fleet.add("blocked", "n1", machinesapi.Running)
		blocked.Moving, blocked.Blocked = true, "no node has room"
		fleet.add("stopped", "n1", machinesapi.Stopped)
		fleet.add("elsewhere", "n2", machinesapi.Running)
		var progress []domainapi.Remaining
		w := Waiter{Record: Record{Node: "n1"}, Fleet: fleet}
		w.Progress = func(r domainapi.Remaining) { progress = append(progress, r) }
		w.Services = func(context.Context, string) ([]domainapi.Remaining, error) {
			switch elapsed := time.Since(start); {
			case elapsed < 5*time.Second:
				return nil, nil // they have not heard of the drain
			case elapsed < 7*time.Second:
				return nil, errors.New("the store is unavailable")
			case elapsed < 20*time.Second:
				return database(domainapi.DrainMoving), nil
			}
			return database(domainapi.DrainRedundant), nil
		}
		left, err := w.Wait(t.Context())
		require.NoError(t, err)
		assert.Equal(t, 20*time.Second, time.Since(start))
		assert.Equal(t, database(domainapi.DrainMoving), progress)
		states := map[string]domainapi.DrainState{}
		for _, r := range left {
			states[r.ID] = r.State
		}
		want := map[string]domainapi.DrainState{"db": "redundant", "own": "stays", "stuck": "stays", "blocked": "stays"}
		assert.Equal(t, want, states)
	})
}

func TestWait_WhenSomethingNeverMoves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		wait := func(fleet *fakeFleet, upgrading bool) ([]domainapi.Remaining, error) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			services := func(context.Context, string) ([]domainapi.Remaining, error) {
				return database(domainapi.DrainMoving), nil
			}
			w := Waiter{Record: Record{Node: "n1"}, Fleet: fleet, Services: services, Upgrading: upgrading}
			w.Progress = func(domainapi.Remaining) {}
			return w.Wait(ctx)
		}
		left, err := wait(&fakeFleet{}, false)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		assert.Equal(t, database(domainapi.DrainMoving), left)

		left, err = wait(&fakeFleet{}, true)
		require.NoError(t, err)
		assert.Equal(t, domainapi.DrainStays, left[0].State)

		left, err = wait(&fakeFleet{unreachable: true, announceAt: time.Now().Add(time.Hour)}, false)
		require.NoError(t, err)
		assert.Equal(t, "the node is unreachable", left[0].Detail)
	})
}
