package supervisor

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/mulgadc/spinifex/domains/rds/catalog"
)

const (
	mariaSocket   = runDir + "/mysql.sock"
	mariaDefaults = "--defaults-file=" + runDir + "/my.cnf"
	// replicaFile marks a replica, and has the GTID position of the backup that it began with.
	replicaFile = dataDir + "/rds-replica"
	// errReadOnlyVariable is ER_INCORRECT_GLOBAL_LOCAL_VAR.
	errReadOnlyVariable = 1238
)

type mariadb struct {
	*account
	db *sql.DB

	// What the running server has been given.
	settings                map[string]string
	certificate, passwordID string // certificate includes the CAs
	upstream                Peer
	purged                  time.Time
	// queryLogs has the file that each of the QueryLogs is written to.
	queryLogs map[string]queryLogFile
	pruned    time.Time
}

func newMariaDB(log io.Writer) (engine, *account, error) {
	a, err := newAccount("mysql", log)
	if err != nil {
		return nil, nil, err
	}
	c := mysql.NewConfig()
	c.Net, c.Addr, c.User, c.Logger = "unix", mariaSocket, "root", &mysql.NopLogger{}
	c.MultiStatements, c.InterpolateParams = true, true
	c.Params = map[string]string{
		"sql_mode": "''", "autocommit": "1", "max_statement_time": "0", "sql_log_off": "1", "wait_timeout": "28800",
		"lock_wait_timeout": "5", "innodb_lock_wait_timeout": "5",
		// Some statements contain passwords. The audit plugin masks them, but the slow query log does not.
		"slow_query_log": "0",
		// The parameter group can make the server ignore the character set of the handshake.
		"character_set_client": "utf8mb4", "character_set_connection": "utf8mb4", "character_set_results": "utf8mb4",
	}
	connector, err := mysql.NewConnector(c)
	if err != nil {
		return nil, nil, err
	}
	return &mariadb{account: a, db: sql.OpenDB(connector)}, a, nil
}

func (m *mariadb) exec(ctx context.Context, statements string, args ...any) error {
	_, err := m.db.ExecContext(ctx, statements, args...)
	return err
}

func mariaSettings(c *Config) map[string]string {
	s := map[string]string{
		"innodb_buffer_pool_size": fmt.Sprint(c.Memory / 2), "character_set_server": "utf8mb4", "binlog_format": "ROW",
		"max_connections":                 fmt.Sprint(min(c.Memory/12582880, 12000)), // RDS's formula
		"log_bin_trust_function_creators": "1", "log_output": "TABLE",
	}
	maps.Copy(s, c.Parameters)
	return s
}

// variablesWithoutOption cannot be set in my.cnf, so a script sets them before the first client connects. A character
// set comes before its collation, which setting it resets.
var variablesWithoutOption = []string{
	"character_set_client", "character_set_connection", "character_set_database", "character_set_results",
	"collation_connection", "tx_isolation",
}

func (m *mariadb) render(c *Config) map[string]string {
	s := mariaSettings(c)
	if zone, ok := s["time_zone"]; ok {
		s["default_time_zone"] = zone
		delete(s, "time_zone")
	}
	maps.Copy(s, map[string]string{
		"datadir": dataDir, "socket": mariaSocket, "pid_file": runDir + "/mysql.pid", "port": fmt.Sprint(c.Port),
		"server_id": fmt.Sprint(max(1, crc32.ChecksumIEEE([]byte(c.Name)))), "log_bin": "binlog", "relay_log": "relay",
		"sync_binlog": "1", "max_binlog_size": "128M", "skip_slave_start": "1", "skip_name_resolve": "1",
		"ssl_cert": runDir + "/server.crt", "ssl_key": runDir + "/server.key", "secure_file_priv": "/tmp",
		"innodb_use_native_aio": "0", "init_file": runDir + "/init.sql",
		"skip_networking": fmt.Sprint(c.Closed), "read_only": fmt.Sprint(m.following()),
	})
	if c.Closed {
		s["event_scheduler"] = "OFF"
	}
	m.addLogOptions(s)
	var script strings.Builder
	for _, name := range variablesWithoutOption {
		if value, given := s[name]; given {
			fmt.Fprintf(&script, "SET GLOBAL %s = %s;\n", name, quoteName(value))
			delete(s, name)
		}
	}
	var conf strings.Builder
	conf.WriteString("[client]\nuser = mysql\nsocket = " + mariaSocket + "\n[mysqld]\n")
	for _, name := range slices.Sorted(maps.Keys(s)) {
		fmt.Fprintf(&conf, "%s = '%s'\n", name, quoteSetting.Replace(s[name]))
	}
	return map[string]string{
		"my.cnf": conf.String(), "init.sql": script.String(),
		"server.crt": c.Certificate, "server.key": c.Key, "ca.crt": c.CA,
	}
}

func (m *mariadb) start(ctx context.Context, c *Config) (*server, error) {
	if !exists(timeZonesLoaded) {
		m.reportTimeZones(m.addTimeZones(ctx, c))
	}
	return m.launch(ctx, c)
}

func (m *mariadb) launch(ctx context.Context, c *Config, args ...string) (*server, error) {
	m.settings, m.certificate, m.passwordID, m.upstream = mariaSettings(c), c.Certificate+c.CA, "", Peer{}
	// The server starts even if its script fails, so the first reload repeats the statements and reports their errors.
	for _, name := range variablesWithoutOption {
		delete(m.settings, name)
	}
	if err := m.prepareQueryLogs(time.Now()); err != nil {
		return nil, err
	}
	if err := m.writeAll(m.render(c)); err != nil {
		return nil, err
	}
	return m.serve(ctx, syscall.SIGTERM, "mariadbd", append([]string{mariaDefaults}, args...)...)
}

func (m *mariadb) reload(ctx context.Context, c *Config) error {
	wanted := mariaSettings(c)
	// Resets come first, because they can change a related variable that has a value.
	removed := slices.DeleteFunc(slices.Sorted(maps.Keys(m.settings)), func(name string) bool {
		_, given := wanted[name]
		return given
	})
	for _, name := range append(removed, slices.Sorted(maps.Keys(wanted))...) {
		if err := m.set(ctx, name, wanted); err != nil {
			return err
		}
	}
	if m.certificate == c.Certificate+c.CA {
		return nil
	}
	err := errors.Join(m.writeAll(m.render(c)), m.exec(ctx, "FLUSH LOCAL SSL"))
	if err == nil {
		m.certificate = c.Certificate + c.CA
	}
	return err
}

var number = regexp.MustCompile(`^(?i:-?[0-9]+(\.[0-9]+)?|true|false)$`)

// set brings one variable to its wanted value, or to its default.
func (m *mariadb) set(ctx context.Context, name string, wanted map[string]string) (err error) {
	value, given := wanted[name]
	assign := "SET GLOBAL " + quoteName(name) + " = "
	switch old, had := m.settings[name]; {
	case had == given && old == value:
		return nil
	case name == catalog.SkipCharsetHandshake: // an option without a variable, which the next start applies
	case !given:
		err = m.exec(ctx, assign+"DEFAULT")
	case number.MatchString(value):
		err = m.exec(ctx, assign+value)
	default:
		err = m.exec(ctx, assign+"?", value)
	}
	switch refusal, refused := errors.AsType[*mysql.MySQLError](err); {
	case refused && refusal.Number != errReadOnlyVariable:
		return fmt.Errorf("%w: %w", errParameters, err)
	case !refused && err != nil:
		return err
	case given:
		m.settings[name] = value
	default:
		delete(m.settings, name)
	}
	// A new character set resets its collation, and a collation's reset does the same to its character set.
	if scope, ok := strings.CutPrefix(name, "character_set_"); ok {
		delete(m.settings, "collation_"+scope)
	} else if scope, ok := strings.CutPrefix(name, "collation_"); ok && !given {
		delete(m.settings, "character_set_"+scope)
	}
	return nil
}

func quoteName(name string) string { return "`" + strings.ReplaceAll(name, "`", "``") + "`" }

func (m *mariadb) observe(ctx context.Context, _ *Config) (o observation, err error) {
	err = m.db.QueryRowContext(ctx, `SELECT substring_index(version(), '-', 1), @@gtid_slave_pos, variable_value = 'ON'
		FROM information_schema.global_status WHERE variable_name = 'SLAVE_RUNNING'`).
		Scan(&o.version, &o.position, &o.streaming)
	return o, err
}

func (m *mariadb) tend(ctx context.Context, c *Config) (bool, error) {
	rotateErr := m.rotateQueryLogs(ctx, time.Now())
	if c.Upstream != nil {
		return false, errors.Join(rotateErr, m.replicate(ctx, c))
	}
	return false, errors.Join(rotateErr, m.setPasswords(ctx, c), m.purge(ctx, c))
}

func (m *mariadb) setPasswords(ctx context.Context, c *Config) error {
	if m.passwordID == c.PasswordID {
		return nil
	}
	var stored string
	err := m.db.QueryRowContext(ctx, "SELECT id FROM mysql.rds_password").Scan(&stored)
	if err == nil && stored != c.PasswordID {
		if c.Password != "" {
			err = m.exec(ctx, "SET PASSWORD FOR ?@'%' = PASSWORD(?)", c.MasterUser, c.Password)
		}
		if err == nil {
			err = m.exec(ctx, "SET PASSWORD FOR ?@'%' = PASSWORD(?); UPDATE mysql.rds_password SET id = ? LIMIT 1",
				Admin, c.adminPassword(), c.PasswordID)
		}
	}
	if err == nil {
		m.passwordID = c.PasswordID
	}
	return err
}

func (m *mariadb) following() bool { return exists(replicaFile) }

func (m *mariadb) follow() error {
	at, err := backupPosition()
	if err != nil {
		return err
	}
	return m.write(replicaFile, at.gtid)
}

func (m *mariadb) replicate(ctx context.Context, c *Config) error {
	if m.upstream == *c.Upstream {
		return nil
	}
	first, err := os.ReadFile(replicaFile)
	if err == nil && len(first) > 0 {
		if err = m.exec(ctx, "SET GLOBAL gtid_slave_pos = ?", string(first)); err == nil {
			err = errors.Join(m.write(replicaFile, ""), syncVolume(ctx))
		}
	}
	if err != nil {
		return err
	}
	err = m.exec(ctx, `STOP SLAVE; CHANGE MASTER TO master_host = ?, master_port = ?, master_user = ?, master_password = ?,
		master_ssl = 1, master_ssl_ca = ?, master_ssl_verify_server_cert = 0, master_use_gtid = slave_pos,
		master_connect_retry = 2; START SLAVE`,
		c.Upstream.Addr.String(), c.Upstream.Port, Admin, c.adminPassword(), runDir+"/ca.crt")
	if err == nil {
		m.upstream = *c.Upstream
	}
	return err
}

// promote first applies what has been received.
func (m *mariadb) promote(ctx context.Context, _ *Config) error {
	if err := m.exec(ctx, "STOP SLAVE IO_THREAD"); err != nil {
		return err
	}
	var busy bool
	err := m.db.QueryRowContext(ctx, `SELECT count(*) > 0 FROM information_schema.processlist
		WHERE command = 'Slave_SQL' AND NOT coalesce(state, '') LIKE '%has read all relay log%'`).Scan(&busy)
	if err != nil {
		return err
	}
	if busy {
		return errWaiting
	}
	if err := errors.Join(os.RemoveAll(replicaFile), syncVolume(ctx)); err != nil {
		return err
	}
	return m.exec(ctx, "STOP SLAVE; RESET SLAVE ALL; SET GLOBAL read_only = 0")
}
