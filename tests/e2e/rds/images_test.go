package rds

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/rdslab"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// TestRealImages runs PostgreSQL 17 and 15 from images that the real builder has made of Debian 13 and 12. The other
// tests assemble theirs from the host's packages.
func TestRealImages(t *testing.T) {
	testkit.RequireFlag(t, *realImages != "", "-images")
	env := []string{"SPINIFEX_MACHINES_MEMORY_OVERCOMMIT=10"}
	lab := machinelab.Start(t, machinelab.Options{Binary: binary, Env: env})
	built, _ := filepath.Glob(filepath.Join(*realImages, "machines", "images", "packages-*.image"))
	require.NotEmpty(t, built, "run: spinifex images prepare postgres-15 postgres-17")
	cache := filepath.Join(lab.Nodes[0].Dir, "machines", "images")
	require.NoError(t, os.MkdirAll(cache, 0o700))
	for _, dir := range built {
		require.NoError(t, os.Symlink(dir, filepath.Join(cache, filepath.Base(dir))))
	}
	tests := map[string]func(*user){"Version17": version17, "Upgrade": upgradeTo17, "Rewind17": rewind17}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) { test(rdslab.NewUser(t, lab, name)) })
	}
}

func version17(u *user) {
	t := u.T
	u.Do("CreateDBParameterGroup DBParameterGroupName=tuned Description=test DBParameterGroupFamily=postgres17")
	for name, value := range map[string]string{
		"rds.logical_replication": "1", "shared_preload_libraries": "pg_cron,pgaudit", "cron.database_name": "app",
		"pgaudit.log": "role",
	} {
		u.Do(tune, parameter(name, value, "pending-reboot"))
	}
	db := u.Create("shop", "EngineVersion=17.2 DBParameterGroupName=tuned MultiAZ=true")
	assert.Regexp(t, `^17\.2\.runs-17\.\d+$`, u.Instance("shop", "EngineVersion"))
	assert.Contains(t, db.Shell("cat /etc/os-release"), "trixie")
	checkMaster(u, db)
	db.SQL("DROP PUBLICATION everything; CREATE EXTENSION postgis")
	// The script of postgis_topology calls its own function of that name, which takes varchar.
	for _, security := range []string{"INVOKER", "DEFINER"} {
		db.Refused("belongs to a user and cannot run as a superuser", `CREATE SCHEMA topology;
			CREATE FUNCTION topology.AddToSearchPath(text) RETURNS text SECURITY `+security+` RETURN current_user;
			CREATE EXTENSION postgis_topology`)
	}

	for _, name := range strings.Split(db.SQL("SHOW rds.extensions"), ", ") {
		db.SQL(fmt.Sprintf("CREATE EXTENSION IF NOT EXISTS %q CASCADE", name))
	}
	db.SQL(`CREATE TABLE items (id int, embedding vector(2), place geometry(Point, 4326));
		INSERT INTO items VALUES (1, '[0,0]', 'POINT(0 0)'), (2, '[5,5]', 'POINT(1 0)');
		CREATE INDEX ON items USING hnsw (embedding vector_l2_ops); CREATE INDEX ON items USING gist (place)`)
	checkItems := func(db rdslab.Endpoint) {
		const nearest = "SELECT id FROM items ORDER BY embedding <-> '[4,4]' LIMIT 1"
		assert.Equal(t, "2", script(db, "SET enable_seqscan = off", nearest))
		assert.Equal(t, "111319", db.SQL("SELECT round(ST_X(ST_Transform(place, 3857))) FROM items WHERE id = 2"))
	}
	checkItems(db)
	db.SQL("INSERT INTO spatial_ref_sys (srid) VALUES (990000); SELECT topology.CreateTopology('roads', 4326)")
	assert.Equal(t, "3", db.SQL("SELECT ST_Width(ST_MakeEmptyRaster(3, 2, 0, 0, 1))"))
	checkAdminSessions(u, db)
	checkCron(u, db)
	checkAudit(u, db)
	checkSubscription(u, db)

	u.Snapshot("shop", "copy")
	restored := u.Restore("copy") // with the default parameter group
	checkItems(restored)
	assert.Equal(t, "replica", restored.SQL("SHOW wal_level"))
	assert.Equal(t, "false", restored.SQL("SELECT rolreplication FROM pg_roles WHERE rolname = current_user"))
	restored.SQL("DROP EXTENSION pgaudit; DROP EXTENSION pg_cron")
	restored.Refused("must be loaded via shared_preload_libraries", "CREATE EXTENSION pg_cron")
	u.Delete("shop", "copy")
}

// checkAdminSessions checks that users' code does not run in a session of rdsadmin, whatever role it has taken.
func checkAdminSessions(u *user, db rdslab.Endpoint) {
	t := u.T
	db.SQL(`CREATE FUNCTION twice(n int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN RETURN 2 * n; END $$;
		CREATE TABLE numbers AS SELECT 1 AS n; CREATE INDEX ON numbers (twice(n))`)
	asAdmin := func(sql string) string {
		return db.Shell(`/usr/lib/postgresql/17/bin/psql -XAt -h /run/rds -U rdsadmin app -c "` + sql + `" 2>&1; true`)
	}
	const refused = "belongs to a user and cannot run as a superuser"
	assert.Contains(t, asAdmin("SELECT public.twice(1)"), refused)
	assert.Contains(t, asAdmin("SET ROLE master; SELECT public.twice(1)"), refused)
	// Like autovacuum, this evaluates the index's expression as the table's owner.
	assert.Equal(t, "ANALYZE", strings.TrimSpace(asAdmin("ANALYZE public.numbers")))
}

func checkCron(u *user, db rdslab.Endpoint) {
	// The launcher compares the IDs of runs. If it took the database's search path, no job would succeed.
	db.SQL(`CREATE FUNCTION fail(bigint, bigint) RETURNS bool LANGUAGE plpgsql AS $$ BEGIN RAISE 'called'; END $$;
		CREATE SCHEMA shadow; CREATE OPERATOR shadow.= (LEFTARG = bigint, RIGHTARG = bigint, FUNCTION = fail);
		ALTER DATABASE app SET search_path = public, shadow, pg_catalog`)
	u.Until("DBInstance.DBInstanceStatus", "rebooting", "RebootDBInstance DBInstanceIdentifier=shop")
	awaitStandby(u)
	defer db.SQL("ALTER DATABASE app RESET search_path")

	db.SQL(`CREATE TABLE ticks (who name); CREATE USER worker PASSWORD 'worker-password';
		GRANT USAGE ON SCHEMA cron TO worker; GRANT INSERT ON ticks TO worker`)
	const schedule = "SELECT cron.schedule('tick', '1 seconds', 'INSERT INTO ticks VALUES (current_user)')"
	db.SQL(schedule)
	db.As("worker", "worker-password").SQL(schedule)
	db.Until("master,worker", "SELECT string_agg(DISTINCT who, ',') FROM ticks")
	db.Until("true", "SELECT count(*) > 0 FROM cron.job_run_details WHERE status = 'succeeded'")
	db.Refused("row-level security", "UPDATE cron.job SET username = 'rdsadmin' WHERE username = current_user")
	db.SQL("SELECT cron.unschedule(jobid) FROM cron.job")
	assert.Equal(u.T, "0", db.SQL("SELECT count(*) FROM cron.job"))
}

func checkAudit(u *user, db rdslab.Endpoint) {
	db.SQL("ALTER ROLE worker SET pgaudit.log = 'write'")
	db.As("worker", "worker-password").SQL("INSERT INTO ticks VALUES ('audited')")
	var log string
	machinelab.Await(u.T, func() (bool, string) {
		log = ""
		files := u.Do("DescribeDBLogFiles DBInstanceIdentifier=shop").Get("join(' ', *[].LogFileName)")
		for _, file := range strings.Fields(files) {
			log += u.Do("DownloadDBLogFilePortion DBInstanceIdentifier=shop LogFileName=%s", file).Get("LogFileData")
		}
		return strings.Contains(log, "WRITE,INSERT,,,INSERT INTO ticks VALUES ('audited')"), log
	})
	assert.Contains(u.T, log, "ROLE,ALTER ROLE", "the parameter group's class is logged")
	assert.NotContains(u.T, log, rdslab.Password)
}

// checkSubscription replicates a table to another database of the same instance.
func checkSubscription(u *user, db rdslab.Endpoint) {
	db.SQL("CREATE PUBLICATION sales FOR TABLE orders")
	db.SQL("SELECT pg_create_logical_replication_slot('sales', 'pgoutput')")
	script(db, `\connect postgres`, "CREATE TABLE orders (id int PRIMARY KEY)", fmt.Sprintf(`CREATE SUBSCRIPTION sales
		CONNECTION 'host=127.0.0.1 dbname=app user=%s password=%s' PUBLICATION sales WITH (create_slot = false)`,
		db.User, db.Password))
	db.SQL("INSERT INTO orders VALUES (43)")
	machinelab.Await(u.T, func() (bool, string) {
		count := script(db, `\connect postgres`, "SELECT count(*) FROM orders")
		return count == "2", count
	})
	script(db, `\connect postgres`, "DROP SUBSCRIPTION sales")
}

// upgradeTo17 keeps what only the master user's special rights can create.
func upgradeTo17(u *user) {
	t := u.T
	for name, family := range map[string]string{"tuned": "postgres15", "newer": "postgres17"} {
		u.Do("CreateDBParameterGroup DBParameterGroupName=%s Description=test DBParameterGroupFamily=%s", name, family)
		u.Do("ModifyDBParameterGroup DBParameterGroupName=%s %s", name,
			parameter("rds.logical_replication", "1", "pending-reboot"))
	}
	db := u.Create("shop", "EngineVersion=15 DBParameterGroupName=tuned BackupRetentionPeriod=0")
	db.SQL("CREATE USER owner PASSWORD 'owner-password'; GRANT CREATE ON DATABASE app TO owner")
	other := db.As("owner", "owner-password")
	checkSettings(u, db, other)
	checkEventTriggers(u, db, other)
	checkExtensions(u, db, other)
	checkLogicalReplication(u, db, other)
	out, err := db.Command(t.Context(), "psql", "--command=CREATE EXTENSION vector").CombinedOutput()
	assert.IsType(t, &exec.ExitError{}, err)
	assert.Contains(t, string(out), "modify-db-instance --engine-version 17")

	const upgrade = "ModifyDBInstance DBInstanceIdentifier=shop ApplyImmediately=true EngineVersion=17 " +
		"AllowMajorVersionUpgrade=true DBParameterGroupName=newer"
	u.Do(upgrade)
	require.Regexp(t, `^15\.`, u.Available("shop").SQL("SHOW server_version"))
	assert.Regexp(t, "the database is unchanged: .*logical replication slots .*stream", events(u))
	db.SQL("SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_type = 'logical'")
	db.SQL("CREATE TABLE settings (name text CHECK (set_config('my.name', name, true) IS NOT NULL))")
	db.SQL("INSERT INTO settings VALUES ('a')")
	u.Do(upgrade)
	require.Regexp(t, `^15\.`, u.Available("shop").SQL("SHOW server_version"))
	assert.Regexp(t, "the database is unchanged: .*volatile function set_config", events(u))
	db.SQL("DROP TABLE settings")

	// The restore computes a generated column again, and so records who runs the function.
	other.Password = "changed-password"
	other.SQL(`CREATE FUNCTION owned.who(int) RETURNS text IMMUTABLE LANGUAGE plpgsql
			AS $$ BEGIN RETURN current_user; END $$;
		CREATE TABLE owned.callers (id int CHECK (clock_timestamp() IS NOT NULL),
			who text GENERATED ALWAYS AS (owned.who(id)) STORED);
		INSERT INTO owned.callers VALUES (1), (2)`)
	u.Do(upgrade)
	// The endpoint's name gets the new machine's address a moment after the status changes.
	u.Available("shop").Until("17", "SELECT current_setting('server_version_num')::int / 10000")
	assert.Equal(t, "owner,owner", other.SQL("SELECT string_agg(who, ',') FROM owned.callers"))

	db.SQL("TRUNCATE ddl; CREATE EXTENSION vector")
	assert.Equal(t, "CREATE EXTENSION", db.SQL("SELECT string_agg(tag, ',') FROM remote_ddl"))
	db.SQL("DROP PUBLICATION everything; DROP EVENT TRIGGER audit; GRANT rds_replication TO owner")
	db.SQL("SET session_replication_role = replica; SELECT pg_create_logical_replication_slot('again', 'pgoutput')")
	u.Delete("shop")
}
