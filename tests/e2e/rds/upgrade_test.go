package rds

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/service/rds/rdsutils"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/rds/catalog"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/rdslab"
	"github.com/mulgadc/spinifex/internal/testkit/hostimage"
	"github.com/mulgadc/spinifex/internal/testkit/tinyimage"
)

// upgrades offers the host's own PostgreSQL as an image of a later minor version, and an image without an engine as
// another. A later major version is that of -postgres.
func upgrades(t *testing.T) {
	lab, release := rdslab.Start(t, machinelab.Options{Binary: binary}), rdslab.Release(catalog.Postgres)
	built, err := hostimage.Build(t.Context(), release.Packages())
	require.NoError(t, err)
	base := pack(t, "--exclude=*LLVM*", "--exclude=llvmjit*", "--exclude=bitcode", "-C", filepath.Join(built, "rootfs"), ".")
	broken, minor, major := release.Major()+".98", release.Major()+".99", ""
	images := "postgres:" + broken + "=" + serveImage(t, tinyimage.Archive(t)) + ",postgres:" + minor + "=" + serveImage(t, base)
	if *newer != "" {
		out, err := exec.Command(*newer+"/bin/postgres", "--version").Output()
		require.NoError(t, err)
		major = strings.Fields(string(out))[2]
		links := t.TempDir()
		require.NoError(t, os.MkdirAll(links+"/usr/lib/postgresql", 0o755))
		require.NoError(t, os.Symlink(*newer, links+"/usr/lib/postgresql/"+major[:2]))
		images += ",postgres:" + major + "=" + serveImage(t, base, pack(t, *newer, "-C", links, "usr"))
	}
	lab.Nodes[0].Stop()
	lab.Nodes[0].Start("SPINIFEX_RDS_IMAGES=" + images)
	lab.Nodes[0].WaitReady()

	u := rdslab.NewUser(t, lab, "shop")
	db := u.Create("shop", "MultiAZ=true EnableIAMDatabaseAuthentication=true EngineVersion="+release.Version+
		" PreferredMaintenanceWindow="+windowFrom(time.Now().Add(48*time.Hour)))
	assert.Contains(t, u.Do("DescribePendingMaintenanceActions").Get("*"), minor)
	l, original := startLedger(u, db), db.Machine().Spec.Name
	const upgrade = "ModifyDBInstance DBInstanceIdentifier=shop ApplyImmediately=true EngineVersion=%s"
	u.Do(upgrade, broken)
	assert.Equal(t, original, u.Available("shop").Machine().Spec.Name)
	assert.Contains(t, events(u), "the database is unchanged")
	l.progress()

	db.SQL("CREATE UNLOGGED TABLE orders AS SELECT 1")
	u.Do(upgrade, minor)
	assert.NotEmpty(t, u.Available("shop").Machine().Spec.Image.Reference)
	t.Log("minor upgrade: no commits for", l.progress())
	assert.Equal(t, "1", db.SQL(countOrders))
	assert.Regexp(t, `^\[preupgrade-\S+]$`, u.Do("DescribeDBSnapshots SnapshotType=manual").Get("*[].DBSnapshotIdentifier"))
	if major != "" {
		db.SQL("CREATE USER early IN ROLE rds_iam")
		u.Refused("AllowMajorVersionUpgrade", upgrade, major)
		options, err := exec.Command(*newer+"/bin/pg_config", "--configure").Output()
		require.NoError(t, err)
		ldap := strings.Contains(string(options), "--with-ldap")
		if u.Do(upgrade+" AllowMajorVersionUpgrade=true", major); !ldap {
			require.NotContains(t, u.Available("shop").SQL("SHOW server_version"), major, "IAM logins need LDAP")
			u.Do(upgrade+" AllowMajorVersionUpgrade=true EnableIAMDatabaseAuthentication=false", major)
		}
		require.Contains(t, u.Available("shop").SQL("SHOW server_version"), major)
		t.Log("major upgrade: no commits for", l.progress())
		assert.Equal(t, "default.postgres"+major[:2], u.Instance("shop", "DBParameterGroups[0].DBParameterGroupName"))
		db.SQL("CREATE USER reader; GRANT rds_iam TO reader; DROP USER early")
		token, err := rdsutils.BuildAuthToken(db.Host+":"+db.Port, "us-east-1", "reader", u.RDS.Config.Credentials)
		require.NoError(t, err)
		if ldap {
			db.As("reader", token).Until("1", "SELECT 1")
		}
		assert.Contains(t, u.Create("newest", "").SQL("SHOW server_version"), major)
	}
	l.check(db)
}

func pack(t *testing.T, args ...string) string {
	file := filepath.Join(t.TempDir(), "layer.tar")
	out, err := exec.Command("tar", append([]string{"--create", "--hard-dereference", "--file", file}, args...)...).CombinedOutput()
	require.NoError(t, err, "%s", out)
	return file
}
