package hostmatrix

import (
	"encoding/json"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/lambdalab"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/testkit"
)

var suites = []string{"trixie", "sid"}

func TestPrograms(t *testing.T) {
	for _, suite := range suites {
		t.Run(suite, func(t *testing.T) {
			if suite != "trixie" {
				testkit.RequireFull(t)
			}
			lab := machinelab.Start(t, machinelab.Options{Binary: binary, Root: hostRoot("node-" + suite)})
			n := lab.Nodes[0]
			requireSystem(t, lab, suite, "runc", "qemu-utils", "cryptsetup-bin")

			assert.Equal(t, []string{"n1/replicated-volume", "n1/network", "n1/sign-on"}, selftest(t, n))
			invokeRuntimes(t, lambdalab.Attach(t, lab, binary))
			awaitHealthy(t, n)
		})
	}
}

func TestReplicatedVolumes(t *testing.T) {
	testkit.RequireFull(t)
	for _, suite := range suites {
		t.Run(suite, func(t *testing.T) {
			disks := t.TempDir()
			lab := machinelab.Start(t, machinelab.Options{Binary: binary, Nodes: 3, Root: hostRoot("ceph-" + suite)})
			n := lab.Nodes[0]
			requireSystem(t, lab, suite, "ceph-osd", "qemu-block-extra")

			// A new cluster rejects the command until every node has reported its formats.
			machinelab.Await(t, func() (bool, string) {
				r := n.Spinifex("ceph", "enable", "--osd", filepath.Join(disks, "{node}.osd:4G"))
				return r.Status == 0, r.Stdout + r.Stderr
			})
			assert.Equal(t, []string{"n1/sign-on", "n2/sign-on", "n3/sign-on"}, selftest(t, n))
		})
	}
}

// requireSystem checks that the node runs in a root of that suite without npm, and logs the versions of packages.
func requireSystem(t *testing.T, lab *machinelab.Lab, suite string, packages ...string) {
	t.Helper()
	const script = `grep -w "$0" /etc/apt/sources.list && test ! -e /usr/bin/npm && dpkg-query --show "$@"`
	line := slices.Concat(lab.Command(0), []string{"sh", "-c", script, suite}, packages)
	output, err := exec.CommandContext(t.Context(), line[0], line[1:]...).CombinedOutput()
	require.NoError(t, err, "%s", output)
	t.Logf("%s", output)
}

// selftest requires the command to pass, and returns the checks that it skipped.
func selftest(t *testing.T, n *cloud.Node) (skipped []string) {
	t.Helper()
	r := n.Spinifex("selftest", "--output", "json", "--timeout", "3m")
	require.Zero(t, r.Status, r.Stdout+r.Stderr)
	var report struct {
		Checks []struct{ Node, Check, Status, Cause string }
	}
	require.NoError(t, json.Unmarshal([]byte(r.Stdout), &report))
	require.NotEmpty(t, report.Checks)
	for _, c := range report.Checks {
		if c.Status != "passed" {
			t.Log(c)
			skipped = append(skipped, c.Node+"/"+c.Check)
		}
	}
	return skipped
}

func invokeRuntimes(t *testing.T, l *lambdalab.Lab) {
	t.Helper()
	l.AwaitFormats()
	files := map[string]string{
		"index.py": "def handler(event, context):\n    return event + 1\n",
		"index.js": "exports.handler = async (event) => event + 1\n",
	}
	for _, runtime := range []string{python, nodejs} {
		name := strings.ReplaceAll(runtime, ".", "-")
		l.Deploy(name, lambdalab.Behavior{}, l.Source(runtime, "index.handler", files))
		assert.JSONEq(t, "42", string(l.Invoke(name, "41").Payload), runtime)
	}
}

func awaitHealthy(t *testing.T, n *cloud.Node) {
	t.Helper()
	machinelab.Await(t, func() (bool, string) {
		r := n.Spinifex("doctor")
		return r.Status == 0, r.Stdout + r.Stderr
	})
}
