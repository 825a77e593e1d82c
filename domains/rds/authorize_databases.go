package rds

import (
	"maps"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/rds"
)

// databaseInput has the members that policies test in a request to create, restore or modify a database.
type databaseInput struct {
	subnetGroup, parameterGroup, clusterGroup, optionGroup *string

	role, class, engine, dbName *string
	storage                     *int32
	multiAZ, public, managed    *bool
}

// setKeys sets the keys of the members that are present.
func (in databaseInput) setKeys(keys aws.Keys) {
	stated := aws.Keys{}
	stated.AddString("rds:DatabaseClass", in.class)
	stated.Add("rds:DatabaseEngine", strings.ToLower(value(in.engine)))
	stated.AddString("rds:DatabaseName", in.dbName)
	stated.AddInt32("rds:StorageSize", in.storage)
	stated.AddBool("rds:MultiAz", in.multiAZ)
	stated.AddBool("rds:PubliclyAccessible", in.public)
	stated.AddBool("rds:ManageMasterUserPassword", in.managed)
	maps.Copy(keys, stated)
}

// configure adds the groups, the role and the keys of the plan's first target. The keys apply to every decision: the
// policies in the RDS guide put one condition on an instance and its groups.
func (p *accessPlan) configure(in databaseInput) {
	p.onOptional(subnetGroups, in.subnetGroup)
	p.onOptional(parameterGroups, in.parameterGroup)
	p.onOptional(optionGroups, in.optionGroup)
	p.onOptional(clusterGroups, in.clusterGroup)
	p.Pass(value(in.role), servicePrincipal, p.Targets[0].ARN)
	in.setKeys(p.Keys)
}

func planCreateInstance(p *accessPlan, in *api.CreateDBInstanceMessage) {
	input := databaseInput{
		subnetGroup:    in.DBSubnetGroupName,
		parameterGroup: in.DBParameterGroupName,
		optionGroup:    in.OptionGroupName,
		role:           in.MonitoringRoleArn,
		class:          in.DBInstanceClass,
		engine:         in.Engine,
		dbName:         in.DBName,
		storage:        in.AllocatedStorage,
		multiAZ:        in.MultiAZ,
		public:         in.PubliclyAccessible,
		managed:        in.ManageMasterUserPassword,
	}
	p.create(instances, in.DBInstanceIdentifier, in.Tags)
	p.onOptional(clusters, in.DBClusterIdentifier)
	p.configure(input)
}

func planCreateReplica(p *accessPlan, in *api.CreateDBInstanceReadReplicaMessage) {
	input := databaseInput{
		subnetGroup:    in.DBSubnetGroupName,
		parameterGroup: in.DBParameterGroupName,
		optionGroup:    in.OptionGroupName,
		role:           in.MonitoringRoleArn,
		class:          in.DBInstanceClass,
		storage:        in.AllocatedStorage,
		multiAZ:        in.MultiAZ,
		public:         in.PubliclyAccessible,
	}
	p.create(instances, in.DBInstanceIdentifier, in.Tags)
	p.onOptional(instances, in.SourceDBInstanceIdentifier)
	p.onOptional(clusters, in.SourceDBClusterIdentifier)
	p.configure(input)
}

func planModifyInstance(p *accessPlan, in *api.ModifyDBInstanceMessage) {
	input := databaseInput{
		subnetGroup:    in.DBSubnetGroupName,
		parameterGroup: in.DBParameterGroupName,
		optionGroup:    in.OptionGroupName,
		role:           in.MonitoringRoleArn,
		class:          in.DBInstanceClass,
		engine:         in.Engine,
		storage:        in.AllocatedStorage,
		multiAZ:        in.MultiAZ,
		public:         in.PubliclyAccessible,
		managed:        in.ManageMasterUserPassword,
	}
	p.on(instances, in.DBInstanceIdentifier)
	p.onOptional(instances, in.NewDBInstanceIdentifier)
	p.configure(input)
}

func planRestoreInstance(p *accessPlan, in *api.RestoreDBInstanceFromDBSnapshotMessage) {
	input := databaseInput{
		subnetGroup:    in.DBSubnetGroupName,
		parameterGroup: in.DBParameterGroupName,
		optionGroup:    in.OptionGroupName,
		class:          in.DBInstanceClass,
		engine:         in.Engine,
		dbName:         in.DBName,
		storage:        in.AllocatedStorage,
		multiAZ:        in.MultiAZ,
		public:         in.PubliclyAccessible,
		managed:        in.ManageMasterUserPassword,
	}
	p.create(instances, in.DBInstanceIdentifier, in.Tags)
	p.onOptional(snapshots, in.DBSnapshotIdentifier)
	p.onOptional(clusterSnapshots, in.DBClusterSnapshotIdentifier)
	p.configure(input)
}

func planRestoreInstanceToTime(p *accessPlan, in *api.RestoreDBInstanceToPointInTimeMessage) {
	input := databaseInput{
		subnetGroup:    in.DBSubnetGroupName,
		parameterGroup: in.DBParameterGroupName,
		optionGroup:    in.OptionGroupName,
		class:          in.DBInstanceClass,
		engine:         in.Engine,
		dbName:         in.DBName,
		storage:        in.AllocatedStorage,
		multiAZ:        in.MultiAZ,
		public:         in.PubliclyAccessible,
		managed:        in.ManageMasterUserPassword,
	}
	p.create(instances, in.TargetDBInstanceIdentifier, in.Tags)
	p.onOptional(instances, in.SourceDBInstanceIdentifier)
	id := backupID(p.Call, in.SourceDbiResourceId, in.SourceDBInstanceAutomatedBackupsArn)
	if id != "" { // policies on the source's name apply too
		out := lookup[api.DBInstanceAutomatedBackupMessage](p, signingName, api.OpDescribeDBInstanceAutomatedBackups,
			&api.DescribeDBInstanceAutomatedBackupsMessage{DbiResourceId: &id})
		for _, backup := range out.DBInstanceAutomatedBackups {
			p.On(*backup.DBInstanceArn, nil)
		}
	}
	p.configure(input)
}

func planCreateCluster(p *accessPlan, in *api.CreateDBClusterMessage) {
	input := databaseInput{
		subnetGroup:  in.DBSubnetGroupName,
		clusterGroup: in.DBClusterParameterGroupName,
		optionGroup:  in.OptionGroupName,
		role:         in.MonitoringRoleArn,
		engine:       in.Engine,
		dbName:       in.DatabaseName,
		storage:      in.AllocatedStorage,
		public:       in.PubliclyAccessible,
		managed:      in.ManageMasterUserPassword,
	}
	p.create(clusters, in.DBClusterIdentifier, in.Tags)
	p.configure(input)
}

func planModifyCluster(p *accessPlan, in *api.ModifyDBClusterMessage) {
	input := databaseInput{
		parameterGroup: in.DBInstanceParameterGroupName,
		clusterGroup:   in.DBClusterParameterGroupName,
		optionGroup:    in.OptionGroupName,
		role:           in.MonitoringRoleArn,
		storage:        in.AllocatedStorage,
		managed:        in.ManageMasterUserPassword,
	}
	p.on(clusters, in.DBClusterIdentifier)
	p.onOptional(clusters, in.NewDBClusterIdentifier)
	p.configure(input)
}

func planRestoreCluster(p *accessPlan, in *api.RestoreDBClusterFromSnapshotMessage) {
	input := databaseInput{
		subnetGroup:  in.DBSubnetGroupName,
		clusterGroup: in.DBClusterParameterGroupName,
		optionGroup:  in.OptionGroupName,
		role:         in.MonitoringRoleArn,
		engine:       in.Engine,
		dbName:       in.DatabaseName,
		public:       in.PubliclyAccessible,
	}
	p.create(clusters, in.DBClusterIdentifier, in.Tags)
	p.on(clusterSnapshots, in.SnapshotIdentifier)
	p.configure(input)
}

func planRestoreClusterToTime(p *accessPlan, in *api.RestoreDBClusterToPointInTimeMessage) {
	input := databaseInput{
		subnetGroup:  in.DBSubnetGroupName,
		clusterGroup: in.DBClusterParameterGroupName,
		optionGroup:  in.OptionGroupName,
		role:         in.MonitoringRoleArn,
		public:       in.PubliclyAccessible,
	}
	p.create(clusters, in.DBClusterIdentifier, in.Tags)
	p.onOptional(clusters, in.SourceDBClusterIdentifier)
	id := value(in.SourceDbClusterResourceId)
	if id != "" {
		p.onClusterWithID(id)
	}
	p.configure(input)
}

// onClusterWithID adds the cluster with a resource ID. A deleted cluster has the names that its backups record.
func (p *accessPlan) onClusterWithID(id string) {
	byID := []api.Filter{{Name: new("db-cluster-resource-id"), Values: []string{id}}}
	existing := lookup[api.DBClusterMessage](p, signingName, api.OpDescribeDBClusters,
		&api.DescribeDBClustersMessage{Filters: byID})
	if len(existing.DBClusters) > 0 {
		p.On(*existing.DBClusters[0].DBClusterArn, nil)
		return
	}
	backups := lookup[api.DBClusterSnapshotMessage](p, signingName, api.OpDescribeDBClusterSnapshots,
		&api.DescribeDBClusterSnapshotsMessage{DbClusterResourceId: &id, SnapshotType: new("automated")})
	for _, backup := range backups.DBClusterSnapshots {
		p.on(clusters, backup.DBClusterIdentifier)
	}
}
