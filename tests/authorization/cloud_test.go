package authorization

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/runtime/daemon"
	"github.com/mulgadc/spinifex/runtime/node"
	"github.com/mulgadc/spinifex/runtime/operator"
	"github.com/mulgadc/spinifex/tests/fixture"
)

// testCloud is a cloud of one node in the test's process.
type testCloud struct {
	endpoint string
	image    string
	conn     *messaging.Conn
	accounts *operator.Accounts
	observer *observer
}

func startCloud(t *testing.T) *testCloud {
	t.Helper()
	dir := t.TempDir()
	environ := append(fixture.Env(),
		"SPINIFEX_NODE_DATA_DIR="+filepath.Join(dir, "data"), "SPINIFEX_NETWORK_DRIVER=none",
		"SPINIFEX_AWSGW_LISTEN=127.0.0.1:0", "SPINIFEX_DNS_LISTEN=127.0.0.1:0",
		"SPINIFEX_NATS_LISTEN=127.0.0.1:0", "SPINIFEX_TELEMETRY_LISTEN=127.0.0.1:0")
	cfg, err := config.Load(config.Source{Environ: environ, Host: config.Host{Hostname: "n1", Home: dir}})
	require.NoError(t, err)
	c := &testCloud{observer: &observer{}}
	c.endpoint = runDaemon(t, cfg, c.observer).Client.Endpoint

	access, err := node.ReadClient(cfg.Node.DataDir, node.RoleOperator)
	require.NoError(t, err)
	conn, err := messaging.Connect(t.Context(),
		messaging.Options{Name: "test/cli", URL: access.URL, User: access.User, Password: access.Password})
	require.NoError(t, err)
	t.Cleanup(conn.Close)
	c.conn = conn
	c.accounts, err = operator.OpenAccounts(cfg, conn)
	require.NoError(t, err)
	fixture.AddIdleHost(t, cfg.Node.DataDir)
	c.image = addImage(t, cfg, conn)
	addModel(t, cfg, conn)
	return c
}

func runDaemon(t *testing.T, cfg *config.Config, o *observer) daemon.Info {
	t.Helper()
	var log testkit.Buffer
	ready := make(chan daemon.Info, 1)
	ended := make(chan error, 1)
	go func() {
		defer close(ended)
		ended <- daemon.Run(t.Context(), daemon.Options{
			Config: cfg,
			Roles: []node.Role{
				node.RoleNATS, node.RoleDaemon, node.RoleVPCD, node.RoleAgent, node.RoleDNS, node.RoleAWSGW,
			},
			Version:          "v0.0.1",
			Log:              slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelError})),
			Ready:            func(info daemon.Info) { ready <- info },
			InterceptGateway: o.intercept,
		})
	}()
	t.Cleanup(func() {
		<-ended
		if t.Failed() {
			t.Logf("errors in the daemon's log:\n%s", log.String())
		}
	})
	select {
	case info := <-ready:
		return info
	case err := <-ended:
		t.Fatalf("the daemon did not start: %v", err)
		return daemon.Info{}
	}
}

func addImage(t *testing.T, cfg *config.Config, conn *messaging.Conn) string {
	t.Helper()
	request := operator.ImageRequest{Source: t.TempDir()}
	request.Name = "base"
	request.TempDir = t.TempDir()
	request.Progress = func(operator.ImageProgress) {}
	require.NoError(t, os.Mkdir(filepath.Join(request.Source, "sbin"), 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(request.Source, "sbin", "init"), []byte("#!/bin/sh\n"), 0o755))
	image, err := operator.AddImage(t.Context(), cfg, conn, request)
	require.NoError(t, err)
	return image.ID
}

func addModel(t *testing.T, cfg *config.Config, conn *messaging.Conn) {
	t.Helper()
	request := &operator.ModelImport{TempDir: t.TempDir(), Progress: func(string, int64, int64) {}}
	request.Model.ID = "acme.tiny"
	request.Model.Engine = "command"
	request.Model.MemoryMiB = 1
	request.Model.Args = []string{"/bin/false", "{socket}"}
	request.Model.Terms.Similarity = 0.4
	require.NoError(t, request.Prepare())
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	require.NoError(t, operator.WithModels(ctx, cfg, conn, true, func(models operator.Models) error {
		_, err := models.Add(ctx, request, models.Blobs)
		return err
	}))
}
