import FormField from '@cloudscape-design/components/form-field'
import { useState } from 'react'
import { call, list } from '../aws/client'
import { databaseAccess } from '../code/connect'
import { Card } from '../components/Card'
import { Choice } from '../components/Choice'
import { LiveTable } from '../components/LiveTable'
import { Await } from '../components/Problem'
import type { Data } from '../data'
import { plural } from '../format'
import { useLoad } from '../hooks'
import type { Resource } from '../kinds/kind'
import { databaseEvents } from '../kinds/related'
import { pendingChanges } from '../kinds/storage'
import { refer } from '../links'
import type { Design } from './design'

function Logs({ item, scope }: Resource) {
  const [chosen, choose] = useState<string>()
  async function load() {
    const files =
      item.DBInstanceStatus === 'creating' ? [] : await list('rds', 'DescribeDBLogFiles', 'DescribeDBLogFiles', scope)
    const names: string[] = files.sort((a, b) => b.LastWritten - a.LastWritten).map(file => file.LogFileName)
    const name = chosen ?? names[0]
    const portion = name
      ? await call('rds', 'DownloadDBLogFilePortion', { ...scope, LogFileName: name, NumberOfLines: 2000 })
      : {}
    return { names, name, text: portion.LogFileData }
  }
  return (
    <Card title="Logs">
      <Await loaded={useLoad(load, [], 5000, chosen)}>
        {({ names, name, text }) => (
          <>
            <FormField label="File">
              <Choice values={names} value={name} onChange={choose} />
            </FormField>
            <pre className="code tail" role="log" tabIndex={0}>
              {text || 'There is no output yet.'}
            </pre>
          </>
        )}
      </Await>
    </Card>
  )
}

const Events = ({ item }: Resource) => (
  <LiveTable
    title="Events"
    load={() => databaseEvents(item)}
    columns={[
      ['Time', 'Date'],
      ['Event', 'Message'],
    ]}
  />
)

const accessFacts = (item: Data) => ({
  'Security groups': item.VpcSecurityGroups?.map((group: Data) => group.VpcSecurityGroupId),
  User: item.MasterUsername,
  Password: refer('secrets', item.MasterUserSecret?.SecretArn, 'In Secrets Manager'),
})

const caNote = 'ca.pem is the output of "spinifex ca".'

export const database: Design = {
  overview: ({ item }) => ({
    connect: databaseAccess(item),
    note: `The database ${item.PubliclyAccessible ? 'has a public address' : 'is private to its VPC'}. ${caNote}`,
    facts: {
      Server: {
        Engine: `${item.Engine} ${item.EngineVersion}`,
        Class: item.DBInstanceClass,
        'Multi-AZ': item.MultiAZ,
        Parameters: refer('db-parameter-groups', item.DBParameterGroups?.[0]?.DBParameterGroupName),
        'Pending changes': pendingChanges(item),
        'Reboot needed': item.DBParameterGroups?.[0]?.ParameterApplyStatus === 'pending-reboot' || undefined,
        Cluster: refer('db-clusters', item.DBClusterIdentifier),
        'Replica of': refer('databases', item.ReadReplicaSourceDBInstanceIdentifier),
        Replicas: item.ReadReplicaDBInstanceIdentifiers?.map((name: string) => refer('databases', name)),
        Created: item.InstanceCreateTime,
      },
      'Storage and backups': {
        Storage: `${item.AllocatedStorage} GiB`,
        'Maximum storage': item.MaxAllocatedStorage ? `${item.MaxAllocatedStorage} GiB` : undefined,
        Encrypted: item.KmsKeyId ?? item.StorageEncrypted,
        Backups: item.BackupRetentionPeriod ? `Kept for ${plural(item.BackupRetentionPeriod, 'day')}` : 'Off',
        'Restorable to': item.LatestRestorableTime,
        'Deletion protection': item.DeletionProtection,
      },
      'Network and access': {
        VPC: item.DBSubnetGroup?.VpcId,
        'Subnet group': refer('db-subnet-groups', item.DBSubnetGroup?.DBSubnetGroupName),
        ...accessFacts(item),
      },
    },
  }),
  tabs: { Logs, Events },
}

const membersOf = ({ DBClusterMembers = [] }: Data, writer: boolean) =>
  DBClusterMembers.filter((member: Data) => member.IsClusterWriter === writer).map((member: Data) =>
    refer('databases', member.DBInstanceIdentifier),
  )

export const databaseCluster: Design = {
  overview: ({ item }) => ({
    connect: {
      ...databaseAccess({ ...item, Endpoint: { Address: item.Endpoint, Port: item.Port }, DBName: item.DatabaseName }),
      'Reader endpoint': item.ReaderEndpoint && `${item.ReaderEndpoint}:${item.Port}`,
    },
    note: caNote,
    facts: {
      Cluster: {
        Engine: `${item.Engine} ${item.EngineVersion}`,
        Writer: membersOf(item, true)[0] ?? 'None. Choose Actions, then Add instance.',
        Readers: membersOf(item, false),
        Backups: `Kept for ${plural(item.BackupRetentionPeriod, 'day')}`,
        'Deletion protection': item.DeletionProtection,
        Created: item.ClusterCreateTime,
      },
      'Network and access': { 'Subnet group': refer('db-subnet-groups', item.DBSubnetGroup), ...accessFacts(item) },
    },
  }),
  tabs: { Events },
}
