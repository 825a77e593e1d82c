package archtest

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestLockCreators_AreStillNeeded(t *testing.T) {
	t.Parallel()
	tree := repository(t)
	var creators []string
	for _, p := range tree.linkedByDaemon() {
		for _, f := range p.Code() {
			if len(tree.lockCreations(f)) > 0 {
				creators = append(creators, f.Path)
			}
		}
	}
	assert.Subset(t, creators, slices.Collect(maps.Keys(lockCreators)))
}

func daemonCases() []violation {
	const daemon = "package daemon\nimport \"example.test/m/runtime/backup\"\nvar l = kvsync.NewLease"
	return []violation{
		{"an indirect import of the commands", "daemon-imports", map[string]string{
			"runtime/daemon/locks.go": daemon,
			"runtime/backup/a.go":     "package backup\nimport \"example.test/m/runtime/operator\"",
			"runtime/selftest/a.go":   "package selftest\nimport \"example.test/m/runtime/operator\"",
		}, []string{"runtime/backup/a.go:2: makes the daemon link runtime/operator"}},
		{"locks in packages that the daemon links", "daemon-locks", map[string]string{
			"runtime/daemon/locks.go": daemon,
			"runtime/backup/a.go":     "package backup\nimport \"example.test/m/domains/sts\"\nvar l = kvsync.NewLease",
			"domains/sts/a.go":        "package sts\nvar c = kvsync.NewClaim",
		}, []string{"domains/sts/a.go:2: creates a lock", "runtime/backup/a.go:3: creates a lock"}},
		{"locks of commands and tests", "daemon-locks", map[string]string{
			"runtime/daemon/locks.go":  daemon,
			"runtime/backup/a_test.go": "package backup\nimport \"example.test/m/runtime/tool\"\nvar l = a.NewLease",
			"runtime/tool/a.go":        "package tool\nvar l = kvsync.NewLease",
		}, nil},
	}
}
