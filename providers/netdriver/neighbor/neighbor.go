package neighbor

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
)

// The limits that Raise sets. The kernel allocates entries on demand, so unused room costs no memory.
const (
	// SoftLimit is gc_thresh2, above which the kernel discards entries after seconds.
	SoftLimit = 131072
	// HardLimit is gc_thresh3, at which new neighbors are unreachable.
	HardLimit = 262144
)

// SettingsDir is where the kernel has its network settings.
const SettingsDir = "/proc/sys/net"

// Limits are the hard limits of a host's tables, by "ipv4" and "ipv6". A kernel without IPv6 has only the first.
type Limits map[string]int

func families() []string { return []string{"ipv4", "ipv6"} }

func settingPath(dir, family, name string) string {
	return filepath.Join(dir, family, "neigh", "default", name)
}

// Raise raises the limits in dir that are below SoftLimit and HardLimit, and reports whether it changed any. It skips
// settings that this process does not have or may not change, as in a container.
func Raise(dir string) (raised bool, err error) {
	var failures []error
	for _, family := range families() {
		for name, limit := range map[string]int{"gc_thresh2": SoftLimit, "gc_thresh3": HardLimit} {
			changed, err := raise(settingPath(dir, family, name), limit)
			raised = raised || changed
			if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrPermission) && !errors.Is(err, syscall.EROFS) {
				failures = append(failures, err)
			}
		}
	}
	return raised, errors.Join(failures...)
}

func raise(path string, limit int) (changed bool, err error) {
	current, err := readSetting(path)
	if err != nil || current >= limit {
		return false, err
	}
	err = os.WriteFile(path, []byte(strconv.Itoa(limit)), 0o644)
	return err == nil, err
}

func readSetting(path string) (int, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return 0, err
	}
	value, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil {
		return 0, fmt.Errorf("read %s: %w", path, err)
	}
	return value, nil
}

// Read returns the current limits from the settings in dir or, in a namespace without those, from netlink.
func Read(dir string) (Limits, error) {
	limits := Limits{}
	for _, family := range families() {
		limit, err := readSetting(settingPath(dir, family, "gc_thresh3"))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		limits[family] = limit
	}
	if len(limits) == 0 {
		return queryKernel()
	}
	return limits, nil
}
