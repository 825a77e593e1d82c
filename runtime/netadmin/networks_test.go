package netadmin

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/network/networkapi"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestFlows_OneNodeFails(t *testing.T) {
	srv, _, js := testkit.StartTestJetStream(t)
	conn, err := messaging.Connect(t.Context(), messaging.Options{Name: "test", InProcess: srv})
	require.NoError(t, err)
	t.Cleanup(conn.Close)
	log := slog.New(slog.DiscardHandler)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 3)
	background := func(run func(context.Context) error) {
		go func() { ended <- run(ctx) }()
		t.Cleanup(func() { cancel(); <-ended })
	}

	const account, id = "000000000001", "fl-1"
	all := records.New(records.Options{Bucket: kvstore.Open(js, ec2api.Bucket), Kinds: ec2api.Kinds(), Log: log})
	background(all.Run)
	_, err = records.Change(t.Context(), all, func(tx *records.Tx) (bool, error) {
		tx.Put(&ec2api.FlowLog{Head: resource.Head{Account: account, ID: id}})
		return true, nil
	}, account)
	require.NoError(t, err)
	places := kvstore.Open(js, networkapi.Bucket)
	dirs := map[string]string{"n1": t.TempDir(), "n2": t.TempDir()}
	for node, dir := range dirs {
		value, err := kvstore.NewStore[networkapi.Host](nil, networkapi.Version).Encode(&networkapi.Host{Node: node})
		require.NoError(t, err)
		_, err = places.Put(t.Context(), networkapi.Key(networkapi.KindHost, node), value)
		require.NoError(t, err)
		background(func(ctx context.Context) error { return ServeFlowRequests(ctx, conn, node, dir) })
	}
	require.NoError(t, os.Mkdir(filepath.Join(dirs["n1"], id+".log"), 0o700)) // which cannot be read
	require.NoError(t, os.WriteFile(filepath.Join(dirs["n2"], id+".log"), []byte("one\ntwo\n"), 0o600))

	networks := NewNetworks(conn, log)
	lines, err := networks.Flows(t.Context(), id, 10)
	require.ErrorContains(t, err, "read fl-1 on node n1")
	assert.Equal(t, []string{"one", "two"}, lines)
	_, err = networks.Flows(t.Context(), "fl-2", 10)
	require.EqualError(t, err, `there is no flow log "fl-2"`)
}
