package main

import (
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Every shim, guard and sandbox holder pays for the packages that are initialized before shim/early. A new dependency
// anywhere in the program can be one of them.
func TestShim_InitializationCost(t *testing.T) {
	const budgetBytes = 512 << 10
	cmd := exec.CommandContext(t.Context(), "/proc/self/exe", "-test.run=^$")
	cmd.Env = append(os.Environ(), "GODEBUG=inittrace=1")
	output, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", output)
	trace, _, found := strings.Cut(string(output), "/providers/container/shim/early @")
	require.True(t, found, "the program does not import shim/early")

	// gob, which nats.go imports, is the first to look up a type, and so pays for the runtime's index of all types.
	trace = regexp.MustCompile(`init encoding/gob .*`).ReplaceAllString(trace, "")
	allocated := 0
	for _, match := range regexp.MustCompile(`(\d+) bytes`).FindAllStringSubmatch(trace, -1) {
		size, err := strconv.Atoi(match[1])
		require.NoError(t, err)
		allocated += size
	}
	t.Logf("%d bytes are allocated before shim/early", allocated)
	require.Positive(t, allocated)
	assert.LessOrEqual(t, allocated, budgetBytes, "these packages are initialized in every shim:\n%s", trace)
}
