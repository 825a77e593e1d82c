package cluster

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// killed is the status of a process that a fault point has ended, without any clean-up.
const killed = 86

// atEachWrite runs a command again and again on what the time before has left: killed before its first durable write,
// before its second and so on, until it is done.
func atEachWrite(t *testing.T, least int, run func(env string) cloud.Result) cloud.Result {
	t.Helper()
	for n := 1; ; n++ {
		r := run(fmt.Sprintf("SPINIFEX_FAULT=write=exit:after=%d", n))
		if r.Status == killed {
			continue
		}
		require.Equal(t, 0, r.Status, "after a kill before write %d: %s", n-1, r.Stderr)
		require.Greater(t, n, least, "so many writes there were once")
		t.Logf("killed before each of %d writes", n-1)
		return r
	}
}

// TestCommandsThatAreKilled kills each command that changes who is in a cluster between any two durable writes, its own and
// those of the node that it asks. The same command once more does the rest, and nothing of the times before is left.
func TestCommandsThatAreKilled(t *testing.T) {
	opts := cloud.Options{Binary: binary, TTL: "5s"} // how long a killed command keeps others from taking nodes out
	node := func(name string) *cloud.Node {
		opts.Name = name
		return cloud.New(t, opts)
	}
	first, second, third, edge := node("n1"), node("n2"), node("n3"), filepath.Join(t.TempDir(), "edge")
	initialise := func(env string) cloud.Result { // with an address at which nobody reaches it
		return first.SpinifexWith([]string{env}, "cluster", "init", "--nodes", "3", "--advertise", "127.0.0.99")
	}
	var void []string
	for _, state := range []string{"alone", "first of a cluster that has not formed"} {
		t.Log("init: ", state)
		void = tokensIn(atEachWrite(t, 6, initialise))
		require.Len(t, void, 2)
	}
	tokens := tokensIn(initialise(""))
	require.Len(t, tokens, 2)

	// The node that lets another one in, killed at each of its steps, and then the one that joins.
	for step := 1; ; step++ {
		first.Start(fmt.Sprintf("SPINIFEX_FAULT=cluster.join=exit:after=%d", step))
		first.WaitReady()
		r := second.JoinWith(tokens[0], first)
		if r.Status == 0 {
			require.Equal(t, 4, step, "three steps there were once")
			break
		}
		ended(t, first, "")
	}
	first.Stop()
	first.Start()
	first.WaitReady()
	assert.Contains(t, second.JoinWith(void[0], first).Stderr, "not for this cluster")
	atEachWrite(t, 4, func(env string) cloud.Result { return third.JoinWith(tokens[1], first, env) })
	assert.Equal(t, []string{"n1", "n2", "n3"}, names(t, first))

	// What was taken out has neither a name nor a token any more.
	atEachWrite(t, 5, func(env string) cloud.Result { return first.SpinifexWith([]string{env}, "cluster", "leave", "n3") })
	assert.Equal(t, []string{"n1", "n2"}, names(t, first))
	assert.Contains(t, third.JoinWith(tokens[1], first).Stderr, "not for this cluster")

	// Another machine takes a name, or the place of a member.
	newToken := func(args ...string) string {
		r := first.Spinifex(append([]string{"cluster", "token"}, args...)...)
		require.Equal(t, 0, r.Status, r.Stderr)
		return strings.TrimSpace(r.Stdout)
	}
	r := node("n3").JoinWith(newToken(), first)
	require.Equal(t, 0, r.Status, r.Stderr)
	assert.Contains(t, third.JoinWith(newToken(), first).Stderr, "spinifex cluster token --replace n3")
	assert.Equal(t, 1, first.Spinifex("cluster", "token", "--replace", "n3", "--valid", "48h").Status)
	newToken("--replace", "n3") // which nobody uses
	token := newToken("--replace", "n3")
	atEachWrite(t, 4, func(env string) cloud.Result { return third.JoinWith(token, first, env) })
	assert.Equal(t, []string{"n1", "n2", "n3"}, names(t, first))

	atEachWrite(t, 2, func(env string) cloud.Result {
		return first.SpinifexWith([]string{env}, "cluster", "certificate", "--role", "dns", "--host", "edge", edge)
	})
	atEachWrite(t, 1, func(env string) cloud.Result { return first.SpinifexWith([]string{env}, "cluster", "revoke", "edge") })

	formWithKills(t, first, second, third)
}

// formWithKills corrects the first node's address, and kills that node during and after the copy of its state.
func formWithKills(t *testing.T, first, second, third *cloud.Node) {
	first.Stop()
	r := first.Spinifex("cluster", "init", "--nodes", "3", "--advertise", "127.0.0.1")
	require.Equal(t, 0, r.Status, r.Stderr)
	assert.Contains(t, r.Stdout, "all others have joined")
	first.Start("SPINIFEX_FAULT=cluster.bring=exit:after=3")
	second.Start()
	third.Start()
	ended(t, first, "all declared nodes are running")

	// The others must not serve a copy that the first node may still replace.
	first.Start("SPINIFEX_FAULT=cluster.copied=exit")
	ended(t, first, "")
	exited := time.Now()
	for _, n := range []*cloud.Node{second, third} {
		testkit.Eventually(t, time.Minute, func() (bool, string) {
			// If the last stream had not been replicated yet, the node cannot read the copy and never asks.
			unreadable := time.Since(exited) > 20*time.Second && strings.Contains(n.Output(), "has not formed yet")
			return unreadable || strings.Contains(n.Output(), "has not confirmed its copy"), n.Output()
		})
		require.NotContains(t, n.Output(), `msg="cluster formed"`)
	}
	first.Start()
	for _, n := range []*cloud.Node{first, second, third} {
		n.WaitFormed()
	}
	well(t, second)
}

func tokensIn(r cloud.Result) []string {
	var tokens []string
	for line := range strings.Lines(r.Stdout) {
		if strings.HasPrefix(line, "spxjoin1.") {
			tokens = append(tokens, strings.TrimSpace(line))
		}
	}
	return tokens
}

// names are the members of the cluster.
func names(t *testing.T, n *cloud.Node) []string {
	t.Helper()
	var all []string
	for _, node := range statusOf(t, n).Nodes {
		all = append(all, node.Node)
	}
	return all
}
