import type { Data } from '../data'
import type { Kind } from './kind'
import { balancerMetrics } from './metrics'
import { keyed, tagging } from './tagging'

/** What follows from the name of a resource of Elastic Load Balancing. */
function elb(noun: string) {
  const id = `${noun}Arn`
  return {
    service: 'elbv2',
    id,
    list: { op: `Describe${noun}s`, items: `${noun}s` },
    remove: { op: `Delete${noun}` },
    scope: (item: Data) => ({ [id]: item[id], ResourceArns: [item[id]] }),
    tags: tagging({ list: 'DescribeTags', path: 'TagDescriptions.0.Tags', add: 'AddTags', remove: 'RemoveTags' }),
  }
}

/** Where the actions of a listener or a rule send a request: target groups, a URL, or a fixed status. */
export const destinations = (actions: Data[] = []): string[] =>
  actions.flatMap(({ RedirectConfig, FixedResponseConfig, ForwardConfig, TargetGroupArn }) => {
    if (FixedResponseConfig) return `HTTP ${FixedResponseConfig.StatusCode}`
    if (!RedirectConfig)
      return ForwardConfig?.TargetGroups?.map((group: Data) => group.TargetGroupArn) ?? TargetGroupArn ?? []
    const { Protocol = '#{protocol}', Host = '#{host}', Port = '#{port}', Path = '/#{path}' } = RedirectConfig
    return `${Protocol.toLowerCase()}://${Host}:${Port}${Path}`
  })

const rules: Kind = {
  ...elb('Rule'),
  key: 'rules',
  title: 'Rules',
  name: 'Priority',
  columns: [
    'Conditions.0.Field',
    'Conditions.0.Values',
    'Action=Actions.0.Type',
    ['To', rule => destinations(rule.Actions)],
  ],
  create: {
    op: 'CreateRule',
    fields: ['Priority', 'Paths=Conditions.0.PathPatternConfig.Values', 'Actions.0.TargetGroupArn'],
    initial: { Conditions: [{ Field: 'path-pattern' }], Actions: [{ Type: 'forward' }] },
  },
  actions: [{ op: 'ModifyRule', fields: ['Conditions', 'Actions'] }],
  terraform: {
    type: 'aws_lb_listener_rule',
    args: `ListenerArn Priority condition.path_pattern.values=Conditions.0.PathPatternConfig.Values
      action.type=Actions.0.Type action.target_group_arn=Actions.0.TargetGroupArn`,
  },
}

const listeners: Kind = {
  ...elb('Listener'),
  key: 'listeners',
  title: 'Listeners',
  name: ({ Protocol, Port }) => `${Protocol}:${Port}`,
  columns: ['Action=DefaultActions.0.Type', ['To', listener => destinations(listener.DefaultActions)]],
  create: {
    op: 'CreateListener',
    fields: ['Protocol', 'Port', 'DefaultActions.0.TargetGroupArn', 'Certificates.0.CertificateArn'],
    initial: { Protocol: 'HTTP', Port: 80, DefaultActions: [{ Type: 'forward' }] },
  },
  actions: [{ op: 'ModifyListener', fields: ['Protocol', 'Port', 'DefaultActions'] }],
  children: [rules],
  terraform: {
    type: 'aws_lb_listener',
    args: `LoadBalancerArn Protocol Port Certificates.0.CertificateArn
      default_action.type=DefaultActions.0.Type default_action.target_group_arn=DefaultActions.0.TargetGroupArn`,
  },
}

const targets: Kind = {
  key: 'targets',
  title: 'Targets',
  service: 'elbv2',
  id: ({ Target }) => `${Target.Id}:${Target.Port}`,
  list: { op: 'DescribeTargetHealth', items: 'TargetHealthDescriptions' },
  columns: ['TargetHealth.State', 'TargetHealth.Description'],
  scope: ({ Target }) => ({ Targets: [Target] }),
  create: {
    op: 'RegisterTargets',
    label: 'Register target',
    fields: ['Instance or address=Targets.0.Id', 'Targets.0.Port'],
  },
  remove: { op: 'DeregisterTargets', label: 'Deregister target' },
}

export const balancers: Kind[] = [
  {
    ...elb('LoadBalancer'),
    key: 'balancers',
    title: 'Load balancers',
    name: 'LoadBalancerName',
    columns: ['State=State.Code', 'Type', 'Scheme', 'DNSName'],
    create: { op: 'CreateLoadBalancer', fields: ['Name', 'Type', 'Scheme', 'Subnets', 'SecurityGroups'] },
    actions: [
      { op: 'ModifyLoadBalancerAttributes' },
      { op: 'SetSecurityGroups', fields: ['SecurityGroups'], initial: ({ SecurityGroups }) => ({ SecurityGroups }) },
      {
        op: 'SetSubnets',
        fields: ['Subnets'],
        initial: ({ AvailabilityZones }) => ({ Subnets: AvailabilityZones.map((zone: Data) => zone.SubnetId) }),
      },
    ],
    metrics: balancerMetrics,
    children: [listeners],
    views: { Attributes: 'DescribeLoadBalancerAttributes' },
    terraform: { type: 'aws_lb', args: 'Name load_balancer_type=Type internal=Scheme Subnets SecurityGroups' },
  },
  {
    ...elb('TargetGroup'),
    key: 'target-groups',
    title: 'Target groups',
    name: 'TargetGroupName',
    columns: ['Protocol', 'Port', 'TargetType', 'VpcId'],
    suggest: [/^TargetGroupArn$/i],
    create: {
      op: 'CreateTargetGroup',
      fields: ['Name', 'VpcId', 'TargetType', 'Protocol', 'Port', 'HealthCheckPath'],
      initial: { Protocol: 'HTTP', Port: 80 },
    },
    actions: [
      { op: 'ModifyTargetGroup', fields: ['HealthCheckPath', 'HealthCheckIntervalSeconds'], initial: group => group },
      { op: 'ModifyTargetGroupAttributes' },
    ],
    children: [targets],
    views: { Attributes: 'DescribeTargetGroupAttributes' },
    terraform: {
      type: 'aws_lb_target_group',
      args: 'Name VpcId TargetType Protocol Port health_check.path=HealthCheckPath',
    },
  },
  {
    key: 'certificates',
    title: 'Certificates',
    service: 'acm',
    id: 'CertificateArn',
    name: 'DomainName',
    columns: ['Status', 'Type', 'InUse', 'Expires=NotAfter'],
    suggest: [/^CertificateArn$/],
    list: {
      op: 'ListCertificates',
      items: 'CertificateSummaryList',
      input: () => ({
        Includes: {
          keyTypes: ['RSA_1024', 'RSA_2048', 'RSA_3072', 'RSA_4096', 'EC_prime256v1', 'EC_secp384r1', 'EC_secp521r1'],
        },
      }),
    },
    create: {
      op: 'RequestCertificate',
      fields: ['DomainName', 'SubjectAlternativeNames'],
      initial: { ValidationMethod: 'DNS' },
    },
    actions: [
      { op: 'ImportCertificate', label: 'Reimport', fields: ['Certificate', 'PrivateKey', 'CertificateChain'] },
    ],
    remove: { op: 'DeleteCertificate' },
    views: { Certificate: 'DescribeCertificate' },
    tags: tagging({
      list: 'ListTagsForCertificate',
      add: 'AddTagsToCertificate',
      remove: 'RemoveTagsFromCertificate',
      removed: keyed,
    }),
    terraform: { type: 'aws_acm_certificate', args: 'DomainName SubjectAlternativeNames ValidationMethod' },
  },
]
