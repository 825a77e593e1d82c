package catalog

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestParameters(t *testing.T) {
	postgres, mariadb := Parameters("aurora-postgresql15"), Parameters("mariadb10.11")
	for setting, want := range map[string]bool{
		"work_mem=64": true, "work_mem=63": false, "work_mem=0100": false, "work_mem={DBInstanceClassMemory/0}": false,
		"random_page_cost=1.1": true, "random_page_cost=NaN": false, "log_statement=DDL": true, "log_statement=ddl,all": false,
		"timezone=UTC\nfsync=off": false, "shared_preload_libraries=../own": false,
	} {
		name, value, _ := strings.Cut(setting, "=")
		assert.Equal(t, want, postgres[name].Accepts(value), setting)
	}
	for _, p := range []Parameter{
		postgres["archive_command"], postgres["synchronous_standby_names"], postgres["logging_collector"],
		postgres["zero_damaged_pages"], mariadb["general_log_file"], mariadb["init_file"], mariadb["sync_binlog"],
	} {
		assert.True(t, p.Name != "" && !p.Modifiable, p)
	}
	assert.Equal(t, "805306368", FindClass("db.t3.micro").Evaluate("{DBInstanceClassMemory*3/4}"))
}

func TestFindRelease(t *testing.T) {
	all := NewReleases("VERSION_CODENAME=bookworm", []Release{{Postgres, "16.10", "b"}, {Postgres, "16.9", "a"}})
	for asked, want := range map[string]string{"": "16.10", "16": "16.10", "16.9": "16.9", "15": "15", "16.1": ""} {
		found, _ := all.Find(Aurora, asked)
		assert.Equal(t, want, found.Version, asked)
	}
}

func TestParameters_PerVersion(t *testing.T) {
	for _, c := range []struct {
		family, name string
		modifiable   bool
	}{
		{"postgres15", "old_snapshot_threshold", true}, {"postgres15", "transaction_timeout", false},
		{"postgres16", "old_snapshot_threshold", true}, {"postgres17", "old_snapshot_threshold", false},
		{"postgres17", "transaction_timeout", true}, {"aurora-postgresql17", "transaction_timeout", true},
		{"postgres18", "transaction_timeout", true}, {"postgres17", "transaction_read_only", false},
		{"postgres17", "synchronized_standby_slots", false}, {"postgres17", "rds.force_ssl", true},
		{"postgres17", "pgaudit.log", true}, {"postgres15", "pgaudit.log", false},
		{"postgres17", "cron.database_name", true}, {"postgres17", "cron.enable_superuser_jobs", false},
		{"postgres15", "rds.logical_replication", true}, {"postgres15", "rds.extensions", false},
		{"mariadb10.6", "innodb_defragment", true}, {"mariadb10.11", "innodb_defragment", true},
		{"mariadb11.8", "innodb_defragment", false}, {"mariadb11.8", "transaction_isolation", true},
		{"mariadb11.8", "max_binlog_total_size", false}, // it would delete logs that are not archived yet
	} {
		assert.Equal(t, c.modifiable, Parameters(c.family)[c.name].Modifiable, "%s of %s", c.name, c.family)
	}
}

func TestWithAllSuites(t *testing.T) {
	for _, host := range []string{"VERSION_CODENAME=bookworm", "VERSION_CODENAME=trixie", "ID=ubuntu"} {
		suites := map[string]string{}
		for _, r := range NewReleases(host, nil).WithAllSuites() {
			suites[r.Family()] = r.Suite()
			assert.Greater(t, len(Parameters(r.Family())), 300, r.Family())
		}
		assert.Equal(t, map[string]string{
			"postgres15": "bookworm", "aurora-postgresql15": "bookworm", "mariadb10.11": "bookworm",
			"postgres17": "trixie", "aurora-postgresql17": "trixie", "mariadb11.8": "trixie",
		}, suites, host)
	}

	image := Release{Postgres, "17.6", "postgres:17.6"}
	found, _ := NewReleases("bookworm", []Release{image}).WithAllSuites().Find(Postgres, "17")
	assert.Equal(t, image, found, "a major version keeps its image")
	assert.Empty(t, found.Suite())
}
