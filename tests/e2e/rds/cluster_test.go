package rds

import (
	"github.com/aws/aws-sdk-go/service/rds"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/rds/catalog"
	"github.com/mulgadc/spinifex/internal/rdslab"
	"github.com/mulgadc/spinifex/internal/testkit"
)

const serverAddress = "SELECT host(inet_server_addr())"

func awaitCluster(u *user, name, status string) {
	u.T.Helper()
	u.Until("DBClusters[0].Status", status, "DescribeDBClusters DBClusterIdentifier=%s", name)
}

func join(u *user, cluster, name string) {
	u.Do("CreateDBInstance Engine=aurora-postgresql DBInstanceClass=db.t3.micro PubliclyAccessible=true "+
		"DBClusterIdentifier=%s DBInstanceIdentifier=%s", cluster, name)
}

func cluster(u *user) {
	const shop, group, writers = " DBClusterIdentifier=shop ", " DBClusterParameterGroupName=tuned ",
		"DBClusters[0].DBClusterMembers[?IsClusterWriter].DBInstanceIdentifier"
	t := u.T
	u.Do("CreateDBClusterParameterGroup"+group+"Description=test DBParameterGroupFamily=%s", rdslab.Release(catalog.Aurora).Family())
	u.Do("ModifyDBClusterParameterGroup"+group+"%s", parameter("max_connections", "200", "pending-reboot"))
	assert.Equal(t, "[200]", u.Do("DescribeDBClusterParameters"+group+"Source=user").Get("Parameters[].ParameterValue"))
	made := u.Do("CreateDBCluster"+shop+group+"Engine=aurora-postgresql DatabaseName=app MasterUsername=%s MasterUserPassword=%s",
		rdslab.Master, rdslab.Password)
	writer, reader := u.Endpoint(made.Get("DBCluster.Endpoint"), "5432"), u.Endpoint(made.Get("DBCluster.ReaderEndpoint"), "5432")
	join(u, "shop", "one")
	join(u, "shop", "two")
	named := &rds.DescribeDBClustersInput{DBClusterIdentifier: new("shop")}
	require.NoError(t, u.RDS.WaitUntilDBClusterAvailableWithContext(t.Context(), named, quickly))
	one, two := u.Available("one"), u.Available("two")
	writer.SQL("CREATE TABLE orders AS SELECT generate_series(1, 1000) id")
	reader.Until("1000", countOrders+" WHERE pg_is_in_recovery()")
	assert.Equal(t, "200", two.SQL("SHOW max_connections"))
	assert.Contains(t, u.Do("DescribeDBClusterEndpoints"+shop).Get("*[].Endpoint"), reader.Host)
	checkMetrics(u, "one", one, "TransactionLogsDiskUsage")
	metricsOf(u, "one").Await("MaximumUsedTransactionIDs", "Count", "Maximum", 1, 1e6)
	metricsOf(u, "two").Await("AuroraReplicaLag", "Milliseconds", "Minimum", 0, 0)
	u.Refused("InvalidDBClusterStateFault", "DeleteDBCluster"+shop+"SkipFinalSnapshot=true")
	u.Refused("InvalidParameterCombination: .*BackupRetentionPeriod", "ModifyDBInstance DBInstanceIdentifier=one BackupRetentionPeriod=3")

	const custom = " DBClusterEndpointIdentifier=reports "
	created := u.Do("CreateDBClusterEndpoint" + shop + custom + "EndpointType=READER")
	reports := u.Endpoint(created.Get("Endpoint"), "5432")
	u.Until("DBClusterEndpoints[0].Status", "available", "DescribeDBClusterEndpoints"+custom)
	reports.Until(two.SQL(serverAddress), serverAddress)

	u.Do("FailoverDBCluster" + shop + "TargetDBInstanceIdentifier=two")
	awaitCluster(u, "shop", "available")
	assert.Equal(t, "[two]", u.Do("DescribeDBClusters").Get(writers))
	writer.Until("", "INSERT INTO orders VALUES (0)")
	one.Until("1001", countOrders)
	reports.Until(one.SQL(serverAddress), serverAddress)
	u.Do("ModifyDBClusterEndpoint" + custom + `EndpointType=ANY StaticMembers=["two"]`)
	reports.Until(two.SQL(serverAddress), serverAddress)
	u.Do("DeleteDBClusterEndpoint" + custom)
	u.Delete("two")
	assert.Equal(t, "[one]", u.Do("DescribeDBClusters").Get(writers), "the reader takes over from a deleted writer")
	one.SQL("INSERT INTO orders VALUES (0)")
	if testkit.IncludeFull(u.T, "Maintenance") {
		clusterMaintenance(u)
	}

	u.Delete("one")
	u.Do("DeleteDBCluster" + shop + "FinalDBSnapshotIdentifier=final")
	require.NoError(t, u.RDS.WaitUntilDBClusterDeletedWithContext(t.Context(), named, quickly))
	u.Do("RestoreDBClusterFromSnapshot DBClusterIdentifier=again SnapshotIdentifier=final Engine=aurora-postgresql")
	join(u, "again", "three")
	assert.Equal(t, "1002", u.Available("three").SQL(countOrders))
	u.Do("DescribeDBClusterSnapshotAttributes DBClusterSnapshotIdentifier=final")
	u.Do("DeleteDBClusterSnapshot DBClusterSnapshotIdentifier=final")
	u.Refused("DBClusterSnapshotNotFoundFault", "DescribeDBClusterSnapshots DBClusterSnapshotIdentifier=final")
	u.Do("ResetDBClusterParameterGroup" + group + "ResetAllParameters=true")
	u.Do("DeleteDBClusterParameterGroup" + group)
	u.Refused("DBParameterGroupNotFound", "DescribeDBClusterParameterGroups"+group)
}

func clusterMaintenance(u *user) {
	u.Await("one", "available")
	awaitCluster(u, "shop", "available")
	for _, step := range [][2]string{
		{"ModifyDBCluster BackupRetentionPeriod=3", "available"}, {"CreateDBClusterSnapshot DBClusterSnapshotIdentifier=s", "available"},
		{"StopDBCluster", "stopped"}, {"StartDBCluster", "available"},
	} {
		u.Do("%s DBClusterIdentifier=shop", step[0])
		awaitCluster(u, "shop", step[1])
	}
	u.Do("RestoreDBClusterToPointInTime SourceDBClusterIdentifier=shop DBClusterIdentifier=latest UseLatestRestorableTime=true")
	join(u, "latest", "latest")
	assert.Equal(u.T, "1002", u.Available("latest").SQL(countOrders))
}
