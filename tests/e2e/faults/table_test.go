package faults

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/elbv2/elbv2api"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/domains/rds/catalog"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/ekslab"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/rdslab"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// The times that docs/ops/nodes.md promises.
const (
	balancerWithin   = 10 * time.Second
	databaseWithin   = 20 * time.Second
	recoveryWithin   = 120 * time.Second
	switchoverWithin = 5 * time.Second
)

// system is a cluster with every kind of workload.
type system struct {
	*cluster
	app      *application
	instance *instance
	claim    *ekslab.Claim
	pod      *client
}

// TestFaults puts one system through every fault, under load, with the default settings. It needs a quiet machine.
func TestFaults(t *testing.T) {
	testkit.RequireFull(t)
	appliances := [][]string{rdslab.Release(catalog.Postgres).Packages(), elbv2api.Packages()}
	s := &system{cluster: startCluster(t, ekslab.WithKubernetes(t, machinelab.Options{Appliances: appliances}), "3G")}
	s.app = deployApplication(t, s.cluster)
	s.instance = launchInstance(t, s.via)
	s.claim = ekslab.StartClaim(t, s.Lab)
	s.pod = s.podClient()
	s.clients = append(slices.Clone(s.app.balancer), s.app.notes, s.instance.client, s.pod)
	stopLoad := s.load(t)
	s.settle(t)

	step := func(name string, run func(*testing.T)) {
		t.Run(name, func(t *testing.T) {
			t.Logf("at %s:\n%s", time.Now().Format(time.TimeOnly), s.layout(t))
			run(t)
			s.settle(t)
			s.assertKept(t, time.Now())
			s.instance.assertSameAddresses(t, s.via)
		})
	}
	for node, n := range s.Nodes {
		step("PowerLoss/"+n.Name(), func(t *testing.T) { s.losePower(t, node) })
	}
	for node, n := range s.Nodes {
		step("Reboot/"+n.Name(), func(t *testing.T) { s.reboot(t, node) })
	}
	step("CutOff", s.cutOff)
	step("Frozen", s.freeze)
	t.Run("Restore", func(t *testing.T) { s.restore(t, stopLoad) })
}

func (s *system) podClient() *client {
	const ledger = ekslab.ClaimDir + "/ledger"
	c := &client{name: "claim", every: 2 * time.Second, timeout: 5 * time.Second}
	c.send = func(ctx context.Context, id string) (string, error) {
		_, err := s.claim.Exec(ctx, "echo "+id+" | "+appendDurably+ledger)
		return id, err
	}
	c.stored = func(ctx context.Context) ([]string, error) {
		text, err := s.claim.Exec(ctx, "cat "+ledger)
		return strings.Fields(text), err
	}
	return c
}

// settle waits until the system could survive the next fault.
func (s *system) settle(t *testing.T) {
	t.Helper()
	s.awaitHealthy(t)
	awaitSlowly(t, func() (bool, string) {
		var placed []string
		for _, m := range machinelab.Machines(t, s.via) {
			returns := m.Account == s.via.Account && (m.Spec.Owner == "elbv2" || m.Spec.Owner == "ecs")
			if returns && !m.State.AtRest() {
				placed = append(placed, fmt.Sprintf("%s %s %s", m.Spec.Owner, m.Zone, m.State))
			}
		}
		slices.Sort(placed)
		if !slices.Equal(placed, []string{
			"ecs us-east-1a running", "ecs us-east-1b running", "elbv2 us-east-1a running", "elbv2 us-east-1b running",
		}) {
			return false, "tasks and appliances are not back in their zones: " + strings.Join(placed, ", ")
		}
		addresses := s.via.Dig(s.app.LoadBalancer.Value)
		return len(addresses) == len(s.app.balancer), fmt.Sprint(addresses)
	})
	s.awaitServed(t)
}

// report logs what each client has seen since a fault.
func (s *system) report(t *testing.T, start time.Time) {
	for _, c := range s.clients {
		text := fmt.Sprintf("%s: longest gap %.1f s", c.name, c.longestGap(start).Seconds())
		if failures := c.failures(start); len(failures) > 0 {
			first, last := failures[0], failures[len(failures)-1]
			text += fmt.Sprintf("; %d failures, sent from %.1f s to %.1f s; the last: %v", len(failures),
				first.began.Sub(start).Seconds(), last.began.Sub(start).Seconds(), last.err)
		}
		t.Log(text)
	}
}

// awaitTakeover waits until the other nodes have taken over from a lost one, and checks how long clients waited.
func (s *system) awaitTakeover(t *testing.T, node int, loss time.Time) {
	defer s.report(t, loss)
	awaitSlowly(t, func() (bool, string) {
		for name, m := range machinelab.Machines(t, s.via) {
			// The lost server of the database waits for its node, since the other one serves.
			waits := m.Spec.Owner == "rds" || m.State.AtRest() || m.State == machinesapi.ShuttingDown
			if m.Node == s.Nodes[node].Name() && !waits {
				return false, name + " is still on the lost node"
			}
		}
		return true, ""
	})
	s.awaitServed(t)
	for _, c := range s.app.balancer {
		late := slices.DeleteFunc(c.failures(loss), func(a attempt) bool { return a.began.Sub(loss) < balancerWithin })
		assert.Zero(t, len(late), "late failures of the %s", c.name)
	}
	assert.Less(t, s.app.notes.longestGap(loss), databaseWithin, "the database")
	assert.Less(t, s.instance.longestGap(loss), recoveryWithin, "the instance")
	assert.Less(t, s.pod.longestGap(loss), recoveryWithin, "the claim")
}

func (s *system) losePower(t *testing.T, node int) {
	s.avoid(node)
	loss := time.Now()
	s.destroy(t, node)
	s.awaitTakeover(t, node, loss)
	s.Replace(node, s.via)
}

// reboot follows "Reboot" in docs/ops/nodes.md.
func (s *system) reboot(t *testing.T, node int) {
	s.avoid(node)
	name := s.Nodes[node].Name()
	start := time.Now()
	defer s.report(t, start)
	left := spinifex(t, s.via, "node", "drain", name, "--restart-instances")
	t.Logf("after %s: %s", time.Since(start).Round(time.Second), left)
	assert.NotContains(t, left, "stays")
	s.Shutdown(node)
	s.awaitServed(t)
	s.PowerOn(node)
	spinifex(t, s.via, "node", "uncordon", name)
	s.settle(t)
	for _, c := range s.app.balancer {
		assert.Zero(t, len(c.failures(start)), "failures of the %s", c.name)
	}
	assert.Less(t, s.app.notes.longestGap(start), switchoverWithin, "the database")
}

// cutOff separates the instance's node from the others. Its machines keep running, and clients can still reach it.
func (s *system) cutOff(t *testing.T) {
	node := s.hostOf(t, s.instance.id)
	s.avoid(node)
	stale := s.staleWrite(t)
	loss := time.Now()
	s.Hosts[node].Partition(slices.Delete(slices.Clone(s.Hosts), node, node+1)...)
	s.awaitTakeover(t, node, loss)
	stale(func() { s.Hosts[node].Heal() })
}

// freeze stops the instance's node until its machines run elsewhere.
func (s *system) freeze(t *testing.T) {
	node := s.hostOf(t, s.instance.id)
	s.avoid(node)
	stale := s.staleWrite(t)
	loss := time.Now()
	s.Freeze(node)
	thaw := func() { s.Thaw(node) }
	defer thaw()
	s.awaitTakeover(t, node, loss)
	stale(thaw)
}

// ledgerOnHost returns the path of the instance's ledger through the root directory of one of its processes.
func (s *system) ledgerOnHost(t *testing.T) string {
	groups, err := filepath.Glob("/proc/[0-9]*/cgroup")
	require.NoError(t, err)
	for _, file := range groups {
		if text, _ := os.ReadFile(file); !strings.Contains(string(text), s.instance.id) { // the process may have ended
			continue
		}
		ledger := filepath.Join(filepath.Dir(file), "root/mnt/sdf/ledger")
		command, _ := os.ReadFile(filepath.Join(filepath.Dir(file), "comm"))
		if _, err := os.Stat(ledger); err == nil && string(command) == "dropbear\n" { // one that keeps running
			return ledger
		}
	}
	require.FailNow(t, "no process of the instance has the ledger")
	return ""
}

// staleWrite opens the instance's ledger on its current node, and checks that a write works. The returned function
// starts another write there, lets the node return, and checks that this one fails.
func (s *system) staleWrite(t *testing.T) func(comeBack func()) {
	const script = `exec 3>>"$0"
		append() { echo "$1" | dd conv=fsync status=none >&3; }
		append fresh && echo || exit
		read -r _
		append stale`
	writer := exec.Command("sh", "-c", script, s.ledgerOnHost(t))
	trigger, err := writer.StdinPipe()
	require.NoError(t, err)
	opened, err := writer.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, writer.Start())
	t.Cleanup(func() { _ = writer.Process.Kill() })
	require.NoError(t, failure(opened.Read(make([]byte, 1))))
	return func(comeBack func()) {
		require.NoError(t, trigger.Close())
		comeBack()
		assert.Error(t, writer.Wait(), "the returning node wrote to a volume that another node has")
		entries, err := s.instance.stored(t.Context())
		assert.NoError(t, err)
		assert.NotContains(t, entries, "stale")
	}
}

// restore takes a backup under load, destroys all nodes, and restores it on a new one with two commands.
func (s *system) restore(t *testing.T, stopLoad func()) {
	safe := t.TempDir()
	target, key := filepath.Join(safe, "backups"), filepath.Join(safe, "sealing.key")
	require.NoError(t, exec.Command("cp", filepath.Join(s.via.Dir, "keys", "sealing.key"), key).Run())
	start := time.Now()
	t.Log(spinifex(t, s.via, "backups", "create", target))
	s.report(t, start)
	last := time.Now()
	t.Log(spinifex(t, s.via, "backups", "create", target))
	t.Log(spinifex(t, s.via, "backups", "verify", target))
	stopLoad()
	for node := range s.Nodes {
		s.destroy(t, node)
	}

	start = time.Now()
	s.StartOver("n4", func(n *cloud.Node) { t.Log(spinifex(t, n, "restore", target, "--key", key)) })
	s.via = s.Nodes[0]
	s.claim = ekslab.FindClaim(t, s.Lab)
	defer func() { t.Log(s.layout(t)) }()
	s.assertKept(t, last)
	defer s.load(t)()
	s.awaitServed(t)
	t.Log("everything served after", time.Since(start).Round(time.Second))
	s.instance.assertSameAddresses(t, s.via)
}
