package backup

import (
	"testing"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestCopyState_ListsKubernetesLogWithAGap(t *testing.T) {
	l, ctx := newBackupLab(t), t.Context()
	js := l.conn.JetStream()
	config := jetstream.StreamConfig{Name: KubernetesLogPrefix + "demo", Subjects: []string{"records"}}
	stream := testkit.Must(js.CreateStream(ctx, config))(t)
	for range 5 {
		testkit.Must(js.Publish(ctx, "records", []byte("record")))(t)
	}
	require.NoError(t, stream.Purge(ctx, jetstream.WithPurgeSequence(2)))
	assert.Empty(t, l.backUpState(t).Missing, "a trim is no gap")

	require.NoError(t, stream.DeleteMsg(ctx, 3))
	want := []string{"the objects of Kubernetes cluster demo: its log has lost records"}
	assert.Equal(t, want, l.backUpState(t).Missing)
}
