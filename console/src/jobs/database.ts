import { kindOf } from '../kinds/all'
import { type Job, resultOf } from './job'
import {
  applicationQuestion,
  between,
  choices,
  nameQuestion,
  rangeOf,
  securityGroup,
  subnetPair,
  tagList,
  vpcQuestion,
} from './parts'

export const createDatabase: Job = {
  key: 'database',
  title: 'Create a database',
  description: 'Private to its VPC, with backups and a managed password.',
  kind: 'databases',
  needs: ['vpcs', 'subnets', 'route-tables'],
  questions: [
    nameQuestion,
    { name: 'engine', label: 'Engine', options: choices({ postgres: 'PostgreSQL', mariadb: 'MariaDB' }) },
    {
      name: 'size',
      label: 'Size',
      options: choices({
        'db.t3.micro': 'db.t3.micro (1 GiB of memory)',
        'db.t3.medium': 'db.t3.medium (4 GiB of memory)',
        'db.m5.xlarge': 'db.m5.xlarge (16 GiB of memory)',
      }),
    },
    { name: 'storage', label: 'Storage in GiB', type: 'number', initial: '20', check: between(5, 65_536) },
    {
      name: 'standby',
      label: 'Availability',
      options: choices({ no: 'One server', yes: 'With a standby that takes over' }),
    },
    vpcQuestion,
    applicationQuestion,
  ],
  plan(values, context) {
    const { name, engine, vpc } = values
    const { type, args } = kindOf('databases').terraform!
    return [
      {
        id: 'subnets',
        title: `Subnet group ${name}`,
        service: 'rds',
        op: 'CreateDBSubnetGroup',
        undo: { op: 'DeleteDBSubnetGroup' },
        input: {
          DBSubnetGroupName: name,
          DBSubnetGroupDescription: `The subnets of ${name}`,
          SubnetIds: subnetPair(context, vpc, ['isolated', 'nat', 'public']).ids,
          Tags: tagList(values),
        },
        result: ['DBSubnetGroup.DBSubnetGroupName', 'name'],
        terraform: kindOf('db-subnet-groups').terraform!,
      },
      ...securityGroup('database', values, { port: engine === 'postgres' ? 5432 : 3306, from: rangeOf(context, vpc) }),
      {
        id: 'database',
        title: `Database ${name}, with 7 days of backups`,
        service: 'rds',
        op: 'CreateDBInstance',
        input: {
          DBInstanceIdentifier: name,
          Engine: engine,
          DBInstanceClass: values.size,
          AllocatedStorage: +values.storage,
          MultiAZ: values.standby === 'yes',
          DBName: 'app',
          MasterUsername: 'app',
          ManageMasterUserPassword: true,
          BackupRetentionPeriod: 7,
          PubliclyAccessible: false,
          DBSubnetGroupName: resultOf('subnets'),
          VpcSecurityGroupIds: [resultOf('database_group')],
          Tags: tagList(values),
        },
        result: ['DBInstance.DBInstanceArn', 'arn'],
        terraform: { type, args: `${args} ManageMasterUserPassword BackupRetentionPeriod PubliclyAccessible` },
      },
    ]
  },
  opens: 'database',
}
