package ceph

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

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
	volumes["attaching"] = &machinesapi.Volume{Replicated: true, Holder: "machine"}
	volumes["attaching"].Name = "attaching"
	volumes["local"] = &machinesapi.Volume{Holder: "machine"}
	want := []string{"attaching", "before", "frozen"} // not the stranger with the nonce 2
	assert.Equal(t, want, oldKeyHolders(record, sessions, volumes))
}

func TestPlan_RotationSkipsNodeThatLeft(t *testing.T) {
	w := healthy(4)
	w.record.Rotation = &rotation{Nodes: []string{"n1", "n2"}}
	w.nodes = w.nodes[1:]
	w.plan()
	assert.Equal(t, []string{"n2"}, w.record.Rotation.Nodes)
}

// newTurn returns the pass of n1, whose requests to Ceph succeed and go to the buffer.
func newTurn(t *testing.T, w *world) (*nodePass, *bytes.Buffer) {
	requests := &bytes.Buffer{}
	n := &nodePass{name: "n1", dir: directory(t.TempDir()), record: w.record}
	n.admin = client{cmd: &exec.Cmd{}, requests: requests}
	n.admin.responses = json.NewDecoder(strings.NewReader(strings.Repeat(`{"output": "e30="}`, 10)))
	return n, requests
}

func TestMayRestart_DrainedNode(t *testing.T) {
	w := healthy(3)
	n, _ := newTurn(t, w)
	w.nodes[0].Drained = true
	assert.Empty(t, n.restartBlocker(t.Context(), w.seen, w.nodes))
	w.nodes[1].Drained = true
	assert.NotEmpty(t, n.restartBlocker(t.Context(), w.seen, w.nodes))
}

func TestReadmitOSDs(t *testing.T) {
	w := healthy(3)
	n, requests := newTurn(t, w)
	d := w.record.Disks[0]
	require.NoError(t, os.Mkdir(n.dir.osd(d.UUID), 0o700))
	require.NoError(t, os.WriteFile(n.osdKeyring(d), []byte("[osd.0]\n\tkey = AQB0==\n"), 0o600))
	require.NoError(t, n.readmitOSDs(t.Context(), w.seen))
	assert.Empty(t, requests.String())

	w.lose(1)
	require.NoError(t, n.readmitOSDs(t.Context(), w.seen))
	assert.Contains(t, requests.String(), `[osd.0]\nkey = AQB0==\ncaps mon`)
}

func TestReplaceKeys_LostKeyring(t *testing.T) {
	const key = "AQAA"
	bin := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(bin, "ceph-authtool"), []byte("#!/bin/sh\necho "+key), 0o700))
	t.Setenv("PATH", bin)
	w := healthy(3)
	n, requests := newTurn(t, w)
	n.admin.access.Key = key
	_, err := n.replaceKeys(t.Context(), w.seen)
	require.NoError(t, err)
	assert.Contains(t, requests.String(), "[osd.0]")
	assert.NoFileExists(t, n.osdKeyring(w.record.Disks[0]))
}

func TestRemoveOldUser_AlreadyRemoved(t *testing.T) {
	record := &cluster{Rotation: &rotation{OldUser: "old"}}
	holders, err := new(leader).removeOldUser(t.Context(), record, &report{}, map[string]keyType{"client.new": keyAES})
	require.NoError(t, err)
	assert.Empty(t, holders)
}
