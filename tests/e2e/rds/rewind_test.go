package rds

import (
	"fmt"
	"strings"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/rdslab"
)

func rewind(u *user)   { checkRewind(u, "") }
func rewind17(u *user) { checkRewind(u, "EngineVersion=17.2") }

// checkRewind fails over after a checkpoint that spans WAL segments, which is normal under load. The former primary
// needs all of them to become the standby without a full copy.
func checkRewind(u *user, members string) {
	db := u.Create("shop", "MultiAZ=true BackupRetentionPeriod=0 "+members) // the archive's slot would retain them too
	db.SQL("CREATE TABLE kept AS SELECT generate_series(1, 1000) AS n")
	spanSegments(u, db)
	former := db.Machine().Spec.Name
	db.Shell(rdslab.SignalEngine("STOP"))
	machinelab.Await(u.T, func() (bool, string) {
		all := events(u)
		return strings.Contains(all, "failover completed"), all
	})
	awaitStandby(u)
	log := u.Node.Spinifex("machines", "logs", former).Stdout
	assert.Contains(u.T, log, "msg=rewinding")
	assert.NotContains(u.T, log, "msg=copying")

	u.Until("DBInstance.DBInstanceStatus", "rebooting", "RebootDBInstance DBInstanceIdentifier=shop ForceFailover=true")
	awaitStandby(u)
	db.Until("1000", "SELECT count(*) FROM kept")
	assert.Equal(u.T, former, db.Machine().Spec.Name)
	u.Delete("shop")
}

// spanSegments has the primary complete a checkpoint in a later WAL segment than it began in. The standby is in sync.
func spanSegments(u *user, db rdslab.Endpoint) {
	const psql = "/usr/lib/postgresql/*/bin/psql -XAtq -h /run/rds -U rdsadmin rdsadmin"
	// A backup starts with a paced checkpoint, which leaves time to switch segments.
	script := fmt.Sprintf(`
		%[1]s -c "CREATE TABLE IF NOT EXISTS public.filler (n int)" -c CHECKPOINT
		%[1]s -c "INSERT INTO public.filler SELECT generate_series(1, 1500)"
		%[1]s -c "SELECT pg_backup_start('test')" >/dev/null &
		while kill -0 $! 2>/dev/null; do
			%[1]s -c "SELECT pg_switch_wal() FROM pg_sleep(0.2)" -c "INSERT INTO public.filler VALUES (0)" >/dev/null
		done
		%[1]s -c "SELECT pg_walfile_name(redo_lsn) <> pg_walfile_name(checkpoint_lsn) FROM pg_control_checkpoint()"
		`, psql)
	machinelab.Await(u.T, func() (bool, string) {
		awaitStandby(u)
		before := events(u)
		out := db.Shell(script)
		// A busy machine can drop the standby, whose return causes another checkpoint.
		return strings.TrimSpace(out) == "t" && events(u) == before, out
	})
}
