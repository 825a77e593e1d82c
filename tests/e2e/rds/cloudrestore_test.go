package rds

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/rds/catalog"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/rdslab"
)

// restoreWithoutVolumes restores a cloud from a backup that could take no snapshot of a database's volumes.
func restoreWithoutVolumes(t *testing.T) {
	const incomplete = 3 // the exit status when something is missing
	const count = "SELECT count(*) FROM orders"
	lab := machinelab.New(t, machinelab.Options{
		Binary: binary,
		Nodes:  2,
		Env:    []string{"SPINIFEX_MACHINES_MEMORY_OVERCOMMIT=10"},
	})
	lab.ProvideImages(rdslab.Release(catalog.Postgres).Packages())
	old, fresh := lab.Nodes[0], lab.Nodes[1]
	lab.Nodes = []*cloud.Node{old}
	old.Start()
	old.WaitReady()
	u := rdslab.NewUser(t, lab, "shop")
	db := u.Create("shop", "MultiAZ=true")
	u.Do("CreateDBInstanceReadReplica SourceDBInstanceIdentifier=shop DBInstanceIdentifier=replica")
	replica := u.Available("replica")
	db.SQL("CREATE TABLE orders AS SELECT generate_series(1, 1000) AS n")
	restoreTo(u, "shop", "archived", nextSecond()) // this waits until the rows are in the archive
	u.Delete("archived")

	target := filepath.Join(t.TempDir(), "backups")
	created := old.Spinifex("backups", "create", target, "--max-pause", "1ns")
	require.Equal(t, incomplete, created.Status, created.Stdout+created.Stderr)
	lab.PowerOff(0)
	restored := fresh.Spinifex("restore", target, "--key", filepath.Join(old.Dir, "keys", "sealing.key"))
	require.Equal(t, incomplete, restored.Status, restored.Stdout+restored.Stderr)
	lab.Nodes = []*cloud.Node{fresh}
	lab.Route("198.18.0.0/16", 1)
	fresh.Start()
	fresh.WaitReady()
	u.Use(0)

	db.Until("1000", count)
	assert.Contains(t, events(u), "rebuilt from its automated backups")
	db.Until("1", "SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'sync'")
	db.SQL("INSERT INTO orders VALUES (0)")
	replica.Until("1001", count)
	u.Until("length(DBSnapshots[?Status=='available'])", "2", "DescribeDBSnapshots DBInstanceIdentifier=shop")
	restoreTo(u, "shop", "later", nextSecond())
	assert.Equal(t, "1001", u.Available("later").SQL(count))
}
