package runc

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/opencontainers/runtime-spec/specs-go"

	"github.com/mulgadc/spinifex/providers/container"
	"github.com/mulgadc/spinifex/providers/container/images"
)

// defaultPath is where commands are looked for in images that do not say it.
const defaultPath = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

// commandOf is what a container runs.
func commandOf(spec container.Spec, image *images.Image) []string {
	if len(spec.Command) > 0 {
		return spec.Command
	}
	return slices.Concat(image.Config.Entrypoint, image.Config.Cmd)
}

// config is the container as runc wants it.
func (d *Driver) config(spec container.Spec, image *images.Image, root string) (*specs.Spec, error) {
	user, err := userOf(cmp.Or(spec.User, image.Config.User), root)
	if err != nil {
		return nil, fmt.Errorf("container %s: %w", spec.ID, err)
	}
	return &specs.Spec{
		Version:  "1.0.2",
		Hostname: cmp.Or(spec.Hostname, spec.ID),
		Root:     &specs.Root{Path: root, Readonly: spec.ReadOnly},
		Mounts:   mounts(spec),
		Process: &specs.Process{
			Args: commandOf(spec, image), Cwd: cmp.Or(spec.Dir, image.Config.WorkingDir, "/"),
			Env: Environment(image.Config.Env, spec.Env), User: user,
			Capabilities: capabilities(&container.Options{}),
		},
		Linux: &specs.Linux{
			CgroupsPath: d.cgroupOf(spec), Namespaces: namespaces(spec), Resources: Resources(spec.Limits), Seccomp: Seccomp(),
			MaskedPaths:   maskedPaths(),
			ReadonlyPaths: []string{"/proc/bus", "/proc/fs", "/proc/irq", "/proc/sys", "/proc/sysrq-trigger"},
		},
	}, nil
}

func maskedPaths() []string {
	return []string{
		"/proc/acpi", "/proc/asound", "/proc/kcore", "/proc/keys", "/proc/latency_stats", "/proc/sched_debug",
		"/proc/scsi", "/proc/timer_list", "/proc/timer_stats", "/sys/firmware", "/sys/devices/virtual/powercap",
	}
}

// Environment is that of the image with further variables, each name once.
func Environment(lists ...[]string) []string {
	var out []string
	seen := map[string]bool{}
	for _, v := range slices.Backward(append([]string{defaultPath}, slices.Concat(lists...)...)) {
		if name, _, _ := strings.Cut(v, "="); !seen[name] {
			seen[name], out = true, append(out, v)
		}
	}
	slices.Reverse(out)
	return out
}

func namespaces(spec container.Spec) []specs.LinuxNamespace {
	return []specs.LinuxNamespace{
		{Type: specs.PIDNamespace}, {Type: specs.MountNamespace}, {Type: specs.UTSNamespace}, {Type: specs.IPCNamespace}, {Type: specs.CgroupNamespace},
		{Type: specs.NetworkNamespace, Path: spec.Network},
	}
}

func mounts(spec container.Spec) []specs.Mount {
	out := []specs.Mount{
		{Destination: "/proc", Type: "proc", Source: "proc", Options: []string{"nosuid", "noexec", "nodev"}},
		{Destination: "/dev", Type: "tmpfs", Source: "tmpfs", Options: []string{"nosuid", "strictatime", "mode=755", "size=65536k"}},
		{Destination: "/dev/pts", Type: "devpts", Source: "devpts", Options: []string{"nosuid", "noexec", "newinstance", "ptmxmode=0666", "mode=0620", "gid=5"}},
		{Destination: "/dev/shm", Type: "tmpfs", Source: "shm", Options: []string{"nosuid", "noexec", "nodev", "mode=1777", "size=65536k"}},
		{Destination: "/dev/mqueue", Type: "mqueue", Source: "mqueue", Options: []string{"nosuid", "noexec", "nodev"}},
		{Destination: "/sys", Type: "sysfs", Source: "sysfs", Options: []string{"nosuid", "noexec", "nodev", "ro"}},
	}
	for _, m := range spec.Mounts {
		out = append(out, bindMount(m))
	}
	return out
}

func bindMount(m container.Mount) specs.Mount {
	options := []string{"rbind", "rprivate", "nosuid", "nodev"}
	if m.ReadOnly {
		options = append(options, "ro")
	}
	return specs.Mount{Destination: m.Target, Type: "bind", Source: m.Source, Options: options}
}

// Seccomp refuses what reaches beyond a container whatever its rights, and what the kernel has had most holes in.
func Seccomp() *specs.LinuxSeccomp {
	return &specs.LinuxSeccomp{
		DefaultAction: specs.ActAllow,
		Syscalls: []specs.LinuxSyscall{{Action: specs.ActErrno, Names: []string{
			"add_key", "bpf", "delete_module", "finit_module", "init_module", "io_uring_enter", "io_uring_register", "io_uring_setup", "kexec_file_load", "kexec_load",
			"keyctl", "open_by_handle_at", "perf_event_open", "quotactl", "request_key", "swapoff", "swapon", "userfaultfd",
			"syslog", // the host's kernel log, which anybody may read without kernel.dmesg_restrict
		}}},
	}
}

// userOf reads a user as images have it, "<user>" or "<user>:<group>", by names or numbers; "" is root.
func userOf(text, root string) (specs.User, error) {
	name, group, hasGroup := strings.Cut(text, ":")
	files, err := os.OpenRoot(root) // links in an image lead nowhere else
	if err != nil {
		return specs.User{}, err
	}
	defer func() { _ = files.Close() }()
	for _, file := range []string{"etc/passwd", "etc/group"} {
		if info, err := files.Stat(file); err == nil && !info.Mode().IsRegular() { // a pipe would block, also runc
			return specs.User{}, fmt.Errorf("/%s of the image is not a regular file", file)
		}
	}
	if text == "" {
		return specs.User{}, nil
	}
	user, gid, err := lookUp(files, "etc/passwd", name)
	if err == nil && hasGroup {
		gid, _, err = lookUp(files, "etc/group", group)
	}
	out := specs.User{UID: user, GID: gid}
	if !hasGroup {
		out.AdditionalGids = groupsOf(files, user)
	}
	return out, err
}

// groupsOf returns the groups that list a user as a member.
func groupsOf(files *os.Root, uid uint32) (gids []uint32) {
	name := ""
	for _, fields := range table(files, "etc/passwd") {
		if fields[2] == fmt.Sprint(uid) {
			name = cmp.Or(name, fields[0])
		}
	}
	for _, fields := range table(files, "etc/group") {
		gid, err := strconv.ParseUint(fields[2], 10, 32)
		if err == nil && name != "" && slices.Contains(strings.Split(fields[3], ","), name) {
			gids = append(gids, uint32(gid))
		}
	}
	return gids
}

// table returns the rows in the first MiB of a file like /etc/passwd, which may be missing.
func table(files *os.Root, file string) (rows [][]string) {
	f, err := files.Open(file)
	if err != nil {
		return nil
	}
	defer func() { _ = f.Close() }()
	for lines := bufio.NewScanner(io.LimitReader(f, 1<<20)); lines.Scan(); {
		if fields := strings.Split(lines.Text(), ":"); len(fields) >= 4 {
			rows = append(rows, fields)
		}
	}
	return rows
}

// lookUp finds a name or number in a file of the form of /etc/passwd and returns its third and fourth field. A number needs
// no line.
func lookUp(files *os.Root, file, name string) (id, group uint32, err error) {
	number, nerr := strconv.ParseUint(name, 10, 32)
	f, err := files.Open(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return 0, 0, err
	}
	if err == nil {
		defer func() { _ = f.Close() }()
		lines := bufio.NewScanner(f)
		for lines.Scan() {
			fields := strings.Split(lines.Text(), ":")
			if len(fields) < 4 || fields[0] != name && (nerr != nil || fields[2] != name) {
				continue
			}
			uid, err := strconv.ParseUint(fields[2], 10, 32)
			if err != nil {
				return 0, 0, fmt.Errorf("/%s: %w", file, err)
			}
			gid, _ := strconv.ParseUint(fields[3], 10, 32) // of /etc/group it is a list of users
			return uint32(uid), uint32(gid), nil
		}
	}
	if nerr != nil {
		return 0, 0, fmt.Errorf("%q is not in /%s of the image", name, file)
	}
	return uint32(number), 0, nil
}
