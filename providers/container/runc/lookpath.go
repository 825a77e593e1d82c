package runc

import (
	"errors"
	"fmt"
	"path"
	"strings"

	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/providers/container"
	"github.com/mulgadc/spinifex/providers/container/shim"
)

// Lacks reports whether a running container certainly has no such program, at that path or on its PATH.
func (d *Driver) Lacks(id, program string) bool {
	status, err := d.Want(id, container.Running)
	var config specs.Spec
	if err != nil || shim.ReadJSON(d.Dir(id), "config.json", &config) != nil {
		return false
	}
	root, err := unix.Open(fmt.Sprintf("/proc/%d/root", status.PID), unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return false
	}
	defer func() { _ = unix.Close(root) }()
	how := &unix.OpenHow{Flags: unix.O_PATH | unix.O_CLOEXEC, Resolve: unix.RESOLVE_IN_ROOT}
	for _, candidate := range programPaths(config.Process, program) {
		if !path.IsAbs(candidate) {
			candidate = path.Join(config.Process.Cwd, candidate)
		}
		fd, err := unix.Openat2(root, candidate, how)
		if err == nil {
			_ = unix.Close(fd)
		}
		if !errors.Is(err, unix.ENOENT) && !errors.Is(err, unix.ENOTDIR) {
			return false
		}
	}
	return true
}

func programPaths(process *specs.Process, program string) (paths []string) {
	if strings.Contains(program, "/") {
		return []string{program}
	}
	for _, variable := range process.Env {
		if dirs, ok := strings.CutPrefix(variable, "PATH="); ok {
			for dir := range strings.SplitSeq(dirs, ":") {
				paths = append(paths, path.Join(dir, program))
			}
		}
	}
	return paths
}
