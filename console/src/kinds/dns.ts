import { type Data, lastPart } from '../data'
import type { Kind } from './kind'
import { pairs, tagging } from './tagging'

const tags = tagging({
  list: 'ListTagsForResource',
  path: 'ResourceTagSet.Tags',
  add: 'ChangeTagsForResource',
  remove: 'ChangeTagsForResource',
  added: tags => ({ AddTags: pairs(tags) }),
  removed: RemoveTagKeys => ({ RemoveTagKeys }),
})

const op = 'ChangeResourceRecordSets'
const record = 'ChangeBatch.Changes.0.ResourceRecordSet'
const content = [`Values=${record}.ResourceRecords`, `${record}.TTL`]
const change = (Action: string) => (ResourceRecordSet: Data) => ({
  ChangeBatch: { Changes: [{ Action, ResourceRecordSet }] },
})
const recordName = (set: Data) => set.Name.replace('\\052', '*')
const recordID = (set: Data) => [recordName(set).slice(0, -1), set.Type, set.SetIdentifier].filter(Boolean).join('_')

const records: Kind = {
  key: 'records',
  title: 'Records',
  service: 'route53',
  id: recordID,
  name: recordName,
  list: { op: 'ListResourceRecordSets', items: 'ResourceRecordSets' },
  columns: [
    'Type',
    'TTL',
    ['Values', set => set.AliasTarget?.DNSName ?? set.ResourceRecords?.map((r: Data) => r.Value)],
    'SetIdentifier',
  ],
  scope: set => ({ RecordName: set.Name, RecordType: set.Type }),
  create: {
    op,
    label: 'Create record',
    fields: [`${record}.Name`, `${record}.Type`, ...content],
    initial: zone => change('CREATE')({ Name: `www.${zone.Name}`, Type: 'A', TTL: 300 }),
  },
  actions: [
    { op, label: 'Edit record', fields: content, initial: change('UPSERT'), when: set => !set.AliasTarget },
    {
      op,
      label: 'Edit alias',
      fields: [`${record}.AliasTarget`],
      initial: change('UPSERT'),
      when: set => !!set.AliasTarget,
    },
  ],
  remove: { op, label: 'Delete record', initial: change('DELETE') },
  views: { Answer: 'TestDNSAnswer' },
  terraform: {
    type: 'aws_route53_record',
    id: (set, scope) => `${scope.HostedZoneId}_${recordID(set)}`,
    args: `zone_id=HostedZoneId ${record}.Name ${record}.Type ${record}.TTL records=${record}.ResourceRecords`,
  },
}

const probe = ['Type', 'IPAddress', 'Port', 'ResourcePath'].map(member => `HealthCheckConfig.${member}`)

export const dns: Kind[] = [
  {
    key: 'zones',
    title: 'Hosted zones',
    service: 'route53',
    id: zone => lastPart(zone.Id),
    name: 'Name',
    list: { op: 'ListHostedZones', items: 'HostedZones' },
    columns: [
      ['ID', zone => lastPart(zone.Id)],
      'Private=Config.PrivateZone',
      'Records=ResourceRecordSetCount',
      'Config.Comment',
    ],
    scope(zone) {
      const Id = lastPart(zone.Id)
      return { Id, HostedZoneId: Id, ResourceId: Id, ResourceType: 'hostedzone' }
    },
    create: { op: 'CreateHostedZone', fields: ['Name', 'HostedZoneConfig.Comment'] },
    actions: [
      { op: 'UpdateHostedZoneComment', fields: ['Comment'], initial: zone => zone.Config },
      { op: 'AssociateVPCWithHostedZone' },
      { op: 'DisassociateVPCFromHostedZone' },
    ],
    remove: { op: 'DeleteHostedZone' },
    children: [records],
    views: { Delegation: 'GetHostedZone' },
    tags,
    terraform: {
      type: 'aws_route53_zone',
      args: 'Name HostedZoneConfig.Comment vpc.vpc_id=VPC.VPCId vpc.vpc_region=VPC.VPCRegion',
    },
  },
  {
    key: 'health-checks',
    title: 'Health checks',
    service: 'route53',
    id: 'Id',
    list: { op: 'ListHealthChecks', items: 'HealthChecks' },
    columns: probe,
    scope: ({ Id }) => ({ HealthCheckId: Id, ResourceId: Id, ResourceType: 'healthcheck' }),
    suggest: [/^HealthCheckId$/],
    create: { op: 'CreateHealthCheck', fields: probe, initial: { HealthCheckConfig: { Type: 'HTTP', Port: 80 } } },
    actions: [{ op: 'UpdateHealthCheck', fields: ['IPAddress', 'Port', 'ResourcePath', 'Disabled'] }],
    remove: { op: 'DeleteHealthCheck' },
    views: { Status: 'GetHealthCheckStatus' },
    hasTab: (title, check) => title !== 'Status' || check.HealthCheckConfig.Type !== 'CALCULATED',
    tags,
    terraform: { type: 'aws_route53_health_check', args: probe.join(' ') },
  },
]
