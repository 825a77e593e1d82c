package ceph

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/internal/testnet"
)

func TestEnable_NodeCannotAttach(t *testing.T) {
	testkit.RequireFull(t)
	l := &lab{t: t, hosts: testnet.New(t, 3), disks: t.TempDir()}
	bin := t.TempDir()
	require.NoError(t, os.Symlink("/bin/false", filepath.Join(bin, "qemu-storage-daemon")))
	withMachines := l.options(2)
	withMachines.Env = []string{
		"PATH=" + bin + ":" + os.Getenv("PATH"),
		"SPINIFEX_NETWORK_DRIVER=linux",
		"SPINIFEX_NETWORK_UNDERLAY=" + withMachines.Addr,
	}
	l.nodes = cloud.FormOf(t, []cloud.Options{l.options(0), l.options(1), withMachines})
	n := l.nodes[0]
	testkit.Eventually(t, patience, func() (bool, string) {
		nodes := n.Spinifex("machines", "nodes", "--output", "json").Stdout
		return strings.Contains(nodes, "rbd_fault"), nodes
	})

	fails(t, n, "n3: it cannot attach replicated volumes", "ceph", "enable", "--osd", l.disk("{node}")+":1G")
	l.assertReleased(t, n)
}
