package tasks

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	api "github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/providers/container/images"
)

func ownerOf(t *testing.T, path ...string) int {
	t.Helper()
	var st syscall.Stat_t
	require.NoError(t, syscall.Lstat(filepath.Join(path...), &st))
	return int(st.Uid)
}

// hostUser is the user of a container's first process, as the host sees it.
func (r *rig) hostUser(id string) int {
	r.t.Helper()
	status, err := r.runtime.Look(id)
	require.NoError(r.t, err)
	return ownerOf(r.t, fmt.Sprint("/proc/", status.PID))
}

func TestUsers_EachTaskHasItsOwnIDs(t *testing.T) {
	r := newRig(t)
	root, user := r.script("root", "echo one >/dev/stdout; "+idle), r.script("user", "echo two >/dev/stderr; "+idle)
	user.User = "1000"
	r.run("a", api.Task{}, root, user)
	r.run("b", api.Task{}, r.script("c", idle))
	r.said("a", "one")
	r.said("a", "two")
	r.running("b")

	assert.GreaterOrEqual(t, r.hostUser("a-0"), firstHostID)
	assert.Equal(t, r.hostUser("a-0")+1000, r.hostUser("a-1"))
	assert.GreaterOrEqual(t, max(r.hostUser("a-0")-r.hostUser("b-0"), r.hostUser("b-0")-r.hostUser("a-0")), idsPerTask)
	for script, want := range map[string]string{
		"echo $(id -u) $(stat -c %u / /bin/busybox /etc/hosts)":               "^0 0 0 0$",
		"echo >>/etc/hosts && touch /bin/busybox && mkdir /d && echo written": "^written$",
		"touch /f; chown 70:71 /f; stat -c %u:%g /f":                          "^70:71$",
		"echo hi >index.html; httpd; wget -qO- http://127.0.0.1:80":           "^hi$",
		"ping -c1 127.0.0.1": "1 packets received",
		"ls /sys/class/net":  "^ecs-eth0\nlo$",
	} {
		assert.Regexp(t, want, r.shell("a", "root", script), script)
	}
	assert.Equal(t, 70, ownerOf(t, r.runtime.WritableLayer("a-0"), "f"), "files on disk have the container's IDs")
	mounts, err := os.ReadFile("/proc/self/mountinfo")
	require.NoError(t, err)
	assert.NotContains(t, string(mounts), r.root, "the host has no mount of a task")
}

func TestUsers_HighIDsAndFileCapabilities(t *testing.T) {
	r := newRig(t)
	busybox, err := os.ReadFile("/bin/busybox")
	require.NoError(t, err)
	server := owned("sbin/httpd", 0, 0o755, string(busybox))
	const mayBindLowPorts = "\x01\x00\x00\x02\x00\x04\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00"
	server.PAXRecords = map[string]string{images.XattrPrefix + "security.capability": mayBindLowPorts}
	image := r.derive(v1.Config{User: "app"}, server,
		owned("etc/passwd", 0, 0o644, "app:x:1000660000:1000660001::/:/bin/sh\n"),
		owned("built-on-windows", 197609, 0o600, "old"))
	app, root, numbered := r.script("app", idle), r.script("root", idle), r.script("numbered", idle)
	app.Image, root.Image = image, image
	root.User, numbered.User = "0", "100000:100001"
	r.run("a", api.Task{}, app, root, numbered)
	r.running("a")

	assert.Equal(t, "1000660000 1000660001", r.shell("a", "app", "echo $(id -u) $(id -g)"))
	assert.Equal(t, "100000 100001", r.shell("a", "numbered", "echo $(id -u) $(id -g)"))
	assert.Equal(t, "197609 oldnew",
		r.shell("a", "root", "f=/built-on-windows; printf new >>$f; echo $(stat -c %u $f) $(cat $f)"))
	assert.Contains(t, r.shell("a", "app", "busybox httpd -p 81"), "Permission denied")
	assert.Equal(t, "listening", r.shell("a", "app", "/sbin/httpd -p 81 && echo listening"))
}

func TestUsers_ExistingVolumeKeepsItsOwners(t *testing.T) {
	r := newRig(t)
	dir := filepath.Join(r.root, "volumes", "111111111111", "data")
	require.NoError(t, os.MkdirAll(dir, 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "old"), []byte("kept"), 0o600))
	require.NoError(t, os.Chown(dir, 999, 999))
	require.NoError(t, os.Chown(filepath.Join(dir, "old"), 999, 999))
	for _, name := range []string{"a", "b"} {
		c := r.script("c", idle)
		c.User = "999:999"
		c.Mounts = []api.ContainerMount{{Volume: "data", Path: "/data"}}
		r.run(name, api.Task{Volumes: []api.TaskVolume{{Name: "data", Shared: true}}}, c)
		r.running(name)
		require.Greater(t, r.hostUser(name+"-0"), firstHostID)
		assert.Equal(t, "kept", r.shell(name, "", "cd /data; touch new old && cat old"))
	}
	for _, name := range []string{".", "old", "new"} {
		assert.Equal(t, 999, ownerOf(t, dir, name), name)
	}
}

func TestUsers_Sysctls(t *testing.T) {
	r := newRig(t)
	sysctls := map[string]string{
		"kernel.shmmax": "123456", "fs.mqueue.msg_max": "33", "net.ipv4.ip_unprivileged_port_start": "80",
	}
	user, other := r.script("user", idle), r.script("other", idle)
	user.User, user.Sysctls = "1000:1000", sysctls
	other.Sysctls = map[string]string{pingGroups: "0 2147483647"}
	r.run("a", api.Task{}, user, other)
	r.running("a")
	for name, value := range sysctls {
		assert.Equal(t, value, r.shell("a", "user", "cat /proc/sys/"+strings.ReplaceAll(name, ".", "/")))
	}
	assert.NotEqual(t, "123456", r.shell("a", "other", "cat /proc/sys/kernel/shmmax"))
	assert.Regexp(t, `^0\s+6553\d$`, r.shell("a", "other", "cat /proc/sys/net/ipv4/ping_group_range"))
	assert.Equal(t, "listening", r.shell("a", "user", "httpd && echo listening"))

	user.Sysctls = map[string]string{"net.ipv4.no_such": "1"}
	r.run("b", api.Task{}, user)
	why, _ := r.ends("b", api.ReasonStartFailed)
	assert.Contains(t, why, "set the system control net.ipv4.no_such")
}

func TestUsers_SysctlThatUserNamespacesHide(t *testing.T) {
	r := newRig(t)
	web, gate := r.script("web", "echo hi >index.html; httpd; echo up; "+idle), r.script("gate", idle)
	late := r.script("late", "wget -qO- http://127.0.0.1; "+idle)
	web.Sysctls = map[string]string{"net.ipv6.route.gc_timeout": "61", "net.core.somaxconn": "77"}
	gate.Essential = false
	late.DependsOn = []api.Dependency{{Container: "gate", Condition: api.OnComplete}}
	r.run("a", api.Task{}, web, gate, late)
	r.await("a", func(s *api.TaskStatus) bool { return s.Containers[1].State == api.Running && r.logs.all() != nil })
	r.detach()
	require.NoError(t, r.runtime.Kill(t.Context(), "a-1", syscall.SIGKILL))
	r.reopen()
	r.said("a", "hi")

	assert.GreaterOrEqual(t, r.hostUser("a-2"), firstHostID)
	assert.Equal(t, "77\n0", r.shell("a", "web", "cd /proc/sys/net; cat core/somaxconn ipv4/ip_unprivileged_port_start"))
	assert.Equal(t, "ecs-eth0\nlo", r.shell("a", "web", "ls /sys/class/net"))
	assert.Equal(t, r.shell("a", "web", "readlink /proc/1/ns/net"), r.shell("a", "late", "readlink /proc/self/ns/net"),
		"a command runs in the task's network")
}

// The record of an earlier release differs only in that it has no host ID.
func TestUsers_AdoptedTaskOfAnEarlierRelease(t *testing.T) {
	r := newRig(t)
	web, gate := r.script("web", "echo hi >index.html; httpd; echo up; "+idle), r.script("gate", idle)
	late := r.script("late", "wget -qO- http://127.0.0.1; "+idle)
	gate.Essential = false
	late.DependsOn = []api.Dependency{{Container: "gate", Condition: api.OnComplete}}
	late.Sysctls = map[string]string{"net.core.somaxconn": "77"}
	r.launch("a", api.Task{}, web, gate, late)
	old, err := r.find("a")
	require.NoError(t, err)
	old.HostID = 0
	require.NoError(t, old.write(launchFile, old.launch))
	r.supervise("a")
	before := r.await("a", func(s *api.TaskStatus) bool {
		return s.Containers[1].State == api.Running && r.logs.all() != nil
	})
	r.detach()
	require.NoError(t, r.runtime.Kill(t.Context(), "a-1", syscall.SIGKILL))
	r.reopen()
	r.said("a", "hi")

	assert.Equal(t, before.Containers[0], r.Report("a").Containers[0])
	assert.Equal(t, []int{0, 0}, []int{r.hostUser("a-0"), r.hostUser("a-2")})
	assert.Equal(t, "77", r.shell("a", "late", "cat /proc/sys/net/core/somaxconn"))
}

// withoutIdmappedMounts returns a directory for a driver on a file system that holds overlays but cannot be idmapped.
func withoutIdmappedMounts(t *testing.T) string {
	ramfs := t.TempDir()
	require.NoError(t, syscall.Mount("ramfs", ramfs, "ramfs", 0, ""))
	t.Cleanup(func() { assert.NoError(t, syscall.Unmount(ramfs, syscall.MNT_DETACH)) })
	return filepath.Join(ramfs, "task")
}

func TestUsers_NewNodeWithoutIdmappedMounts(t *testing.T) {
	root := withoutIdmappedMounts(t)
	r := newRig(t)
	r.root = root
	r.reopen()
	r.reopen() // the second start is not an upgrade
	probes, _ := filepath.Glob(filepath.Join(root, "probe-*"))
	assert.Empty(t, probes)

	required, fault := r.CheckUsers([]string{"111111111111"})
	assert.True(t, required)
	require.ErrorContains(t, fault, "idmapped mount")
	unlisted := &api.Record{Account: "222222222222", Spec: api.Spec{Name: "b", Task: &api.Task{}}}
	require.ErrorContains(t, r.Launch(unlisted, "token"), "delete "+filepath.Join(root, requireUsersFile))
	r.run("a", api.Task{}, r.script("c", idle))
	r.running("a")
	assert.Zero(t, r.hostUser("a-0"))
}

func TestUsers_UpgradedNodeWithoutIdmappedMounts(t *testing.T) {
	root := withoutIdmappedMounts(t)
	require.NoError(t, os.MkdirAll(filepath.Join(root, "tasks"), 0o700)) // as each start of an earlier release does
	r := newRig(t)
	r.root = root
	r.reopen()

	required, fault := r.CheckUsers(nil)
	assert.False(t, required)
	require.ErrorContains(t, fault, "idmapped mount")
	r.run("a", api.Task{}, r.script("c", idle))
	r.running("a")
	assert.Zero(t, r.hostUser("a-0"))
}

func TestUsers_UpgradedNodeUsesThemIfItCan(t *testing.T) {
	r := newRig(t)
	require.NoError(t, os.Remove(filepath.Join(r.root, requireUsersFile)))
	r.reopen()
	r.run("a", api.Task{}, r.script("c", idle))
	r.running("a")
	assert.GreaterOrEqual(t, r.hostUser("a-0"), firstHostID)
	assert.FileExists(t, filepath.Join(r.root, requireUsersFile))
}

func TestProbeUsers_OnlyProofMakesThemRequired(t *testing.T) {
	for name, c := range map[string]struct {
		proven bool
		fault  error
	}{
		"succeeded":    {proven: true},
		"disk is full": {},
		"failed":       {fault: errors.New("no idmapped mounts")},
	} {
		d := &Driver{dir: t.TempDir()}
		require.NoError(t, os.Mkdir(filepath.Join(d.dir, "tasks"), 0o700))
		err := d.probeUsers(func(string, int) (bool, error) { return c.proven, c.fault })
		require.ErrorIs(t, err, c.fault, name)
		requiredAtNextStart, err := requiresUsers(d.dir)
		require.NoError(t, err)
		assert.Equal(t, c.proven, requiredAtNextStart, name)
	}
}

func TestNeedsHostUsers(t *testing.T) {
	with := func(c api.Container) api.Task { return api.Task{Containers: []api.Container{{}, c}} }
	for name, c := range map[string]struct {
		task api.Task
		want bool
	}{
		"host network":  {api.Task{Network: api.NetworkHost}, true},
		"host path":     {api.Task{Volumes: []api.TaskVolume{{HostPath: "/srv"}}}, true},
		"privileged":    {with(api.Container{Privileged: true}), true},
		"device":        {with(api.Container{Devices: []api.Device{{HostPath: "/dev/fuse"}}}), true},
		"NET_ADMIN":     {with(api.Container{CapAdd: []string{"NET_ADMIN"}}), true},
		"SYS_PTRACE":    {with(api.Container{CapAdd: []string{"SYS_PTRACE", "KILL"}}), false},
		"shared volume": {api.Task{Volumes: []api.TaskVolume{{Shared: true}}}, false},
		"host port":     {with(api.Container{Ports: []api.PortMapping{{Port: 80, HostPort: 80}}}), false},
	} {
		assert.Equal(t, c.want, needsHostUsers(&c.task), name)
	}
}
