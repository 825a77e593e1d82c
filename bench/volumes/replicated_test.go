//go:build linux

package volumes

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/bench/report"
	"github.com/mulgadc/spinifex/internal/cephlab"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/providers/volume"
	"github.com/mulgadc/spinifex/providers/volume/luks"
	"github.com/mulgadc/spinifex/providers/volume/rbd"
)

func BenchmarkReplication(b *testing.B) {
	require.NoError(b, rbd.Check(b.Context()))
	lab := cephlab.Start(b)
	startManager(b, lab)
	targets := []target{
		newLocalTarget(b, "local"),
		newTarget(b, "RBD by hand", attachByHand(b, lab)),
		newTarget(b, "replicated", attachReplicated(b, lab, "plain", nil)),
		newTarget(b, "replicated, encrypted", attachReplicated(b, lab, "encrypted", []byte("passphrase"))),
	}
	r := &report.Report{
		Name:    "replicated-volumes",
		Columns: []string{"workload", "volume", "operations/s", "ratio to RBD by hand", "ratio to local"},
		Setup: []string{
			fmt.Sprintf("Direct I/O at random offsets of a file of %d MiB in ext4, mounted as for a container. "+
				"Medians of %d alternating rounds of %v.", fileSize>>20, rounds, roundTime),
			"The pool has one copy, on one OSD on the same host. Three copies and a network are slower.",
			`"RBD by hand" is "rbd create" and qemu-storage-daemon's FUSE export, both with their defaults.`,
		},
	}
	compare(b, targets, func(w workload, i int, rates []float64) {
		row := []string{w.name, targets[i].name, whole(rates[i]), ratio(rates[i], rates[1]), ratio(rates[i], rates[0])}
		r.Rows = append(r.Rows, row)
		if strings.HasPrefix(targets[i].name, "replicated") {
			r.Rate(w.name+", "+targets[i].name+", operations/s", rates[i])
		}
	})
	r.Setup = append(r.Setup, "Peak resident memory in MiB: "+peakMemoryOfChildren(b)+
		". A node runs one monitor, one manager, an OSD for each disk and a storage daemon for each attached volume.")
	require.NoError(b, r.Publish(*out))
}

func attachReplicated(b *testing.B, lab *cephlab.Lab, name string, passphrase []byte) string {
	mapper := luks.NewMapper(b.TempDir(), "")
	b.Cleanup(func() { assert.NoError(b, mapper.CloseAll(context.Background())) })
	access := rbd.Access{Config: lab.Access.Config(), Pool: lab.Access.Pool, User: lab.Access.User, Key: lab.Access.Key}
	pool := rbd.New(rbd.Options{
		Dir:    mapper.Dir(),
		Access: func(context.Context) (rbd.Access, error) { return access, nil },
		Full:   func(context.Context) bool { return false },
	})
	require.NoError(b, pool.Create(b.Context(), name, diskSize, func(t volume.Target) error {
		if passphrase == nil {
			return nil
		}
		return t.RestoreEncrypted(b.Context(), nil, "", func() ([]byte, error) { return passphrase, nil })
	}))
	_, err := pool.Attach(b.Context(), name, name, passphrase)
	require.NoError(b, err)
	path, err := pool.Open(b.Context(), name, diskSize)
	require.NoError(b, err)
	return path
}

// attachByHand uses none of the product's code.
func attachByHand(b *testing.B, lab *cephlab.Lab) string {
	lab.Admin(b, "rbd", "create", "--size", fmt.Sprint(diskSize, "B"), lab.Access.Pool+"/by-hand")
	disk := filepath.Join(b.TempDir(), "export")
	require.NoError(b, os.WriteFile(disk, nil, 0o600))
	startChild(b, lab, "qemu-storage-daemon",
		"--blockdev", "driver=rbd,node-name=disk,image=by-hand,discard=unmap,pool="+lab.Access.Pool,
		"--export", "type=fuse,id=export,node-name=disk,writable=on,mountpoint="+disk)
	b.Cleanup(func() { assert.NoError(b, unix.Unmount(disk, unix.MNT_DETACH)) })
	testkit.Eventually(b, time.Minute, func() (bool, string) {
		info, err := os.Stat(disk)
		return err == nil && info.Size() == diskSize, "the export appears"
	})
	return disk
}

// startManager completes the daemons of a node, for their memory.
func startManager(b *testing.B, lab *cephlab.Lab) {
	dir := b.TempDir()
	keyring := filepath.Join(dir, "keyring")
	lab.Admin(b, "ceph", "auth", "get-or-create", "mgr.a", "mon", "allow profile mgr", "osd", "allow *", "-o", keyring)
	startChild(b, lab, "ceph-mgr", "-f", "-i", "a", "--mgr-data", dir, "--keyring", keyring)
}

func startChild(b *testing.B, lab *cephlab.Lab, program string, args ...string) {
	cmd := exec.Command(program, args...)
	cmd.Env = append(os.Environ(), "CEPH_CONF="+lab.AdminConfig)
	require.NoError(b, cmd.Start())
	b.Cleanup(func() {
		assert.NoError(b, cmd.Process.Kill())
		_ = cmd.Wait() // it was killed
	})
}

// peakMemoryOfChildren lists the highest peak of each program that this process runs.
func peakMemoryOfChildren(b *testing.B) string {
	files, err := filepath.Glob("/proc/[0-9]*/status")
	require.NoError(b, err)
	peaks := map[string]int{}
	for _, file := range files {
		text, _ := os.ReadFile(file) // the process may have exited
		fields := map[string]string{}
		for line := range strings.Lines(string(text)) {
			name, value, _ := strings.Cut(line, ":")
			fields[name] = strings.TrimSpace(value)
		}
		var kib int
		if _, err := fmt.Sscan(fields["VmHWM"], &kib); err == nil && fields["PPid"] == fmt.Sprint(os.Getpid()) {
			program, _ := os.Readlink(filepath.Join(filepath.Dir(file), "exe"))
			program = filepath.Base(program)
			peaks[program] = max(peaks[program], kib>>10)
		}
	}
	var list []string
	for program, mib := range peaks {
		list = append(list, fmt.Sprint(program, " ", mib))
	}
	slices.Sort(list)
	return strings.Join(list, ", ")
}
