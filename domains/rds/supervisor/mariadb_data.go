package supervisor

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// masterPrivileges are those that RDS gives: no SUPER, FILE or SHUTDOWN.
const masterPrivileges = `SELECT, INSERT, UPDATE, DELETE, CREATE, DROP, RELOAD, PROCESS, REFERENCES, INDEX, ALTER,
	SHOW DATABASES, CREATE TEMPORARY TABLES, LOCK TABLES, EXECUTE, REPLICATION SLAVE, BINLOG MONITOR, SLAVE MONITOR,
	CREATE VIEW, SHOW VIEW, CREATE ROUTINE, ALTER ROUTINE, CREATE USER, EVENT, TRIGGER, DELETE HISTORY`

func (m *mariadb) create(ctx context.Context, c *Config, dump io.Reader) error {
	if dump != nil {
		return errors.ErrUnsupported
	}
	err := m.run(ctx, nil, nil, "mariadb-install-db", "--no-defaults", "--datadir="+dataDir, "--skip-test-db",
		"--skip-name-resolve", "--auth-root-socket-user=mysql", "--innodb-use-native-aio=0", "--debug-no-sync")
	if err != nil {
		return err
	}
	script := `CREATE TABLE mysql.rds_password (id varchar(100)) SELECT '' AS id;
		GRANT REPLICATION SLAVE ON *.* TO ?@'%' IDENTIFIED BY ? REQUIRE SSL;
		GRANT ` + masterPrivileges + ` ON *.* TO ?@'%' IDENTIFIED BY ? WITH GRANT OPTION`
	if c.DBName != "" {
		script += "; CREATE DATABASE " + quoteName(c.DBName)
	}
	return m.privately(ctx, c, func() error {
		m.reportTimeZones(m.loadTimeZones(ctx))
		return m.exec(ctx, script, Admin, c.adminPassword(), c.MasterUser, c.Password)
	})
}

// privately runs work beside a server that no client reaches.
func (m *mariadb) privately(ctx context.Context, c *Config, work func() error) error {
	kept := maps.Clone(c.Parameters) // only what decides how data is stored
	maps.DeleteFunc(kept, func(name, _ string) bool {
		return name != "lower_case_table_names" && name != "character_set_server" && name != "collation_server"
	})
	s, err := m.launch(ctx, c.with(kept), "--skip-networking", "--skip-log-bin", "--max-allowed-packet=1G",
		"--innodb-flush-log-at-trx-commit=2")
	if err != nil {
		return err
	}
	defer s.stop()
	if err := s.await(ctx, func() bool { return m.db.PingContext(ctx) == nil }); err != nil {
		return err
	}
	return work()
}

func (m *mariadb) backup(ctx context.Context, w io.Writer) error {
	// A binary log can be read only from its start, so the one that continues the backup has to begin now.
	if err := m.exec(ctx, "FLUSH LOCAL BINARY LOGS"); err != nil {
		return err
	}
	return m.run(ctx, nil, w, "mariadb-backup", mariaDefaults, "--backup", "--stream=mbstream", "--target-dir=/tmp")
}

func (*mariadb) dump(context.Context, io.Writer) error { return errors.ErrUnsupported }
func (*mariadb) rewind(context.Context, *Config) error { return errors.ErrUnsupported }

func (m *mariadb) unpack(ctx context.Context, backup io.Reader) error {
	if err := m.run(ctx, backup, nil, "mbstream", "--extract", "--directory="+dataDir); err != nil {
		return err
	}
	return m.run(ctx, nil, nil, "mariadb-backup", "--no-defaults", "--prepare", "--target-dir="+dataDir,
		"--innodb-use-native-aio=0")
}

type binlogPosition struct{ file, offset, gtid string }

// backupPosition is where the binary log continues the backup that was unpacked.
func backupPosition() (binlogPosition, error) {
	for _, name := range []string{"mariadb_backup_binlog_info", "xtrabackup_binlog_info"} {
		text, _ := os.ReadFile(dataDir + "/" + name)
		if fields := append(strings.Fields(string(text)), ""); len(fields) > 2 {
			return binlogPosition{filepath.Base(fields[0]), fields[1], fields[2]}, nil
		}
	}
	return binlogPosition{}, errors.New("the backup has no binary log position")
}

func (m *mariadb) replay(ctx context.Context, c *Config, until time.Time) error {
	at, err := backupPosition()
	if err != nil {
		return err
	}
	files, _ := filepath.Glob(replayDir + "/binlog.*")
	files = slices.DeleteFunc(files, func(path string) bool { return filepath.Base(path) < at.file })
	if len(files) == 0 {
		return nil
	}
	args := []string{"--no-defaults", "--start-position=" + at.offset}
	if !until.IsZero() {
		args = append(args, "--stop-datetime="+until.UTC().Format(time.DateTime))
	}
	return m.privately(ctx, c, func() error {
		r, w := io.Pipe()
		defer func() { _ = r.Close() }()
		go func() { _ = w.CloseWithError(m.run(ctx, nil, w, "mariadb-binlog", append(args, files...)...)) }()
		return m.run(ctx, r, nil, "mariadb", mariaDefaults, "--binary-mode", "--max-allowed-packet=1G")
	})
}

// binlogCursor names its server because each has a binary log of its own.
type binlogCursor struct {
	server       string
	file, offset int64
}

// String is the form that parseBinlogCursor reads.
func (c binlogCursor) String() string { return fmt.Sprintf("%s %d %d", c.server, c.file, c.offset) }

func (c binlogCursor) name() string { return fmt.Sprintf("binlog.%06d", c.file) }

func parseBinlogCursor(text string) (c binlogCursor, err error) {
	_, err = fmt.Sscanf(text, "%s %d %d", &c.server, &c.file, &c.offset)
	return c, err
}

func (m *mariadb) readLog(ctx context.Context, c *Config, cursor string) (Piece, []byte, error) {
	now, end, name := time.Now().UTC(), binlogCursor{server: c.Name}, ""
	err := m.db.QueryRowContext(ctx, "SHOW MASTER STATUS").Scan(&name, &end.offset, new(any), new(any))
	if err == nil {
		_, err = fmt.Sscanf(name, "binlog.%d", &end.file)
	}
	if err != nil || cursor == "" || cursor == end.String() {
		return Piece{Next: end.String(), Through: now}, nil, err
	}
	from, err := parseBinlogCursor(cursor)
	info, missing := os.Stat(dataDir + "/" + from.name())
	if err != nil || missing != nil || from.server != c.Name {
		return Piece{}, nil, ErrGap
	}
	size := info.Size()
	if from.file == end.file {
		size = end.offset
	}
	if from.file > end.file || from.offset > size {
		return Piece{}, nil, ErrGap
	}
	length := min(size-from.offset, maxPiece)
	next := binlogCursor{c.Name, from.file, from.offset + length}
	if next.offset == size && from.file < end.file {
		next.file, next.offset = from.file+1, 0
	}
	piece := Piece{File: from.name(), Offset: from.offset, Next: next.String()}
	if next == end {
		piece.Through = now
	}
	data, err := readRange(piece.File, piece.Offset, length)
	return piece, data, err
}

// purge deletes the binary logs that are archived and that no replica is likely to want, and in any case those beyond
// a quarter of the volume.
func (m *mariadb) purge(ctx context.Context, c *Config) error {
	if time.Since(m.purged) < 10*time.Second {
		return nil
	}
	m.purged = time.Now()
	archived, _ := parseBinlogCursor(c.Archived) // without one, nothing is archived
	files, _ := filepath.Glob(dataDir + "/binlog.[0-9]*[0-9]")
	oldest, total := "", int64(0)
	for _, path := range slices.Backward(files) {
		info, err := os.Stat(path)
		if err != nil {
			return err
		}
		total += info.Size()
		wanted := c.Archive && info.Name() >= archived.name() ||
			len(c.Followers) > 0 && time.Since(info.ModTime()) < 24*time.Hour
		if oldest != "" && (!wanted || total > c.Storage/4) {
			return m.exec(ctx, "PURGE BINARY LOGS TO ?", oldest)
		}
		oldest = info.Name()
	}
	return nil
}
