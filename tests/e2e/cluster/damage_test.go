package cluster

import (
	"bytes"
	"cmp"
	binenc "encoding/binary"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/service/ssm"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

const (
	parameters = 20
	// victim is the parameter whose record is damaged.
	victim = 7
)

func parameterValue(i int) string { return fmt.Sprintf("value-of-parameter-%03d", i) }

// parameterInput repeats the value as the pattern, which is what findValue finds. The value itself is sealed, and a
// description would also be in the record of the change's event.
func parameterInput(i int) *ssm.PutParameterInput {
	return &ssm.PutParameterInput{
		Name: aws.String(fmt.Sprint("p", i)), Value: aws.String(parameterValue(i)), Type: aws.String("String"),
		AllowedPattern: aws.String(parameterValue(i)),
	}
}

func putParameters(t *testing.T, n *cloud.Node) {
	t.Helper()
	client := ssm.New(n.Session())
	for i := range parameters {
		_, err := client.PutParameter(parameterInput(i))
		require.NoError(t, err)
	}
}

// hasParameters reads all parameters but the dropped one. The store may be unavailable for a while, but no answer may
// say that a parameter does not exist.
func hasParameters(t *testing.T, n *cloud.Node, dropped int) {
	t.Helper()
	client := ssm.New(n.Session())
	for i := range parameters {
		if i == dropped {
			continue
		}
		testkit.Eventually(t, time.Minute, func() (bool, string) {
			out, err := client.GetParameter(&ssm.GetParameterInput{Name: aws.String(fmt.Sprint("p", i))})
			if err != nil {
				require.NotContains(t, err.Error(), ssm.ErrCodeParameterNotFound, "p%d on %s", i, n.Name())
				return false, err.Error()
			}
			require.Equal(t, parameterValue(i), *out.Parameter.Value)
			return true, ""
		})
	}
}

// lacksParameter checks that a parameter is neither served nor in the node's own files.
func lacksParameter(t *testing.T, n *cloud.Node, i int) {
	t.Helper()
	testkit.Eventually(t, time.Minute, func() (bool, string) {
		_, err := ssm.New(n.Session()).GetParameter(&ssm.GetParameterInput{Name: parameterInput(i).Name})
		require.Error(t, err, "p%d on %s", i, n.Name())
		return strings.Contains(err.Error(), ssm.ErrCodeParameterNotFound), err.Error()
	})
	file, _ := findValue(t, n, i)
	assert.Empty(t, file, "the copy on %s has p%d", n.Name(), i)
}

// findValue returns the block of a node's store that has a parameter's value, and the offset; "" if there is none.
func findValue(t *testing.T, n *cloud.Node, i int) (file string, offset int) {
	t.Helper()
	for _, store := range []string{"nats", "nats/cluster"} {
		files, err := filepath.Glob(filepath.Join(n.Dir, store, "jetstream/$G/streams/KV_spinifex-ssm/msgs/*.blk"))
		require.NoError(t, err)
		for _, file := range files {
			data, _ := os.ReadFile(file) // the server may have removed it
			if offset := bytes.LastIndex(data, []byte(parameterValue(i))); offset >= 0 {
				return file, offset
			}
		}
	}
	return "", 0
}

// awaitCopy waits until a node's own files have a parameter.
func awaitCopy(t *testing.T, n *cloud.Node, i int) {
	t.Helper()
	testkit.Eventually(t, 2*time.Minute, func() (bool, string) {
		file, _ := findValue(t, n, i)
		return file != "", fmt.Sprintf("%s has no intact p%d", n.Name(), i)
	})
}

func flipBit(t *testing.T, n *cloud.Node, i int) {
	t.Helper()
	file, offset := findValue(t, n, i)
	f, err := os.OpenFile(file, os.O_WRONLY, 0)
	require.NoError(t, err)
	_, err = f.WriteAt([]byte{parameterValue(i)[0] ^ 1}, int64(offset))
	require.NoError(t, err)
	require.NoError(t, f.Close())
}

func awaitDoctor(t *testing.T, n *cloud.Node, status int, text string) {
	t.Helper()
	testkit.Eventually(t, 2*time.Minute, func() (bool, string) {
		r := n.Spinifex("doctor")
		return r.Status == status && strings.Contains(r.Stdout, text), r.Stdout + r.Stderr
	})
}

func metricsOf(t *testing.T, n *cloud.Node) string {
	t.Helper()
	resp, err := http.Get("http://" + n.Telemetry + "/metrics")
	require.NoError(t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	return string(text)
}

func refusesBackup(t *testing.T, n *cloud.Node, flags ...string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "backup")
	r := n.Spinifex(append([]string{"backup", file}, flags...)...)
	assert.Equal(t, 1, r.Status)
	assert.Contains(t, r.Stderr, "is damaged")
	assert.NoFileExists(t, file)
}

func TestDamagedStore_OneNode(t *testing.T) {
	t.Parallel()
	n := cloud.Start(t, cloud.Options{Binary: binary})
	putParameters(t, n)
	flipBit(t, n, victim)
	awaitDoctor(t, n, 1, "the copy of KV_spinifex-ssm on n1 is damaged")
	audit := n.Spinifex("bucket", "audit")
	assert.Equal(t, 1, audit.Status)
	assert.Contains(t, audit.Stdout, "damaged: n1")
	assert.Regexp(t, `spinifex_store_damaged_copies\{.*state="damaged".*\} 1`, metricsOf(t, n))
	refusesBackup(t, n)

	n.Stop()
	refusesBackup(t, n, "--stopped")
	n.Start()
	ended(t, n, "spinifex bucket salvage")

	r := n.Spinifex("bucket", "salvage")
	assert.Equal(t, 1, r.Status)
	assert.Contains(t, r.Stdout, `in the record "spinifex-ssm.`)
	r = n.Spinifex("bucket", "salvage", "--yes")
	require.Equal(t, 0, r.Status, r.Stderr)
	n.Start()
	n.WaitReady()
	hasParameters(t, n, victim)
	lacksParameter(t, n, victim)
	awaitDoctor(t, n, 0, "no faults found")
}

func TestDamagedStore_ThreeNodes(t *testing.T) {
	t.Parallel()
	nodes := formWithParameters(t)
	rebuilt := func(n *cloud.Node) {
		t.Helper()
		for _, gateway := range nodes {
			hasParameters(t, gateway, -1)
		}
		awaitCopy(t, n, victim)
		awaitDoctor(t, n, 0, "note: the copy of KV_spinifex-ssm on "+n.Name()+" was found damaged")
		assert.Regexp(t, `spinifex_store_damaged_copies\{.*state="repaired".*\} 1`, metricsOf(t, n))
	}

	t.Log("damage on a stopped node")
	nodes[1].Stop()
	flipBit(t, nodes[1], victim)
	refusesBackup(t, nodes[1], "--stopped")
	nodes[1].Start()
	nodes[1].WaitReady()
	rebuilt(nodes[1])

	t.Log("damage on a running node")
	flipBit(t, nodes[0], victim)
	rebuilt(nodes[0])

	t.Log("damage on all nodes, of which the first to be salvaged lacks the last write")
	nodes[2].Kill()
	late := parameterInput(parameters).SetOverwrite(true)
	testkit.Eventually(t, time.Minute, func() (bool, string) {
		_, err := ssm.New(nodes[0].Session()).PutParameter(late)
		return err == nil, fmt.Sprint(err)
	})
	for _, n := range nodes[:2] {
		awaitCopy(t, n, parameters)
	}
	for _, n := range nodes[:2] {
		n.Kill()
	}
	// The last two lose different records. The Raft log can restore either, so the test does not require a loss.
	damageAll(t, nodes, victim+1, victim+1, victim)
	salvage(t, nodes[2])
	testkit.Eventually(t, time.Minute, func() (bool, string) {
		waiting := lastLine(nodes[1].Output(), "waiting for a node with an intact")
		return strings.Contains(waiting, "n3: intact candidate"), nodes[1].Output()
	})
	salvage(t, nodes[1])
	for _, n := range nodes {
		n.WaitReady()
	}
	for _, n := range nodes {
		awaitCopy(t, n, victim+1)
		awaitCopy(t, n, parameters)
	}
	awaitDoctor(t, nodes[0], 0, "no faults found")
	for _, n := range nodes {
		hasParameters(t, n, victim)
	}
}

func TestDamagedStore_OneSalvageRepairsThreeNodes(t *testing.T) {
	testkit.RequireFull(t)
	t.Parallel()
	nodes := formWithParameters(t)
	for _, n := range nodes {
		n.Stop() // after a kill, the server would restore the dropped record from its Raft log
	}
	sortLatestFirst(t, nodes) // one salvage is enough only on the latest copy
	damageAll(t, nodes, victim, victim+1, victim+2)
	salvage(t, nodes[0])
	for _, n := range nodes {
		n.WaitReady()
	}
	for _, n := range nodes {
		awaitCopy(t, n, victim+1)
		awaitCopy(t, n, victim+2)
		hasParameters(t, n, victim)
		lacksParameter(t, n, victim)
	}
	awaitDoctor(t, nodes[0], 0, "no faults found")
}

func TestDamagedStore_TwoOfThreeCopies(t *testing.T) {
	testkit.RequireFull(t)
	t.Parallel()
	nodes := formWithParameters(t)
	nodes[0].Stop()
	flipBit(t, nodes[0], victim)
	flipBit(t, nodes[1], victim+1)
	nodes[0].Start()
	nodes[0].WaitReady()
	for _, n := range nodes {
		awaitCopy(t, n, victim)
		awaitCopy(t, n, victim+1)
	}
	awaitDoctor(t, nodes[0], 0, "no faults found")
	for _, n := range nodes {
		hasParameters(t, n, -1)
	}
}

// The intact node truncates its copy once a second server runs, and cannot replay all of it without the third.
func TestDamagedStore_TwoOfThreeCopiesAfterACrash(t *testing.T) {
	testkit.RequireFull(t)
	t.Parallel()
	nodes := formWithParameters(t)
	// An event that is still being relayed would become the entry that the replay leaves out.
	const relayed = 2 * time.Second
	var latest uint64
	var changed time.Time
	testkit.Eventually(t, time.Minute, func() (bool, string) {
		last := []uint64{lastSequence(t, nodes[0]), lastSequence(t, nodes[1]), lastSequence(t, nodes[2])}
		if slices.Max(last) != latest {
			latest, changed = slices.Max(last), time.Now()
		}
		return slices.Min(last) == latest && time.Since(changed) > relayed, fmt.Sprint(last)
	})
	for _, n := range nodes {
		n.Kill()
	}
	sortLatestFirst(t, nodes)
	intact, late, early := nodes[0], nodes[1], nodes[2]
	beforeCrash := lastSequence(t, intact)
	flipBit(t, early, victim)
	flipBit(t, late, victim+1)
	intact.Start()
	early.Start()
	testkit.Eventually(t, time.Minute, func() (bool, string) {
		return lastSequence(t, intact) < beforeCrash, "the intact copy has not been truncated"
	})
	late.Start()
	for _, n := range nodes {
		n.WaitReady()
	}
	for _, n := range nodes {
		awaitCopy(t, n, victim)
		awaitCopy(t, n, victim+1)
		hasParameters(t, n, -1)
	}
}

// The node that is unreachable when the rebuild begins could be damaged too, and win the first election.
func TestDamagedStore_RepeatsARebuildAfterAnElection(t *testing.T) {
	testkit.RequireFull(t)
	t.Parallel()
	nodes := formWithParameters(t)
	for _, n := range nodes {
		n.Kill()
	}
	awaitLog := func(text string) {
		t.Helper()
		testkit.Eventually(t, 2*time.Minute, func() (bool, string) {
			return strings.Contains(nodes[0].Output(), text), nodes[0].Output()
		})
	}
	flipBit(t, nodes[0], victim)
	nodes[0].Start()
	nodes[1].Start()
	awaitLog("rebuilding it from the other nodes")
	nodes[2].Start()
	awaitLog("rebuilding it again")
	awaitLog("damaged stream rebuilt")
	awaitCopy(t, nodes[0], victim)
	awaitDoctor(t, nodes[0], 0, "note: the copy of KV_spinifex-ssm on n1 was found damaged")
	kept := testkit.Must(filepath.Glob(filepath.Join(nodes[0].Dir, "nats/cluster/damaged/*/damage.json")))(t)
	require.Len(t, kept, 1)
	assert.Contains(t, string(testkit.Must(os.ReadFile(kept[0]))(t)), "in the record", "the original files are kept")
	hasParameters(t, nodes[0], -1)
}

func formWithParameters(t *testing.T) []*cloud.Node {
	t.Helper()
	nodes := cloud.Form(t, cloud.Options{Binary: binary}, 3)
	putParameters(t, nodes[0])
	for _, n := range nodes {
		awaitCopy(t, n, parameters-1)
	}
	return nodes
}

// lastSequence returns the number of the latest record in a cluster member's copy of the parameters.
func lastSequence(t *testing.T, n *cloud.Node) uint64 {
	t.Helper()
	// A record begins with its length and its sequence, whose highest bits are flags.
	const prefix, lengthFlag, sequenceFlags = 12, 1 << 31, 3 << 62
	blocks := filepath.Join(n.Dir, "nats/cluster/jetstream/$G/streams/KV_spinifex-ssm/msgs/*.blk")
	var last uint64
	for _, file := range testkit.Must(filepath.Glob(blocks))(t) {
		data, _ := os.ReadFile(file) // the server may have removed it
		for len(data) >= prefix {
			length := int(binenc.LittleEndian.Uint32(data) &^ lengthFlag)
			if length < prefix || length > len(data) {
				break
			}
			last = max(last, binenc.LittleEndian.Uint64(data[4:])&^sequenceFlags)
			data = data[length:]
		}
	}
	return last
}

// sortLatestFirst sorts stopped nodes, whose copies differ if events were still being relayed.
func sortLatestFirst(t *testing.T, nodes []*cloud.Node) {
	t.Helper()
	slices.SortFunc(nodes, func(a, b *cloud.Node) int { return cmp.Compare(lastSequence(t, b), lastSequence(t, a)) })
}

// damageAll damages one parameter on each of the stopped nodes, and starts them. All then wait for an intact copy.
func damageAll(t *testing.T, nodes []*cloud.Node, victims ...int) {
	t.Helper()
	for i, n := range nodes {
		flipBit(t, n, victims[i])
	}
	for _, n := range nodes {
		n.Start()
	}
	for _, n := range nodes {
		testkit.Eventually(t, time.Minute, func() (bool, string) {
			waiting := lastLine(n.Output(), "waiting for a node with an intact")
			return strings.Count(waiting, ": damaged") == 2, n.Output()
		})
		file, _ := findValue(t, n, 0)
		assert.NotEmpty(t, file, "%s has kept its copy", n.Name())
	}
}

func salvage(t *testing.T, n *cloud.Node) {
	t.Helper()
	n.Stop()
	r := n.Spinifex("bucket", "salvage", "--yes")
	require.Equal(t, 0, r.Status, r.Stderr)
	r = n.Spinifex("backup", "--stopped", filepath.Join(t.TempDir(), "backup"))
	assert.Equal(t, 0, r.Status, r.Stderr)
	assert.Contains(t, r.Stderr, "lacks the records that a salvage dropped")
	n.Start()
}

// lastLine returns the last line of a log that has a text.
func lastLine(log, text string) string {
	line, _, _ := strings.Cut(log[max(0, strings.LastIndex(log, text)):], "\n")
	return line
}
