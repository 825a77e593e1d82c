package cluster

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/pki"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestTheDeclaredSizeFollowsTheMembers(t *testing.T) {
	of := func(names string) []Member {
		var members []Member
		for _, name := range names {
			members = append(members, Member{Name: string(name)})
		}
		return members
	}
	for _, c := range []struct {
		before string
		nodes  int
		after  string
		want   int
	}{
		{"abc", 3, "abc", 3},
		{"abc", 3, "abcd", 4},
		{"abc", 3, "ab", 3}, // never below what survives a failure
		{"abcde", 5, "abcd", 4},
		{"abcde", 5, "abcx", 4},
		{"ab", 3, "ab", 3}, // the third has not joined yet
		{"a", 1, "a", 1},
	} {
		s := &State{Nodes: c.nodes, Members: of(c.before)}
		s = s.Follow(of(c.after))
		assert.Equal(t, c.want, s.Nodes, "%s with %d, then %s", c.before, c.nodes, c.after)
		assert.Equal(t, of(c.after), s.Members)
	}
}

// TestANodeRenewsItsCertificateBeforeAnythingElse: all nodes may have been off for longer than certificates are good.
func TestANodeRenewsItsCertificateBeforeAnythingElse(t *testing.T) {
	_, _, js := testkit.StartTestJetStream(t)
	membership := NewMembership(opener(js))
	opts := optionsOf(t.TempDir(), "n1", "1")
	_, err := Init(t.Context(), membership, opts, 3)
	require.NoError(t, err)
	state, err := ReadState(opts.DataDir)
	require.NoError(t, err)
	ends := func() time.Time {
		id, err := pki.Load(pkiDir(opts.DataDir))
		require.NoError(t, err)
		return id.Expires()
	}
	first := ends()
	require.NoError(t, state.Renew(opts.Local, time.Now()))
	assert.Equal(t, first, ends(), "not due yet")
	late := first.Add(365 * 24 * time.Hour)
	require.NoError(t, state.Renew(opts.Local, late))
	assert.True(t, ends().After(late))
}

// TestRevokedIsWhatWasMadeBefore, by whatever clock, and as often as one is made and revoked.
func TestRevokedIsWhatWasMadeBefore(t *testing.T) {
	_, _, js := testkit.StartTestJetStream(t)
	membership := NewMembership(opener(js))
	made := time.Now().Add(time.Minute) // on a node whose clock is ahead
	for range 3 {
		require.NoError(t, membership.Revoke(t.Context(), "edge"))
		revoked, err := membership.revocations(t.Context())
		require.NoError(t, err)
		assert.False(t, made.After(revoked["edge"]), "made %s, refused until %s", made, revoked["edge"])
		made, err = membership.issueTime(t.Context(), "edge")
		require.NoError(t, err)
		assert.True(t, made.After(revoked["edge"]))
	}
}

// TestAReplacedNodeHasAnotherServer: the others must not count a new disk as one that has what the old one had.
func TestAReplacedNodeHasAnotherServer(t *testing.T) {
	_, _, js := testkit.StartTestJetStream(t)
	membership := NewMembership(opener(js))
	admitted := func() string {
		m := Member{Name: "n1", NodeID: "01", Server: "what it says itself"}
		require.NoError(t, membership.admit(t.Context(), &m, false))
		members, err := membership.Members(t.Context())
		require.NoError(t, err)
		require.Equal(t, []Member{m}, members)
		assert.Equal(t, "n1", ServerNode(m.ServerName()))
		return m.ServerName()
	}
	first := admitted()
	assert.Equal(t, first, admitted(), "an answer was lost")
	require.NoError(t, membership.Forget(t.Context(), "n1"))
	assert.NotEqual(t, first, admitted())
}
