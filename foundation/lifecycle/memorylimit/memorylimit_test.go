package memorylimit

import (
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
)

func TestCgroupLimit(t *testing.T) {
	assert.EqualValues(t, 2000, cgroupLimit(fstest.MapFS{
		"proc/self/cgroup":               {Data: []byte("0::/a/b/c\n")},
		"sys/fs/cgroup/a/memory.max":     {Data: []byte("2000\n")},
		"sys/fs/cgroup/a/b/memory.max":   {Data: []byte("3000\n")},
		"sys/fs/cgroup/a/b/c/memory.max": {Data: []byte("max\n")},
	}))
	assert.EqualValues(t, 1000, cgroupLimit(fstest.MapFS{
		"proc/self/cgroup":                           {Data: []byte("5:cpu:/x\n4:memory:/container\n")},
		"sys/fs/cgroup/memory/memory.limit_in_bytes": {Data: []byte("1000\n")},
	}))
	assert.Greater(t, cgroupLimit(fstest.MapFS{}), int64(unlimited))
}

func TestAvailable(t *testing.T) {
	root := fstest.MapFS{"proc/self/cgroup": {Data: []byte("0::/\n")}}
	check := func(heapLimit, want int64, wantLimited bool) {
		t.Helper()
		got, limited := available(root, heapLimit)
		assert.Equal(t, want, got)
		assert.Equal(t, wantLimited, limited)
	}
	check(unlimited, assumedMemory, false)
	root["proc/meminfo"] = &fstest.MapFile{Data: []byte("MemTotal:     16 kB\nMemFree: 1 kB\n")}
	check(unlimited, 8192, false)
	root["sys/fs/cgroup/memory.max"] = &fstest.MapFile{Data: []byte("12000\n")}
	check(unlimited, 12000, true)
	check(800, 1000, true)
}
