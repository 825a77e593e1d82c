import { type Data, isEmpty, isNested, label } from '../data'
import type { Kind } from './kind'
import { bucketMetrics, databaseMetrics } from './metrics'
import { bucketTags, tagging } from './tagging'

/** What follows from the name of a resource of RDS. */
function rds(noun: string, id: string) {
  return {
    service: 'rds',
    id,
    list: { op: `Describe${noun}s`, items: `${noun}s` },
    remove: { op: `Delete${noun}` },
    scope: (item: Data) => ({ [id]: item[id], ResourceName: item[`${noun}Arn`] }),
    tags: tagging({
      list: 'ListTagsForResource',
      path: 'TagList',
      add: 'AddTagsToResource',
      remove: 'RemoveTagsFromResource',
    }),
  }
}

const access = ['MasterUsername', 'MasterUserPassword', 'DBSubnetGroupName', 'VpcSecurityGroupIds']
const deletion = {
  fields: ['FinalDBSnapshotIdentifier', 'SkipFinalSnapshot'],
  warning: () => "This deletes the database's data. Name a final snapshot to keep a copy.",
}

/** The changes that wait for a database's maintenance window. */
export const pendingChanges = ({ PendingModifiedValues = {} }: Data): string[] =>
  Object.entries(PendingModifiedValues)
    .filter(([, value]) => !isEmpty(value))
    .map(([name, value]) => (isNested(value) ? label(name) : `${label(name)}: ${value}`))

function pendingWarning(database: Data) {
  const changes = pendingChanges(database).join('; ')
  return (
    changes && `Applying immediately also applies these pending changes, which can restart the database. ${changes}.`
  )
}

const snapshots: Kind = {
  ...rds('DBSnapshot', 'DBSnapshotIdentifier'),
  // A restore names a new database, not the one whose page lists the snapshot.
  scope: ({ DBSnapshotIdentifier, DBSnapshotArn }) => ({
    DBSnapshotIdentifier,
    ResourceName: DBSnapshotArn,
    DBInstanceIdentifier: undefined,
  }),
  key: 'db-snapshots',
  title: 'DB snapshots',
  columns: ['Status', 'Database=DBInstanceIdentifier', 'SnapshotType', 'Created=SnapshotCreateTime'],
  create: { op: 'CreateDBSnapshot' },
  actions: [
    {
      op: 'RestoreDBInstanceFromDBSnapshot',
      label: 'Restore',
      warning: () => 'Unless you choose others, the new database gets the default subnet group and security group.',
      fields: ['New name=DBInstanceIdentifier', 'DBSubnetGroupName', 'VpcSecurityGroupIds'],
    },
  ],
  terraform: { type: 'aws_db_snapshot', args: 'DBInstanceIdentifier DBSnapshotIdentifier' },
}

const parameters: Kind = {
  key: 'parameters',
  title: 'Parameters',
  service: 'rds',
  id: 'ParameterName',
  list: { op: 'DescribeDBParameters', items: 'Parameters' },
  columns: ['Value=ParameterValue', 'Source', 'ApplyType'],
  actions: [
    {
      op: 'ModifyDBParameterGroup',
      label: 'Set value',
      fields: ['Value=Parameters.0.ParameterValue', 'Parameters.0.ApplyMethod'],
      initial: ({ ParameterName, ParameterValue }) => ({
        Parameters: [{ ParameterName, ParameterValue, ApplyMethod: 'pending-reboot' }],
      }),
    },
  ],
}

export const storage: Kind[] = [
  {
    key: 'buckets',
    title: 'Buckets',
    service: 's3',
    id: 'Name',
    list: { op: 'ListBuckets', items: 'Buckets' },
    columns: ['CreationDate'],
    scope: ({ Name }) => ({ Bucket: Name }),
    create: { op: 'CreateBucket', fields: ['Name=Bucket'] },
    actions: [
      { op: 'PutBucketVersioning', label: 'Set versioning', fields: ['VersioningConfiguration.Status'] },
      { op: 'PutBucketPolicy', label: 'Edit policy', fields: ['Policy'], from: ['GetBucketPolicy'] },
      {
        op: 'PutPublicAccessBlock',
        label: 'Block public access',
        fields: ['PublicAccessBlockConfiguration'],
        from: ['GetPublicAccessBlock'],
      },
    ],
    remove: { op: 'DeleteBucket' },
    metrics: bucketMetrics,
    tags: bucketTags,
    terraform: { type: 'aws_s3_bucket', args: 'Bucket' },
  },
  {
    ...rds('DBInstance', 'DBInstanceIdentifier'),
    key: 'databases',
    title: 'Databases',
    columns: ['Status=DBInstanceStatus', 'Engine', 'Class=DBInstanceClass', 'Endpoint=Endpoint.Address', 'MultiAZ'],
    create: {
      op: 'CreateDBInstance',
      label: 'Create database',
      fields: [
        'Name=DBInstanceIdentifier',
        'Engine',
        'DBInstanceClass',
        'Storage in GiB=AllocatedStorage',
        ...access,
        'MultiAZ',
      ],
      initial: { Engine: 'postgres', DBInstanceClass: 'db.t3.micro', AllocatedStorage: 20 },
    },
    actions: [
      {
        op: 'ModifyDBInstance',
        fields: ['DBInstanceClass', 'AllocatedStorage', 'MasterUserPassword', 'ApplyImmediately'],
        warning: pendingWarning,
      },
      {
        op: 'ModifyDBInstance',
        label: 'Add storage',
        fields: ['Storage in GiB=AllocatedStorage', 'ApplyImmediately'],
        warning: pendingWarning,
        initial: database => ({ AllocatedStorage: Math.ceil(database.AllocatedStorage * 1.5), ApplyImmediately: true }),
      },
      { op: 'StartDBInstance', label: 'Start' },
      { op: 'StopDBInstance', label: 'Stop' },
      { op: 'RebootDBInstance', label: 'Reboot', fields: ['ForceFailover'] },
      { op: 'CreateDBSnapshot' },
    ],
    remove: { op: 'DeleteDBInstance', ...deletion },
    metrics: databaseMetrics,
    children: [{ ...snapshots, title: 'Snapshots' }],
    terraform: {
      type: 'aws_db_instance',
      args: `identifier=DBInstanceIdentifier Engine EngineVersion instance_class=DBInstanceClass AllocatedStorage
        username=MasterUsername password=MasterUserPassword DBSubnetGroupName VpcSecurityGroupIds MultiAZ DBName`,
    },
  },
  {
    ...rds('DBCluster', 'DBClusterIdentifier'),
    key: 'db-clusters',
    title: 'DB clusters',
    columns: ['Status', 'Engine', 'Endpoint'],
    create: {
      op: 'CreateDBCluster',
      fields: ['Name=DBClusterIdentifier', 'Engine', ...access],
      initial: { Engine: 'aurora-postgresql' },
    },
    actions: [
      { op: 'CreateDBInstance', label: 'Add instance', initial: ({ Engine }) => ({ Engine }) },
      { op: 'ModifyDBCluster', fields: ['BackupRetentionPeriod', 'MasterUserPassword', 'ApplyImmediately'] },
      { op: 'FailoverDBCluster' },
    ],
    remove: { op: 'DeleteDBCluster', ...deletion },
    metrics: databaseMetrics,
    terraform: {
      type: 'aws_rds_cluster',
      args: `cluster_identifier=DBClusterIdentifier Engine MasterUsername master_password=MasterUserPassword
        DBSubnetGroupName VpcSecurityGroupIds`,
    },
  },
  snapshots,
  {
    ...rds('DBParameterGroup', 'DBParameterGroupName'),
    key: 'db-parameter-groups',
    title: 'DB parameter groups',
    columns: ['Family=DBParameterGroupFamily', 'Description'],
    create: { op: 'CreateDBParameterGroup', fields: ['Name=DBParameterGroupName', 'Family=DBParameterGroupFamily'] },
    children: [parameters],
    terraform: {
      type: 'aws_db_parameter_group',
      args: 'name=DBParameterGroupName family=DBParameterGroupFamily Description',
    },
  },
  {
    ...rds('DBSubnetGroup', 'DBSubnetGroupName'),
    key: 'db-subnet-groups',
    title: 'DB subnet groups',
    columns: ['VpcId', 'Description=DBSubnetGroupDescription'],
    suggest: [/^DBSubnetGroupName$/],
    create: {
      op: 'CreateDBSubnetGroup',
      fields: ['Name=DBSubnetGroupName', 'Description=DBSubnetGroupDescription', 'SubnetIds'],
    },
    actions: [{ op: 'ModifyDBSubnetGroup' }],
    terraform: {
      type: 'aws_db_subnet_group',
      args: 'name=DBSubnetGroupName description=DBSubnetGroupDescription SubnetIds',
    },
  },
]
