package main

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/runtime/cephadmin"
)

func TestParseCephDisk(t *testing.T) {
	for text, want := range map[string]cephadmin.CephDisk{
		"/dev/sdb":                           {Path: "/dev/sdb"},
		"n1=/data/osd:100G":                  {Node: "n1", Path: "/data/osd", FileSize: 100 << 30},
		"/data/a=b:2TiB":                     {Path: "/data/a=b", FileSize: 2 << 40},
		"n1=/dev/disk/by-path/pci-0000:00:1": {Node: "n1", Path: "/dev/disk/by-path/pci-0000:00:1"},
	} {
		disk, err := parseCephDisk(text)
		require.NoError(t, err)
		assert.Equal(t, want, disk)
	}
	for _, text := range []string{"", "sdb", "n1=", "=/dev/sdb", "n1=osd:1G"} {
		_, err := parseCephDisk(text)
		assert.Error(t, err, text)
	}
}
