package supervisor

import (
	"context"
	"fmt"
)

// grantMasterRights gives rds_superuser the roles and parameters that it has in RDS. It writes only what is missing,
// which for a database or a snapshot of an earlier release is all of it. The admin's own search_path overrides one
// that a database's owner sets, also in pg_cron's launcher, whose queries do not qualify their operators.
const grantMasterRights = `DO $$
DECLARE
	name text;
BEGIN
	IF NOT EXISTS (SELECT FROM pg_roles WHERE rolname = session_user
		AND 'search_path=pg_catalog, pg_temp' = ANY (rolconfig))
	THEN
		ALTER ROLE SESSION_USER SET search_path = pg_catalog, pg_temp;
	END IF;
	IF to_regrole('rds_replication') IS NULL THEN
		CREATE ROLE rds_replication;
	END IF;
	IF to_regrole('rds_superuser') IS NULL THEN
		RETURN;
	END IF;
	FOR name IN SELECT rolname FROM pg_roles
		WHERE rolname IN ('rds_replication', 'pg_create_subscription', 'pg_use_reserved_connections')
		AND NOT pg_has_role('rds_superuser', oid, 'MEMBER') AND NOT pg_has_role(oid, 'rds_superuser', 'MEMBER')
	LOOP
		EXECUTE format('GRANT %I TO rds_superuser WITH ADMIN OPTION', name);
	END LOOP;
	IF current_setting('server_version_num')::int < 150000 THEN
		RETURN;
	END IF;
	FOREACH name IN ARRAY ARRAY['session_replication_role', 'deadlock_timeout', 'temp_file_limit', 'log_duration',
		'log_error_verbosity', 'log_lock_waits', 'log_min_duration_sample', 'log_min_duration_statement',
		'log_min_error_statement', 'log_min_messages', 'log_statement', 'log_statement_sample_rate', 'log_temp_files',
		'track_functions', 'track_io_timing', 'pg_stat_statements.track', 'auto_explain.log_analyze',
		'auto_explain.log_min_duration', 'pgaudit.log', 'pgaudit.role']
	LOOP
		IF NOT has_parameter_privilege('rds_superuser', name, 'SET') THEN
			EXECUTE format('GRANT SET ON PARAMETER %s TO rds_superuser WITH GRANT OPTION', name);
		END IF;
	END LOOP;
END $$`

// syncReplicationRoles keeps the attribute REPLICATION, which members cannot inherit, on exactly the members of
// rds_replication, and only while logical replication is on. rdsutils runs it too, so that a GRANT works immediately.
const syncReplicationRoles = `DO $$
DECLARE
	member record;
BEGIN
	FOR member IN SELECT rolname, rolreplication FROM pg_roles WHERE NOT rolsuper AND rolreplication <> (
		current_setting('wal_level') = 'logical'
		AND coalesce(pg_has_role(oid, to_regrole('rds_replication'), 'USAGE'), false))
	LOOP
		IF member.rolreplication THEN
			EXECUTE format('ALTER ROLE %I NOREPLICATION', member.rolname);
			RAISE NOTICE 'role "%" cannot replicate without membership in rds_replication', member.rolname;
		ELSE
			EXECUTE format('ALTER ROLE %I REPLICATION', member.rolname);
		END IF;
	END LOOP;
END $$`

// refuseServerRoles fails if this transaction has granted a role with which its member could become a superuser. Before
// version 16, CREATEROLE is enough for that grant, so rdsutils runs this after each statement that can make one.
const refuseServerRoles = `DO $$
DECLARE
	granted regrole;
BEGIN
	SELECT roleid INTO granted FROM pg_auth_members WHERE age(xmin) <= 0 AND roleid = ANY (
		'{pg_execute_server_program, pg_read_server_files, pg_write_server_files}'::regrole[]);
	IF FOUND THEN
		RAISE insufficient_privilege USING MESSAGE = format('permission denied to grant role "%s"', granted),
			HINT = 'Use the \copy command of psql to read or write files on the client.';
	END IF;
END $$`

// keepRoles grants the master user's rights once after each start, and keeps the replication roles up to date.
func (p *postgres) keepRoles(ctx context.Context) error {
	script := syncReplicationRoles
	if !p.rightsGranted {
		script = grantMasterRights + ";" + script
	}
	// A user's open transaction may hold a role, and must not hold up the next Config.
	if _, err := p.db.ExecContext(ctx, "SET LOCAL lock_timeout = '1s';"+script); err != nil {
		return fmt.Errorf("grant rds_superuser and rds_replication privileges: %w", err)
	}
	p.rightsGranted = true
	return nil
}
