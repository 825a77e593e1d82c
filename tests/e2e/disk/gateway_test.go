package disk

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestStandaloneGateway_RationsObjects(t *testing.T) {
	testkit.RequireFull(t)
	dir := filepath.Join(mountDisk(t, 200<<20, "mkfs.ext4", "-q", "-F", "-m", "0"), "data")
	daemon := cloud.New(t, cloud.Options{Binary: binary, Dir: dir, Role: "daemon"})
	daemon.Start()
	testkit.Eventually(t, time.Minute, func() (bool, string) {
		leases, fault := daemon.TryLeases()
		return len(leases) > 0, fault
	})
	gateway := cloud.New(t, cloud.Options{Binary: binary, Dir: dir, Role: "awsgw"})
	gateway.Start("SPINIFEX_NATS_LISTEN=" + daemon.NATS)
	gateway.WaitReady()
	busy, quiet := newTeam(t, gateway, "busy"), newTeam(t, gateway, "quiet")

	writeUntilRejected(t, busy.upload, 1<<20)
	writeUntilRejected(t, busy.upload, 10_000)
	require.ErrorContains(t, busy.upload(200_000), "this account's PutObject")
	require.NoError(t, quiet.upload(20_000))
}
