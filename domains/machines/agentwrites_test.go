package machines

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	api "github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// rightsOfN1 has machines on n1, on n2 and taken over from the fenced n3, and volumes on n1, n2 and no node.
func rightsOfN1(t *testing.T) AgentRights {
	snapshot := func(scope string, all ...records.Record) *records.Snapshot {
		stored := map[string]json.RawMessage{}
		for _, r := range all {
			_, id := r.Owner()
			value, err := api.Kinds().Encode(r.Kind(), nil, r)
			require.NoError(t, err)
			stored[r.Kind()+"."+id] = value
		}
		s, err := records.NewSnapshot(scope, stored, api.Kinds())
		require.NoError(t, err)
		return s
	}
	machine := func(name, node string, relocate bool, volumes ...string) *api.Record {
		r := &api.Record{Account: tenant, Node: node, Spec: api.Spec{Name: name}}
		r.Spec.Placement.Relocate = relocate
		for _, v := range volumes {
			r.Spec.Volumes = append(r.Spec.Volumes, api.VolumeMount{Name: v})
		}
		return r
	}
	volume := func(name, node string) *api.Volume {
		return &api.Volume{VolumeSpec: api.VolumeSpec{Name: name, Account: tenant, Size: 1}, Node: node}
	}
	return AgentRights{
		node: "n1",
		cloud: snapshot(api.Cloud,
			machine("fixed", "n1", false, "needed", "stored"), machine("mobile", "n1", true),
			machine("other", "n2", true, "stored"), &api.Outage{Node: "n3", Fenced: true}, &api.Outage{Node: "n4"}),
		storage: snapshot(api.StorageScope,
			volume("own", "n1"), volume("foreign", "n2"), volume("needed", "n2"), volume("stored", ""), volume("idle", ""),
			&api.Snapshot{SnapshotSpec: api.SnapshotSpec{Name: "of-own", Volume: "own"}},
			&api.Snapshot{SnapshotSpec: api.SnapshotSpec{Name: "of-foreign", Volume: "foreign"}}),
	}
}

func TestAgentRights_Claims(t *testing.T) {
	rights := rightsOfN1(t)
	claim := func(holder string) []byte {
		if holder == "" {
			return nil
		}
		return []byte(`{"holder":"` + holder + `"}`)
	}
	for _, c := range []struct {
		key, from, to string
		allowed       bool
	}{
		{ClaimPrefix + "fixed", "", "n1/agent", true},
		{ClaimPrefix + "fixed", "", "n2/agent", false},
		{ClaimPrefix + "fixed", "n3/agent", "n1/agent", false},
		{ClaimPrefix + "mobile", "n3/agent", "n1/agent", true},
		{ClaimPrefix + "mobile", "n4/agent", "n1/agent", false},
		{ClaimPrefix + "mobile", "n3/agent", "", false},
		{ClaimPrefix + "other", "", "n1/agent", false},
		{ClaimPrefix + "other", "n1/agent", "", true},
		{"volumes.own", "n2/gone", "n1/fixed", true},
		{"volumes.needed", "", "n1/fixed", false},
		{"volumes.stored", "", "n1/fixed", true},
		{"volumes.stored", "n2/gone", "n1/fixed", true},
		{"volumes.stored", "n2/other", "n1/fixed", false},
		{"volumes.idle", "", "n1/fixed", false},
	} {
		err := rights.CheckClaim(c.key, claim(c.from), claim(c.to))
		assert.Equal(t, c.allowed, err == nil, "%+v: %v", c, err)
	}
}

func TestAgentRights_Storage(t *testing.T) {
	rights := rightsOfN1(t)
	check := func(r records.Record) error {
		scope, id := r.Owner()
		value, err := api.Kinds().Encode(r.Kind(), nil, r)
		require.NoError(t, err)
		return rights.CheckStorage(records.Key(scope, r.Kind(), id), value)
	}
	for i, c := range []struct {
		name    string
		change  func(*api.Volume)
		allowed bool
	}{
		{"own", func(v *api.Volume) { v.Node, v.Source = "", "manifest" }, true},
		{"own", func(v *api.Volume) { v.Node = "n2" }, false},
		{"own", func(v *api.Volume) { v.Account = "000000000002" }, false},
		{"foreign", func(v *api.Volume) { v.Moving = true }, false},
		{"needed", func(v *api.Volume) { v.Moving = true }, true},
		{"needed", func(v *api.Volume) { v.Node = "n1" }, false},
		{"stored", func(v *api.Volume) { v.Node, v.Holder = "n1", "fixed" }, true},
		{"stored", func(v *api.Volume) { v.Fault = "disk full" }, true},
		{"stored", func(v *api.Volume) { v.Source = "manifest" }, false},
		{"idle", func(v *api.Volume) { v.Node = "n1" }, false},
		{"own", func(v *api.Volume) { v.Name = "new" }, false},
	} {
		v := *records.Find[api.Volume](rights.storage, c.name)
		c.change(&v)
		assert.Equal(t, c.allowed, check(&v) == nil, "case %d", i)
	}
	for name, allowed := range map[string]bool{"of-own": true, "of-foreign": false} {
		s := *records.Find[api.Snapshot](rights.storage, name)
		s.Node = "n1"
		assert.Equal(t, allowed, check(&s) == nil, name)
	}
	assert.ErrorIs(t, rights.CheckStorage("storage.volume.own", nil), ErrForbidden, "its owner has not deleted it")
	assert.ErrorIs(t, rights.CheckStorage("storage.volume.own", []byte("{")), ErrForbidden)
}
