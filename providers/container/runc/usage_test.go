package runc

import (
	"encoding/json"
	"os"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestCgroupUsage_BothVersions(t *testing.T) {
	for version, files := range map[int]map[string]string{
		1: {
			"memory/c/memory.usage_in_bytes":     "900\n",
			"memory/c/memory.max_usage_in_bytes": "950\n",
			"memory/c/memory.stat":               "inactive_file 200\n",
			"cpuacct/c/cpuacct.usage":            "30000000\n",
			"cpuacct/c/cpuacct.stat":             "user 2\nsystem 1\n",
			"cpu/c/cpu.stat":                     "nr_periods 9\nnr_throttled 4\nthrottled_time 7000\n",
			"pids/c/pids.current":                "3\n",

			"blkio/c/blkio.throttle.io_service_bytes_recursive": "8:16 Read 512\n8:16 Write 4096\nTotal 4608\n",
		},
		2: {
			"c/memory.current": "900\n",
			"c/memory.peak":    "950\n",
			"c/memory.stat":    "inactive_file 200\n",
			"c/pids.current":   "3\n",
			"c/io.stat":        "8:16 rbytes=512 wbytes=4096 rios=1 wios=2 dbytes=0 dios=0\n",
			"c/cpu.stat": "usage_usec 30000\nuser_usec 20000\nsystem_usec 10000\n" +
				"nr_periods 9\nnr_throttled 4\nthrottled_usec 7\n",
		},
	} {
		dir, tree := t.TempDir(), fstest.MapFS{}
		for name, text := range files {
			tree[name] = &fstest.MapFile{Data: []byte(text)}
		}
		require.NoError(t, os.CopyFS(dir, tree))
		text, err := json.Marshal(cgroupUsage(dir, "/c"))
		require.NoError(t, err)
		for _, want := range []string{
			`"cpu_usage":{"total_usage":30000000,"usage_in_kernelmode":10000000,"usage_in_usermode":20000000}`,
			`"throttling_data":{"periods":9,"throttled_periods":4,"throttled_time":7000}`,
			`"memory_stats":{"usage":900,"max_usage":950,"limit":0,"stats":{"inactive_file":200}}`,
			`"pids_stats":{"current":3}`,
			`"io_service_bytes_recursive":\[{"major":8,"minor":16,"op":"[Rr]ead","value":512},` +
				`{"major":8,"minor":16,"op":"[Ww]rite","value":4096}\]`,
		} {
			assert.Regexp(t, want, string(text), "version %d", version)
		}
	}
}

func TestNetworkUsage(t *testing.T) {
	const devices = `Inter-|   Receive                                                |  Transmit
 face |bytes    packets errs drop fifo frame compressed multicast|bytes    packets errs drop fifo colls carrier compressed
    lo:      99      99    0    0    0     0          0         0       99      99    0    0    0     0       0          0
  eth0:       1       2    3    4    0     0          0         0        5       6    7    8    0     0       0          0
`
	assert.Equal(t, map[string]NetworkUsage{"eth0": {1, 2, 3, 4, 5, 6, 7, 8}}, networkUsage(devices))
}
