package ceph

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/ceph"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/internal/testnet"
)

// lab is a cloud whose nodes n1, n2, … run on hosts of their own.
type lab struct {
	// t is the test that owns the nodes.
	t     *testing.T
	hosts []*testnet.Host
	nodes []*cloud.Node
	disks string
	// data is the content of the image "kept".
	data []byte
}

func (l *lab) options(i int) cloud.Options {
	return cloud.Options{
		Binary: binary, Name: fmt.Sprint("n", i+1), Addr: l.hosts[i].Addr, Command: l.hosts[i].Command(),
	}
}

func (l *lab) disk(node string) string { return filepath.Join(l.disks, node+".osd") }

// join starts a new node on a host.
func (l *lab) join(t *testing.T, i int, tokenFlags ...string) *cloud.Node {
	token := await(t, l.nodes[0], append([]string{"cluster", "token"}, tokenFlags...)...)
	n := cloud.New(l.t, l.options(i))
	killCephAtEnd(l.t, n)
	testkit.Eventually(t, patience, func() (bool, string) {
		result := n.JoinWith(strings.TrimSpace(token), l.nodes[0])
		return result.Status == 0, result.Stderr
	})
	n.Start()
	n.WaitFormed()
	return n
}

func (l *lab) checkData(t *testing.T) {
	t.Helper()
	exported := tool(t, l.nodes[0], nil, "rbd", "export", "--no-progress", "spinifex/kept", "-")
	require.True(t, bytes.Equal(l.data, exported), "the image has changed")
}

func TestManagedCluster(t *testing.T) {
	l := &lab{t: t, hosts: testnet.New(t, 4), disks: t.TempDir(), data: make([]byte, 16<<20)}
	l.nodes = cloud.FormOf(t, []cloud.Options{l.options(0), l.options(1), l.options(2)})
	killCephAtEnd(t, l.nodes...)
	steps := []struct {
		name string
		long bool
		run  func(*testing.T)
	}{
		{"refusals", false, l.refusals},
		{"enable", false, l.enable},
		{"drained reboot", true, l.drainedReboot},
		{"write to a dead disk", true, l.writeToDeadDisk},
		{"lose and replace a node", true, l.loseAndReplace},
		{"lose all power", true, l.loseAllPower},
		{"fill the pool", true, l.fillPool},
		{"add a device and remove a file", true, l.swapDisk},
		{"change an address", true, l.changeAddress},
		{"join and leave", true, l.joinAndLeave},
		{"leave with a stopped daemon", true, l.leaveStopped},
	}
	for _, step := range steps {
		if step.long && !testkit.IncludeFull(t, step.name) {
			continue
		}
		if !t.Run(step.name, step.run) {
			return
		}
	}
}

func (l *lab) refusals(t *testing.T) {
	n := l.nodes[0]
	all := l.disk("{node}") + ":1G"
	fails(t, n, "at least 3 nodes", "ceph", "enable", "--osd", "n1="+all, "--osd", "n2="+all)
	fails(t, n, `no node "n9"`, "ceph", "enable", "--osd", "n9="+all)
	fails(t, n, "runs no Ceph cluster", "ceph", "add-disk", "--osd", all)

	require.NoError(t, os.WriteFile(l.disk("n3"), []byte("precious"), 0o600))
	fails(t, n, "n3: "+l.disk("n3")+": it exists", "ceph", "enable", "--osd", all)
	assert.NoFileExists(t, l.disk("n1"))
	assert.Contains(t, succeeds(t, n, "ceph", "status"), "volumes are not replicated")
	require.NoError(t, os.Remove(l.disk("n3")))
}

func (l *lab) enable(t *testing.T) {
	n := l.nodes[0]
	enable := []string{"ceph", "enable", "--osd", l.disk("{node}") + ":1G"}
	fails(t, n, "timed out", append(enable, "--timeout", "3s")...)
	t.Log(succeeds(t, n, enable...))

	status := awaitHealthy(t, n)
	assert.Len(t, status.Monitors, 3)
	assert.Len(t, status.Disks, 3)
	assert.Equal(t, "zone", status.FailureDomain)
	info, err := os.Stat(l.disk("n2"))
	require.NoError(t, err)
	assert.GreaterOrEqual(t, info.Sys().(*syscall.Stat_t).Blocks*512, int64(1<<30), "the file is allocated")
	assert.Regexp(t, `size 3 min_size 2`, string(tool(t, n, nil, "ceph", "osd", "pool", "ls", "detail")))

	_, _ = rand.Read(l.data) // it never fails
	tool(t, n, l.data, "rbd", "import", "--no-progress", "--object-size", "256K", "-", "spinifex/kept")
	l.checkData(t)
	fails(t, n, "fewer than 3 nodes", "ceph", "remove-disk", "n2="+l.disk("n2"))
}

func (l *lab) drainedReboot(t *testing.T) {
	n, rebooted := l.nodes[0], l.nodes[1]
	stopWriter := startWriter(t, n)
	assert.Contains(t, succeeds(t, n, "node", "drain", "n2"), "at least two copies")
	assert.Contains(t, string(tool(t, n, nil, "ceph", "osd", "dump")), "noout")
	stopWithCeph(t, rebooted)
	awaitStatus(t, n, func(s ceph.Status) bool { return s.Groups.Degraded == s.Groups.Total && s.Groups.Total > 0 })
	rebooted.Start()
	rebooted.WaitReady()
	succeeds(t, n, "node", "uncordon", "n2")
	awaitHealthy(t, n)
	pause := stopWriter()
	t.Log("longest write:", pause)
	assert.Less(t, pause, 8*time.Second, "less than the grace period of a lost OSD")
}

// writeToDeadDisk sends a write to a killed OSD before the monitors mark it down. They do not send the new map to
// the client, so the client must request it.
func (l *lab) writeToDeadDisk(t *testing.T) {
	n, affected := l.nodes[0], l.nodes[1]
	setOthersAffinity := func(weight string) {
		tool(t, n, nil, "ceph", "osd", "primary-affinity", "0", weight)
		tool(t, n, nil, "ceph", "osd", "primary-affinity", "2", weight)
	}
	setOthersAffinity("0")
	tool(t, n, nil, "ceph", "osd", "set", "nodown")
	affected.Stop() // or it would restart the OSD
	osds := cephProcesses(affected)["ceph-osd"]
	require.Len(t, osds, 1)
	require.NoError(t, syscall.Kill(osds[0], syscall.SIGKILL))

	stopWriter := startWriter(t, n)
	began := time.Now()
	tool(t, n, nil, "ceph", "osd", "unset", "nodown")
	tool(t, n, nil, "ceph", "osd", "down", "1", "--definitely-dead")
	untilDown := time.Since(began)
	pause := stopWriter()
	t.Log("longest write:", pause)
	assert.Greater(t, pause, time.Second, "the write did not wait for the killed OSD")
	assert.Less(t, pause, untilDown+7*time.Second, "by default, the client requests a new map after 10 s")

	setOthersAffinity("1")
	affected.Start()
	affected.WaitReady()
	awaitHealthy(t, n)
}

func (l *lab) loseAndReplace(t *testing.T) {
	n := l.nodes[0]
	stopWriter := startWriter(t, n)
	l.hosts[2].Unplug()
	powerOff(t, l.nodes[2])
	awaitStatus(t, n, func(s ceph.Status) bool {
		return s.Groups.AllActive() && s.Groups.Degraded > 0 && s.Disks[2].State == ceph.DiskDown
	})
	pause := stopWriter()
	t.Log("longest write:", pause)
	assert.Less(t, pause, 40*time.Second)
	assert.Contains(t, n.Spinifex("doctor").Stdout, "on n3 (osd.2) is down")

	require.NoError(t, os.RemoveAll(l.nodes[2].Dir))
	require.NoError(t, os.Remove(l.disk("n3")))
	l.hosts[2].Heal()
	l.nodes[2] = l.join(t, 2, "--replace", "n3")
	status := awaitHealthy(t, n)
	require.Len(t, status.Disks, 3)
	assert.Equal(t, 3, status.Disks[2].OSD)
	assert.Equal(t, "0\n1\n3\n", string(tool(t, n, nil, "ceph", "osd", "ls")))
	l.checkData(t)
	await(t, n, "bucket", "audit")
}

// loseAllPower also loses n2's directory of Ceph, but not its disk.
func (l *lab) loseAllPower(t *testing.T) {
	for _, n := range l.nodes {
		powerOff(t, n)
	}
	monitorListens := func(want bool) {
		testkit.Eventually(t, patience, func() (bool, string) {
			conn, err := net.DialTimeout("tcp", l.hosts[0].Addr+":3300", time.Second)
			if err == nil {
				_ = conn.Close()
			}
			return (err == nil) == want, fmt.Sprint(err)
		})
	}
	monitorListens(false)
	require.NoError(t, os.RemoveAll(filepath.Join(l.nodes[1].Dir, "ceph")))
	l.nodes[0].Start()
	monitorListens(true) // the store has no quorum
	l.nodes[1].Start()
	l.nodes[2].Start()
	for _, n := range l.nodes {
		n.WaitReady()
	}
	status := awaitHealthy(t, l.nodes[0])
	assert.Equal(t, 1, status.Disks[1].OSD, "the disk is reused")
	l.checkData(t)
}

func (l *lab) fillPool(t *testing.T) {
	n := l.nodes[0]
	tool(t, n, nil, "rbd", "create", "--size", "2G", "spinifex/filler")
	ctx, stopFilling := context.WithCancel(t.Context())
	defer stopFilling()
	// Ceph notices within seconds, and the last tenth of such a small disk must last that long.
	fill := exec.CommandContext(ctx, "rbd", "-c", cephConfig(n), "bench", "spinifex/filler",
		"--rbd-qos-write-bps-limit", fmt.Sprint(12<<20),
		"--io-type", "write", "--io-size", "1M", "--io-threads", "1", "--io-total", "2G")
	require.NoError(t, fill.Start())
	awaitStatus(t, n, func(s ceph.Status) bool { return s.Full })
	assert.Contains(t, n.Spinifex("doctor").Stdout, "is full")
	stopFilling()
	require.Error(t, fill.Wait())
	l.checkData(t)

	testkit.Eventually(t, patience, func() (bool, string) { // the killed client watches the image for a while
		remove := exec.CommandContext(t.Context(), "rbd", "-c", cephConfig(n), "rm", "spinifex/filler")
		output, err := remove.CombinedOutput()
		return err == nil, string(output)
	})
	assert.False(t, awaitHealthy(t, n).Full)
}

func (l *lab) swapDisk(t *testing.T) {
	n := l.nodes[0]
	shell := func(script string) string {
		output, err := exec.Command("sh", "-ec", script).CombinedOutput()
		require.NoError(t, err, "%s: %s", script, output)
		return strings.TrimSpace(string(output))
	}
	device := shell(fmt.Sprintf("truncate -s 1G %[1]s; losetup --find --show %[1]s", l.disk("loop")))
	l.t.Cleanup(func() { _ = exec.Command("losetup", "--detach", device).Run() }) // the kernel waits for its OSD
	add := []string{"ceph", "add-disk", "--osd", "n2=" + device}
	shell("mkfs.ext4 -q " + device)
	fails(t, n, "holds data", add...)
	holder, err := os.OpenFile(device, os.O_RDONLY|os.O_EXCL, 0) // as a mount does
	require.NoError(t, err)
	fails(t, n, "mounted or in use", add...)
	require.NoError(t, holder.Close())
	shell(fmt.Sprintf("wipefs --all %[1]s && dd if=/dev/zero of=%[1]s bs=1M count=1 conv=fsync", device))
	succeeds(t, n, add...)

	succeeds(t, n, "ceph", "remove-disk", "n2="+l.disk("n2"))
	assert.Len(t, awaitHealthy(t, n).Disks, 3)
	assert.NoFileExists(t, l.disk("n2"))
	l.checkData(t)
}

func (l *lab) changeAddress(t *testing.T) {
	address := netip.MustParseAddr(l.hosts[3].Addr).Next().String()
	line := append(l.hosts[1].Command(), "ip", "address", "add", address+"/32", "dev", "lo")
	output, err := exec.Command(line[0], line[1:]...).CombinedOutput()
	require.NoError(t, err, "%s", output)
	l.nodes[1].Stop()
	l.nodes[1].Start("SPINIFEX_CEPH_ADDRESS=" + address)
	l.nodes[1].WaitReady()
	hasMoved := func(m ceph.MonitorStatus) bool { return m.Address == address+":3300" }
	awaitStatus(t, l.nodes[0], func(s ceph.Status) bool {
		return s.Healthy && slices.ContainsFunc(s.Monitors, hasMoved)
	})
	assert.Contains(t, string(tool(t, l.nodes[0], nil, "ceph", "osd", "dump")), address)
}

func (l *lab) joinAndLeave(t *testing.T) {
	n := l.nodes[0]
	l.nodes = append(l.nodes, l.join(t, 3))
	await(t, n, "bucket", "audit")

	// With one disk out of service, another node's copies are needed.
	tool(t, n, nil, "ceph", "osd", "set", "noup")
	tool(t, n, nil, "ceph", "osd", "down", "0")
	fails(t, n, "replicated volumes need n3", "cluster", "leave", "n3")
	tool(t, n, nil, "ceph", "osd", "unset", "noup")

	succeeds(t, n, "ceph", "add-disk", "--osd", "n4="+l.disk("n4")+":1G")
	awaitHealthy(t, n)
	await(t, n, "cluster", "leave", "n3") // the manager's statistics lag, so groups may still be moving to n4
	status := awaitHealthy(t, n)
	assert.Len(t, status.Disks, 3)
	assert.True(t, slices.ContainsFunc(status.Monitors, func(m ceph.MonitorStatus) bool { return m.Node == "n4" }))
	assert.Len(t, status.Monitors, 3)
	assert.Empty(t, cephProcesses(l.nodes[2]))
	l.checkData(t)
}

// leaveStopped removes n4 while only its part of Ceph runs, after a new n3 has joined.
func (l *lab) leaveStopped(t *testing.T) {
	n, leaving := l.nodes[0], l.nodes[3]
	l.nodes[2] = l.join(t, 2)
	await(t, n, "bucket", "audit")
	succeeds(t, n, "ceph", "add-disk", "--osd", "n3="+l.disk("n3-again")+":1G")
	awaitHealthy(t, n)
	leaving.Stop()
	await(t, n, "cluster", "leave", "n4")
	awaitStatus(t, n, func(s ceph.Status) bool { return s.Healthy && len(s.Disks) == 3 })
	testkit.Eventually(t, patience, func() (bool, string) {
		osds := string(tool(t, n, nil, "ceph", "osd", "ls"))
		return len(strings.Fields(osds)) == 3, osds
	})
	l.checkData(t)

	require.NotEmpty(t, cephProcesses(leaving), "nothing has told its manager")
	leaving.Start()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	_, err := leaving.Process().Wait(ctx)
	require.NoError(t, err)
	assert.Empty(t, cephProcesses(leaving))
}
