package supervisor

import (
	"context"
	"embed"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/rds/catalog"
)

// rdsutils is the library that gives rds_superuser the rights that no GRANT can give. It is compiled in the machine,
// because no Debian package has such a library and the binary is built without a C compiler.
const rdsutils = "rdsutils"

//go:embed rdsutils/rdsutils.c rdsutils/abi.h
var rdsutilsSource embed.FS

const (
	compiler       = "/usr/bin/tcc"
	compileTimeout = time.Minute
)

// extensionGrants are appended to the extensions' scripts, so that pg_dump takes them for initial privileges. None may
// include TRIGGER, since a superuser writes to these tables too.
var extensionGrants = map[string]string{
	"pg_stat_statements": "GRANT EXECUTE ON FUNCTION pg_stat_statements_reset TO rds_superuser WITH GRANT OPTION;",
	"postgres_fdw":       "GRANT USAGE ON FOREIGN DATA WRAPPER postgres_fdw TO rds_superuser WITH GRANT OPTION;",
	"dblink":             "GRANT USAGE ON FOREIGN DATA WRAPPER dblink_fdw TO rds_superuser WITH GRANT OPTION;",
	"postgis":            "GRANT INSERT, UPDATE, DELETE ON spatial_ref_sys TO rds_superuser WITH GRANT OPTION;",
	"postgis_topology":   schemaGrants("topology"),
	"address_standardizer_data_us": `GRANT SELECT, INSERT, UPDATE, DELETE ON us_gaz, us_lex, us_rules
		TO rds_superuser WITH GRANT OPTION;
		GRANT ALL ON SEQUENCE us_gaz_id_seq, us_lex_id_seq, us_rules_id_seq TO rds_superuser WITH GRANT OPTION;`,
	// pg_cron writes everybody's jobs as the extension's owner.
	"pg_cron": schemaGrants("cron") + `
		GRANT EXECUTE ON FUNCTION cron.alter_job, cron.schedule_in_database TO rds_superuser WITH GRANT OPTION;
		CREATE POLICY rds_superuser ON cron.job TO rds_superuser
			USING (NOT EXISTS (SELECT FROM pg_catalog.pg_roles WHERE rolsuper AND rolname = username::name));
		CREATE POLICY rds_superuser ON cron.job_run_details TO rds_superuser USING (true);`,
}

func schemaGrants(schema string) string {
	return fmt.Sprintf(`GRANT USAGE ON SCHEMA %[1]s TO rds_superuser WITH GRANT OPTION;
		GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA %[1]s TO rds_superuser WITH GRANT OPTION;
		GRANT ALL ON ALL SEQUENCES IN SCHEMA %[1]s TO rds_superuser WITH GRANT OPTION;`, schema)
}

var (
	// creatable matches the control file of an extension that needs no superuser.
	creatable      = regexp.MustCompile(`(?m)^(trusted\s*=\s*true|superuser\s*=\s*false)`)
	defaultVersion = regexp.MustCompile(`(?m)^default_version\s*=\s*'([^']+)'`)
	// extensionName leaves out names such as postgis-3, which are the targets of Debian's alternatives.
	extensionName = regexp.MustCompile(`^[\w-]*[a-z_]\d*$`)
)

// prepareImage adapts the machine's root file system for a master user who is no superuser. An image of an earlier
// release or of rds.images may lack the compiler; without rdsutils to guard them, no further extensions are trusted.
func (p *postgres) prepareImage(log io.Writer) error {
	abiKnown := (p.major == 15 || p.major == 17) && (runtime.GOARCH == "amd64" || runtime.GOARCH == "arm64")
	dir := extensionDir(fmt.Sprintf("/usr/share/postgresql/%d/extension", p.major))
	if err := p.trustExtensions(dir, catalog.MonitoringExtensions()); err != nil {
		return err
	}
	if !abiKnown || !exists(compiler) || !exists(string(dir)) {
		return nil
	}
	return p.installRDSUtils(dir, p.compileRDSUtils, log)
}

// installRDSUtils trusts the master user's extensions only once the compiler has proven to work. If it does not, the
// server runs without rdsutils, unless an earlier start has installed the library and so may have trusted them.
func (p *postgres) installRDSUtils(dir extensionDir, compile func() error, log io.Writer) error {
	if !exists(p.rdsutilsPath()) {
		if err := compile(); err != nil {
			_, _ = fmt.Fprintf(log, "continuing without %s: %v\n", rdsutils, err)
			return nil
		}
	}
	p.hasRDSUtils = true
	if err := p.trustExtensions(dir, catalog.MasterExtensions()); err != nil {
		return err
	}
	return compile() // the library contains the list of extensions
}

// trustExtensions trusts the named extensions and updates p.extensions.
func (p *postgres) trustExtensions(dir extensionDir, names []string) (err error) {
	for _, name := range names {
		if err := dir.trust(name); err != nil {
			return fmt.Errorf("prepare the extension %s: %w", name, err)
		}
	}
	p.extensions, err = dir.creatable()
	return err
}

func (p *postgres) rdsutilsPath() string {
	return fmt.Sprintf("/usr/lib/postgresql/%d/lib/%s.so", p.major, rdsutils)
}

// extensionDir is the directory of PostgreSQL's control files and extension scripts.
type extensionDir string

// trust makes PostgreSQL run an extension's script as a superuser for a user who is none. It ignores a missing one.
func (d extensionDir) trust(name string) error {
	base := filepath.Join(string(d), name)
	control, err := os.ReadFile(base + ".control")
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if version := defaultVersion.FindSubmatch(control); version != nil && extensionGrants[name] != "" {
		// The last script of an installation is that of the version itself, or else an update to it.
		scripts := []string{fmt.Sprintf("%s--%s.sql", base, version[1])}
		if !exists(scripts[0]) {
			scripts, _ = filepath.Glob(fmt.Sprintf("%s--*--%s.sql", base, version[1]))
		}
		grants := "DO $$ BEGIN IF pg_catalog.to_regrole('rds_superuser') IS NOT NULL THEN\n" +
			extensionGrants[name] + "\nEND IF; END $$;"
		for _, script := range scripts {
			if err := appendOnce(script, grants); err != nil {
				return err
			}
		}
	}
	if creatable.Match(control) {
		return nil
	}
	return appendOnce(base+".control", "trusted = true")
}

func appendOnce(path, text string) error {
	old, err := os.ReadFile(path)
	if err != nil || strings.Contains(string(old), text) {
		return err
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteString("\n" + text + "\n")
	return errors.Join(err, f.Sync(), f.Close())
}

// creatable returns the sorted names of the extensions that need no superuser.
func (d extensionDir) creatable() ([]string, error) {
	var names []string
	files, _ := filepath.Glob(string(d) + "/*.control")
	for _, file := range files {
		name := strings.TrimSuffix(filepath.Base(file), ".control")
		control, err := os.ReadFile(file)
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // a link may dangle
			return nil, err
		}
		if extensionName.MatchString(name) && creatable.Match(control) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names, nil
}

// rdsutilsConfig returns the text of config.h.
func (p *postgres) rdsutilsConfig() string {
	var table strings.Builder
	for _, name := range p.extensions {
		masterOnly := slices.Contains(catalog.MasterExtensions(), name)
		needsPreload := name == "pg_cron" || name == "pgaudit"
		fmt.Fprintf(&table, "{%q, %t, %t}, ", name, masterOnly, needsPreload)
	}
	hint := `Only the listed extensions can be created. The pgvector extension is named "vector".`
	if strconv.Itoa(p.major) != catalog.ExtendedMajor {
		hint = "vector, postgis, pg_cron and pgaudit require PostgreSQL 17: " +
			"aws rds modify-db-instance --engine-version 17 --allow-major-version-upgrade"
	}
	return fmt.Sprintf("#define MAJOR_VERSION %d\n#define EXTENSIONS %s\n#define EXTENSION_HINT %q\n"+
		"#define SYNC_REPLICATION_ROLES %q\n#define REFUSE_SERVER_ROLES %q\n",
		p.major, table.String(), hint, syncReplicationRoles, refuseServerRoles)
}

// compileRDSUtils takes a few milliseconds. It runs at each start of the machine, so the library is this release's.
func (p *postgres) compileRDSUtils() error {
	dir, err := os.MkdirTemp(filepath.Dir(Socket), "build-") // in memory, and out of the engine's reach
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	if err := os.CopyFS(dir, rdsutilsSource); err != nil {
		return err
	}
	sources := filepath.Join(dir, rdsutils)
	if err := os.WriteFile(filepath.Join(sources, "config.h"), []byte(p.rdsutilsConfig()), 0o600); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), compileTimeout)
	defer cancel()
	output := filepath.Join(dir, rdsutils+".so")
	cmd := exec.CommandContext(ctx, compiler, "-shared", "-nostdinc", "-nostdlib", "-o", output, rdsutils+".c")
	cmd.Dir = sources
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("compile %s: %w: %s", rdsutils, err, out)
	}
	library, err := os.ReadFile(output)
	if err != nil {
		return err
	}
	if library, err = withoutExecutableStack(library); err != nil {
		return err
	}
	return os.WriteFile(p.rdsutilsPath(), library, 0o644)
}

// preloadLibraries returns the value of shared_preload_libraries. rdsutils is loaded first, so that its hook runs last
// and the other libraries see each statement with the user who sent it.
func (p *postgres) preloadLibraries(c *Config) string {
	var names []string
	if p.hasRDSUtils {
		names = append(names, rdsutils)
	}
	if slices.Contains(p.extensions, "pg_stat_statements") {
		names = append(names, "pg_stat_statements")
	}
	for _, name := range catalog.SplitLibraries(c.Parameters[catalog.PreloadLibraries]) {
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return strings.Join(names, ",")
}
