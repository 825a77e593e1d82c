package runc

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/opencontainers/runtime-spec/specs-go"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// installScript lets another process write the file, since a fork of this one could keep it open and unrunnable.
func installScript(t *testing.T, path, script string) {
	cmd := exec.Command("install", "/dev/stdin", path)
	cmd.Stdin = strings.NewReader("#!/bin/sh\n" + script + "\n")
	require.NoError(t, cmd.Run())
}

func TestEncode_FollowsTheInstalledRunc(t *testing.T) {
	p := &Program{runc: filepath.Join(t.TempDir(), "runc")}
	for i, c := range []struct {
		version  string
		mappings int
	}{{"1.1.5+ds1", 1}, {"1.1.12-0ubuntu3", 0}, {"1.1.10", 1}, {"1.4.0-rc.1", 0}, {"unknown", 1}} {
		installScript(t, p.runc, "echo runc version "+c.version)
		require.NoError(t, os.Chtimes(p.runc, time.Time{}, time.Unix(int64(i), 0)))
		ids := []specs.LinuxIDMapping{{HostID: 100000, Size: 65536}}
		text, err := p.Encode(&specs.Spec{Process: &specs.Process{}, Linux: &specs.Linux{
			Namespaces:  []specs.LinuxNamespace{{Type: specs.UserNamespace, Path: "/proc/7/fd/5"}},
			UIDMappings: ids,
			GIDMappings: ids,
		}})
		require.NoError(t, err)

		var config specs.Spec
		require.NoError(t, json.Unmarshal(text, &config))
		assert.Equal(t, "/proc/./7/fd/5", config.Linux.Namespaces[0].Path)
		assert.Len(t, config.Linux.UIDMappings, c.mappings, c.version)
		assert.Len(t, config.Linux.GIDMappings, c.mappings, c.version)
	}
}

func TestAppArmor_Profile(t *testing.T) {
	for name, c := range map[string]struct{ loaded, parser, want string }{
		"unused":            {"", "true", ""},
		"already loaded":    {"tcpdump (enforce)\nspinifex-guest (enforce)\n", "false", guestProfile},
		"unloaded":          {"tcpdump (enforce)\n", "grep -q 'profile spinifex-guest'", guestProfile},
		"loading is denied": {"old-spinifex-guest (enforce)\n", "false", ""},
	} {
		dir := t.TempDir()
		host := appArmor{profiles: filepath.Join(dir, "profiles"), parser: filepath.Join(dir, "parser")}
		require.NoError(t, os.WriteFile(host.profiles, []byte(c.loaded), 0o600))
		installScript(t, host.parser, c.parser)
		assert.Equal(t, c.want, host.profile(), name)
	}
}
