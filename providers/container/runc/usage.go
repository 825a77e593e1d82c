package runc

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/providers/container"
)

// clockTick is the unit of /proc/stat and cpuacct.stat (USER_HZ).
const clockTick = uint64(10 * time.Millisecond)

// Usage is one reading of a container's counters, in the format of Docker's statistics. Times are in nanoseconds.
// Counters that the host's kernel does not keep are zero or empty.
type Usage struct {
	Read     time.Time               `json:"read"`
	CPU      CPUUsage                `json:"cpu_stats"`
	Memory   MemoryUsage             `json:"memory_stats"`
	PIDs     PIDUsage                `json:"pids_stats"`
	BlockIO  map[string][]BlockUsage `json:"blkio_stats"`
	Networks map[string]NetworkUsage `json:"networks,omitempty"`
}

// CPUUsage is the processor time of a container, and that of the whole host.
type CPUUsage struct {
	Time struct {
		Total  uint64   `json:"total_usage"`
		PerCPU []uint64 `json:"percpu_usage,omitempty"`
		Kernel uint64   `json:"usage_in_kernelmode"`
		User   uint64   `json:"usage_in_usermode"`
	} `json:"cpu_usage"`
	System     uint64 `json:"system_cpu_usage"`
	Online     int    `json:"online_cpus"`
	Throttling struct {
		Periods   uint64 `json:"periods"`
		Throttled uint64 `json:"throttled_periods"`
		Time      uint64 `json:"throttled_time"`
	} `json:"throttling_data"`
}

// MemoryUsage is in bytes. Usage includes the page cache, which Stats (memory.stat) breaks down.
type MemoryUsage struct {
	Usage    uint64            `json:"usage"`
	Peak     uint64            `json:"max_usage,omitzero"`
	Failures uint64            `json:"failcnt,omitzero"`
	Limit    uint64            `json:"limit"`
	Stats    map[string]uint64 `json:"stats"`
}

// PIDUsage counts processes and threads.
type PIDUsage struct {
	Current uint64 `json:"current"`
	Limit   uint64 `json:"limit,omitzero"`
}

// BlockUsage is one counter of a block device.
type BlockUsage struct {
	Major uint64 `json:"major"`
	Minor uint64 `json:"minor"`
	Op    string `json:"op"`
	Value uint64 `json:"value"`
}

// NetworkUsage has the counters of a network interface.
type NetworkUsage struct {
	RxBytes   uint64 `json:"rx_bytes"`
	RxPackets uint64 `json:"rx_packets"`
	RxErrors  uint64 `json:"rx_errors"`
	RxDropped uint64 `json:"rx_dropped"`
	TxBytes   uint64 `json:"tx_bytes"`
	TxPackets uint64 `json:"tx_packets"`
	TxErrors  uint64 `json:"tx_errors"`
	TxDropped uint64 `json:"tx_dropped"`
}

// Usage reads the counters of a running container. Networks has all interfaces of its namespace except loopback.
func (d *Driver) Usage(id string) (*Usage, error) {
	status, err := d.Want(id, container.Running)
	if err != nil {
		return nil, err
	}
	spec, err := d.Spec(id)
	if err != nil {
		return nil, err
	}
	devices, err := os.ReadFile(fmt.Sprintf("/proc/%d/net/dev", status.PID))
	if err != nil || d.Set.Kill(id, 0) != nil { // the process ID may be another process's by now
		return nil, fmt.Errorf("container %s: %w", id, container.ErrNotRunning)
	}
	u := cgroupUsage(cgroups, d.cgroupOf(spec))
	u.Read = time.Now().UTC()
	u.CPU.System, u.CPU.Online = hostCPU(readText("/proc/stat"))
	u.Memory.Limit = uint64(spec.Limits.Memory)
	u.PIDs.Limit = uint64(spec.Limits.PIDs)
	u.Networks = networkUsage(string(devices))
	return u, nil
}

func cgroupUsage(root, group string) *Usage {
	u := &Usage{BlockIO: map[string][]BlockUsage{}}
	for _, name := range []string{
		"service_bytes", "serviced", "queue", "service_time", "wait_time", "merged", "time",
	} {
		u.BlockIO["io_"+name+"_recursive"] = []BlockUsage{}
	}
	u.BlockIO["sectors_recursive"] = []BlockUsage{}
	if _, err := os.Stat(filepath.Join(root, "memory", group)); err == nil {
		u.readVersion1(func(controller, file string) string { return readText(root, controller, group, file) })
	} else {
		u.readVersion2(func(file string) string { return readText(root, group, file) })
	}
	return u
}

func (u *Usage) readVersion1(read func(controller, file string) string) {
	u.CPU.Time.Total = counter(read("cpuacct", "cpuacct.usage"))
	for field := range strings.FieldsSeq(read("cpuacct", "cpuacct.usage_percpu")) {
		u.CPU.Time.PerCPU = append(u.CPU.Time.PerCPU, counter(field))
	}
	ticks := counters(read("cpuacct", "cpuacct.stat"))
	u.CPU.Time.Kernel = ticks["system"] * clockTick
	u.CPU.Time.User = ticks["user"] * clockTick
	cpu := counters(read("cpu", "cpu.stat"))
	u.CPU.Throttling.Periods = cpu["nr_periods"]
	u.CPU.Throttling.Throttled = cpu["nr_throttled"]
	u.CPU.Throttling.Time = cpu["throttled_time"]
	u.Memory = MemoryUsage{
		Usage:    counter(read("memory", "memory.usage_in_bytes")),
		Peak:     counter(read("memory", "memory.max_usage_in_bytes")),
		Failures: counter(read("memory", "memory.failcnt")),
		Stats:    counters(read("memory", "memory.stat")),
	}
	u.PIDs.Current = counter(read("pids", "pids.current"))
	for _, name := range []string{"io_service_bytes_recursive", "io_serviced_recursive"} {
		for line := range strings.Lines(read("blkio", "blkio.throttle."+name)) {
			var b BlockUsage
			if _, err := fmt.Sscanf(line, "%d:%d %s %d", &b.Major, &b.Minor, &b.Op, &b.Value); err == nil {
				u.BlockIO[name] = append(u.BlockIO[name], b)
			}
		}
	}
}

func (u *Usage) readVersion2(read func(file string) string) {
	const microsecond = uint64(time.Microsecond)
	cpu := counters(read("cpu.stat"))
	u.CPU.Time.Total = cpu["usage_usec"] * microsecond
	u.CPU.Time.Kernel = cpu["system_usec"] * microsecond
	u.CPU.Time.User = cpu["user_usec"] * microsecond
	u.CPU.Throttling.Periods = cpu["nr_periods"]
	u.CPU.Throttling.Throttled = cpu["nr_throttled"]
	u.CPU.Throttling.Time = cpu["throttled_usec"] * microsecond
	u.Memory = MemoryUsage{
		Usage:    counter(read("memory.current")),
		Peak:     counter(read("memory.peak")),
		Failures: counters(read("memory.events"))["oom"],
		Stats:    counters(read("memory.stat")),
	}
	u.PIDs.Current = counter(read("pids.current"))
	for line := range strings.Lines(read("io.stat")) { // 8:0 rbytes=1 wbytes=2 rios=3 wios=4
		var major, minor uint64
		if _, err := fmt.Sscanf(line, "%d:%d", &major, &minor); err != nil {
			continue
		}
		values := counters(strings.NewReplacer(" ", "\n", "=", " ").Replace(line))
		add := func(name, read, write string) {
			u.BlockIO[name] = append(u.BlockIO[name],
				BlockUsage{major, minor, "read", values[read]}, BlockUsage{major, minor, "write", values[write]})
		}
		add("io_service_bytes_recursive", "rbytes", "wbytes")
		add("io_serviced_recursive", "rios", "wios")
	}
}

// hostCPU returns the time of all processors, idle or not, and their number, from the text of /proc/stat.
func hostCPU(stat string) (total uint64, online int) {
	for line := range strings.Lines(stat) {
		fields := strings.Fields(line)
		if len(fields) < 8 || !strings.HasPrefix(fields[0], "cpu") {
			continue
		}
		if fields[0] != "cpu" {
			online++
			continue
		}
		for _, field := range fields[1:8] { // user to softirq, as Docker adds them up
			total += counter(field) * clockTick
		}
	}
	if online == 0 {
		online = runtime.NumCPU()
	}
	return total, online
}

// networkUsage parses the text of /proc/net/dev.
func networkUsage(devices string) map[string]NetworkUsage {
	all := map[string]NetworkUsage{}
	for line := range strings.Lines(devices) {
		name, numbers, _ := strings.Cut(strings.TrimSpace(line), ":")
		fields := strings.Fields(numbers)
		if len(fields) < 12 || name == "lo" {
			continue
		}
		all[name] = NetworkUsage{
			RxBytes: counter(fields[0]), RxPackets: counter(fields[1]),
			RxErrors: counter(fields[2]), RxDropped: counter(fields[3]),
			TxBytes: counter(fields[8]), TxPackets: counter(fields[9]),
			TxErrors: counter(fields[10]), TxDropped: counter(fields[11]),
		}
	}
	return all
}

// readText returns "" for a file that the kernel does not have.
func readText(path ...string) string {
	text, _ := os.ReadFile(filepath.Join(path...))
	return string(text)
}

func counter(text string) uint64 {
	n, _ := strconv.ParseUint(strings.TrimSpace(text), 10, 64)
	return n
}

// counters parses lines of a name and a number.
func counters(text string) map[string]uint64 {
	all := map[string]uint64{}
	for line := range strings.Lines(text) {
		if name, value, ok := strings.Cut(line, " "); ok {
			all[name] = counter(value)
		}
	}
	return all
}
