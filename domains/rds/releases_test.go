package rds

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/rds/catalog"
	api "github.com/mulgadc/spinifex/foundation/aws/api/rds"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

func (w *world) engineVersions(in api.DescribeDBEngineVersionsMessage) (versions []string) {
	in.Engine = new(catalog.Postgres)
	out, err := w.DescribeDBEngineVersions(w.t.Context(), w.call, &in)
	require.NoError(w.t, err)
	for _, v := range out.DBEngineVersions {
		versions = append(versions, *v.EngineVersion)
	}
	return versions
}

func (w *world) change(edit func(*records.Tx)) {
	_, err := records.Change(w.t.Context(), w.records, func(tx *records.Tx) (none, error) {
		edit(tx)
		return none{}, nil
	}, w.call.Account)
	require.NoError(w.t, err)
	w.known = nil
}

func TestEngineVersions_UpgradedCloudKeepsItsDefault(t *testing.T) {
	w, upgraded := newWorld(t, newService(t), 1), false
	w.Releases = catalog.NewReleases("VERSION_CODENAME=bookworm", nil)
	w.SuitesEnabled = func() bool { return upgraded }
	all := api.DescribeDBEngineVersionsMessage{}
	onlyDefault := api.DescribeDBEngineVersionsMessage{DefaultOnly: new(true)}
	const create17 = createInstance + `"DBInstanceIdentifier":"b","EngineVersion":"17"`

	assert.Equal(t, []string{"15"}, w.engineVersions(all))
	assert.Equal(t, "InvalidParameterCombination", w.try(create17), "an older node could not install it")

	upgraded = true
	assert.Equal(t, []string{"15", "17"}, w.engineVersions(all))
	assert.Equal(t, []string{"15"}, w.engineVersions(onlyDefault))
	require.Empty(t, w.try(createInstance+onA))
	require.Empty(t, w.try(create17))
	var images []string
	for _, d := range w.databases() {
		image := machineSpec(d.releaseOf(d.Servers[0]), catalog.SmallestClass).Image
		images = append(images, image.Packages[0]+" "+image.Suite)
	}
	assert.Equal(t, []string{"postgresql-15 bookworm", "postgresql-17 trixie"}, images)

	w.DefaultVersions = map[string]string{catalog.Postgres: "17"}
	assert.Equal(t, []string{"17"}, w.engineVersions(onlyDefault))
}

func TestReleaseOf_FollowsTheEngineThatWroteTheData(t *testing.T) {
	ordered := catalog.Release{Engine: catalog.MariaDB, Version: "10.11"}
	d := &database{settings: settings{Release: ordered, Running: "11.8.3"}}
	assert.Equal(t, "trixie", d.releaseOf(&server{Release: ordered}).Suite())
}

func TestDescribeDBEngineVersions_ListsReportedVersion(t *testing.T) {
	w := newWorld(t, newService(t), 1)
	require.Empty(t, w.try(createInstance+onA+`,"EngineVersion":"15"`))
	id := w.databases()[0].ID
	w.change(func(tx *records.Tx) {
		d := records.Edit[database](tx, w.call.Account, id)
		d.Running = "15.20"
		tx.Put(d)
	})
	type request = api.DescribeDBEngineVersionsMessage
	exact := new("15.20")
	assert.Equal(t, []string{"15.20"}, w.engineVersions(request{EngineVersion: exact}))
	assert.Equal(t, []string{"15.20"}, w.engineVersions(request{EngineVersion: exact, DefaultOnly: new(true)}))
	assert.Equal(t, []string{"15", "15.20", "16.3", "17"}, w.engineVersions(request{}))
	assert.Equal(t, []string{"15"}, w.engineVersions(request{EngineVersion: new("15")}))
	assert.Equal(t, []string{"15"}, w.engineVersions(request{DBParameterGroupFamily: new("postgres15")}))
	assert.Empty(t, w.engineVersions(request{EngineVersion: new("15.19")}))
	assert.Empty(t, w.try(createInstance+`"DBInstanceIdentifier":"b","EngineVersion":"15.20"`))
}

func TestParameterGroup_ValueThatTheFamilyLacksCanBeReset(t *testing.T) {
	w := newWorld(t, newService(t), 1)
	w.change(func(tx *records.Tx) {
		g := *defaultGroup(parameterGroups, catalog.Release{Engine: catalog.Postgres, Version: "17"})
		g.Account, g.ID, g.Name = w.call.Account, "1", "old"
		g.Values = map[string]setting{"old_snapshot_threshold": {Value: "10"}}
		tx.Put(&g)
	})
	userValues := func() []api.Parameter {
		out, err := w.DescribeDBParameters(t.Context(), w.call,
			&api.DescribeDBParametersMessage{DBParameterGroupName: new("old"), Source: new("user")})
		require.NoError(t, err)
		return out.Parameters
	}
	const parameter = `"DBParameterGroupName":"old","Parameters":[{"ParameterName":"old_snapshot_threshold",` +
		`"ParameterValue":"5","ApplyMethod":"pending-reboot"}]`
	assert.Len(t, userValues(), 1)
	assert.Equal(t, codeInvalid, w.try("ModifyDBParameterGroup "+parameter))
	assert.Empty(t, w.try("ResetDBParameterGroup "+parameter))
	assert.Empty(t, userValues())
}

func TestDescribeDBInstances_ByResourceID(t *testing.T) {
	w := newWorld(t, newService(t), 1)
	require.Empty(t, w.try(createInstance+onA))
	require.Empty(t, w.try(createInstance+`"DBInstanceIdentifier":"b"`))
	in := &api.DescribeDBInstancesMessage{DBInstanceIdentifier: &w.databases()[1].Instances[0].ID}
	out, err := w.DescribeDBInstances(t.Context(), w.call, in)
	require.NoError(t, err)
	require.Len(t, out.DBInstances, 1)
	assert.Equal(t, "b", *out.DBInstances[0].DBInstanceIdentifier)
	assert.Equal(t, api.CodeDBInstanceNotFoundFault,
		w.try(`DescribeDBInstances "DBInstanceIdentifier":"db-AAAAAAAAAAAAAAAAAAAAAAAAAA"`))

	// Policies see the ARN with the instance's name, and only that.
	op := reads(api.OpDescribeDBInstances, w.DescribeDBInstances)
	implied, err := op.Prepare(w.call, in, func(_, _ string, in any) (any, error) {
		return op.Handler(t.Context(), w.call, in)
	})
	require.NoError(t, err)
	assert.Equal(t, []string{instances.arn(w.call, "b")}, append(op.Resources(w.call, in), implied.Resources...))
}
