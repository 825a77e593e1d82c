package cluster

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/service/ssm"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// lateParameter is written while one node is down.
const lateParameter = parameters

// Without the write in its log, the damaged node would vote for the one that never had it.
func TestDamagedRaftLog_KeepsAWriteThatTheOtherNodeLacks(t *testing.T) {
	testkit.RequireFull(t)
	t.Parallel()
	damaged, intact, behind := crashWithDamagedRaftLog(t)
	damaged.Start()
	behind.Start()
	testkit.Eventually(t, time.Minute, func() (bool, string) {
		waiting := lastLine(damaged.Output(), "waiting for a node with an intact")
		return strings.Contains(waiting, behind.Name()+": intact"), damaged.Output()
	})

	intact.Start()
	for _, n := range []*cloud.Node{damaged, intact, behind} {
		n.WaitReady()
		awaitCopy(t, n, lateParameter)
		hasParameters(t, n, -1)
	}
	awaitDoctor(t, damaged, 0, "note: the copy of KV_spinifex-ssm on "+damaged.Name()+" was found damaged")
}

func TestDamagedRaftLog_RecoverWithoutAnIntactCopy(t *testing.T) {
	testkit.RequireFull(t)
	t.Parallel()
	damaged, _, _ := crashWithDamagedRaftLog(t)
	r := damaged.Spinifex("bucket", "salvage", "--yes")
	assert.Equal(t, 1, r.Status)
	assert.Contains(t, r.Stderr, "a salvage cannot repair")

	command := []string{"cluster", "recover", "--no-backup", "--yes"}
	r = damaged.Spinifex(command...)
	require.Equal(t, 1, r.Status, r.Stdout)
	assert.Contains(t, r.Stderr, "--accept-incomplete KV_spinifex-ssm")
	r = damaged.Spinifex(append(command, "--accept-incomplete", "KV_spinifex-ssm")...)
	require.Contains(t, []int{0, 3}, r.Status, r.Stderr)
	damaged.Start()
	damaged.WaitReady()
	hasParameters(t, damaged, -1)
	late := &ssm.GetParameterInput{Name: parameterInput(lateParameter).Name}
	got := testkit.Must(ssm.New(damaged.Session()).GetParameter(late))(t)
	assert.Equal(t, parameterValue(lateParameter), *got.Parameter.Value)
}

// crashWithDamagedRaftLog returns the killed nodes of a cluster. Two have stored lateParameter, of which the first has
// a damaged entry for it in its Raft log.
func crashWithDamagedRaftLog(t *testing.T) (damaged, intact, behind *cloud.Node) {
	t.Helper()
	nodes := formWithParameters(t)
	damaged, intact, behind = nodes[0], nodes[1], nodes[2]
	behind.Kill()
	testkit.Eventually(t, 3*time.Minute, func() (bool, string) {
		_, err := ssm.New(damaged.Session()).PutParameter(parameterInput(lateParameter).SetOverwrite(true))
		if err != nil {
			return false, err.Error()
		}
		awaitCopy(t, damaged, lateParameter)
		awaitCopy(t, intact, lateParameter)
		damaged.Kill()
		intact.Kill()
		if damageEntries(t, parametersGroup(t, damaged), parameterValue(lateParameter)) {
			return true, ""
		}
		damaged.Start()
		intact.Start()
		damaged.WaitReady()
		intact.WaitReady()
		return false, "the server has compacted its Raft log"
	})
	return damaged, intact, behind
}

// parametersGroup returns the directory of the Raft group that has the parameters.
func parametersGroup(t *testing.T, n *cloud.Node) string {
	t.Helper()
	for _, group := range testkit.Must(filepath.Glob(filepath.Join(n.Dir, raftGroups, "S-*")))(t) {
		labels, _ := os.ReadFile(filepath.Join(group, "meta.inf")) // the server may have been creating the group
		if bytes.Contains(labels, []byte(`"KV_spinifex-ssm"`)) {
			return group
		}
	}
	require.FailNow(t, "no Raft group has the parameters")
	return ""
}

// damageEntries changes the entries with a text in a stopped Raft group's log, and reports whether there were any.
func damageEntries(t *testing.T, group, text string) (found bool) {
	t.Helper()
	value := []byte(text)
	for _, file := range testkit.Must(filepath.Glob(filepath.Join(group, "msgs/*.blk")))(t) {
		data := testkit.Must(os.ReadFile(file))(t)
		found = found || bytes.Contains(data, value)
		require.NoError(t, os.WriteFile(file, bytes.ReplaceAll(data, value, bytes.ToUpper(value)), 0o600))
	}
	return found
}
