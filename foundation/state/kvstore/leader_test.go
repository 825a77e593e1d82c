package kvstore_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// opener returns a new handle of a bucket, as another node would have it.
type opener func(name string) *kvstore.Bucket

func TestLeader(t *testing.T) {
	_, _, js := testkit.StartTestJetStream(t)
	testLeader(t, func(name string) *kvstore.Bucket { return kvstore.Open(js, name) })
}

func TestLeader_DoesNotRecreateLostCallee(t *testing.T) {
	_, _, js := testkit.StartTestJetStream(t)
	terms := leaseTerms{t: t, key: "lease", open: func(name string) *kvstore.Bucket { return kvstore.Open(js, name) }}
	old, _, callee := terms.begin(10)
	_, err := callee.Put(old, "key", []byte("value"))
	require.NoError(t, err)
	require.NoError(t, js.DeleteKeyValue(t.Context(), "callee"))

	_, successor, _ := terms.begin(20)
	require.NoError(t, successor.Retire(t.Context()))
	exists, err := kvstore.Exists(t.Context(), js, "callee")
	require.NoError(t, err)
	assert.False(t, exists)
}

// testLeader runs on one server and on three. Each case has its own lease and keys.
func testLeader(t *testing.T, open opener) {
	for name, test := range map[string]func(*testing.T, leaseTerms){
		"IdleSuccessor":   leaderIdleSuccessor,
		"FirstCallIsLate": leaderFirstCallIsLate,
		"Retire":          leaderRetire,
		"WriteSemantics":  leaderKeepsWriteSemantics,
		"ParallelWrites":  leaderParallelWrites,
	} {
		t.Run(name, func(t *testing.T) { test(t, leaseTerms{t: t, open: open, key: name}) })
	}
}

type leaseTerms struct {
	t    *testing.T
	open opener
	key  string
}

// begin starts a term, and returns its context and its node's handle of the callee's bucket.
func (l leaseTerms) begin(generation uint64) (context.Context, *kvstore.Leader, *kvstore.Bucket) {
	leader, err := l.open("home").Lead(l.t.Context(), l.key, token("n", generation))
	require.NoError(l.t, err)
	require.NoError(l.t, leader.FenceCallees(l.t.Context()))
	return kvstore.WithLeader(l.t.Context(), leader), leader, l.open("callee")
}

func leaderIdleSuccessor(t *testing.T, terms leaseTerms) {
	old, _, callee := terms.begin(10)
	rev, err := callee.Put(old, terms.key, []byte("old"))
	require.NoError(t, err)
	terms.begin(20) // it writes nothing

	_, err = callee.Put(old, terms.key, []byte("late"))
	assert.ErrorIs(t, err, kvstore.ErrFenced)
	_, err = callee.Update(old, terms.key, []byte("late"), rev)
	assert.ErrorIs(t, err, kvstore.ErrFenced)
	_, err = callee.Batch(old, []kvstore.Write{{Key: terms.key, Value: []byte("late")}})
	assert.ErrorIs(t, err, kvstore.ErrFenced)
	assert.ErrorIs(t, callee.Delete(old, terms.key), kvstore.ErrFenced)
	assert.ErrorIs(t, callee.DeleteAt(old, terms.key, rev), kvstore.ErrFenced)

	_, err = callee.Update(kvstore.WithoutLeader(old), terms.key, []byte("user"), rev)
	assert.NoError(t, err, "the key is unchanged, and other writers are not fenced")
}

func leaderFirstCallIsLate(t *testing.T, terms leaseTerms) {
	old, _, callee := terms.begin(10)
	terms.begin(20) // it knows of no callee
	_, err := callee.Put(old, terms.key, []byte("late"))
	assert.ErrorIs(t, err, kvstore.ErrFenced)
	_, err = callee.Get(t.Context(), terms.key)
	assert.ErrorIs(t, err, kvstore.ErrNotFound)
}

func leaderRetire(t *testing.T, terms leaseTerms) {
	old, deposed, callee := terms.begin(10)
	_, err := callee.Put(old, terms.key, []byte("old"))
	require.NoError(t, err)
	idle, _, _ := terms.begin(15)
	ctx, last, _ := terms.begin(20)
	_, err = callee.Put(ctx, terms.key, []byte("new"))
	require.NoError(t, err)
	assert.ErrorIs(t, deposed.Retire(t.Context()), kvstore.ErrFenced)
	_, err = callee.Put(ctx, terms.key, []byte("newer"))
	require.NoError(t, err, "a deposed leader leaves its successor's stamp")

	require.NoError(t, last.Retire(t.Context()))
	for bucket, key := range map[string]string{"callee": "_fence.", "home": "_callees."} {
		_, err := terms.open(bucket).Get(t.Context(), key+terms.key)
		assert.ErrorIs(t, err, kvstore.ErrNotFound, key)
	}
	for _, late := range []context.Context{old, idle} {
		_, err = callee.Put(late, terms.key, []byte("late"))
		assert.ErrorIs(t, err, kvstore.ErrFenced)
	}
}

func leaderKeepsWriteSemantics(t *testing.T, terms leaseTerms) {
	ctx, _, callee := terms.begin(10)
	rev, err := callee.Create(ctx, terms.key, []byte("1"))
	require.NoError(t, err)
	entry, err := callee.Get(ctx, terms.key)
	require.NoError(t, err)
	assert.Equal(t, entry.Rev, rev)

	tracked, wrote := kvstore.TrackWrites(ctx)
	_, err = callee.Create(tracked, terms.key, nil)
	assert.ErrorIs(t, err, kvstore.ErrConflict)
	_, err = callee.Update(tracked, terms.key, nil, rev+1)
	assert.ErrorIs(t, err, kvstore.ErrConflict)
	assert.ErrorIs(t, callee.DeleteAt(tracked, terms.key+".absent", 0), kvstore.ErrConflict)
	assert.False(t, wrote())
	require.NoError(t, callee.DeleteAt(tracked, terms.key, rev))
	assert.True(t, wrote())
	_, err = callee.Create(ctx, terms.key, []byte("2"))
	assert.NoError(t, err)
}

// leaderParallelWrites has two leases, which share the callee's witness key, and a writer without a lease.
func leaderParallelWrites(t *testing.T, terms leaseTerms) {
	first, _, callee := terms.begin(10)
	second, _, _ := leaseTerms{t: t, open: terms.open, key: terms.key + "2"}.begin(11)
	var writers errgroup.Group
	for i := range 24 {
		ctx := []context.Context{first, second, t.Context()}[i%3]
		writers.Go(func() error {
			_, err := callee.Create(ctx, fmt.Sprint(terms.key, ".", i), nil)
			return err
		})
	}
	require.NoError(t, writers.Wait())
	written, err := callee.Heads(t.Context(), terms.key+".")
	require.NoError(t, err)
	assert.Len(t, written, 24)
}
