package machines

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	api "github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// replicatedRightsOfN1 has a reachable n2 and a forgotten n3, and volumes that are named after their state.
func replicatedRightsOfN1(t *testing.T) AgentRights {
	scope := func(name string, all map[string]interface{ Kind() string }) *records.Snapshot {
		stored := map[string]json.RawMessage{}
		for id, r := range all {
			value, err := api.Kinds().Encode(r.Kind(), nil, r)
			require.NoError(t, err)
			stored[r.Kind()+"."+id] = value
		}
		s, err := records.NewSnapshot(name, stored, api.Kinds())
		require.NoError(t, err)
		return s
	}
	machine := func(name, node string) *api.Record {
		spec := api.Spec{Name: name, Volumes: []api.VolumeMount{{Name: "needed"}}}
		return &api.Record{Account: tenant, Node: node, Spec: spec}
	}
	volume := func(name, node, holder string) *api.Volume {
		spec := api.VolumeSpec{Name: name, Account: tenant, Size: 1}
		return &api.Volume{VolumeSpec: spec, Replicated: true, Image: name, Node: node, Holder: holder}
	}
	capture := func(name, node string) *api.Snapshot {
		return &api.Snapshot{SnapshotSpec: api.SnapshotSpec{Name: name, Volume: "idle"}, Node: node, Capture: "idle@s"}
	}
	converting := volume("converting", "", "")
	converting.Convert = true
	type all = map[string]interface{ Kind() string }
	cloud := scope(api.Cloud, all{"here": machine("here", "n1"), "stays": machine("stays", "n3")})
	nodes := NewNodeView([]*records.Snapshot{cloud, scope(api.NodeScope("n2"), all{api.HeartbeatID: &api.Heartbeat{}})})
	return AgentRights{node: "n1", cloud: cloud, nodes: nodes, storage: scope(api.StorageScope, all{
		"forfeited":    volume("forfeited", "n3", "here"),
		"entitled":     volume("entitled", "n3", "stays"),
		"reachable":    volume("reachable", "n2", "here"),
		"needed":       volume("needed", "", ""),
		"idle":         volume("idle", "", ""),
		"converting":   converting,
		"on-lost":      capture("on-lost", "n3"),
		"on-reachable": capture("on-reachable", "n2"),
	})}
}

func TestAgentRights_ReplicatedVolumes(t *testing.T) {
	rights := replicatedRightsOfN1(t)
	isAllowed := func(r records.Record) bool {
		scope, id := r.Owner()
		value, err := api.Kinds().Encode(r.Kind(), nil, r)
		require.NoError(t, err)
		return rights.CheckStorage(records.Key(scope, r.Kind(), id), value) == nil
	}
	free := func(v *api.Volume) { v.Node, v.Holder = "", "" }
	hold := func(v *api.Volume) { v.Node, v.Holder = "n1", "here" }
	toLocal := func(v *api.Volume) { v.Replicated, v.Image = false, "" }
	for i, c := range []struct {
		name    string
		change  func(*api.Volume)
		allowed bool
	}{
		{"forfeited", free, true},
		{"forfeited", hold, false},
		{"forfeited", func(v *api.Volume) { v.Node, v.Image = "", "" }, false},
		{"entitled", free, false},
		{"reachable", free, false},
		{"needed", hold, true},
		{"idle", hold, false},
		{"idle", toLocal, false},
		{"idle", func(v *api.Volume) { v.Convert = true }, false},
		{"converting", toLocal, true},
	} {
		v := *records.Find[api.Volume](rights.storage, c.name)
		c.change(&v)
		assert.Equal(t, c.allowed, isAllowed(&v), "case %d", i)
	}
	for name, allowed := range map[string]bool{"on-lost": true, "on-reachable": false} {
		s := *records.Find[api.Snapshot](rights.storage, name)
		s.Node = "n1"
		assert.Equal(t, allowed, isAllowed(&s), name)
	}
	assert.ErrorIs(t, rights.CheckStorage("storage.volume.idle", nil), ErrForbidden, "its owner has not deleted it")
}
