package cluster

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// A name is one machine's, whether that has joined or uses NATS servers elsewhere.
func TestNodesThatJoinNobodyHaveNamesOfTheirOwn(t *testing.T) {
	_, _, js := testkit.StartTestJetStream(t)
	nodes := kvstore.Open(js, "spinifex-nodes")
	membership := NewMembership(opener(js))
	member := Member{Name: "n1", NodeID: strings.Repeat("01", 16), Route: "192.0.2.1:6222", Join: "192.0.2.1:6223"}
	require.NoError(t, membership.admit(t.Context(), &member, false))

	_, err := CheckName(t.Context(), nodes, "n1", "another")
	require.ErrorIs(t, err, ErrNameTaken)
	mine, err := CheckName(t.Context(), nodes, "n1", member.NodeID)
	require.NoError(t, err)
	assert.True(t, mine)
	require.ErrorContains(t, FreeName(t.Context(), nodes, "n1"), "spinifex cluster token --replace n1")

	require.NoError(t, TakeName(t.Context(), nodes, "edge", "a machine"))
	require.ErrorIs(t, TakeName(t.Context(), nodes, "edge", "another"), kvstore.ErrConflict)
	edge := Member{Name: "edge", NodeID: strings.Repeat("02", 16), Route: "192.0.2.2:6222", Join: "192.0.2.2:6223"}
	_, err = membership.place(t.Context(), edge, &tokenRecord{})
	require.ErrorIs(t, err, ErrNameTaken)
	require.NoError(t, FreeName(t.Context(), nodes, "edge"))
	_, err = membership.place(t.Context(), edge, &tokenRecord{})
	require.NoError(t, err)
}
