package supervisor

import (
	"bufio"
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/lib/pq"
)

func (p *postgres) create(ctx context.Context, c *Config, dump io.Reader) error {
	err := p.run(ctx, nil, nil, p.tool("initdb"), "--pgdata", dataDir, "--username", Admin, "--auth=reject",
		"--encoding=UTF8", "--locale=C.UTF-8", "--data-checksums", "--no-sync")
	if err := errors.Join(err, p.write(dataDir+"/postgresql.conf", rewindSettings)); err != nil {
		return err
	}
	script := io.Reader(strings.NewReader(firstObjects(c)))
	if dump != nil {
		if script, err = adaptRoles(dump); err != nil {
			return err
		}
	}
	s, err := p.launchPrivately(ctx, c)
	if err != nil {
		return err
	}
	defer s.stop()
	target := "--dbname=" + p.local("postgres")
	ready := func() bool { return p.client.run(ctx, nil, nil, p.tool("pg_isready"), target) == nil }
	if err := s.await(ctx, ready); err != nil {
		return err
	}
	psql := []string{"--no-psqlrc", "--set=ON_ERROR_STOP=1", target}
	if err := p.client.run(ctx, script, nil, p.tool("psql"), psql...); err != nil {
		return err
	}
	rights := strings.NewReader(p.masterRights(c))
	if err := p.client.run(ctx, rights, nil, p.tool("psql"), psql...); err != nil || dump == nil {
		return err
	}
	return p.client.run(ctx, nil, nil, p.tool("vacuumdb"), "--all", "--analyze-only",
		"--maintenance-db="+p.local(Admin))
}

func firstObjects(c *Config) string {
	master := pq.QuoteIdentifier(c.MasterUser)
	script := fmt.Sprintf(`CREATE DATABASE %s STRATEGY file_copy; REVOKE ALL ON DATABASE %[1]s FROM PUBLIC;
		CREATE ROLE rds_iam; CREATE ROLE rds_superuser;
		GRANT pg_monitor, pg_signal_backend, pg_checkpoint TO rds_superuser WITH ADMIN OPTION;
		CREATE ROLE %s LOGIN CREATEDB CREATEROLE; GRANT rds_superuser TO %[2]s WITH ADMIN OPTION;`, Admin, master)
	if c.DBName != "" && c.DBName != "postgres" {
		script += fmt.Sprintf("CREATE DATABASE %s OWNER %s STRATEGY file_copy;", pq.QuoteIdentifier(c.DBName), master)
	}
	return script
}

// masterRights are those that a dump does not carry. From version 16 on, CREATEROLE alone administers no role.
func (p *postgres) masterRights(c *Config) string {
	script := "ALTER DATABASE postgres OWNER TO " + pq.QuoteIdentifier(c.MasterUser) + ";\n"
	if p.major >= 16 {
		script += fmt.Sprintf(`SELECT format('GRANT %%I TO %%I WITH ADMIN true, INHERIT false, SET false', rolname, %s)
			FROM pg_roles WHERE NOT rolsuper AND rolname !~ '^pg_'
			AND NOT pg_has_role(%[1]s, oid, 'MEMBER') AND NOT pg_has_role(oid, %[1]s, 'MEMBER') \gexec`,
			pq.QuoteLiteral(c.MasterUser)+"::name")
	}
	return script
}

var grantor = regexp.MustCompile(`^(GRANT .*) GRANTED BY ".*";`)

// adaptRoles edits the start of a dump. Admin exists already, and from version 16 on a grantor needs a right that
// earlier ones did not record.
func adaptRoles(dump io.Reader) (io.Reader, error) {
	var head strings.Builder
	for rest := bufio.NewReader(dump); ; {
		line, err := rest.ReadString('\n')
		if line != "CREATE ROLE "+pq.QuoteIdentifier(Admin)+";\n" {
			head.WriteString(grantor.ReplaceAllString(line, "$1;"))
		}
		if err != nil || strings.HasPrefix(line, `\connect `) {
			return io.MultiReader(strings.NewReader(head.String()), rest), err
		}
	}
}

// launchPrivately starts a server that no client reaches. It need not sync: rebuild does that at the end.
// rdsutils recognizes this server by its empty listen_addresses.
func (p *postgres) launchPrivately(ctx context.Context, c *Config, args ...string) (*server, error) {
	return p.launch(ctx, c.with(nil), append(args, "--listen-addresses=", "--fsync=off", "--hot-standby=off",
		"--max-prepared-transactions=1000")...)
}

func (p *postgres) backup(ctx context.Context, w io.Writer) error {
	// A temporary slot retains the WAL that is appended to the backup at its end. It goes with the session.
	session, err := p.db.Conn(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = session.Raw(func(any) error { return driver.ErrBadConn }) }()
	const hold = "SELECT pg_create_physical_replication_slot('backup_' || pg_backend_pid(), true, true)"
	if _, err := session.ExecContext(ctx, hold); err != nil {
		return err
	}
	return p.client.run(ctx, nil, w, p.tool("pg_basebackup"), "--dbname="+p.local(Admin), "--pgdata=-",
		"--format=tar", "--wal-method=fetch", "--checkpoint=fast", "--no-manifest")
}

func (p *postgres) dump(ctx context.Context, w io.Writer) error {
	var prepared int
	if err := p.db.QueryRowContext(ctx, "SELECT count(*) FROM pg_prepared_xacts").Scan(&prepared); err != nil {
		return err
	}
	if prepared > 0 {
		return fmt.Errorf("a dump would lose %d prepared transactions", prepared)
	}
	var slots pq.StringArray
	const logical = "SELECT array(SELECT slot_name FROM pg_replication_slots WHERE slot_type = 'logical')"
	if err := p.db.QueryRowContext(ctx, logical).Scan(&slots); err != nil {
		return err
	}
	if len(slots) > 0 {
		return fmt.Errorf("a dump would lose the logical replication slots %s; drop them first",
			strings.Join(slots, ", "))
	}
	return p.client.run(ctx, nil, w, p.tool("pg_dumpall"), "--dbname="+p.local(Admin), "--quote-all-identifiers")
}

func (p *postgres) unpack(ctx context.Context, backup io.Reader) error {
	return p.run(ctx, backup, nil, "tar", "--extract", "--ignore-zeros", "--directory", dataDir)
}

func (p *postgres) replay(ctx context.Context, c *Config, until time.Time) error {
	segments, _ := filepath.Glob(replayDir + "/" + strings.Repeat("?", 24))
	for _, path := range segments {
		if err := os.Truncate(path, segmentSize); err != nil {
			return err
		}
	}
	if !until.IsZero() {
		err := p.recover(ctx, c, "--recovery-target-action=promote",
			"--recovery-target-time="+until.UTC().Format("2006-01-02 15:04:05.999999+00"))
		// PostgreSQL knows that it has reached a time only by a later commit. Without one, all of the log is wanted.
		if err == nil || !strings.Contains(err.Error(), "recovery ended before configured recovery target") {
			return err
		}
	}
	return p.recover(ctx, c)
}

func (p *postgres) recover(ctx context.Context, c *Config, args ...string) error {
	const signal = dataDir + "/recovery.signal"
	if err := p.write(signal, ""); err != nil {
		return err
	}
	s, err := p.launchPrivately(ctx, c, append(args, "--restore-command=cp "+replayDir+"/%f %p 2>/dev/null")...)
	if err != nil {
		return err
	}
	defer s.stop()
	return s.await(ctx, func() bool { return !exists(signal) && p.db.PingContext(ctx) == nil })
}
