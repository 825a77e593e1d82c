package runc

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/opencontainers/runtime-spec/specs-go"
)

// hostProgramTimeout bounds the short programs that run before a container's start.
const hostProgramTimeout = 30 * time.Second

// Encode adapts a container's configuration to the host's runc and AppArmor, and returns its config.json.
func (p *Program) Encode(config *specs.Spec) ([]byte, error) {
	config.Process.ApparmorProfile = hostAppArmor().profile()
	linux := config.Linux
	for i, namespace := range linux.Namespaces {
		if namespace.Type != specs.UserNamespace || namespace.Path == "" {
			continue
		}
		linux.Namespaces[i].Path = userNamespacePath(namespace.Path)
		// Older versions require the mappings beside the path. Newer ones warn that they will reject them.
		if slices.Compare(p.version.of(p.runc), []int{1, 1, 11}) >= 0 {
			linux.UIDMappings = nil
			linux.GIDMappings = nil
		}
	}
	return json.Marshal(config)
}

// userNamespacePath spells the path of a user namespace so that runc reads the right mappings. Since 1.1.11, runc takes
// them from process PID for any path that begins with /proc/PID, although /proc/PID/fd/N is not that process's own
// namespace.
func userNamespacePath(path string) string {
	if strings.HasSuffix(path, "/ns/user") {
		return path
	}
	return strings.Replace(path, "/proc/", "/proc/./", 1)
}

// versionCache remembers the version of runc until its file is replaced, which happens while a node runs.
type versionCache struct {
	mu      sync.Mutex
	file    os.FileInfo
	version []int
}

// of returns a program's major, minor and patch numbers, or nil if it does not tell them.
func (c *versionCache) of(program string) []int {
	file, err := os.Stat(program)
	if err != nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if os.SameFile(c.file, file) && c.file.ModTime().Equal(file.ModTime()) {
		return c.version
	}
	ctx, cancel := context.WithTimeout(context.Background(), hostProgramTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, "--version")
	cmd.WaitDelay = time.Second
	output, err := cmd.Output()
	if err != nil {
		return nil // the container's start reports a broken runc
	}
	c.file = file
	c.version = nil
	var major, minor, patch int
	if _, err := fmt.Sscanf(string(output), "runc version %d.%d.%d", &major, &minor, &patch); err == nil {
		c.version = []int{major, minor, patch}
	}
	return c.version
}
