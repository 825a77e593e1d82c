package upgrade

import (
	"path/filepath"
	"testing"

	"github.com/aws/aws-sdk-go/service/s3"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/process"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// Until the last node is upgraded, the others must be able to go back, with the data that they wrote meanwhile.
func TestRollingUpgrade_FromLastReleaseWithRollback(t *testing.T) {
	last := testkit.Must(process.ReleaseBinary(t.Context(), process.LastRelease))(t)
	options := make([]cloud.Options, 3)
	for i := range options {
		options[i].Binary = filepath.Join(t.TempDir(), "spinifex")
		install(t, options[i].Binary, last)
	}
	nodes := cloud.FormOf(t, options)
	_, err := storage(nodes[0]).CreateBucket(&s3.CreateBucketInput{Bucket: new(bucket)})
	require.NoError(t, err)
	var written ledger
	written.writeAndCheck(t, nodes)

	restartWith := func(i int, binary string) {
		t.Helper()
		nodes[i].Stop()
		install(t, options[i].Binary, binary)
		nodes[i].Start()
		nodes[i].WaitReady()
		awaitOutput(t, nodes[i], "", "bucket", "audit")
		written.writeAndCheck(t, nodes)
	}
	restartWith(0, current)
	restartWith(1, current)
	restartWith(0, last)
	restartWith(0, current)
	restartWith(2, current)
	awaitOutput(t, nodes[0], "0 blobs missing, 0 corrupt", "objects", "status")
	checkBackup(t, nodes[1], current, written)
}
