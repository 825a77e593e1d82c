package ochre

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// apart has a gateway with only its own rights, and restarts its daemon.
func apart(t *testing.T) {
	o := options()
	o.Role = "daemon"
	daemon := cloud.New(t, o)
	daemon.Start()
	testkit.Eventually(t, patience, func() (bool, string) { return daemon.Spinifex("models", "list").Status == 0, daemon.Log() })
	o.Role, o.Dir = "awsgw", daemon.Dir
	gateway := cloud.New(t, o)
	gateway.WriteConfig(strings.ReplaceAll(gateway.Config(), gateway.NATS, daemon.NATS))
	gateway.Start()
	gateway.WaitReady()
	usage(newUser(t, gateway, "usage"))
	invocationLog(newUser(t, gateway, "logging"))
	u := newUser(t, gateway, "apart")
	killed(u)
	pid := u.pid()
	daemon.Kill()
	u.awaitExit(pid)
	daemon.Start()
	u.awaitAnswer()
}

// awaitAnswer retries as an SDK does.
func (u *user) awaitAnswer() {
	testkit.Eventually(u.t, patience, func() (bool, string) {
		answer, code := u.try(u.converse(), saying("hi"))
		return code == "", string(answer)
	})
}

func threeNodes(t *testing.T) {
	o := options("SPINIFEX_MACHINES_HEARTBEAT=2s", "SPINIFEX_OCHRE_IDLE_TIMEOUT=20s")
	o.TTL = "6s"
	nodes := cloud.Form(t, o, 3)
	first := newUser(t, nodes[0], "cluster")
	first.add()
	users := []*user{first, first.at(nodes[1]), first.at(nodes[2])}
	index := func(name string) int {
		return slices.IndexFunc(nodes, func(n *cloud.Node) bool { return strings.HasPrefix(name, n.Name()) })
	}
	logged := func(text string) int { return users[0].logged(text) + users[1].logged(text) + users[2].logged(text) }

	assert.Len(t, rush(users...), 1, "100 first calls from three nodes")
	assert.Equal(t, 1, logged("engine started"))
	first.awaitUsage("requests", "100")
	first.run("models", "set", first.model, "--requests-per-minute", "100")
	users[2].call("GetFoundationModel GET /foundation-models/"+first.model, "")
	users[2].refused("ThrottlingException", first.converse(), saying("this gateway alone has seen 33"))
	first.run("models", "set", first.model, "--requests-per-minute", "0")
	first.awaitAnswer()
	killMidStream(users[(index(first.endpoints("[0].node"))+1)%3])

	host := index(first.endpoints("[0].node"))
	u := users[(host+1)%3]
	s, began := u.paused(), time.Now()
	nodes[host].Kill()
	u.awaitAnswer()
	t.Logf("served elsewhere %s after the node was lost", time.Since(began).Round(time.Second))
	assert.NotEqual(t, nodes[host].Name(), u.endpoints("[0].node"))
	assert.Equal(t, "[modelStreamErrorException]", s.until("").get(names))
	nodes[host].Start()
	nodes[host].WaitReady()

	var pids []int
	for i := range 3 { // they spread over the nodes
		pids = append(pids, newUser(t, nodes[i], fmt.Sprint("tenant", i)).of(first.model).pid())
	}
	reaper := index(doc(u.run("locks", "ls", "--output", "json")).get("[?key=='ochre.reaper']|[0].holder"))
	reapedBefore := logged("idle")
	nodes[reaper].Kill()
	for _, pid := range pids {
		u.awaitExit(pid)
	}
	testkit.Eventually(t, patience, func() (bool, string) {
		left := users[(reaper+1)%3].endpoints("@")
		return left == "[]", left
	})
	assert.Greater(t, logged("idle"), reapedBefore, "another node reaps")
	reclaimed := regexp.MustCompile(`endpoint reclaimed.*(ep-\w+)`).FindAllStringSubmatch(nodes[0].Log()+nodes[1].Log()+nodes[2].Log(), -1)
	seen := map[string]bool{}
	for _, line := range reclaimed {
		assert.False(t, seen[line[1]], "reclaimed twice: %s", line[1])
		seen[line[1]] = true
	}
	assert.Contains(t, []int{-1, 0}, len(seen)-logged("engine started"),
		"all but the one that was killed, and perhaps one placed on the lost node")
}
