package container

import (
	"cmp"
	"fmt"
	"math"
	"runtime"
	"slices"
	"strings"

	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/providers/container"
	"github.com/mulgadc/spinifex/providers/container/runc"
	"github.com/mulgadc/spinifex/providers/machine"
)

// A guest may have one task for each memoryPerTask, and at least minTasks.
const (
	minTasks      = 4096
	memoryPerTask = 1 << 20
)

const tunDevice = "/dev/net/tun"

// config describes the guest to runc.
func (g *guest) config(spaces *holder, group cgroup, terminal string) *specs.Spec {
	command := g.boot.Command
	if len(command) == 0 {
		command = []string{"/sbin/init"}
	}
	ids := []specs.LinuxIDMapping{{HostID: uint32(g.HostID), Size: machine.IDs}}
	caps := capabilities(g.boot.Nested != "")
	return &specs.Spec{
		Version:  "1.0.2",
		Hostname: cmp.Or(g.boot.Hostname, g.ID),
		Root:     &specs.Root{Path: stagedRoot},
		Mounts:   slices.Concat(g.systemMounts(terminal), group.mounts(), g.userMounts()),
		Process: &specs.Process{
			Args: command, Cwd: "/", Env: runc.Environment([]string{"container=spinifex", "TERM=dumb"}, g.boot.Env),
			Capabilities: &specs.LinuxCapabilities{Bounding: caps, Effective: caps, Permitted: caps},
		},
		Linux: &specs.Linux{
			Namespaces: []specs.LinuxNamespace{
				{Type: specs.UserNamespace, Path: spaces.path("user")},
				{Type: specs.NetworkNamespace, Path: spaces.path("net")},
				{Type: specs.PIDNamespace}, {Type: specs.MountNamespace}, {Type: specs.UTSNamespace},
				{Type: specs.IPCNamespace}, {Type: specs.CgroupNamespace},
			},
			UIDMappings: ids, GIDMappings: ids, CgroupsPath: group.name, Resources: g.resources(), Seccomp: seccomp(),
			MaskedPaths: g.maskedPaths(),
		},
	}
}

// maskedPaths need not protect /proc: what matters there belongs to the host's root, who has no id in the guest.
func (g *guest) maskedPaths() []string {
	paths := []string{"/sys/firmware", "/sys/module", "/sys/devices/virtual/powercap", "/sys/devices/virtual/dmi"}
	if g.isInstance() {
		paths = append(paths, hostDiskPaths()...)
	}
	return paths
}

func (g *guest) resources() *specs.LinuxResources {
	b := g.boot
	out := runc.Resources(container.Limits{Memory: b.Memory, CPU: b.CPU, PIDs: max(minTasks, b.Memory/memoryPerTask)})
	out.CPU.Shares = new(uint64(min(max(math.Round(b.CPU*1024), 2), 1<<18)))
	out.Devices = append(out.Devices, specs.LinuxDeviceCgroup{ // tunDevice
		Allow: true, Type: "c", Major: new(int64(10)), Minor: new(int64(200)), Access: "rw",
	})
	return out
}

// capabilities count within the guest's user namespace only. Those left out tell its init what not to try.
func capabilities(nested bool) []string {
	names := strings.Fields(`AUDIT_WRITE CHOWN DAC_OVERRIDE DAC_READ_SEARCH FOWNER FSETID IPC_LOCK IPC_OWNER KILL LEASE
		LINUX_IMMUTABLE MKNOD NET_ADMIN NET_BIND_SERVICE NET_BROADCAST NET_RAW SETFCAP SETGID SETPCAP SETUID SYS_ADMIN
		SYS_BOOT SYS_CHROOT SYS_NICE SYS_PTRACE SYS_TTY_CONFIG`)
	if nested { // a container that asks for one that the guest lacks would not start
		names = append(names, strings.Fields(`AUDIT_CONTROL AUDIT_READ BLOCK_SUSPEND BPF PERFMON SYSLOG SYS_MODULE SYS_PACCT
			SYS_RAWIO SYS_RESOURCE SYS_TIME WAKE_ALARM`)...)
	}
	for i, name := range names {
		names[i] = "CAP_" + name
	}
	return names
}

// seccomp is that of containers, for 32-bit programs too, which would be killed otherwise.
func seccomp() *specs.LinuxSeccomp {
	out := runc.Seccomp()
	// Keyrings stay closed. runc in the guest accepts ENOSYS, as from a kernel without them, but fails on EPERM.
	keyrings := []string{"add_key", "keyctl", "request_key"}
	for i := range out.Syscalls {
		rule := &out.Syscalls[i]
		rule.Names = slices.DeleteFunc(rule.Names, func(name string) bool { return slices.Contains(keyrings, name) })
	}
	out.Syscalls = append(out.Syscalls,
		specs.LinuxSyscall{Names: keyrings, Action: specs.ActErrno, ErrnoRet: new(uint(unix.ENOSYS))})
	out.Architectures = map[string][]specs.Arch{
		"amd64": {specs.ArchX86_64, specs.ArchX86}, "arm64": {specs.ArchAARCH64, specs.ArchARM},
	}[runtime.GOARCH]
	return out
}

func virtual(kind, target, options string) specs.Mount {
	return specs.Mount{Destination: target, Type: kind, Source: kind, Options: strings.Split(options, ",")}
}

func bind(source, target string) specs.Mount {
	return specs.Mount{Destination: target, Type: "bind", Source: source, Options: []string{"bind"}}
}

func (g *guest) systemMounts(terminal string) []specs.Mount {
	half := fmt.Sprintf("size=%d", g.boot.Memory/2)
	out := []specs.Mount{
		virtual("proc", "/proc", "nosuid,nodev,noexec"),
		virtual("sysfs", "/sys", "nosuid,nodev,noexec,ro"),
		virtual("tmpfs", "/dev", "nosuid,mode=755,size=4m"),
		virtual("devpts", "/dev/pts", "nosuid,noexec,newinstance,ptmxmode=0666,mode=0620,gid=5,max=256"),
		virtual("tmpfs", "/dev/shm", "nosuid,nodev,mode=1777,"+half),
		virtual("mqueue", "/dev/mqueue", "nosuid,nodev,noexec"),
		virtual("tmpfs", "/run", "nosuid,nodev,mode=755,"+half),
		bind(terminal, "/dev/console"),
	}
	if exists(tunDevice) {
		out = append(out, bind(tunDevice, tunDevice))
	}
	if g.isInstance() {
		out = append(out, diskMounts()...)
	}
	return out
}

func (g *guest) userMounts() []specs.Mount {
	var out []specs.Mount
	for _, v := range g.boot.Volumes {
		out = append(out, bind(stagedVolume(v), v.Target()))
	}
	for i, f := range g.boot.Files {
		out = append(out, bind(stagedFile(i), f.Path))
	}
	if g.boot.Helper != "" {
		out = append(out, bind(stagedHelper+"/"+helperName, g.boot.Helper))
	}
	for target := range g.boot.Programs {
		out = append(out, bind(stagedPrograms(target), target))
	}
	if g.boot.Nested != "" {
		out = append(out, bind(nestedDir, g.boot.Nested))
	}
	for _, engine := range g.engines {
		out = append(out, bind(nestedDir+"/"+engine, "/var/lib/"+engine))
	}
	// A directory comes before what is in it.
	slices.SortStableFunc(out, func(a, b specs.Mount) int { return cmp.Compare(a.Destination, b.Destination) })
	return out
}
