package catalog

import (
	"slices"
	"strings"
)

// Parameters of RDS's own, which PostgreSQL does not have.
const (
	// LogicalReplication sets wal_level to logical, and lets the members of rds_replication use replication slots.
	LogicalReplication = "rds.logical_replication"
	// ExtensionsParameter lists the extensions that users can create.
	ExtensionsParameter = "rds.extensions"
)

// PreloadLibraries is the parameter that names the libraries which PostgreSQL loads at its start.
const PreloadLibraries = "shared_preload_libraries"

// ExtendedMajor is the major version of PostgreSQL whose image has extensions beyond PostgreSQL's own.
const ExtendedMajor = "17"

const (
	// trustedExtensions are those that PostgreSQL lets anybody create who may create objects in the database.
	trustedExtensions = `btree_gin btree_gist citext cube dict_int fuzzystrmatch hstore intarray isn lo ltree pg_trgm
		pgcrypto plpgsql seg tablefunc tcn tsm_system_rows tsm_system_time unaccent uuid-ossp`
	monitoringExtensions = `pg_buffercache pg_stat_statements pgrowlocks pgstattuple`
	// masterExtensions leaves out those that read or write the server's files and pages, such as file_fdw.
	masterExtensions = `autoinc bloom dblink earthdistance insert_username intagg moddatetime pg_prewarm postgres_fdw
		sslinfo`
	addedExtensions = `address_standardizer address_standardizer_data_us pg_cron pgaudit postgis postgis_raster
		postgis_sfcgal postgis_tiger_geocoder postgis_topology vector`
)

// MonitoringExtensions are those that anybody may create although PostgreSQL does not mark them as trusted.
func MonitoringExtensions() []string { return strings.Fields(monitoringExtensions) }

// MasterExtensions are those that only members of rds_superuser may create, if the image has them.
func MasterExtensions() []string { return strings.Fields(masterExtensions + " " + addedExtensions) }

// Extensions returns the sorted names of all extensions that users can create in a packaged major version.
func Extensions(major string) []string {
	names := strings.Fields(trustedExtensions + " " + monitoringExtensions + " " + masterExtensions)
	if major == ExtendedMajor {
		names = append(names, strings.Fields(addedExtensions)...)
	}
	slices.Sort(names)
	return names
}

// Libraries returns what PreloadLibraries may name in a packaged major version.
func Libraries(major string) []string {
	names := []string{"auth_delay", "auto_explain", "passwordcheck", "pg_prewarm", "pg_stat_statements", "plpgsql"}
	if major == ExtendedMajor {
		names = append(names, "pg_cron", "pgaudit")
	}
	slices.Sort(names)
	return names
}

// SplitLibraries returns the names in a value of PreloadLibraries.
func SplitLibraries(value string) []string {
	return strings.FieldsFunc(value, func(r rune) bool { return r == ',' || r == ' ' })
}

// IsOn reports whether the value of a boolean parameter is true.
func IsOn(value string) bool {
	return slices.Contains([]string{"1", "on", "true"}, strings.ToLower(value))
}

// extensionPackages are installed beside a major version of PostgreSQL. The supervisor compiles rdsutils with tcc.
func extensionPackages(major string) []string {
	packages := []string{"tcc"}
	if major == ExtendedMajor {
		for _, name := range []string{"cron", "pgaudit", "pgvector", "postgis-3"} {
			packages = append(packages, "postgresql-"+major+"-"+name)
		}
	}
	return packages
}
