package machines

import (
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	api "github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func instances() int64 {
	if testkit.Full() {
		return 20
	}
	return 2
}

// shims are the process ids of the shims of the first node.
func (s *site) shims() map[int]string {
	found := helpers(s.Nodes[0])
	maps.DeleteFunc(found, func(_ int, line string) bool { return !strings.HasPrefix(line, "spinifex-container-shim\x00") })
	return found
}

// untouched checks that machines are in their first boot and that their consoles lack no line, up to a new one.
func (s *site) untouched(names ...string) {
	s.t.Helper()
	s.oracle.hears(names...)
	s.oracle.booted(1, names...)
	all := machinelab.Machines(s.t, s.node)
	for _, name := range names {
		require.Equal(s.t, []any{api.Running, 0}, []any{all[name].State, all[name].Restarts}, name)
		_, writes := s.oracle.count(name)
		machinelab.Await(s.t, func() (bool, string) {
			r := s.node.Spinifex("machines", "logs", name)
			ticks := regexp.MustCompile(`tick (\d+)\n`).FindAllStringSubmatch(r.Stdout, -1)
			for i, tick := range ticks {
				require.Equal(s.t, strconv.Itoa(i+1), tick[1], r.Stdout)
			}
			return len(ticks) >= writes, r.Stdout + r.Stderr
		})
	}
}

// outage checks that instances run through it, and that what ends meanwhile is reported as it happened.
func (s *site) outage(ids []string, task string, begin, end func()) {
	s.apply(s.writer(task))
	s.oracle.hears(task)
	begin()
	s.oracle.tell(task, "echo last words; exit 7")
	machinelab.Await(s.t, func() (bool, string) { return len(s.shims()) == len(ids), "the task still runs" })
	s.oracle.hears(ids...)
	end()
	exit := s.machine(task, api.Failed).Exit
	require.Equal(s.t, api.Exit{Code: 7, At: exit.At}, *exit)
	s.untouched(ids...)
	require.Contains(s.t, s.spinifex("machines", "logs", task), "last words")
}

func TestNothingRunsTwice(t *testing.T) {
	t.Run("killed node and shims", killedNodeAndShims)
	t.Run("killed agent", killedAgent)
	if testkit.IncludeFull(t, "ThreeNodes") { // package agent has lost nodes in virtual time
		t.Run("three nodes", threeNodes)
	}
}

func killedNodeAndShims(t *testing.T) {
	s := start(t, machinelab.Options{})
	began := time.Now()
	ids := s.launch(instances())
	t.Logf("%d instances wrote after %v", len(ids), time.Since(began))
	restart := func() { s.node.Start(); s.node.WaitReady() }
	s.outage(ids, "task", s.node.Kill, restart)
	require.NotRegexp(t, `machines\.claim|vol-`, s.node.Spinifex("doctor").Stdout, "adopted claims are no finding")

	// A line that a shim has read and not yet written dies with it, so the guests are quiet meanwhile.
	for _, id := range ids {
		s.oracle.tell(id, "quiet=1")
	}
	s.oracle.hears(ids...)
	killed := s.shims()
	require.Len(t, killed, len(ids))
	for pid := range killed {
		require.NoError(t, syscall.Kill(pid, syscall.SIGKILL))
	}
	for _, id := range ids {
		s.oracle.tell(id, "quiet=")
	}
	s.untouched(ids...)
	s.oracle.tell(ids[0], "poweroff -f")
	require.Equal(t, "Client.InstanceInitiatedShutdown", *s.instance(ids[0], "stopped").StateReason.Code)

	t.Log("a host that goes down starts its instances again, but not the stopped one")
	require.Contains(t, s.node.Spinifex("machines", "halt").Stderr, "stop spinifex first")
	machinelab.Shell(t, s.node, ids[1], "echo kept > /root/data; sync")
	s.node.Kill()
	s.spinifex("machines", "halt", "--force")
	s.spinifex("network", "clean")
	restart()
	s.oracle.booted(2, ids[1:]...)
	require.Equal(t, "kept\n", machinelab.Shell(t, s.node, ids[1], "cat /root/data"))
	s.oracle.booted(1, ids[0])
	s.finish()
}

func killedAgent(t *testing.T) {
	s := start(t, machinelab.Options{Apart: true})
	kill := func(role string) func() { return func() { require.NoError(t, s.Roles[role].Kill()) } }
	ids, err := s.request(s.ami, instances()-1)
	require.NoError(t, err)
	for len(s.shims()) < len(ids) { // again and again, in the middle of the launch
		before := len(s.shims())
		machinelab.Await(t, func() (bool, string) { return len(s.shims()) >= min(before+1, len(ids)), "nothing starts" })
		kill("agent")()
		s.StartRole("agent")
	}
	ids = slices.Concat(ids, s.launch(1))
	s.oracle.hears(ids...)
	s.outage(ids, "task", kill("agent"), func() { s.StartRole("agent") })
	if testkit.IncludeFull(t, "KilledDaemon") {
		s.outage(ids, "other", kill("daemon"), func() { s.StartRole("daemon") })
	}
	s.finish()
}
