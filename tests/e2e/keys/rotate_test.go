package keys

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/aws/aws-sdk-go/service/ssm"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/tests/fixture"
)

func TestRotate_EveryService(t *testing.T) {
	t.Parallel()
	n := cloud.Start(t, cloud.Options{Binary: binary, Env: fixture.Env()})
	fixture.Fill(t, n)
	access := fixture.AddAccess(t, n)
	createBucket(t, n)
	require.NoError(t, putSecrets(n.Session(), "before"))
	require.NoError(t, putObject(n.Session(), "before"))
	oldSession := newSession(t, n)
	parameter := &ssm.PutParameterInput{
		Name: new("token"), Type: new("String"), Value: new("value"), Description: oldSession.SessionToken,
	}
	_, err := ssm.New(n.Session()).PutParameter(parameter)
	require.NoError(t, err)

	oldKey, oldFile := currentKey(t, n), copyKeyFile(t, n)
	oldBackup := filepath.Join(t.TempDir(), "old.backup")
	require.Contains(t, run(t, n, "backup", oldBackup), "need the key "+oldKey)
	sealedBefore := recordsUnder(t, n, oldKey)

	first := rotate(t, n)
	require.GreaterOrEqual(t, first.Records, len(sealedBefore))
	left := recordsUnder(t, n, oldKey)
	require.Len(t, left, 1, "only the parameter's description may still mention the old key")
	stored, err := ssm.New(n.Session()).GetParameterHistory(&ssm.GetParameterHistoryInput{Name: parameter.Name})
	require.NoError(t, err)
	require.Equal(t, parameter.Description, stored.Parameters[0].Description, "users' text must not change")
	require.NoError(t, checkSecrets(n.Session(), "before"))
	require.NoError(t, useSession(n, oldSession), "the grace period is not over")
	access.CheckSignIns(t, n)

	second := rotate(t, n, "--grace", "0")
	require.Empty(t, recordsUnder(t, n, first.Key))
	require.ErrorContains(t, useSession(n, oldSession), "InvalidClientTokenId")
	require.NoError(t, useSession(n, newSession(t, n)))
	require.NoError(t, putSecrets(n.Session(), "after"))
	require.NoError(t, putObject(n.Session(), "after"))
	for _, name := range []string{"before", "after"} {
		require.NoError(t, checkSecrets(n.Session(), name))
		require.NoError(t, checkObject(n.Session(), name))
	}
	access.Check(t, n)
	fixture.Change(t, n)
	refused(t, n, "expected 0 or a positive duration", "keys", "rotate", "--grace", "-1h")

	newBackup := filepath.Join(t.TempDir(), "new.backup")
	require.Contains(t, run(t, n, "backup", newBackup), "need the key "+second.Key)
	newFile := copyKeyFile(t, n)
	n.Stop()

	withOldFile := cloud.New(t, cloud.Options{Binary: binary, SealingKey: oldFile, Env: fixture.Env()})
	refused(t, withOldFile, "are sealed with key "+second.Key, "restore", newBackup)
	restore(t, withOldFile, oldBackup)
	require.NoError(t, checkSecrets(withOldFile.Session(), "before"))

	withNewFile := cloud.New(t, cloud.Options{Binary: binary, SealingKey: newFile, Env: fixture.Env()})
	restore(t, withNewFile, oldBackup)
	access.Check(t, withNewFile)
	require.NoError(t, checkSecrets(withNewFile.Session(), "before"))
	require.Equal(t, left, recordsUnder(t, withNewFile, oldKey), "a restore must not bring back the old key")
	require.Equal(t, second.Key, currentKey(t, withNewFile))
}

func restore(t *testing.T, n *cloud.Node, backup string) {
	t.Helper()
	run(t, n, "restore", backup)
	n.Start()
	n.WaitReady()
}

// Each round kills a new rotation one durable write later than the round before, and then resumes it.
func TestRotate_KilledAtEachWrite(t *testing.T) {
	t.Parallel()
	n := cloud.Start(t, cloud.Options{Binary: binary})
	require.NoError(t, putSecrets(n.Session(), "kept"))
	previous := currentKey(t, n)
	resumed := 0
	for write := 1; ; write++ {
		r := n.SpinifexWith([]string{fmt.Sprintf("SPINIFEX_FAULT=write=exit:after=%d", write)}, "keys", "rotate")
		if r.Status != killed {
			require.Zero(t, r.Status, r.Stderr)
			t.Logf("killed before each of %d writes, and resumed %d times", write-1, resumed)
			break
		}
		if testkit.Full() || write%3 == 0 {
			restart(n)
		}
		require.NoError(t, checkSecrets(n.Session(), "kept"), "killed before write %d", write)
		if write == 6 {
			require.Contains(t, run(t, n, "keys", "status"), "The rotation is not finished")
			require.Contains(t, n.Spinifex("doctor").Stdout, "spinifex keys rotate")
		}
		result := rotate(t, n)
		if result.Resumed {
			resumed++
		}
		require.Empty(t, recordsUnder(t, n, previous), "killed before write %d", write)
		previous = result.Key
	}
	require.GreaterOrEqual(t, resumed, 5)
	restart(n)
	require.NoError(t, checkSecrets(n.Session(), "kept"))
	require.NotContains(t, n.Spinifex("doctor").Stdout, "spinifex keys")
}
