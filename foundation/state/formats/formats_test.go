package formats_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestMain(m *testing.M) { testkit.Main(m) }

func openNodes(t *testing.T) *kvstore.Bucket {
	_, _, js := testkit.StartTestJetStream(t)
	return kvstore.Open(js, "nodes")
}

func TestGate_OpensOnlyEnabledFeatures(t *testing.T) {
	nodes := openNodes(t)
	gate := formats.NewGate(nodes)
	require.NoError(t, gate.Load(t.Context()))
	assert.Equal(t, formats.Supported(), gate.Pending())

	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- gate.Run(ctx) }()
	require.NoError(t, formats.Enable(t.Context(), nodes, []formats.Feature{formats.FramedBlobs}))
	testkit.Eventually(t, time.Minute, func() (bool, string) { return gate.Enabled(formats.FramedBlobs), "closed" })
	assert.False(t, gate.Enabled(formats.RetireMarkers))
	cancel()
	require.ErrorIs(t, <-done, context.Canceled)
}

func TestEnable_ConcurrentCallersLoseNothing(t *testing.T) {
	nodes := openNodes(t)
	var callers sync.WaitGroup
	for _, feature := range append(formats.Supported(), formats.FramedBlobs) {
		callers.Go(func() { assert.NoError(t, formats.Enable(t.Context(), nodes, []formats.Feature{feature})) })
	}
	callers.Wait()
	enabled, err := formats.Read(t.Context(), nodes)
	require.NoError(t, err)
	assert.ElementsMatch(t, formats.Supported(), enabled)
}

func TestGate_RejectsFeatureOfLaterRelease(t *testing.T) {
	nodes := openNodes(t)
	require.NoError(t, formats.Enable(t.Context(), nodes, []formats.Feature{"from-the-future"}))
	err := formats.NewGate(nodes).Load(t.Context())
	require.ErrorIs(t, err, formats.ErrUnsupported)
	assert.ErrorContains(t, err, "from-the-future")
}
