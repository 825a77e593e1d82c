package node

import (
	"bytes"
	"context"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/runtime/storecheck"
)

// damagedMember returns a member's directory with one of three copies of the stream "s". The first of its three records
// is damaged.
func damagedMember(t *testing.T) *DataDir {
	data := open(t, t.TempDir(), RoleNATS)
	srv := startNATS(t, data, "127.0.0.1:0")
	conn := connect(t, srv)
	js := conn.JetStream()
	testkit.Must(js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "s", Subjects: []string{"s"}}))(t)
	for _, payload := range []string{"first", "second", "third"} {
		testkit.Must(js.Publish(t.Context(), "s", []byte(payload)))(t)
	}
	conn.Close()
	srv.Stop()

	dir := filepath.Join(Store(data, true).Dir, "jetstream", "$G", "streams", "s")
	require.NoError(t, os.CopyFS(dir, os.DirFS(data.Path("nats", "jetstream", "$G", "streams", "s"))))
	replace := func(file, old, replacement string) {
		content := testkit.Must(os.ReadFile(filepath.Join(dir, file)))(t)
		require.Contains(t, string(content), old)
		content = bytes.ReplaceAll(content, []byte(old), []byte(replacement))
		require.NoError(t, os.WriteFile(filepath.Join(dir, file), content, 0o600))
	}
	replace("meta.inf", `"num_replicas":1`, `"num_replicas":3`)
	replace("msgs/1.blk", "first", "First")
	return data
}

func intactCopy(lastSeq uint64, role storecheck.Role) storecheck.Copy {
	return storecheck.Copy{Condition: storecheck.CopyIntact, LastSeq: lastSeq, Role: role}
}

func damagedCopy(lastSeq uint64, role storecheck.Role) storecheck.Copy {
	return storecheck.Copy{Condition: storecheck.CopyDamaged, LastSeq: lastSeq, Role: role}
}

// prepareBeside reports whether the member starts after one response from the other nodes, and the state of its copy.
func prepareBeside(t *testing.T, data *DataDir, others ...storecheck.Copy) (starts bool, state storecheck.State) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	cluster := &ClusterOptions{Copies: func(context.Context, string) storecheck.Copies {
		cancel()
		return others
	}}
	err := PrepareStore(ctx, NATSOptions{Data: data, Log: slog.New(slog.DiscardHandler), Cluster: cluster})
	if err != nil {
		require.ErrorContains(t, err, "no intact copy")
	}
	for _, r := range testkit.Must(Store(data, true).Reports())(t) {
		state = r.State
	}
	return err == nil, state
}

func TestPrepareStore_SalvagedCopy(t *testing.T) {
	data := damagedMember(t)
	testkit.Must(Store(data, true).Salvage(t.Context(), storecheck.SalvageOptions{Apply: true}))(t)

	starts, state := prepareBeside(t, data, intactCopy(3, storecheck.Candidate), damagedCopy(3, storecheck.Candidate))
	assert.False(t, starts, "the others can elect a leader")
	assert.Equal(t, storecheck.Salvaged, state)

	for range 2 {
		starts, state = prepareBeside(t, data, intactCopy(2, storecheck.Candidate), damagedCopy(3, ""))
		assert.True(t, starts, "the intact copy needs it to catch up, also after a restart")
		assert.Equal(t, storecheck.Salvaged, state)
	}

	starts, state = prepareBeside(t, data, intactCopy(3, storecheck.Leader), damagedCopy(3, storecheck.Follower))
	assert.True(t, starts)
	assert.Equal(t, storecheck.Rebuilding, state)
}

func TestPrepareStore_RecordsTheSourceBesideADamagedCopy(t *testing.T) {
	source := intactCopy(3, storecheck.Leader)
	source.Term = 7
	sourceTerm := func(rest ...storecheck.Copy) uint64 {
		data := damagedMember(t)
		starts, _ := prepareBeside(t, data, append(rest, source)...)
		require.True(t, starts)
		return testkit.Must(Store(data, true).Reports())(t)[0].SourceTerm
	}
	follower := damagedCopy(3, storecheck.Follower)
	follower.Term = 8
	assert.EqualValues(t, 7, sourceTerm(follower))
	assert.Zero(t, sourceTerm(damagedCopy(3, "")), "a stopped copy cannot become the source")
	assert.Zero(t, sourceTerm(intactCopy(3, storecheck.Follower)))
	unreachable := storecheck.Copy{Condition: storecheck.CopyUnreachable}
	assert.EqualValues(t, 7, sourceTerm(unreachable))
	assert.EqualValues(t, 7, sourceTerm(storecheck.Copy{Condition: storecheck.CopyDamaged, Unconfirmed: true}))

	source = intactCopy(3, storecheck.Candidate)
	assert.EqualValues(t, uint64(math.MaxUint64), sourceTerm(unreachable), "any copy may win the first election")
	assert.Zero(t, sourceTerm(unreachable, storecheck.Copy{Condition: storecheck.CopyUnchecked}))
}

// Without its server the stream would have no majority, and the node could not start again.
func TestCanRebuild_OnlyIfTheOthersCanServe(t *testing.T) {
	others := storecheck.Copies{intactCopy(2, storecheck.Follower), damagedCopy(0, "")}
	n := &NATSServer{store: Store(damagedMember(t), true)}
	n.opts.Cluster = &ClusterOptions{Copies: func(context.Context, string) storecheck.Copies { return others }}
	reports := testkit.Must(n.store.Verify(t.Context()))(t)
	reports[0].LastSeq = 1 // the damage was found before the later writes
	assert.False(t, n.canRebuild(t.Context(), reports, &damageWatch{}))

	others[0].LastSeq = 3
	assert.True(t, n.canRebuild(t.Context(), reports, &damageWatch{}))

	others[1] = intactCopy(3, "")
	assert.False(t, n.canRebuild(t.Context(), reports, &damageWatch{}), "the third node's store is paused")

	others[0].Role = storecheck.Leader
	others[1] = damagedCopy(0, storecheck.Follower)
	assert.True(t, n.canRebuild(t.Context(), reports, &damageWatch{}))
	others[1].Unconfirmed = true
	assert.False(t, n.canRebuild(t.Context(), reports, &damageWatch{}), "the third node's rebuild must end first")
	others[1] = damagedCopy(0, "")
	assert.False(t, n.canRebuild(t.Context(), reports, &damageWatch{}), "the third node is restarting")

	others[1] = intactCopy(3, storecheck.Follower)
	var postponed damageWatch
	postponed.postpone()
	assert.False(t, n.canRebuild(t.Context(), reports, &postponed))
	assert.Equal(t, []string{"s"}, postponed.yield, "it must not lead meanwhile")
}

func TestDamageWatch_PausesLongerAfterEachRejection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := damageWatch{asked: time.Now()}
		w.postpone()
		assert.False(t, w.due())
		<-time.After(time.Until(w.repeatAt) + time.Nanosecond)
		assert.True(t, w.due())
		for _, seconds := range []time.Duration{30, 60, 120, 240, 480, 600, 600} {
			w.postpone()
			pause := seconds * time.Second
			assert.WithinRange(t, w.repeatAt, time.Now().Add(pause/2), time.Now().Add(pause))
		}
	})
}

func TestRemedy_SuggestsSalvageOnlyIfItHelps(t *testing.T) {
	damaged := storecheck.Report{State: storecheck.Damaged}
	beside := func(condition storecheck.Condition) storecheck.Copies {
		return storecheck.Copies{intactCopy(2, storecheck.Candidate), {Condition: condition}}
	}
	assert.Contains(t, remedy(damaged, beside(storecheck.CopyDamaged)), "salvage")
	assert.Contains(t, remedy(damaged, beside(storecheck.CopyUnreachable)), "start or replace")
	assert.Contains(t, remedy(damaged, beside(storecheck.CopyUnchecked)), "upgrade")
	inRaftLog := storecheck.Report{State: storecheck.Damaged, InRaftLog: true}
	assert.Contains(t, remedy(inRaftLog, beside(storecheck.CopyDamaged)), "cluster recover")
	salvaged := storecheck.Report{State: storecheck.Salvaged}
	assert.NotContains(t, remedy(salvaged, beside(storecheck.CopyDamaged)), "salvage")
}
