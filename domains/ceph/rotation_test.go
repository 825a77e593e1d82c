package ceph

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
)

func TestOldKeyHolders(t *testing.T) {
	record := &cluster{User: "new", Rotation: &rotation{OldUser: "old"}}
	var sessions []session
	for nonce, entity := range []string{"client.old", "client.new", "client.old", "client.admin"} {
		s := session{Entity: entity}
		s.Socket.Addr = "10.0.0.1:0"
		s.Socket.Nonce = uint32(nonce)
		sessions = append(sessions, s)
	}
	volumes := map[string]*machinesapi.Volume{}
	for name, client := range map[string]string{
		"before": "10.0.0.1:0/0", "after": "10.0.0.1:0/1", "frozen": "10.0.0.2:0/1", "detached": "",
	} {
		volumes[name] = &machinesapi.Volume{VolumeSpec: machinesapi.VolumeSpec{Name: name}, Client: client}
	}
	want := []string{"before", "frozen", "the client at 10.0.0.1:0/2"}
	assert.Equal(t, want, oldKeyHolders(record, sessions, volumes))
}

func TestPlan_RotationSkipsNodeThatLeft(t *testing.T) {
	w := healthy(4)
	w.record.Rotation = &rotation{Nodes: []string{"n1", "n2"}}
	w.nodes = w.nodes[1:]
	w.plan()
	assert.Equal(t, []string{"n2"}, w.record.Rotation.Nodes)
}
