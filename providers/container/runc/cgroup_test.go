package runc

import (
	"os"
	"testing"
	"testing/fstest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/providers/container"
)

// A host has its controllers in one version only, so the files of both are written here.
func TestBothVersionsOfCgroupsAreRead(t *testing.T) {
	for version, files := range map[int]map[string]string{
		1: {
			"memory/c/memory.usage_in_bytes": "900\n", "memory/c/memory.stat": "inactive_file 1\ntotal_inactive_file 200\n",
			"cpuacct/c/cpuacct.usage": "5000000\n", "pids/c/pids.current": "3\n", "memory/memory.limit_in_bytes": "1\n",
		},
		2: {
			"c/memory.current": "900\n", "c/memory.stat": "anon 1\ninactive_file 200\n",
			"c/cpu.stat": "usage_usec 5000\nuser_usec 1\n", "c/pids.current": "3\n",
		},
	} {
		dir, tree := t.TempDir(), fstest.MapFS{}
		for name, text := range files {
			tree[name] = &fstest.MapFile{Data: []byte(text)}
		}
		require.NoError(t, os.CopyFS(dir, tree))
		got, err := cgroupStats(dir, "/c")
		require.NoError(t, err)
		assert.Equal(t, container.Stats{Memory: 700, CPU: 5 * time.Millisecond, PIDs: 3}, got)
		assert.Equal(t, version == 2, countsSwap(dir))
	}
}

func TestGroupSettings_NoSwap(t *testing.T) {
	limits := container.Limits{Memory: 1 << 20}
	assert.Contains(t, groupSettings("/g", limits, 0, true), cgroupSetting{"/g/memory.swap.max", 0})
	assert.Contains(t, groupSettings("/g", limits, 0, false),
		cgroupSetting{"memory/g/memory.memsw.limit_in_bytes", limits.Memory})
}
