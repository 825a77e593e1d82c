package rds

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/rds"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

func TestBackup_KeysOfDeletedInstance(t *testing.T) {
	w := newWorld(t, newService(t), 1)
	require.Empty(t, w.try(createInstance+encrypted+`"DBName":"shop",`+onA))
	require.True(t, w.reconcile(50))
	original := w.instance("a")
	require.Empty(t, w.try(`DeleteDBInstance "FinalDBSnapshotIdentifier":"s","DeleteAutomatedBackups":false,`+onA))
	require.True(t, w.reconcile(50))
	deleted := w.databases()[0] // it waits for a worker to retire its grant
	w.change(func(tx *records.Tx) { tx.Delete(deleted) })

	p := &accessPlan{Plan: &aws.Plan{Lookup: func(_, _ string, in any) (any, error) {
		return w.resolveBackup(t.Context(), w.call, in.(*aws.ResolveInput))
	}}}
	for _, source := range []string{snapshots.arn(w.call, "s"), *original.DbiResourceId} {
		from := p.backup(source, nil)
		assert.Equal(t, instanceKeys(*original), from, source)
		assert.Equal(t, []string{"true"}, from[keyEncrypted], source)
	}
	assert.Zero(t, p.backup(snapshots.arn(w.call, "absent"), nil))
	assert.NoError(t, p.err)
}

func TestBackup_NoResponder(t *testing.T) {
	for name, c := range map[string]struct{ resolve, describe, want error }{
		"earlier release":   {messaging.ErrNoResponder, nil, nil},
		"no daemon":         {messaging.ErrNoResponder, messaging.ErrNoResponder, messaging.ErrNoResponder},
		"overloaded daemon": {messaging.ErrRefused, nil, messaging.ErrRefused},
	} {
		p := &accessPlan{Plan: &aws.Plan{Lookup: func(_, operation string, _ any) (any, error) {
			if operation == aws.OpResolveResource {
				return nil, c.resolve
			}
			return &api.GlobalClustersMessage{}, c.describe
		}}}
		assert.Zero(t, p.backup("db-1", nil), name)
		assert.Equal(t, c.want, p.err, name)
	}
}
