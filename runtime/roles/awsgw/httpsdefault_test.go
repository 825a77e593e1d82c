package awsgw

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/config"
)

func TestHTTPSListen_UpgradedNodeLeavesThePort(t *testing.T) {
	var cfg config.Config
	cfg.AWSGW.Listen = "10.0.0.1:9999"
	cfg.AWSGW.HTTPSAddress = config.HTTPSAuto
	expect := func(want, why string) {
		t.Helper()
		got, err := httpsListen(&cfg)
		require.NoError(t, err)
		require.Equal(t, want, got, why)
	}
	startGateway := func() {
		require.NoError(t, os.Mkdir(filepath.Join(cfg.Node.DataDir, "aws"), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(cfg.Node.DataDir, "aws", "config"), nil, 0o600))
	}

	cfg.Node.DataDir = t.TempDir()
	expect("10.0.0.1:443", "first start")
	startGateway()
	expect("10.0.0.1:443", "second start")

	cfg.Node.DataDir = t.TempDir()
	startGateway()
	expect("", "upgraded")
	cfg.Network.GuestAPI = config.GuestAPIOn
	expect("10.0.0.1:443", "links from guests need the port")
	cfg.Network.GuestAPI = config.GuestAPIAuto
	cfg.AWSGW.HTTPSAddress = "10.0.0.2"
	expect("10.0.0.2:443", "an explicit address")
}
