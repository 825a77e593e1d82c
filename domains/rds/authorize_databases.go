package rds

import (
	"cmp"
	"maps"
	"strconv"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/rds"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// databaseInput has the members that policies test in a request to create, restore or modify a database.
type databaseInput struct {
	subnetGroup, parameterGroup, clusterGroup, optionGroup *string

	role, class, engine, dbName *string
	storageType                 *string
	storage, iops               *int32
	multiAZ, public, managed    *bool
}

// setKeys sets the keys of the members that are present.
// Like the handlers, it takes "" and 0 as absent.
func (in databaseInput) setKeys(keys aws.Keys) {
	stated := aws.Keys{}
	stated.AddString("rds:DatabaseClass", in.class)
	stated.Add("rds:DatabaseEngine", strings.ToLower(value(in.engine)))
	if keys[keyName] == nil { // a restore keeps the backup's name, whatever its case in the request
		stated.AddString(keyName, in.dbName)
	}
	stated.AddInt32("rds:StorageSize", resource.Optional(value(in.storage)))
	if value(in.iops) != 0 {
		stated.AddInt32(keyPiops, in.iops)
	} else if kind := value(in.storageType); kind != "" && !takesIops(kind) {
		stated.Add(keyPiops, "0")
	}
	stated.AddBool(keyMultiAZ, in.multiAZ)
	stated.AddBool("rds:PubliclyAccessible", in.public)
	stated.AddBool(keyManaged, in.managed)
	maps.Copy(keys, stated)
}

// configure adds the groups, the role and the keys of the plan's first target. The keys apply to every decision: the
// policies in the RDS guide put one condition on an instance and its groups. Default and inherited groups need no
// permission: AWS's managed policies, such as AWSElasticBeanstalkRoleRDS, create databases without one.
func (p *accessPlan) configure(in databaseInput) {
	p.onOptional(subnetGroups, in.subnetGroup)
	p.onOptional(parameterGroups, in.parameterGroup)
	p.onOptional(optionGroups, in.optionGroup)
	p.onOptional(clusterGroups, in.clusterGroup)
	p.Pass(value(in.role), servicePrincipal, p.Targets[0].ARN)
	in.setKeys(p.Keys)
}

// configureNewInstance is configure with the defaults of an instance that is neither a replica nor in a cluster.
func (p *accessPlan) configureNewInstance(in databaseInput, inherited aws.Keys) {
	if in.public == nil {
		in.public = new(value(in.subnetGroup) == "" && p.defaultVPCIsPublic())
	}
	in.managed = new(value(in.managed))
	maps.Copy(p.Keys, inherited)
	p.Keys.Add(keyBackupTarget, backupTarget)
	p.configure(in)
}

// configureNewMember is configure for a new instance of a cluster, which decides most settings.
func (p *accessPlan) configureNewMember(in databaseInput, cluster api.DBCluster) {
	in.engine = cmp.Or(cluster.Engine, in.engine)
	in.public = new(value(in.public))
	in.managed = new(cluster.MasterUserSecret != nil)
	maps.Copy(p.Keys, instanceKeys(api.DBInstance{
		DBName:           cluster.DatabaseName,
		StorageEncrypted: cluster.StorageEncrypted,
	}))
	p.Keys.Add(keyBackupTarget, backupTarget)
	p.configure(in)
}

// configureNewCluster is configure with the defaults of a cluster.
func (p *accessPlan) configureNewCluster(in databaseInput) {
	p.Keys.Add(keyPiops, "0")
	p.configure(in)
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
		storageType:    in.StorageType,
		iops:           in.Iops,
		multiAZ:        in.MultiAZ,
		public:         in.PubliclyAccessible,
		managed:        in.ManageMasterUserPassword,
	}
	p.create(instances, in.DBInstanceIdentifier, in.Tags)
	if value(in.DBClusterIdentifier) != "" {
		p.on(clusters, in.DBClusterIdentifier)
		p.configureNewMember(input, p.cluster(in.DBClusterIdentifier))
		return
	}
	p.configureNewInstance(input, instanceKeys(api.DBInstance{StorageEncrypted: in.StorageEncrypted}))
}

func planCreateReplica(p *accessPlan, in *api.CreateDBInstanceReadReplicaMessage) {
	input := databaseInput{
		subnetGroup:    in.DBSubnetGroupName,
		parameterGroup: in.DBParameterGroupName,
		optionGroup:    in.OptionGroupName,
		role:           in.MonitoringRoleArn,
		class:          in.DBInstanceClass,
		storage:        in.AllocatedStorage,
		storageType:    in.StorageType,
		iops:           in.Iops,
		multiAZ:        in.MultiAZ,
		public:         in.PubliclyAccessible,
	}
	p.create(instances, in.DBInstanceIdentifier, in.Tags)
	p.onOptional(instances, in.SourceDBInstanceIdentifier)
	p.onOptional(clusters, in.SourceDBClusterIdentifier)
	source := p.instance(in.SourceDBInstanceIdentifier)
	maps.Copy(p.Keys, instanceKeys(source))
	input.multiAZ = new(value(in.MultiAZ))
	input.public = cmp.Or(input.public, source.PubliclyAccessible)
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
		storageType:    in.StorageType,
		iops:           in.Iops,
		multiAZ:        in.MultiAZ,
		public:         in.PubliclyAccessible,
		managed:        in.ManageMasterUserPassword,
	}
	p.on(instances, in.DBInstanceIdentifier)
	p.onOptional(instances, in.NewDBInstanceIdentifier)
	p.configure(input)
	p.shareStoredKeys(func(reader *accessPlan) aws.Keys {
		stored := reader.instance(in.DBInstanceIdentifier)
		secret := cmp.Or(stored.MasterUserSecret, reader.cluster(stored.DBClusterIdentifier).MasterUserSecret)
		keys := instanceKeys(stored)
		keys.Add(keyManaged, strconv.FormatBool(secret != nil))
		return keys
	})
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
		storageType:    in.StorageType,
		iops:           in.Iops,
		multiAZ:        in.MultiAZ,
		public:         in.PubliclyAccessible,
		managed:        in.ManageMasterUserPassword,
	}
	p.create(instances, in.DBInstanceIdentifier, in.Tags)
	p.onOptional(snapshots, in.DBSnapshotIdentifier)
	p.onOptional(clusterSnapshots, in.DBClusterSnapshotIdentifier)
	p.configureNewInstance(input, p.backup(p.arn(snapshots, in.DBSnapshotIdentifier), nil))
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
		storageType:    in.StorageType,
		iops:           in.Iops,
		multiAZ:        in.MultiAZ,
		public:         in.PubliclyAccessible,
		managed:        in.ManageMasterUserPassword,
	}
	p.create(instances, in.TargetDBInstanceIdentifier, in.Tags)
	p.onOptional(instances, in.SourceDBInstanceIdentifier)
	p.onOptional(automatedBackups, backupName(p.Call, nil, in.SourceDBInstanceAutomatedBackupsArn))
	id := backupID(p.Call, in.SourceDbiResourceId, in.SourceDBInstanceAutomatedBackupsArn)
	if id != "" { // policies on the source's name apply too
		out := lookup[api.DBInstanceAutomatedBackupMessage](p, signingName, api.OpDescribeDBInstanceAutomatedBackups,
			&api.DescribeDBInstanceAutomatedBackupsMessage{DbiResourceId: &id})
		for _, backup := range out.DBInstanceAutomatedBackups {
			p.On(*backup.DBInstanceArn, nil)
		}
	}
	source := cmp.Or(id, p.arn(instances, in.SourceDBInstanceIdentifier))
	p.configureNewInstance(input, p.backup(source, in.RestoreTime))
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
		iops:         in.Iops,
		public:       in.PubliclyAccessible,
		managed:      in.ManageMasterUserPassword,
	}
	p.create(clusters, in.DBClusterIdentifier, in.Tags)
	input.managed = new(value(input.managed))
	p.Keys.Add(keyEncrypted, strconv.FormatBool(value(in.StorageEncrypted)))
	p.configureNewCluster(input)
}

func planModifyCluster(p *accessPlan, in *api.ModifyDBClusterMessage) {
	input := databaseInput{
		parameterGroup: in.DBInstanceParameterGroupName,
		clusterGroup:   in.DBClusterParameterGroupName,
		optionGroup:    in.OptionGroupName,
		role:           in.MonitoringRoleArn,
		storage:        in.AllocatedStorage,
		iops:           in.Iops,
		managed:        in.ManageMasterUserPassword,
	}
	p.on(clusters, in.DBClusterIdentifier)
	p.onOptional(clusters, in.NewDBClusterIdentifier)
	p.configure(input)
	p.shareStoredKeys(func(reader *accessPlan) aws.Keys {
		managed := reader.cluster(in.DBClusterIdentifier).MasterUserSecret != nil
		return aws.Keys{keyManaged: {strconv.FormatBool(managed)}, keyPiops: {"0"}}
	})
}

func planRestoreCluster(p *accessPlan, in *api.RestoreDBClusterFromSnapshotMessage) {
	input := databaseInput{
		subnetGroup:  in.DBSubnetGroupName,
		clusterGroup: in.DBClusterParameterGroupName,
		optionGroup:  in.OptionGroupName,
		role:         in.MonitoringRoleArn,
		engine:       in.Engine,
		dbName:       in.DatabaseName,
		iops:         in.Iops,
		public:       in.PubliclyAccessible,
	}
	p.create(clusters, in.DBClusterIdentifier, in.Tags)
	p.on(clusterSnapshots, in.SnapshotIdentifier)
	p.configureNewCluster(input)
}

func planRestoreClusterToTime(p *accessPlan, in *api.RestoreDBClusterToPointInTimeMessage) {
	input := databaseInput{
		subnetGroup:  in.DBSubnetGroupName,
		clusterGroup: in.DBClusterParameterGroupName,
		optionGroup:  in.OptionGroupName,
		role:         in.MonitoringRoleArn,
		iops:         in.Iops,
		public:       in.PubliclyAccessible,
	}
	p.create(clusters, in.DBClusterIdentifier, in.Tags)
	p.onOptional(clusters, in.SourceDBClusterIdentifier)
	if id := value(in.SourceDbClusterResourceId); id != "" {
		p.onClusterWithID(id)
	}
	p.configureNewCluster(input)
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

// onEngine plans a call that describes an engine. AWS has no key for it, but stored policies rely on this one.
func (p *accessPlan) onEngine(engine *string) {
	p.On(aws.AnyResource, nil)
	p.Keys.Add("rds:DatabaseEngine", strings.ToLower(value(engine)))
}
