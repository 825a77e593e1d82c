package survival

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/auditlog"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/tests/fixture"
)

const patience = 3 * cloud.StartTimeout

var binary string

func TestMain(m *testing.M) { cloud.Main(m, &binary) }

// TestEveryService takes one cloud through the procedures of docs/ops/backup.md, docs/cluster.md and
// docs/ops/nodes.md, and compares all of its resources after each.
func TestEveryService(t *testing.T) {
	alone := cloud.Start(t, options("laptop"))
	fixture.Fill(t, alone)
	access := fixture.AddAccess(t, alone)
	want := observe(t, alone)
	want.access = access
	t.Run("Coverage", func(t *testing.T) { checkCoverage(t, alone, want) })

	t.Run("Backup", func(t *testing.T) {
		backups := t.TempDir()
		run(t, alone, "backup", backups)
		restored := restore(t, backups, alone)
		want.check(t, restored)
		fixture.Change(t, restored)
	})

	alone.Stop()
	nodes := grow(t, alone)
	t.Run("Grow", func(t *testing.T) { want.check(t, nodes[1], nodes[0], nodes[2]) })

	nodes[0] = replace(t, nodes[0], nodes[1])
	t.Run("Replace", func(t *testing.T) { want.check(t, nodes...) })

	t.Run("StoppedBackup", func(t *testing.T) {
		for _, node := range nodes {
			node.Kill()
		}
		backups := t.TempDir()
		run(t, nodes[0], "backup", "--stopped", backups)
		restored := restore(t, backups, nodes...)
		want.check(t, restored)
		fixture.Change(t, restored)
	})
}

func options(name string) cloud.Options {
	// Short heartbeats let the cloud notice sooner that a node's name is no longer in use.
	return cloud.Options{Binary: binary, Name: name, Env: append(fixture.Env(), "SPINIFEX_MACHINES_HEARTBEAT=2s")}
}

// restore starts a new node from a backup, with the sealing key and the blobs of the nodes that it was taken from.
func restore(t *testing.T, backups string, from ...*cloud.Node) *cloud.Node {
	node := cloud.New(t, options("restored"))
	copyPrivate(t, filepath.Join(from[0].Dir, "keys", "sealing.key"), filepath.Join(node.Dir, "keys", "sealing.key"))
	run(t, node, "restore", backups)
	for _, source := range from {
		blobs := filepath.Join(source.Dir, "objects", "files")
		require.NoError(t, filepath.WalkDir(blobs, func(path string, entry fs.DirEntry, err error) error {
			if err == nil && entry.Type().IsRegular() {
				copyPrivate(t, path, filepath.Join(node.Dir, strings.TrimPrefix(path, source.Dir)))
			}
			return err
		}))
	}
	node.Start()
	node.WaitReady()
	return node
}

func copyPrivate(t *testing.T, from, to string) {
	content, err := os.ReadFile(from)
	require.NoError(t, err)
	require.NoError(t, os.MkdirAll(filepath.Dir(to), 0o700))
	require.NoError(t, os.WriteFile(to, content, 0o600))
}

// grow turns a stopped node into the first of three, under a new name.
func grow(t *testing.T, alone *cloud.Node) []*cloud.Node {
	all := []cloud.Options{options(""), options(""), options("")}
	all[0].Dir = alone.Dir
	nodes := cloud.FormOf(t, all)
	awaitCopies(t, nodes[0])
	return nodes
}

// replace kills a node, deletes its disk and joins a new machine under its name.
func replace(t *testing.T, dead, survivor *cloud.Node) *cloud.Node {
	dead.Kill()
	require.NoError(t, os.RemoveAll(dead.Dir))
	token := await(t, survivor, "cluster", "token", "--replace", dead.Name())
	node := cloud.New(t, options(dead.Name()))
	testkit.Eventually(t, patience, func() (bool, string) {
		result := node.JoinWith(strings.TrimSpace(token), survivor)
		return result.Status == 0, result.Stderr
	})
	node.Start()
	node.WaitFormed()
	awaitCopies(t, node)
	return node
}

// awaitCopies waits until every record and every blob has all of its copies.
func awaitCopies(t *testing.T, node *cloud.Node) {
	await(t, node, "bucket", "audit")
	await(t, node, "objects", "status")
}

// state is what clients and operators see of a cloud.
type state struct {
	access *fixture.Access
	reads  []fixture.Read
	events []auditlog.Event
	// stateChanges are the events that services have emitted.
	stateChanges []any
	// blobs are the files of the blobs that no API returns, below the data directory, with their contents.
	blobs map[string][]byte
}

func observe(t *testing.T, node *cloud.Node) state {
	s := state{events: auditEvents(t, node), reads: fixture.Discover(t, node), blobs: map[string][]byte{}}
	s.stateChanges = decode[[]any](t, node, "events")
	require.NotEmpty(t, s.stateChanges)
	for _, kind := range []string{"images", "models"} {
		files, err := filepath.Glob(filepath.Join(node.Dir, "objects", "files", kind, "*", "*"))
		require.NoError(t, err)
		require.NotEmpty(t, files, kind)
		for _, file := range files {
			s.blobs[strings.TrimPrefix(file, node.Dir)], err = os.ReadFile(file)
			require.NoError(t, err)
		}
	}
	return s
}

// check compares what the first of a cloud's nodes serves with the state.
func (s state) check(t *testing.T, cluster ...*cloud.Node) {
	node := cluster[0]
	const queried = "the DNS queries below are logged"
	fixture.Comparison{Exemptions: []fixture.Exemption{
		{Service: "logs", Operation: "DescribeLogStreams", Member: "logStreams+", Reason: queried},
		{Service: "logs", Operation: "FilterLogEvents", Member: "events+", Reason: queried},
	}}.Check(t, node, s.reads)
	s.access.Check(t, node)
	s.access.CheckSignIns(t, node)
	assert.Subset(t, auditEvents(t, node), s.events)
	assert.Subset(t, decode[[]any](t, node, "events"), s.stateChanges)
	for file, content := range s.blobs {
		copies := 0
		for _, member := range cluster {
			if found, err := os.ReadFile(filepath.Join(member.Dir, file)); err == nil && bytes.Equal(found, content) {
				copies++
			}
		}
		assert.GreaterOrEqual(t, copies, min(2, len(cluster)), "copies of %s", file)
	}
	assert.Equal(t, []string{"192.0.2.79"}, node.Dig("+short", "host-79.large.test"))
	assert.Len(t, node.Dig("+short", "+dnssec", "www.signed.test"), 2, "an address and its signature")

	hosts := []string{fixture.IdleHost}
	for _, member := range cluster {
		hosts = append(hosts, member.Name())
	}
	slices.Sort(hosts)
	testkit.Eventually(t, patience, func() (bool, string) {
		var names []string
		for _, host := range decode[[]struct{ Name string }](t, node, "machines", "nodes") {
			names = append(names, host.Name)
		}
		return slices.Equal(names, hosts), fmt.Sprint("machines nodes lists ", names)
	})
}

func auditEvents(t *testing.T, node *cloud.Node) []auditlog.Event {
	return decode[[]auditlog.Event](t, node, "audit", "--account", node.Account, "--limit", "100000")
}

func run(t *testing.T, node *cloud.Node, args ...string) {
	t.Helper()
	result := node.Spinifex(args...)
	require.Zero(t, result.Status, "%v: %s", args, result.Stderr)
}

// await repeats a command until it succeeds, and returns its output.
func await(t *testing.T, node *cloud.Node, args ...string) (stdout string) {
	t.Helper()
	testkit.Eventually(t, patience, func() (bool, string) {
		result := node.Spinifex(args...)
		stdout = result.Stdout
		return result.Status == 0, fmt.Sprint(args, ": ", result.Stdout, result.Stderr)
	})
	return stdout
}

func decode[T any](t *testing.T, node *cloud.Node, args ...string) (output T) {
	t.Helper()
	require.NoError(t, json.Unmarshal([]byte(await(t, node, append(args, "--output", "json")...)), &output))
	return output
}
