import { call, list } from '../aws/client'
import { optional } from '../aws/several'
import type { Data } from '../data'
import type { Kind } from './kind'
import { tagging } from './tagging'

async function withAliases(keys: Data[], filter: object) {
  const found = (await optional(list('kms', 'ListAliases', 'Aliases', filter))) ?? []
  const byKey = Map.groupBy(found, alias => alias.TargetKeyId)
  return keys.map(key => {
    const Aliases = byKey.get(key.KeyId)?.map(alias => alias.AliasName) ?? []
    return { ...key, Alias: Aliases[0], Aliases }
  })
}

const aliases: Kind = {
  key: 'aliases',
  title: 'Aliases',
  service: 'kms',
  id: 'AliasName',
  list: { op: 'ListAliases', items: 'Aliases' },
  columns: ['Created=CreationDate'],
  create: { op: 'CreateAlias', fields: ['AliasName'], initial: { AliasName: 'alias/' } },
  remove: { op: 'DeleteAlias' },
  terraform: { type: 'aws_kms_alias', args: 'name=AliasName TargetKeyId' },
}

const grants: Kind = {
  key: 'grants',
  title: 'Grants',
  service: 'kms',
  id: 'GrantId',
  name: 'Name',
  list: { op: 'ListGrants', items: 'Grants' },
  columns: ['Grantee=GranteePrincipal', 'Operations'],
  create: { op: 'CreateGrant' },
  remove: { op: 'RevokeGrant' },
}

export const keys: Kind = {
  key: 'kms-keys',
  title: 'Encryption keys',
  service: 'kms',
  id: 'KeyId',
  name: 'Alias',
  list: { op: 'ListKeys', items: 'Keys', expand: withAliases, namesOnly: true },
  async find(KeyId) {
    const { KeyMetadata } = await call('kms', 'DescribeKey', { KeyId })
    return (await withAliases([KeyMetadata], { KeyId: KeyMetadata.KeyId }))[0]
  },
  columns: ['State=KeyState', 'Description', 'Type=KeySpec', 'Created=CreationDate'],
  scope: ({ KeyId }) => ({ KeyId, TargetKeyId: KeyId }),
  suggest: [/^Kms(Master)?Key(Id|Arn)$/i, 'KeyArn'],
  create: { op: 'CreateKey', fields: ['Description', 'Type=KeySpec', 'Usage=KeyUsage'] },
  actions: [
    { op: 'EnableKey' },
    { op: 'DisableKey' },
    { op: 'EnableKeyRotation', label: 'Enable rotation', fields: ['RotationPeriodInDays'] },
    { op: 'DisableKeyRotation', label: 'Disable rotation' },
    { op: 'RotateKeyOnDemand', label: 'Rotate now' },
    { op: 'PutKeyPolicy', label: 'Edit policy', fields: ['Policy'], from: ['GetKeyPolicy'] },
    { op: 'CancelKeyDeletion', label: 'Cancel deletion' },
  ],
  remove: {
    op: 'ScheduleKeyDeletion',
    label: 'Schedule deletion',
    warning: () => 'The key stops working now. After the wait, data encrypted with it cannot be recovered.',
    fields: ['Days to wait=PendingWindowInDays'],
    initial: { PendingWindowInDays: 30 },
  },
  children: [aliases, grants],
  views: { Policy: 'GetKeyPolicy' },
  tags: tagging({
    list: 'ListResourceTags',
    added: tags => ({ Tags: Object.entries(tags).map(([TagKey, TagValue]) => ({ TagKey, TagValue })) }),
  }),
  terraform: { type: 'aws_kms_key', args: 'Description customer_master_key_spec=KeySpec KeyUsage Policy' },
}
