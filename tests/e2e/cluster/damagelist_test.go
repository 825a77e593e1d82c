package cluster

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/process"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/runtime/node"
)

const (
	raftGroups = "nats/cluster/jetstream/$SYS/_js_"
	// lateRecord is the only record of a stream that is created while one node is down.
	lateRecord = "late record"
)

// Without the stream in its list, the damaged node would vote for the one that never had it, and all would delete it.
func TestDamagedStreamList_KeepsAStreamThatTheOtherNodeLacks(t *testing.T) {
	testkit.RequireFull(t)
	t.Parallel()
	damaged, intact, behind, stream := crashWithDamagedStreamList(t)
	damaged.Start()
	behind.Start()
	testkit.Eventually(t, time.Minute, func() (bool, string) {
		waiting := lastLine(damaged.Output(), "waiting for a node with an intact")
		return waiting != "" && !strings.Contains(waiting, behind.Name()+": unreachable"), damaged.Output()
	})

	intact.Start()
	awaitServer(t, damaged)
	for _, n := range []*cloud.Node{damaged, intact, behind} {
		n.WaitReady()
		hasLateRecord(t, n, stream)
		hasParameters(t, n, -1)
	}
	awaitDoctor(t, damaged, 0, "note: the list of streams on "+damaged.Name()+" was found damaged")
}

func TestDamagedStreamList_RecoverNamesTheUnlistedStream(t *testing.T) {
	testkit.RequireFull(t)
	t.Parallel()
	damaged, _, _, stream := crashWithDamagedStreamList(t)
	r := damaged.Spinifex("bucket", "salvage", "--yes")
	assert.Equal(t, 1, r.Status)
	assert.Contains(t, r.Stderr, "a salvage cannot repair")

	command := []string{"cluster", "recover", "--no-backup", "--yes"}
	r = damaged.Spinifex(command...)
	require.Equal(t, 1, r.Status, r.Stdout)
	assert.Contains(t, r.Stderr, "list of streams is damaged")
	_, incomplete, _ := strings.Cut(lastLine(r.Stderr, "--accept-incomplete"), "--accept-incomplete ")
	require.Contains(t, incomplete, stream, r.Stderr)
	r = damaged.Spinifex(append(command, "--accept-incomplete", strings.TrimSpace(incomplete))...)
	require.Contains(t, []int{0, 3}, r.Status, r.Stderr)
	damaged.Start()
	damaged.WaitReady()
	hasParameters(t, damaged, -1)
	testkit.Must(jetStreamOf(t, damaged).Stream(t.Context(), stream))(t)
}

func TestDamagedRaftSnapshots_AreRebuilt(t *testing.T) {
	testkit.RequireFull(t)
	t.Parallel()
	nodes := formWithParameters(t)
	damaged := nodes[2] // the first node usually leads the list, and its successor would compact it at once
	damaged.Stop()
	damageSnapshots(t, filepath.Join(damaged.Dir, raftGroups, "_meta_"))
	damageSnapshots(t, parametersGroup(t, damaged))
	damaged.Start()
	awaitServer(t, damaged)
	damaged.WaitReady()
	awaitDoctor(t, damaged, 0, "note: the list of streams on "+damaged.Name()+" was found damaged")
	awaitDoctor(t, damaged, 0, "note: the copy of KV_spinifex-ssm on "+damaged.Name()+" was found damaged")

	nodes[1].Kill()
	hasParameters(t, damaged, -1)
}

func TestDamagedStreamList_OnTwoNodes(t *testing.T) {
	testkit.RequireFull(t)
	t.Parallel()
	nodes := formWithParameters(t)
	// The leader stays intact and stops last, because only its list is certain to have every entry.
	leader := slices.IndexFunc(nodes, func(n *cloud.Node) bool {
		_, since, led := strings.CutLast(n.Output(), "Self is new JetStream cluster metadata leader")
		return led && !strings.Contains(since, "cluster new metadata leader")
	})
	require.NotEqual(t, -1, leader)
	nodes[2], nodes[leader] = nodes[leader], nodes[2]
	for _, n := range nodes {
		n.Stop()
	}
	for _, n := range nodes[:2] {
		damageSnapshots(t, filepath.Join(n.Dir, raftGroups, "_meta_"))
	}
	for _, n := range nodes {
		n.Start()
	}
	for _, n := range nodes {
		n.WaitReady()
		hasParameters(t, n, -1)
	}
	for _, n := range nodes[:2] {
		awaitDoctor(t, n, 0, "note: the list of streams on "+n.Name()+" was found damaged")
	}
}

// The last release cannot verify its list, and responds that it has no such stream.
func TestDamagedStreamList_BesideTheLastRelease(t *testing.T) {
	testkit.RequireFull(t)
	t.Parallel()
	last := testkit.Must(process.ReleaseBinary(t.Context(), process.LastRelease))(t)
	program := filepath.Join(t.TempDir(), "spinifex")
	require.NoError(t, os.Symlink(last, program))
	nodes := cloud.FormOf(t, []cloud.Options{{Binary: last}, {Binary: last}, {Binary: program}})
	upgraded := nodes[2]
	putParameters(t, upgraded)
	for _, n := range nodes {
		n.Stop() // which compacts the list, as the first minute of a cluster would
	}
	damageSnapshots(t, filepath.Join(upgraded.Dir, raftGroups, "_meta_"))
	require.NoError(t, os.Remove(program))
	require.NoError(t, os.Symlink(binary, program))
	for _, n := range nodes {
		n.Start()
	}
	upgraded.WaitReady()
	hasParameters(t, upgraded, -1)
}

// awaitServer allows for the minute that a new cluster needs to compact its list.
func awaitServer(t *testing.T, n *cloud.Node) {
	t.Helper()
	testkit.Eventually(t, 2*time.Minute, func() (bool, string) {
		return strings.Contains(n.Output(), "embedded NATS server started"), n.Output()
	})
}

func damageSnapshots(t *testing.T, group string) {
	t.Helper()
	files := testkit.Must(filepath.Glob(filepath.Join(group, "snapshots/snap.*")))(t)
	require.NotEmpty(t, files, group)
	for _, file := range files {
		data := testkit.Must(os.ReadFile(file))(t)
		data[len(data)/2] ^= 1
		require.NoError(t, os.WriteFile(file, data, 0o600))
	}
}

// crashWithDamagedStreamList returns the killed nodes of a cluster. Two have the stream, of which the first has a
// damaged entry for its creation.
func crashWithDamagedStreamList(t *testing.T) (damaged, intact, behind *cloud.Node, stream string) {
	t.Helper()
	nodes := formWithParameters(t)
	damaged, intact, behind = nodes[0], nodes[1], nodes[2]
	behind.Kill()
	testkit.Eventually(t, 3*time.Minute, func() (bool, string) {
		stream = "late-" + strings.ToLower(rand.Text())
		js := jetStreamOf(t, damaged)
		config := jetstream.StreamConfig{Name: stream, Subjects: []string{stream}, Replicas: 3}
		if _, err := js.CreateStream(t.Context(), config); err != nil {
			return false, err.Error()
		}
		if _, err := js.Publish(t.Context(), stream, []byte(lateRecord)); err != nil {
			return false, err.Error()
		}
		damaged.Kill()
		intact.Kill()
		if damageEntries(t, filepath.Join(damaged.Dir, raftGroups, "_meta_"), stream) {
			return true, ""
		}
		damaged.Start()
		intact.Start()
		damaged.WaitReady()
		intact.WaitReady()
		return false, "the server has compacted its Raft log"
	})
	return damaged, intact, behind, stream
}

func jetStreamOf(t *testing.T, n *cloud.Node) jetstream.JetStream {
	t.Helper()
	login := testkit.Must(node.ReadClient(n.Dir, node.RoleOperator))(t)
	conn := testkit.Must(nats.Connect(login.URL, nats.UserInfo(login.User, login.Password), nats.NoReconnect()))(t)
	t.Cleanup(conn.Close)
	return testkit.NewJetStream(t, conn)
}

func hasLateRecord(t *testing.T, n *cloud.Node, name string) {
	t.Helper()
	js := jetStreamOf(t, n)
	testkit.Eventually(t, time.Minute, func() (bool, string) {
		stream, err := js.Stream(t.Context(), name)
		if err != nil {
			return false, err.Error()
		}
		record, err := stream.GetMsg(t.Context(), 1)
		return err == nil && bytes.Equal(record.Data, []byte(lateRecord)), fmt.Sprint(record, err)
	})
}
