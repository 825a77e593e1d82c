package supervisor

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestLongTransactionsAreCutBetweenChains(t *testing.T) {
	wrappers, fakes := t.TempDir(), t.TempDir()
	require.NoError(t, installWrappers(wrappers))
	require.NoError(t, replaceFile(fakes+"/nft", "#!/bin/sh\ncat; echo commit; exit $STATUS", 0o755))
	const chains = 2000
	var input strings.Builder
	for _, command := range []string{"add chain", "flush chain", "add rule", "add rule"} {
		for i := range chains {
			fmt.Fprintf(&input, "%s ip kube-proxy service-%d\n", command, i)
		}
	}
	run := func(status string) ([]string, error) {
		cmd := exec.Command(wrappers+"/nft", "-f", "-")
		cmd.Env = []string{"PATH=" + wrappers + ":" + fakes + ":" + os.Getenv("PATH"), "STATUS=" + status}
		cmd.Stdin = strings.NewReader(input.String())
		out, err := cmd.Output()
		return strings.Split(strings.TrimSuffix(string(out), "commit\n"), "commit\n"), err
	}
	batches, err := run("0")
	require.NoError(t, err)
	assert.Equal(t, input.Len(), len(strings.Join(batches, "")))
	for _, batch := range batches {
		assert.LessOrEqual(t, len(batch), 32<<10)
		assert.Equal(t, 2*strings.Count(batch, "flush chain"), strings.Count(batch, "add rule"))
	}
	batches, err = run("1")
	assert.Error(t, err)
	assert.Len(t, batches, 1)
}
