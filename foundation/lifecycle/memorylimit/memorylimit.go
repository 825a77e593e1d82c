package memorylimit

import (
	"fmt"
	"io/fs"
	"math"
	"os"
	"path"
	"runtime/debug"
	"strconv"
	"strings"
)

const (
	// heapPercent leaves room for the program's code, the kernel's buffers and child processes.
	heapPercent = 80
	// unlimited is below the number with which cgroup v1 says that there is no limit.
	unlimited = 1 << 60
	// assumedMemory applies if the machine's memory is unknown.
	assumedMemory = 2 << 30
)

// Apply sets the collector's soft limit, unless the cgroup has no limit or the operator has set GOMEMLIMIT.
func Apply() {
	if limit := cgroupLimit(os.DirFS("/")); limit < unlimited && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(limit / 100 * heapPercent)
	}
}

// available returns how many bytes the process can plan with. Without a limit that is half of the machine's memory,
// which it shares with instances and containers.
func available(root fs.FS, heapLimit int64) (bytes int64, limited bool) {
	limit := cgroupLimit(root)
	if heapLimit < unlimited {
		limit = min(limit, heapLimit/heapPercent*100)
	}
	info, _ := fs.ReadFile(root, "proc/meminfo") // a missing file fails the scan
	var kib int64
	if _, err := fmt.Sscanf(string(info), "MemTotal: %d", &kib); err != nil {
		return min(limit, assumedMemory), limit < unlimited
	}
	if machine := kib << 10; limit > machine {
		return machine / 2, false
	}
	return limit, true
}

// cgroupLimit returns the lowest limit of the process's cgroup and its ancestors, in bytes. A file that cannot be read
// sets no limit.
func cgroupLimit(root fs.FS) int64 {
	limit := int64(math.MaxInt64)
	memberships, _ := fs.ReadFile(root, "proc/self/cgroup")
	for line := range strings.Lines(string(memberships)) {
		_, rest, _ := strings.Cut(strings.TrimSpace(line), ":")
		controller, group, _ := strings.Cut(rest, ":")
		file := map[string]string{"": "memory.max", "memory": "memory.limit_in_bytes"}[controller]
		if file == "" {
			continue
		}
		dir := path.Join("sys/fs/cgroup", controller)
		for name := range strings.SplitSeq(group, "/") {
			dir = path.Join(dir, name)
			text, _ := fs.ReadFile(root, path.Join(dir, file))
			if bytes, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil {
				limit = min(limit, bytes)
			}
		}
	}
	return limit
}
