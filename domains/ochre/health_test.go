package ochre

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/ochre/catalog"
	"github.com/mulgadc/spinifex/domains/ochre/fleet"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

func snapshotWith(t *testing.T, scope string, all ...records.Record) *records.Snapshot {
	t.Helper()
	stored := map[string]json.RawMessage{}
	for _, r := range all {
		value, err := kinds().Encode(r.Kind(), nil, r)
		require.NoError(t, err)
		_, id := r.Owner()
		stored[r.Kind()+"."+id] = value
	}
	snapshot, err := records.NewSnapshot(scope, stored, kinds())
	require.NoError(t, err)
	return snapshot
}

func TestHealth_FailedModel(t *testing.T) {
	model := &catalog.Model{ID: "tiny"}
	account := snapshotWith(t, "1", &fleet.Pin{Head: resource.Head{Account: "1", ID: "p"}, Name: "chat", Model: "tiny"})
	serving := snapshotWith(t, catalog.Scope, model,
		&fleet.Endpoint{ID: "ep-1", Account: "1", Model: "tiny", State: fleet.Ready})
	assert.Empty(t, modelProblems(serving))
	assert.Empty(t, throughputProblems(account, serving))

	failed := snapshotWith(t, catalog.Scope, model, &fleet.Failure{Model: "tiny", Node: "n1", Detail: "out of memory"})
	require.Len(t, modelProblems(failed), 1)
	assert.Contains(t, modelProblems(failed)[0].Detail, "out of memory")
	require.Len(t, throughputProblems(account, failed), 1)
	assert.Equal(t, "provisioned model chat", throughputProblems(account, failed)[0].Resource)
}
