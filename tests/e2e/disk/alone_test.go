package disk

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// A disk is filled by calls, then by a file beside the data, and emptied. Reads, signed calls, deletions and leases go
// on all the time, nothing that was acknowledged is lost, and what makes something new is refused only as long as it must.
func TestAFullDiskRefusesOnlyWhatIsNew(t *testing.T) {
	disk := smallDisk(t)
	// What somebody else has there already spares calls.
	require.NoError(t, os.WriteFile(filepath.Join(disk, "others"), make([]byte, 55e6), 0o600))
	n := cloud.Start(t, cloud.Options{Binary: binary, Dir: filepath.Join(disk, "data")})
	w := newWorld(t, n)
	require.Empty(t, w.add(0))
	signInWithMFA := prepareMFA(t, n)
	before := elections(t, n)
	r := n.Spinifex("cluster", "status")
	assert.Equal(t, 0, r.Status, r.Stdout)
	var log struct{ Events []struct{ EventName string } }
	n.Decode(&log, "cloudtrail", "lookup-events")
	assert.NotEmpty(t, log.Events, "a small disk has an audit log, too")

	filling := false
	code := ""
	for code == "" {
		code = w.add(500_000)
		if !filling && w.made%4 == 0 {
			r := n.Spinifex("doctor")
			filling = r.Status == 0 && assert.NotContains(t, r.Stdout, "fault:") && strings.Contains(r.Stdout, "% full")
		}
	}
	assert.Equal(t, "InsufficientCapacity", code)
	assert.True(t, filling, "the doctor says nothing before the disk is full")
	assert.Contains(t, n.Log(), "disk is filling up")
	t.Logf("full after %d calls", w.made)
	goesOn := func() {
		t.Helper()
		w.whole()
		w.removeScattered()
		n.Decode(nil, "sts", "get-caller-identity")
		n.Decode(nil, "sts", "get-session-token")
		assert.Equal(t, before, elections(t, n), "no lease was lost")
		r := n.Spinifex("doctor")
		assert.Equal(t, 1, r.Status)
		assert.Contains(t, r.Stdout, "the disk of n1 is full")
		r = n.Spinifex("cluster", "status")
		assert.Equal(t, 3, r.Status, r.Stdout)
	}
	signInWithMFA()
	goesOn()

	var free []func()
	for round := range 4 { // whoever fills it takes what is given back, too
		free = append(free, fill(t, disk))
		// Deactivating a device is a batch, which needs free space. In the last round the reserve may be used up.
		if round < 3 {
			signInWithMFA()
		}
		goesOn()
		assert.Equal(t, "InsufficientCapacity", w.add(0))
	}
	assert.Equal(t, "1", refuses(t, n))
	for _, remove := range free {
		remove()
	}
	w.removeAllButNewest()
	testkit.Eventually(t, patience, func() (bool, string) { code := w.add(0); return code == "", code })
	w.whole()
	assert.Equal(t, before, elections(t, n), "no lease was lost")
	assert.Equal(t, 0, n.Spinifex("doctor").Status)
	// The gauge is cleared by the next poll of the disks, so it can lag behind the calls.
	testkit.Eventually(t, patience, func() (bool, string) { return refuses(t, n) == "0", "the gauge is still 1" })

	fill(t, disk)
	n.Kill()
	n.Start()
	n.WaitReady()
	w = &world{t: t, iam: newWorld(t, n).iam, present: w.present}
	w.whole()
}
