package keys

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// killCARotations rotates a CA repeatedly. Each round kills every step one durable write later than the round before,
// restarts the node, and repeats the step. check runs after each restart and after each complete step.
func killCARotations(t *testing.T, n *cloud.Node, kind string, check func()) {
	t.Helper()
	kills := 0
	for write := 1; ; write++ {
		before := kills
		fault := []string{fmt.Sprintf("SPINIFEX_FAULT=write=exit:after=%d", write)}
		for _, step := range []string{"add", "switch", "retire"} {
			r := n.SpinifexWith(fault, "keys", "ca", step, kind)
			if r.Status == killed {
				kills++
				restart(n)
				check()
				run(t, n, "keys", "ca", step, kind)
			} else {
				require.Zero(t, r.Status, "%s before write %d: %s", step, write, r.Stderr)
			}
			check()
		}
		require.NotContains(t, run(t, n, "keys", "status"), "next:")
		if kills == before {
			break
		}
	}
	require.GreaterOrEqual(t, kills, 3)
	t.Logf("killed %d times", kills)
}

func TestRotateCA_APIKilledAtEachWrite(t *testing.T) {
	testkit.RequireFull(t)
	n := cloud.Start(t, cloud.Options{Binary: binary, Env: []string{"SPINIFEX_AWSGW_HTTPS_ADDRESS=" + httpsAddress}})
	require.NoError(t, putSecrets(n.Session(), "kept"))
	first := run(t, n, "ca")
	killCARotations(t, n, "api", func() {
		require.NoError(t, handshake(t, run(t, n, "ca")))
		require.NoError(t, checkSecrets(n.Session(), "kept"))
	})
	last := run(t, n, "ca")
	require.Equal(t, 1, strings.Count(last, "BEGIN CERTIFICATE"))
	require.NotEqual(t, first, last)
}

func TestRotateCA_ClusterKilledAtEachWrite(t *testing.T) {
	testkit.RequireFull(t)
	nodes := cloud.Form(t, cloud.Options{Binary: binary}, 3)
	awaitHealthy(t, nodes[0])
	require.NoError(t, putSecrets(nodes[0].Session(), "kept"))
	oldCertificate := certify(t, nodes[0])
	killCARotations(t, nodes[0], "cluster", func() {
		for _, n := range nodes {
			// The restarted node may have led a stream, which then needs an election.
			testkit.Eventually(t, cloud.StartTimeout, func() (bool, string) {
				err := checkSecrets(n.Session(), "kept")
				return err == nil, fmt.Sprint(err)
			})
		}
	})
	require.Error(t, connectAs(t, nodes[2], oldCertificate))
	require.NoError(t, connectAs(t, nodes[2], certify(t, nodes[0])))
}
