package cephlab

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/ceph/cephapi"
	"github.com/mulgadc/spinifex/internal/testkit"
)

const (
	fsid    = "5f1e0000-0000-4000-8000-00000000ce9b"
	osdUUID = "5f1e0000-0000-4000-8000-0000000005d0"
	// diskSize is the size of the OSD's sparse file.
	diskSize       = 16 << 30
	commandTimeout = 3 * time.Minute
)

const settings = `keyring = DIR/keyring
run_dir = DIR
crash_dir = DIR
ms_bind_msgr1 = false
public_addr = ADDRESS
cluster_addr = ADDRESS
mon_cluster_log_to_file = false
mon_data_avail_crit = -1
paxos_propose_interval = 0.05
osd_pool_default_size = 1
osd_pool_default_pg_autoscale_mode = off
`

// Lab is a running cluster.
type Lab struct {
	// Access is for a user with "profile rbd".
	Access cephapi.Access
	// KeyFile holds Access.Key.
	KeyFile string
	// AdminConfig is the path of a ceph.conf with which Ceph's tools act as the administrator.
	AdminConfig string

	dir string
}

// Start creates a cluster, and returns when its pool has accepted a write. The cluster is removed when the test ends.
func Start(t testing.TB) *Lab {
	t.Helper()
	return StartAt(t, "127.0.0.1")
}

// StartAt is Start with another address of the test's network namespace.
func StartAt(t testing.TB, address string) *Lab {
	t.Helper()
	l := &Lab{dir: t.TempDir()}
	l.KeyFile = l.path("user.key")
	l.AdminConfig = l.path("ceph.conf")
	monitor := fmt.Sprint(address, ":", testkit.FreePorts(t, 1)[0])
	l.Access = cephapi.Access{FSID: fsid, Monitors: []string{monitor}, Pool: "spinifex", User: "spinifex"}
	l.write(t, "ceph.conf", l.Access.Config()+strings.NewReplacer("DIR", l.dir, "ADDRESS", address).Replace(settings))
	l.Access.Key = l.newKey(t)
	l.write(t, "user.key", l.Access.Key+"\n")

	key := l.newKey(t)
	keyring := fmt.Sprintf("[mon.]\nkey = %[1]s\ncaps mon = \"allow *\"\n"+
		"[client.admin]\nkey = %[1]s\ncaps mon = \"allow *\"\ncaps osd = \"allow *\"\ncaps mgr = \"allow *\"\n"+
		"%[2]scaps mon = \"profile rbd\"\ncaps osd = \"profile rbd pool=spinifex\"\n", key, l.Access.Keyring())
	l.write(t, "mon.keyring", keyring)
	l.write(t, "keyring", keyring+"[osd.0]\nkey = "+key+"\n")
	l.write(t, "osd.json", `{"cephx_secret": "`+key+`"}`)

	l.Admin(t, "monmaptool", "--create", "--fsid", fsid, "--addv", "a", "[v2:"+monitor+"]", l.path("monmap"))
	mon := []string{"-i", "a", "--mon-data", l.path("mon"), "--public-addrv", "[v2:" + monitor + "]"}
	l.Admin(t, "ceph-mon", append(mon, "--mkfs", "--monmap", l.path("monmap"), "--keyring", l.path("mon.keyring"))...)
	l.startDaemon(t, "ceph-mon", mon)

	require.NoError(t, os.Mkdir(l.path("osd"), 0o700))
	l.write(t, "osd/block", "")
	require.NoError(t, os.Truncate(l.path("osd/block"), diskSize))
	osd := []string{"-i", "0", "--osd-data", l.path("osd")}
	l.Admin(t, "ceph-osd", append(osd, "--mkfs", "--osd-uuid", osdUUID, "--no-mon-config")...)
	l.Admin(t, "ceph", "osd", "new", osdUUID, "-i", l.path("osd.json"))
	l.startDaemon(t, "ceph-osd", osd)

	l.Admin(t, "ceph", "osd", "pool", "create", l.Access.Pool, "4")
	l.Admin(t, "rbd", "pool", "init", l.Access.Pool)
	return l
}

// Environ returns the variables that make a node use the cluster.
func (l *Lab) Environ() []string {
	return []string{"SPINIFEX_CEPH_MONITORS=" + l.Access.Monitors[0], "SPINIFEX_CEPH_KEY_FILE=" + l.KeyFile}
}

// Admin runs one of Ceph's tools as the administrator, and returns its standard output.
func (l *Lab) Admin(t testing.TB, program string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), commandTimeout) // also used in cleanups
	defer cancel()
	var stderr bytes.Buffer
	cmd := l.command(ctx, program, args)
	cmd.Stderr = &stderr
	output, err := cmd.Output()
	require.NoError(t, err, "%s %v: %s", program, args, &stderr)
	return string(output)
}

func (l *Lab) command(ctx context.Context, program string, args []string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env = append(os.Environ(), "CEPH_CONF="+l.AdminConfig)
	return cmd
}

// startDaemon runs a daemon until the test ends, and logs the end of its output if the test has failed.
func (l *Lab) startDaemon(t testing.TB, program string, args []string) {
	ctx, cancel := context.WithCancel(context.Background())
	var output bytes.Buffer
	cmd := l.command(ctx, program, append(args, "-d"))
	cmd.Stderr = &output
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	exited := make(chan error)
	go func() {
		runtime.LockOSThread() // the death signal is tied to the thread
		exited <- cmd.Run()
	}()
	t.Cleanup(func() {
		cancel()
		if err := <-exited; t.Failed() {
			t.Logf("%s: %v\n%s", program, err, output.Bytes()[max(0, output.Len()-2000):])
		}
	})
}

func (l *Lab) newKey(t testing.TB) string {
	return strings.TrimSpace(l.Admin(t, "ceph-authtool", "--gen-print-key"))
}

func (l *Lab) path(name string) string { return filepath.Join(l.dir, name) }

func (l *Lab) write(t testing.TB, name, content string) {
	require.NoError(t, os.WriteFile(l.path(name), []byte(content), 0o600))
}
