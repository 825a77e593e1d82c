package runc

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/mulgadc/spinifex/providers/container"
)

// cgroupOf is the path of a container's cgroup in every hierarchy.
func (d *Driver) cgroupOf(spec container.Spec) string {
	if spec.Options != nil && spec.Options.Group != "" {
		return d.program.Cgroup(spec.Options.Group) + "/" + spec.ID
	}
	return d.program.Cgroup(spec.ID)
}

// CreateGroup makes a cgroup that bounds the memory, CPU and processes of its containers together. It may be repeated.
func (d *Driver) CreateGroup(name string, limits container.Limits, cpuShares int64) error {
	if err := container.CheckID(name); err != nil {
		return err
	}
	_, err := os.Stat(filepath.Join(cgroups, "cgroup.controllers"))
	for _, s := range groupSettings(d.program.Cgroup(name), limits, cpuShares, err == nil) {
		file := filepath.Join(cgroups, s.file)
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			return err
		}
		if _, err := os.Stat(file); err != nil && slices.Contains(swapFiles, filepath.Base(file)) {
			continue
		}
		if err := os.WriteFile(file, fmt.Append(nil, s.value), 0); err != nil {
			return err
		}
	}
	return nil
}

// swapFiles are missing on a kernel that does not account for swap.
var swapFiles = []string{"memory.memsw.limit_in_bytes", "memory.swap.max"}

type cgroupSetting struct {
	file  string
	value any
}

func groupSettings(group string, limits container.Limits, cpuShares int64, version2 bool) []cgroupSetting {
	r, shares := Resources(limits), clampShares(cpuShares)
	v1 := []cgroupSetting{{"cpu" + group + "/cpu.shares", shares}}
	v2 := []cgroupSetting{
		{"cgroup.subtree_control", "+cpu +memory +pids"},
		{group + "/cpu.weight", 1 + (shares-2)*9999/262142}, // runc's conversion
	}
	if r.CPU != nil {
		v1 = append(v1, cgroupSetting{"cpu" + group + "/cpu.cfs_quota_us", *r.CPU.Quota})
		v2 = append(v2, cgroupSetting{group + "/cpu.max", fmt.Sprint(*r.CPU.Quota, *r.CPU.Period)})
	}
	if r.Memory != nil {
		v1 = append(v1, cgroupSetting{"memory" + group + "/memory.limit_in_bytes", limits.Memory})
		v2 = append(v2, cgroupSetting{group + "/memory.max", limits.Memory})
		v1 = append(v1, cgroupSetting{"memory" + group + "/memory.memsw.limit_in_bytes", limits.Memory})
		v2 = append(v2, cgroupSetting{group + "/memory.swap.max", 0})
	}
	if r.Pids != nil {
		v1 = append(v1, cgroupSetting{"pids" + group + "/pids.max", limits.PIDs})
		v2 = append(v2, cgroupSetting{group + "/pids.max", limits.PIDs})
	}
	if version2 {
		return v2
	}
	return v1
}

// DeleteGroup removes a group whose containers are deleted. One that does not exist is no error.
func (d *Driver) DeleteGroup(name string) error {
	if err := container.CheckID(name); err != nil {
		return err
	}
	return removeCgroup(d.program.Cgroup(name))
}

func removeCgroup(group string) error {
	dirs, failed := filepath.Glob(cgroups + "/*" + group)
	for _, dir := range append(dirs, cgroups+group) {
		if err := os.Remove(dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
			if _, missing := os.Stat(dir); missing == nil { // a read-only root refuses before it looks
				failed = errors.Join(failed, err)
			}
		}
	}
	return failed
}
