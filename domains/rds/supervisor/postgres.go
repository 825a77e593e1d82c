package supervisor

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/lib/pq"
)

// commonAdminOptions keep the user's parameters out of management sessions, and passwords out of the log.
const commonAdminOptions = "-c search_path=pg_catalog -c synchronous_commit=local " +
	"-c statement_timeout=0 -c lock_timeout=0 " +
	"-c default_transaction_read_only=off -c default_transaction_isolation=read\\\\ committed -c idle_session_timeout=0 " +
	"-c log_statement=none -c log_min_duration_statement=-1 -c log_min_duration_sample=-1 -c log_duration=off " +
	"-c log_transaction_sample_rate=0 -c log_min_error_statement=panic -c pg_stat_statements.track=none " +
	"-c password_encryption=scram-sha-256 -c pgaudit.log=none"

// clientUser may log in as Admin without a password, like root. The server's own user must not, because dblink,
// postgres_fdw and subscriptions connect as that user. It takes this place only in an image without clientUser.
const clientUser = "nobody"

type postgres struct {
	*account
	// client runs the tools that log in as Admin on the local socket.
	client *account
	major  int
	db     *sql.DB
	port   atomic.Int32

	// extensions are those that users can create, and hasRDSUtils says whether the image has that library.
	extensions  []string
	hasRDSUtils bool

	// floors are what a replica must at least have of some settings, files what the server has been given.
	floors map[string]int
	files  map[string]string
	// passwordID is the one that the database is known to have.
	passwordID string
	// rightsGranted is set once the running server is known to have the master user's rights.
	rightsGranted bool
	// syncFrom is a WAL position from which on the commits of syncEpoch wait for the standby.
	syncEpoch uint64
	syncFrom  string
	// caughtUp is when a replica was last seen with nothing left to replay.
	caughtUp atomic.Pointer[time.Time]
}

func newPostgres(log io.Writer) (engine, *account, error) {
	a, err := newAccount("postgres", log)
	if err != nil {
		return nil, nil, err
	}
	client, err := a.newClient(clientUser)
	if err != nil {
		return nil, nil, err
	}
	p := &postgres{account: a, client: client}
	servers, _ := filepath.Glob("/usr/lib/postgresql/*/bin/postgres")
	for _, path := range servers {
		major, _ := strconv.Atoi(strings.Split(path, "/")[4])
		p.major = max(p.major, major)
	}
	if p.major == 0 {
		return nil, nil, errors.New("the image has no /usr/lib/postgresql/VERSION/bin/postgres")
	}
	p.port.Store(5432)
	connector, err := pq.NewConnector(p.local(Admin))
	if err := errors.Join(err, p.prepareImage(log)); err != nil {
		return nil, nil, err
	}
	connector.Dialer(p)
	p.db = sql.OpenDB(connector)
	p.db.SetConnMaxLifetime(time.Minute) // only a new session shows that the postmaster still answers
	return p, a, nil
}

func (p *postgres) adminOptions() string {
	if p.major >= 17 {
		return commonAdminOptions + " -c transaction_timeout=0 -c event_triggers=off"
	}
	return commonAdminOptions
}

// Dial implements pq.Dialer. The socket's name changes with the port.
func (p *postgres) Dial(_, _ string) (net.Conn, error) { return p.DialTimeout("", "", staleAfter) }

// DialTimeout implements pq.Dialer.
func (p *postgres) DialTimeout(_, _ string, timeout time.Duration) (net.Conn, error) {
	return net.DialTimeout("unix", fmt.Sprintf("%s/.s.PGSQL.%d", runDir, p.port.Load()), timeout)
}

func (p *postgres) local(database string) string {
	return fmt.Sprintf("host=%s port=%d user=%s dbname=%s sslmode=disable options='%s'",
		runDir, p.port.Load(), Admin, database, p.adminOptions())
}

func (p *postgres) tool(name string) string {
	return fmt.Sprintf("/usr/lib/postgresql/%d/bin/%s", p.major, name)
}

func (p *postgres) follow() error   { return p.write(dataDir+"/standby.signal", "") }
func (p *postgres) following() bool { return exists(dataDir + "/standby.signal") }

func (p *postgres) start(ctx context.Context, c *Config) (_ *server, err error) {
	if p.floors = nil; p.following() {
		if p.floors, err = p.primarySettings(ctx); err != nil {
			return nil, err
		}
	}
	return p.launch(ctx, c)
}

func (p *postgres) launch(ctx context.Context, c *Config, args ...string) (*server, error) {
	p.files, p.passwordID = p.render(c, nil), ""
	p.rightsGranted = false
	p.port.Store(c.Port)
	if err := p.writeAll(p.files); err != nil {
		return nil, err
	}
	args = append([]string{"-D", dataDir, "--config-file=" + runDir + "/postgresql.conf"}, args...)
	return p.serve(ctx, syscall.SIGINT, p.tool("postgres"), args...)
}

func (p *postgres) reload(ctx context.Context, c *Config) error {
	users, err := p.iamUsers(ctx, c)
	if err != nil {
		return err
	}
	files := p.render(c, users)
	if maps.Equal(files, p.files) {
		return nil
	}
	if text := files["postgresql.conf"]; text != p.files["postgresql.conf"] && len(c.Parameters) > 0 {
		const trial = runDir + "/trial.conf"
		if err := p.write(trial, text); err != nil {
			return err
		}
		if err := p.run(ctx, nil, nil, p.tool("postgres"), "-C", "port", "-D", dataDir, "--config-file="+trial); err != nil {
			return fmt.Errorf("%w: %w", errParameters, err)
		}
	}
	if err := p.writeAll(files); err != nil {
		return err
	}
	if _, err = p.db.ExecContext(ctx, "SELECT pg_reload_conf()"); err == nil {
		p.files = files
	}
	return err
}

// iamUsers lists the members of rds_iam. From version 16 on, those who may merely grant a role count as members in
// pg_hba.conf, so the file has to name the real ones.
func (p *postgres) iamUsers(ctx context.Context, c *Config) (users []string, err error) {
	if c.IAM && p.major >= 16 {
		err = p.db.QueryRowContext(ctx, `SELECT array(SELECT rolname FROM pg_roles WHERE rolcanlogin AND NOT rolsuper
			AND pg_has_role(oid, to_regrole('rds_iam'), 'SET') AND rolname ~ '^[\w@.+=-]+$' ORDER BY 1)`).Scan(pq.Array(&users))
	}
	return users, err
}

func (p *postgres) promote(ctx context.Context, c *Config) error {
	// The first checkpoint after the promotion would remove WAL that the former primary needs after its rewind.
	// A failure only costs that server a full copy, so it must not prevent the promotion.
	if err := p.keepSlots(ctx, c); err != nil {
		_, _ = fmt.Fprintf(p.log, "warning: cannot retain WAL for the former primary: %v\n", err)
	}
	var done bool
	err := p.db.QueryRowContext(ctx, "SELECT CASE WHEN pg_is_in_recovery() THEN pg_promote() ELSE true END").Scan(&done)
	if err == nil && !done {
		return errors.New("the log is still being replayed")
	}
	return err
}

func (p *postgres) observe(ctx context.Context, c *Config) (o observation, err error) {
	standby := ""
	if c.Sync != nil {
		standby = c.Sync.Name
	}
	// A replica pauses when its primary raises one of the floors.
	err = p.db.QueryRowContext(ctx, `SELECT split_part(current_setting('server_version'), ' ', 1),
		EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming'),
		EXISTS (SELECT FROM pg_stat_wal_receiver WHERE latest_end_lsn < pg_last_wal_replay_lsn()),
		EXISTS (SELECT FROM pg_stat_replication WHERE application_name = $1),
		coalesce(pg_last_wal_replay_lsn()::text, ''),
		CASE WHEN pg_is_in_recovery() THEN pg_is_wal_replay_paused() ELSE false END`, standby).
		Scan(&o.version, &o.streaming, &o.ahead, &o.syncStreaming, &o.position, &o.needsRestart)
	return o, err
}

func (p *postgres) tend(ctx context.Context, c *Config) (bool, error) {
	if err := p.keepSlots(ctx, c); err != nil || c.Upstream != nil {
		return false, err
	}
	if err := p.setPasswords(ctx, c); err != nil {
		return false, err
	}
	if err := p.keepRoles(ctx); err != nil || c.Sync == nil {
		return false, err
	}
	return p.inSync(ctx, c)
}

const archiveSlot = "rds_archive"

func slotOf(server string) string { return strings.ReplaceAll(server, "-", "_") }

// keepSlots retains WAL for the followers and the archive. A standby retains it for the archive too, which it has to
// continue after a failover. With rdsutils, users' physical slots are dropped: they cannot be read, and retain WAL.
// A temporary one can be dropped only by ending its session.
func (p *postgres) keepSlots(ctx context.Context, c *Config) error {
	slots := pq.StringArray{}
	for _, name := range c.Followers {
		slots = append(slots, slotOf(name))
	}
	if c.Archive {
		slots = append(slots, archiveSlot)
	}
	archived, _ := parseWALCursor(c.Archived) // without one the slot stays where it is
	_, err := p.db.ExecContext(ctx, `WITH slots AS MATERIALIZED (SELECT * FROM pg_replication_slots) SELECT
		(SELECT count(pg_drop_replication_slot(slot_name)) FROM slots
			WHERE ($4 OR slot_name LIKE 'rds\_%') AND slot_type = 'physical' AND NOT active AND NOT temporary
			AND (wal_status = 'lost' OR slot_name <> ALL ($1::name[]))),
		(SELECT count(pg_terminate_backend(pid)) FROM slots JOIN pg_stat_activity ON pid = active_pid
			WHERE $4 AND slot_type = 'physical' AND temporary AND usename <> session_user),
		(SELECT count(pg_create_physical_replication_slot(wanted, true)) FROM unnest($1::name[]) wanted
			WHERE wanted NOT IN (SELECT slot_name FROM slots)),
		(SELECT count(pg_replication_slot_advance(slot_name, $3)) FROM slots
			WHERE slot_name = $2 AND slot_name = ANY ($1::name[]) AND wal_status <> 'lost' AND restart_lsn < $3::pg_lsn)`,
		slots, archiveSlot, archived.position.String(), p.hasRDSUtils)
	return err
}

// setPasswords records the PasswordID in the same transaction, so that a promoted standby knows whether it is due.
func (p *postgres) setPasswords(ctx context.Context, c *Config) error {
	if p.passwordID == c.PasswordID {
		return nil
	}
	var stored sql.NullString
	err := p.db.QueryRowContext(ctx, "SELECT shobj_description($1::regrole, 'pg_authid')", Admin).Scan(&stored)
	if err == nil && stored.String != c.PasswordID {
		script := fmt.Sprintf("ALTER ROLE %s PASSWORD '%s'; COMMENT ON ROLE %[1]s IS %[3]s;",
			Admin, c.adminPassword(), pq.QuoteLiteral(c.PasswordID))
		if c.Password != "" {
			script += fmt.Sprintf("ALTER ROLE %s LOGIN PASSWORD %s VALID UNTIL 'infinity'",
				pq.QuoteIdentifier(c.MasterUser), pq.QuoteLiteral(c.Password))
		}
		// A user's open transaction may hold the role, and must not hold up the next Config.
		_, err = p.db.ExecContext(ctx, "SET LOCAL lock_timeout = '1s';"+script)
	}
	if err == nil {
		p.passwordID = c.PasswordID
	}
	return err
}

// inSync reports whether the standby has the commits that were acknowledged before commits began to wait for it.
func (p *postgres) inSync(ctx context.Context, c *Config) (bool, error) {
	reached := func(position string) (ok bool, err error) {
		err = p.db.QueryRowContext(ctx, `SELECT EXISTS (SELECT FROM pg_stat_replication
			WHERE application_name = $1 AND sync_state = 'sync' AND flush_lsn >= $2::pg_lsn)`, c.Sync.Name, position).Scan(&ok)
		return ok, err
	}
	if p.syncEpoch != c.Epoch {
		if ok, err := reached("0/0"); !ok {
			return false, err
		}
		// Commits wait only once the checkpointer has read the setting, which a checkpoint proves.
		if _, err := p.db.ExecContext(ctx, "CHECKPOINT"); err != nil {
			return false, err
		}
		if err := p.db.QueryRowContext(ctx, "SELECT pg_current_wal_flush_lsn()").Scan(&p.syncFrom); err != nil {
			return false, err
		}
		p.syncEpoch = c.Epoch
	}
	return reached(p.syncFrom)
}
