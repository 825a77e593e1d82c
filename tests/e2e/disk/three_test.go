package disk

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// Of three nodes one has a full disk, and then one dies: the cloud goes on, says in a moment how it is, and is whole when
// there is space and the node is back.
func TestThreeNodesGoOnWhenOneDiskIsFull(t *testing.T) {
	disk := smallDisk(t)
	nodes := cloud.FormOf(t, []cloud.Options{{Binary: binary}, {Binary: binary}, {Binary: binary, Dir: filepath.Join(disk, "data")}})
	well := func() {
		t.Helper()
		testkit.Eventually(t, time.Minute, func() (bool, string) {
			r := nodes[0].Spinifex("doctor")
			return r.Status == 0, r.Stdout + r.Stderr
		})
	}
	well()
	worlds := make([]*world, len(nodes))
	for i, n := range nodes {
		worlds[i] = newWorld(t, n)
		worlds[i].present, worlds[i].made = worlds[0].present, 1000*i
	}
	require.Empty(t, worlds[0].add(0))

	free := fill(t, disk)
	for round := range 5 {
		for _, w := range worlds {
			require.Empty(t, w.add(0), "two disks have space")
			w.whole()
		}
		if round == 0 { // a node reports its last periodic measurement of the disk
			testkit.Eventually(t, 30*time.Second, func() (bool, string) {
				r := nodes[0].Spinifex("cluster", "status")
				return r.Status != 0, r.Stdout
			})
		}
		r := nodes[0].Spinifex("cluster", "status")
		assert.Equal(t, 3, r.Status, r.Stdout)
		assert.Contains(t, r.Stdout, "the disk is full on n3")
	}
	r := nodes[1].Spinifex("doctor")
	assert.Equal(t, 1, r.Status)
	assert.Contains(t, r.Stdout, "the disk of n3 is full")
	free()
	well()
	for _, w := range worlds {
		w.whole()
	}

	nodes[1].Kill()
	r = nodes[0].Spinifex("cluster", "status")
	assert.Equal(t, 3, r.Status, r.Stdout)
	assert.Contains(t, r.Stdout, "start n2: spinifex up")
	nodes[2].Kill()
	r = nodes[0].Spinifex("cluster", "status")
	assert.Equal(t, 1, r.Status, r.Stdout)
	assert.Contains(t, r.Stdout, "stopped: nothing can be stored: 1 of 3 nodes can write, but 2 are required")
	r = nodes[0].Spinifex("doctor", "--output", "json")
	assert.Equal(t, 1, r.Status)
	assert.Contains(t, r.Stdout, "nodes n2, n3 do not respond")
}
