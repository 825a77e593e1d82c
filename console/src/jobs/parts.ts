// Questions and steps that several jobs share.
import type { Data } from '../data'
import { nameTag } from '../kinds/ec2'
import { type Context, type Question, resultOf, type Step, type Values } from './job'

export const choices = (labels: Values) => () => Object.entries(labels).map(([value, label]) => ({ value, label }))

export const matching = (pattern: RegExp, fault: string) => (value: string) => (pattern.test(value) ? undefined : fault)

export const between = (min: number, max: number) => (value: string) =>
  Number.isInteger(+value) && +value >= min && +value <= max ? undefined : `Enter a whole number from ${min} to ${max}.`

export const nameQuestion: Question = {
  name: 'name',
  label: 'Name',
  check: matching(
    /^(?=.{1,32}$)[a-z](-?[a-z\d])*$/,
    'Use up to 32 lowercase letters and digits, with single hyphens between them. Start with a letter.',
  ),
}

export const applicationQuestion: Question = {
  name: 'application',
  label: 'Application',
  optional: true,
  initial: values => values.name,
  help: 'Resources with the same Application tag share a map.',
}

export const vpcQuestion: Question = {
  name: 'vpc',
  label: 'VPC',
  options: ({ lists }) =>
    lists.vpcs
      .toSorted((a, b) => b.IsDefault - a.IsDefault)
      .map(vpc => ({
        value: vpc.VpcId,
        label: `${nameTag(vpc) ?? (vpc.IsDefault ? 'Default' : vpc.VpcId)} (${vpc.CidrBlock})`,
      })),
}

const linesOf = (text: string) => text.split('\n').filter(line => line.trim())

export const environmentQuestion: Question = {
  name: 'environment',
  label: 'Environment',
  type: 'lines',
  optional: true,
  help: 'One NAME=value on each line.',
  check: text => (linesOf(text).every(line => /^\w+=/.test(line)) ? undefined : 'Start each line with a name and "=".'),
}

export const variablesIn = (text: string) =>
  linesOf(text).map(line => ({ name: line.split('=')[0], value: line.slice(line.indexOf('=') + 1) }))

export const tagList = ({ application }: Values) =>
  application ? [{ Key: 'Application', Value: application }] : undefined
export const tagMap = ({ application }: Values) => (application ? { Application: application } : undefined)

export const rangeOf = ({ lists }: Context, vpc: string): string =>
  lists.vpcs.find(({ VpcId }) => VpcId === vpc).CidrBlock

type Reach = 'public' | 'nat' | 'isolated'

export function reachOf({ lists }: Context, subnet: Data): Reach {
  const tableWith = (test: (association: Data) => boolean) =>
    lists['route-tables'].find(table => table.VpcId === subnet.VpcId && table.Associations?.some(test))
  const routes: Data[] = (tableWith(a => a.SubnetId === subnet.SubnetId) ?? tableWith(a => a.Main))?.Routes ?? []
  if (routes.some(route => route.GatewayId?.startsWith('igw-'))) return 'public'
  return routes.some(route => route.NatGatewayId) ? 'nat' : 'isolated'
}

/** Subnets in two zones, of the first reach that has such. */
export function subnetPair(context: Context, vpc: string, reaches: Reach[], zones?: string[]) {
  for (const reach of reaches) {
    const subnets = context.lists.subnets.filter(subnet => subnet.VpcId === vpc && reachOf(context, subnet) === reach)
    const byZone = new Map<string, string>(subnets.map(subnet => [subnet.AvailabilityZone, subnet.SubnetId]))
    const found = [...byZone.keys()]
      .filter(zone => zones?.includes(zone) ?? true)
      .sort()
      .slice(0, 2)
    if (found.length === 2) return { reach, zones: found, ids: found.map(zone => byZone.get(zone)!) }
  }
  throw new Error(
    `This VPC needs ${reaches.length === 1 ? reaches[0] : 'similar'} subnets in two zones. Add them, or choose another VPC.`,
  )
}

interface Opening {
  port: number
  /** An address range, or the result of another group's step. */
  from: string
}

/** A security group that admits one port. Its step's ID is that of the role, with "_group". */
export function securityGroup(role: string, values: Values, { port, from }: Opening): Step[] {
  const [id, name, Tags] = [`${role}_group`, `${values.name}-${role}`, tagList(values)]
  const isRange = from.includes('/')
  const peer = isRange ? { IpRanges: [{ CidrIp: from }] } : { UserIdGroupPairs: [{ GroupId: from }] }
  const rule = 'IpPermissions.0'
  return [
    {
      id,
      title: `Security group ${name}`,
      service: 'ec2',
      op: 'CreateSecurityGroup',
      undo: { op: 'DeleteSecurityGroup', input: { GroupId: resultOf(id) } },
      input: {
        GroupName: name,
        Description: `The ${role} of ${values.name}`,
        VpcId: values.vpc,
        TagSpecifications: Tags && [{ ResourceType: 'security-group', Tags }],
      },
      result: ['GroupId', 'id'],
      terraform: {
        type: 'aws_security_group',
        args: 'name=GroupName Description VpcId',
        // Terraform removes the outbound rule that a new group has.
        extra: { egress: { protocol: '"-1"', from_port: '0', to_port: '0', cidr_blocks: '["0.0.0.0/0"]' } },
      },
    },
    {
      id: `${role}_rule`,
      title: `Rule: port ${port} from ${isRange ? from : 'the load balancer'}`,
      service: 'ec2',
      op: 'AuthorizeSecurityGroupIngress',
      undo: { op: 'RevokeSecurityGroupIngress' },
      input: { GroupId: resultOf(id), IpPermissions: [{ IpProtocol: 'tcp', FromPort: port, ToPort: port, ...peer }] },
      terraform: {
        type: 'aws_vpc_security_group_ingress_rule',
        args: `security_group_id=GroupId ${rule}.IpProtocol ${rule}.FromPort ${rule}.ToPort
          cidr_ipv4=${rule}.IpRanges.0.CidrIp referenced_security_group_id=${rule}.UserIdGroupPairs.0.GroupId`,
      },
    },
  ]
}

/** A role for a service, with one of AWS's policies for service roles. */
export function serviceRole(RoleName: string, service: string, policy: string, values: Values): Step[] {
  const Statement = [{ Effect: 'Allow', Principal: { Service: `${service}.amazonaws.com` }, Action: 'sts:AssumeRole' }]
  return [
    {
      id: 'role',
      title: `Role ${RoleName}`,
      service: 'iam',
      op: 'CreateRole',
      undo: { op: 'DeleteRole' },
      input: {
        RoleName,
        AssumeRolePolicyDocument: JSON.stringify({ Version: '2012-10-17', Statement }),
        Tags: tagList(values),
      },
      result: ['Role.Arn', 'arn'],
      terraform: { type: 'aws_iam_role', args: 'name=RoleName assume_role_policy=AssumeRolePolicyDocument' },
    },
    {
      id: 'policy',
      title: `Permissions: ${policy}`,
      service: 'iam',
      op: 'AttachRolePolicy',
      undo: { op: 'DetachRolePolicy' },
      input: { RoleName, PolicyArn: `arn:aws:iam::aws:policy/service-role/${policy}` },
      terraform: {
        type: 'aws_iam_role_policy_attachment',
        args: 'role=RoleName PolicyArn',
        extra: { role: 'aws_iam_role.role.name' },
      },
    },
  ]
}
