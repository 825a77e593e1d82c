package rds

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	api "github.com/mulgadc/spinifex/foundation/aws/api/rds"
	"github.com/mulgadc/spinifex/foundation/state/formats"
)

const (
	monitoringRole = "arn:aws:iam::000000000001:role/monitor"
	withRole       = `"MonitoringRoleArn":"` + monitoringRole + `",`
	withInsights   = `"EnablePerformanceInsights":true,`
	modifyA        = `ModifyDBInstance ` + onA + `,`
	modifyCluster  = `ModifyDBCluster "DBClusterIdentifier":"c",`
)

func (w *world) cluster() *api.DBCluster {
	return viewer{w.Service, w.call, w.now()}.cluster(findCluster(w.now(), "c"))
}

// ignored returns what an operator sees of the account's settings without effect.
func (w *world) ignored() (lines []string) {
	found, err := w.Domain().Ignored[0](w.t.Context(), w.call.Account)
	require.NoError(w.t, err)
	for _, s := range found {
		lines = append(lines, s.Resource+": "+s.Name+"="+s.Value)
	}
	return lines
}

func TestCreateDBInstance_InvalidSettings(t *testing.T) {
	w := newWorld(t, newService(t), 1)
	const large = `"AllocatedStorage":400,`
	for _, c := range []struct{ members, code string }{
		{withRole + `"MonitoringInterval":7`, codeInvalid},
		{`"MonitoringInterval":60`, codeCombination},
		{`"MonitoringInterval":60,"MonitoringRoleArn":"arn:aws:iam::000000000002:role/other"`, codeInvalid},
		{withInsights + `"PerformanceInsightsRetentionPeriod":30`, codeInvalid},
		{withInsights + `"PerformanceInsightsRetentionPeriod":-31`, codeInvalid},
		{withInsights + `"PerformanceInsightsKMSKeyId":"alias/absent"`, codeKey},
		{`"PerformanceInsightsRetentionPeriod":7`, codeCombination},
		{withInsights + `"DatabaseInsightsMode":"advanced"`, codeCombination},
		{`"DatabaseInsightsMode":"other"`, codeInvalid},
		{`"StorageType":"gp2","Iops":3000`, codeCombination},
		{`"StorageType":"gp3","Iops":12000`, codeCombination},
		{large + `"StorageType":"gp3","StorageThroughput":125`, codeCombination},
		{large + `"StorageType":"io1"`, codeCombination},
		{large + `"StorageType":"io1","Iops":20001`, codeCombination},
		{large + `"StorageType":"io2","Iops":1000,"StorageThroughput":500`, codeCombination},
		{`"StorageType":"io2","Iops":1000`, codeCombination},
		{`"StorageType":"aurora-iopt1"`, api.CodeStorageTypeNotSupportedFault},
		{`"DedicatedLogVolume":true`, codeCombination},
		{`"CACertificateIdentifier":"rds-ca-2019"`, api.CodeCertificateNotFoundFault},
		{`"EngineLifecycleSupport":"forever"`, codeInvalid},
		{`"EnableCloudwatchLogsExports":["general"]`, codeCombination},
		{`"NetworkType":"DUAL"`, codeCombination},
	} {
		assert.Equal(t, c.code, w.try(createInstance+onA+","+c.members), c.members)
	}
	assert.Empty(t, w.databases())
}

func TestInstance_SettingsWithoutEffect(t *testing.T) {
	w := newWorld(t, newService(t), 1)
	key := w.kms().CreateKey(w.call.Account)
	w.kms().SetAlias(w.call.Account, "alias/insights", key)
	require.Empty(t, w.try(createInstance+onB+`,"DatabaseInsightsMode":"standard","MonitoringInterval":0`))
	require.Empty(t, w.try(createInstance+withRole+withInsights+onA+`,"MonitoringInterval":60,
		"PerformanceInsightsKMSKeyId":"alias/insights","PerformanceInsightsRetentionPeriod":465,
		"DatabaseInsightsMode":"advanced","AllocatedStorage":100,"Iops":3000,"DedicatedLogVolume":true,
		"CACertificateIdentifier":"rds-ca-ecc384-g1","EngineLifecycleSupport":"`+extendedSupport+`"`))
	w.checkRest()
	a := w.instance("a")
	assert.Equal(t, []any{int32(60), monitoringRole, true, key, int32(465), "advanced"}, []any{
		*a.MonitoringInterval, *a.MonitoringRoleArn, *a.PerformanceInsightsEnabled, *a.PerformanceInsightsKMSKeyId,
		*a.PerformanceInsightsRetentionPeriod, *a.DatabaseInsightsMode,
	})
	assert.Equal(t, []any{io1, int32(3000), true, "rds-ca-ecc384-g1", extendedSupport}, []any{
		*a.StorageType, *a.Iops, *a.DedicatedLogVolume, *a.CACertificateIdentifier, *a.EngineLifecycleSupport,
	})
	assert.ElementsMatch(t, []string{
		"DB instance a: StorageType=io1",
		"DB instance a: Iops=3000",
		"DB instance a: DedicatedLogVolume=true",
		"DB instance a: EngineLifecycleSupport=" + extendedSupport,
		"DB instance a: CACertificateIdentifier=rds-ca-ecc384-g1",
		"DB instance a: MonitoringInterval=60",
		"DB instance a: MonitoringRoleArn=" + monitoringRole,
		"DB instance a: EnablePerformanceInsights=true",
		"DB instance a: PerformanceInsightsRetentionPeriod=465",
		"DB instance a: PerformanceInsightsKMSKeyId=" + key,
		"DB instance a: DatabaseInsightsMode=advanced",
	}, w.ignored())

	require.Empty(t, w.try(`CreateDBInstanceReadReplica "SourceDBInstanceIdentifier":"a",`+withInsights+
		`"DBInstanceIdentifier":"replica"`))
	replica := w.instance("replica")
	assert.Equal(t, int32(defaultInsightsRetention), *replica.PerformanceInsightsRetentionPeriod)
	assert.Equal(t, int32(3000), *replica.Iops)
	assert.Zero(t, *replica.MonitoringInterval)

	require.Empty(t, w.try(`CreateDBSnapshot "DBSnapshotIdentifier":"s",`+onA))
	w.checkRest()
	require.Empty(t, w.try(`RestoreDBInstanceFromDBSnapshot "DBSnapshotIdentifier":"s","DBInstanceIdentifier":"copy",
		"AllocatedStorage":400,"StorageType":"gp3","StorageThroughput":500`))
	assert.Nil(t, w.instance("copy").Iops, "IOPS belong to the former type")
	assert.Contains(t, w.ignored(), "DB instance copy: StorageThroughput=500")

	// This is how Terraform turns everything off.
	require.Empty(t, w.try(modifyA+`"MonitoringInterval":0,"EnablePerformanceInsights":false,
		"PerformanceInsightsKMSKeyId":"`+key+`","PerformanceInsightsRetentionPeriod":465,
		"DatabaseInsightsMode":"standard","StorageType":"gp2","DedicatedLogVolume":false,
		"CACertificateIdentifier":"spinifex-ca"`))
	a = w.instance("a")
	assert.Nil(t, a.Iops)
	assert.Nil(t, a.PerformanceInsightsRetentionPeriod)
	assert.NotContains(t, w.ignored(), "DB instance a: MonitoringRoleArn="+monitoringRole)
}

func TestCluster_PassesSettingsToInstances(t *testing.T) {
	w := newWorld(t, newService(t), 1)
	assert.Equal(t, api.CodeStorageTypeNotSupportedFault, w.try(createCluster+`,"StorageType":"gp3"`))
	assert.Equal(t, codeCombination, w.try(createCluster+`,"Iops":3000`))
	require.Empty(t, w.try(createCluster+","+withRole+`"MonitoringInterval":30,"StorageType":"aurora-iopt1",
		"CACertificateIdentifier":"rds-ca-rsa2048-g1"`))
	require.Empty(t, w.try(joinCluster+withInsights+onA))
	w.checkRest()
	assert.Equal(t, auroraOptimized, *w.cluster().StorageType)
	assert.Equal(t, "rds-ca-rsa2048-g1", *w.cluster().CertificateDetails.CAIdentifier)
	assert.Equal(t, "rds-ca-rsa2048-g1", *w.instance("a").CACertificateIdentifier)
	assert.Equal(t, int32(30), *w.instance("a").MonitoringInterval)
	assert.Subset(t, w.ignored(),
		[]string{"DB cluster c: StorageType=aurora-iopt1", "DB cluster c: MonitoringInterval=30"})

	require.Empty(t, w.try(modifyCluster+`"MonitoringInterval":5,"StorageType":""`))
	assert.Nil(t, w.cluster().StorageType)
	assert.Equal(t, int32(5), *w.cluster().MonitoringInterval)
	assert.Equal(t, int32(5), *w.instance("a").MonitoringInterval)
	assert.True(t, *w.instance("a").PerformanceInsightsEnabled, "the request did not mention it")
}

func TestExtendedSettings_WaitForTheUpgrade(t *testing.T) {
	w := newWorld(t, newService(t), 1)
	w.FormatEnabled = func(f formats.Feature) bool { return f != formats.ExtendedSettings }
	require.Empty(t, w.try(createCluster))
	require.Empty(t, w.try(createMariaDBGroup))
	w.checkRest()
	create := createInstance + onA + ","
	for _, call := range []string{
		create + withRole + `"MonitoringInterval":60`,
		create + `"EnablePerformanceInsights":true`,
		create + `"StorageType":"gp3","Iops":3000`,
		create + `"StorageType":"gp3","StorageThroughput":125`,
		create + `"CACertificateIdentifier":"rds-ca-rsa2048-g1"`,
		create + `"EngineLifecycleSupport":"` + extendedSupport + `"`,
		create + `"EnableCloudwatchLogsExports":["upgrade"]`,
		modifyCluster + `"StorageType":"aurora-iopt1"`,
		createEndpoint("e", anyEndpoint),
		setParameter("character_set_client", "utf8mb4"),
	} {
		assert.Equal(t, codeCombination, w.try(call), call)
	}
	require.Empty(t, w.try(create+`"EngineVersion":"15.7","CACertificateIdentifier":"spinifex-ca",
		"MonitoringInterval":0,
		"DatabaseInsightsMode":"standard","EnableCloudwatchLogsExports":["postgresql"]`))
	assert.Empty(t, w.databases()[1].Pinned)
}
