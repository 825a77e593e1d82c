package supervisor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/domains/eks/worker"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
)

const (
	cgroupRoot  = "/sys/fs/cgroup"
	meminfoFile = "/run/meminfo"
	maxHostname = 64
)

// prepareSystem does once what an init system would.
func prepareSystem() error {
	ids, _ := os.ReadFile("/proc/self/uid_map")
	if first := strings.Fields(string(ids)); len(first) < 2 || first[1] == "0" || os.Getppid() != 1 {
		return errors.New("this command runs only on a Kubernetes node machine")
	}
	// Overlays cannot be stacked on the root's, and the kubelet measures the file system of these directories.
	for _, dir := range []string{"/var/lib/containerd", "/var/lib/kubelet", "/var/log/pods"} {
		source := filepath.Join(machinesapi.NestedDir, filepath.Base(dir))
		err := errors.Join(os.MkdirAll(source, 0o755), os.MkdirAll(dir, 0o755),
			unix.Mount(source, dir, "", unix.MS_BIND, ""), unix.Mount("", dir, "", unix.MS_PRIVATE, ""))
		if err != nil {
			return fmt.Errorf("mount %s: %w", dir, err)
		}
	}
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_SHARED, ""); err != nil {
		return fmt.Errorf("make mounts shared: %w", err)
	}
	return errors.Join(os.MkdirAll(staticPods, 0o755), prepareCgroups(), prepareNetwork())
}

// prepareCgroups empties the root of a hierarchy of version 2: only then can it hand controllers down.
func prepareCgroups() error {
	controllers, err := os.ReadFile(cgroupRoot + "/cgroup.controllers")
	if os.IsNotExist(err) {
		return nil
	}
	pids, listErr := os.ReadFile(cgroupRoot + "/cgroup.procs")
	err = errors.Join(err, listErr, os.MkdirAll(cgroupRoot+"/system", 0o755))
	for pid := range strings.FieldsSeq(string(pids)) {
		_ = os.WriteFile(cgroupRoot+"/system/cgroup.procs", []byte(pid), 0) // it may have ended; if not, the next step fails
	}
	for name := range strings.FieldsSeq(string(controllers)) {
		err = errors.Join(err, os.WriteFile(cgroupRoot+"/cgroup.subtree_control", []byte("+"+name), 0))
	}
	return err
}

// configureSystem may be repeated. It returns the MTU of the node's interface.
func configureSystem(ctx context.Context, c *worker.Config) (mtu int, err error) {
	if err := unix.Sethostname([]byte(c.Name[:min(len(c.Name), maxHostname)])); err != nil {
		return 0, fmt.Errorf("set the host name: %w", err)
	}
	if err := showMemory(c.Resources.Memory); err != nil {
		return 0, fmt.Errorf("replace /proc/meminfo: %w", err)
	}
	return configureNetwork(ctx, c)
}

// showMemory makes the kubelet take the machine's memory, and not the host's, for the node's capacity. What is in use
// it reads from the cgroup.
func showMemory(bytes int64) error {
	text := fmt.Sprintf("MemTotal: %d kB\nSwapTotal: 0 kB\nSwapFree: 0 kB\n", bytes>>10)
	if shown, err := os.ReadFile("/proc/meminfo"); err != nil || string(shown) == text {
		return err
	}
	if err := os.WriteFile(meminfoFile, []byte(text), 0o644); err != nil {
		return err
	}
	return unix.Mount(meminfoFile, "/proc/meminfo", "", unix.MS_BIND, "")
}

// hostProcessors counts as the kubelet does, whatever this process may use.
func hostProcessors() int64 {
	text, _ := os.ReadFile("/proc/cpuinfo")
	return int64(cmp.Or(strings.Count("\n"+string(text), "\nprocessor"), runtime.NumCPU()))
}

// prepareVolumes creates worker.VolumeData on each volume that is attached, until ctx ends. The kubelet waits for that
// directory, so no pod ever writes to a bare mount point.
func prepareVolumes(ctx context.Context) error {
	const table, pollMillis = "/proc/self/mountinfo", 1000
	changes, err := unix.Open(table, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("open %s: %w", table, err)
	}
	defer unix.Close(changes)
	for ctx.Err() == nil {
		points, _ := filepath.Glob(worker.VolumesDir + "/*")
		for _, point := range points {
			_ = prepareVolume(point) // the next round tries again, and the kubelet tells the pod's owner meanwhile
		}
		_, _ = unix.Poll([]unix.PollFd{{Fd: int32(changes), Events: unix.POLLPRI}}, pollMillis)
	}
	return nil
}

func prepareVolume(point string) error {
	dir, err := unix.Open(point, unix.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(dir)
	var fs unix.Statfs_t
	if err := unix.Fstatfs(dir, &fs); err != nil || fs.Type == unix.TMPFS_MAGIC { // nothing is mounted there yet
		return err
	}
	return unix.Mkdirat(dir, worker.VolumeData, 0o755)
}

// volumeSizes returns the bytes of the file system of each attached volume.
func volumeSizes() map[string]int64 {
	sizes := map[string]int64{}
	points, _ := filepath.Glob(worker.VolumesDir + "/*") // the pattern is valid
	for _, point := range points {
		var fs unix.Statfs_t
		if err := unix.Statfs(point, &fs); err == nil && fs.Type != unix.TMPFS_MAGIC {
			sizes[filepath.Base(point)] = int64(fs.Blocks) * int64(fs.Bsize)
		}
	}
	return sizes
}
