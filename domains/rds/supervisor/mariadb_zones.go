package supervisor

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
)

const (
	zoneInfoDir = "/usr/share/zoneinfo"
	// timeZonesLoaded marks a data directory whose time zone tables are complete. Backups do not include it.
	timeZonesLoaded = dataDir + "/rds-time-zones"
	// timeZonesLoading marks tables that an interrupted load may have left incomplete.
	timeZonesLoading = timeZonesLoaded + "-loading"
)

// loadTimeZones fills the tables through which the running server knows time zones by name, unless they have rows.
// Each server loads its own, so nothing goes to the binary log.
func (m *mariadb) loadTimeZones(ctx context.Context) error {
	var filled bool
	err := m.db.QueryRowContext(ctx, "SELECT EXISTS (SELECT 1 FROM mysql.time_zone_name)").Scan(&filled)
	if err != nil {
		return err
	}
	if filled && !exists(timeZonesLoading) {
		return m.write(timeZonesLoaded, "")
	}
	script := bytes.NewBufferString("SET sql_log_bin = 0, autocommit = 1, max_statement_time = 0, sql_log_off = 1;\n")
	if err := m.run(ctx, nil, script, "mariadb-tzinfo-to-sql", zoneInfoDir); err != nil {
		return err
	}
	if err := errors.Join(m.write(timeZonesLoading, ""), syncVolume(ctx)); err != nil {
		return err
	}
	if err := m.run(ctx, script, nil, "mariadb", mariaDefaults, "mysql"); err != nil {
		return err
	}
	return os.Rename(timeZonesLoading, timeZonesLoaded)
}

// addTimeZones is loadTimeZones for existing data, before the server starts for clients: without the tables a named
// time_zone keeps it from starting. Unlike privately it leaves the binary log on, which crash recovery needs.
func (m *mariadb) addTimeZones(ctx context.Context, c *Config) error {
	if _, err := os.Stat(zoneInfoDir); err != nil {
		return err
	}
	closed := c.with(maps.Clone(c.Parameters))
	closed.Closed = true
	delete(closed.Parameters, "time_zone")
	s, err := m.launch(ctx, closed)
	if err != nil {
		return err
	}
	defer s.stop()
	if err := s.await(ctx, func() bool { return m.db.PingContext(ctx) == nil }); err != nil {
		return err
	}
	return m.loadTimeZones(ctx)
}

// reportTimeZones writes a failed load to the database's error log. The database serves without named time zones, and
// the next start tries again.
func (m *mariadb) reportTimeZones(err error) {
	if err != nil {
		_, _ = fmt.Fprintf(m.log, "cannot load the time zone tables: %v\n", err)
	}
}
