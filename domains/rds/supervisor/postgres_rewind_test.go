package supervisor

import (
	"os"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestCheckRewoundWAL(t *testing.T) {
	const (
		label   = "START WAL LOCATION: 1/50000D8 (file 000000010000000100000005)\nCHECKPOINT LOCATION: 1/6000060\n"
		history = "1\t1/7000100\tno recovery target specified\n"
	)
	end := walCursor{2, 0x109000000}
	needed := []string{
		"000000010000000100000005", "000000010000000100000006", "000000020000000100000007", "000000020000000100000008",
	}
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(dir+"/pg_wal", 0o700))
	write := func(name, text string) { require.NoError(t, os.WriteFile(dir+"/"+name, []byte(text), 0o600)) }
	assert.NoError(t, checkRewoundWAL(dir, end), "there was nothing to rewind")

	write("backup_label", label)
	write("pg_wal/00000002.history", history)
	write("pg_wal/000000010000000100000007", "") // it ends at the fork, so it cannot replace the next timeline's
	for _, segment := range needed {
		write("pg_wal/"+segment, "")
	}
	assert.NoError(t, checkRewoundWAL(dir, end))
	for _, segment := range needed {
		require.NoError(t, os.Remove(dir+"/pg_wal/"+segment))
		assert.ErrorContains(t, checkRewoundWAL(dir, end), "removed the WAL segment "+segment)
		write("pg_wal/"+segment, "")
	}

	write("backup_label", "START")
	assert.ErrorContains(t, checkRewoundWAL(dir, end), "parse backup_label")
}
