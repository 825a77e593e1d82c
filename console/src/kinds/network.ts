import type { Data, Getter } from '../data'
import { ec2Kind, filter, named, setSecurityGroups } from './ec2'
import type { Action, Kind } from './kind'
import { natGatewayMetrics } from './metrics'

const subnets = ec2Kind('Subnet', {
  key: 'subnets',
  title: 'Subnets',
  columns: ['State', 'CidrBlock', 'VpcId', 'AvailabilityZone', 'Free addresses=AvailableIpAddressCount'],
  suggest: [/^Subnet(s|Ids?)$/i],
  create: named('CreateSubnet', 'subnet', ['VpcId', 'CidrBlock', 'AvailabilityZone']),
  actions: [{ op: 'ModifySubnetAttribute', fields: ['Public address on launch=MapPublicIpOnLaunch.Value'] }],
  terraform: { type: 'aws_subnet', args: 'VpcId CidrBlock AvailabilityZone Ipv6CidrBlock' },
})

function addRule(label: string, op: string): Action {
  const rule = 'IpPermissions.0'
  return {
    label,
    op,
    fields: [
      `Protocol=${rule}.IpProtocol`,
      `${rule}.FromPort`,
      `${rule}.ToPort`,
      `CIDR block=${rule}.IpRanges.0.CidrIp`,
      `Or security group=${rule}.UserIdGroupPairs.0.GroupId`,
    ],
    initial: { IpPermissions: [{ IpProtocol: 'tcp' }] },
  }
}

export const ruleColumns: [string, Getter][] = [
  ['Protocol', r => (r.IpProtocol === '-1' ? 'all' : r.IpProtocol)],
  ['Ports', r => (r.FromPort >= 0 ? [...new Set([r.FromPort, r.ToPort])].join('–') : 'all')],
  ['Peer', r => r.CidrIpv4 ?? r.CidrIpv6 ?? r.PrefixListId ?? r.ReferencedGroupInfo?.GroupId],
]

function rules(direction: 'Ingress' | 'Egress', title: string): Kind {
  const rule = 'IpPermissions.0'
  return {
    key: direction.toLowerCase(),
    title,
    service: 'ec2',
    id: 'SecurityGroupRuleId',
    list: {
      op: 'DescribeSecurityGroupRules',
      input: scope => filter('group-id', scope.GroupId),
      items: page => page.SecurityGroupRules?.filter((r: Data) => r.IsEgress === (direction === 'Egress')),
    },
    columns: [...ruleColumns, 'Description'],
    create: addRule('Add rule', `AuthorizeSecurityGroup${direction}`),
    remove: { op: `RevokeSecurityGroup${direction}`, label: 'Delete rule' },
    terraform: {
      type: `aws_vpc_security_group_${direction.toLowerCase()}_rule`,
      args: `security_group_id=GroupId ${rule}.IpProtocol ${rule}.FromPort ${rule}.ToPort
        cidr_ipv4=${rule}.IpRanges.0.CidrIp referenced_security_group_id=${rule}.UserIdGroupPairs.0.GroupId`,
    },
  }
}

const destination = (route: Data) =>
  route.DestinationCidrBlock ?? route.DestinationIpv6CidrBlock ?? route.DestinationPrefixListId
const targets = ['GatewayId', 'NatGatewayId', 'VpcPeeringConnectionId', 'NetworkInterfaceId']

const routes: Kind = {
  key: 'routes',
  title: 'Routes',
  service: 'ec2',
  id: destination,
  list: { op: 'DescribeRouteTables', items: 'RouteTables.0.Routes' },
  columns: [
    ['Target', route => targets.map(key => route[key]).find(Boolean) ?? route.EgressOnlyInternetGatewayId],
    'State',
  ],
  scope: route => Object.fromEntries(Object.entries(route).filter(([key]) => key.startsWith('Destination'))),
  create: { op: 'CreateRoute', fields: ['DestinationCidrBlock', ...targets] },
  actions: [{ op: 'ReplaceRoute', fields: targets }],
  remove: { op: 'DeleteRoute' },
  terraform: {
    type: 'aws_route',
    args: `RouteTableId DestinationCidrBlock ${targets.join(' ')}`,
    id: (route, scope) => `${scope.RouteTableId}_${destination(route)}`,
  },
}

export const network: Kind[] = [
  ec2Kind('Vpc', {
    key: 'vpcs',
    title: 'VPCs',
    columns: ['State', 'CidrBlock', 'Default=IsDefault'],
    create: named('CreateVpc', 'vpc', ['CidrBlock'], { CidrBlock: '10.0.0.0/16' }),
    actions: [
      { op: 'ModifyVpcAttribute', fields: ['DNS host names=EnableDnsHostnames.Value'] },
      { op: 'AssociateVpcCidrBlock', fields: ['CidrBlock'] },
    ],
    children: [{ ...subnets, list: { ...subnets.list, input: scope => filter('vpc-id', scope.VpcId) } }],
    terraform: {
      type: 'aws_vpc',
      args: 'CidrBlock InstanceTenancy assign_generated_ipv6_cidr_block=AmazonProvidedIpv6CidrBlock',
    },
  }),
  subnets,
  ec2Kind('SecurityGroup', {
    key: 'security-groups',
    title: 'Security groups',
    id: 'GroupId',
    name: 'GroupName',
    columns: ['VpcId', 'Description'],
    suggest: [/^((Vpc)?SecurityGroup(Id)?s|GroupId|Groups)$/i],
    create: { op: 'CreateSecurityGroup', fields: ['GroupName', 'Description', 'VpcId'] },
    children: [rules('Ingress', 'Inbound rules'), rules('Egress', 'Outbound rules')],
    terraform: { type: 'aws_security_group', args: 'name=GroupName Description VpcId' },
  }),
  ec2Kind('RouteTable', {
    key: 'route-tables',
    title: 'Route tables',
    columns: ['VpcId', ['Subnets', table => table.Associations?.map((a: Data) => a.SubnetId ?? 'main')]],
    create: named('CreateRouteTable', 'route-table', ['VpcId']),
    actions: [{ op: 'AssociateRouteTable', fields: ['SubnetId'] }, { op: 'DisassociateRouteTable' }],
    children: [routes],
    terraform: { type: 'aws_route_table', args: 'VpcId' },
  }),
  ec2Kind('InternetGateway', {
    key: 'internet-gateways',
    title: 'Internet gateways',
    columns: ['Attachments.0.VpcId'],
    suggest: [/^(Internet)?GatewayId$/],
    create: named('CreateInternetGateway', 'internet-gateway', []),
    actions: [
      { op: 'AttachInternetGateway' },
      { op: 'DetachInternetGateway', initial: gateway => ({ ...gateway.Attachments?.[0] }) },
    ],
    terraform: { type: 'aws_internet_gateway', args: '' },
  }),
  ec2Kind('NatGateway', {
    key: 'nat-gateways',
    title: 'NAT gateways',
    columns: ['State', 'SubnetId', 'NatGatewayAddresses.0.PublicIp'],
    metrics: natGatewayMetrics,
    create: named('CreateNatGateway', 'natgateway', ['SubnetId', 'AllocationId']),
    terraform: { type: 'aws_nat_gateway', args: 'SubnetId AllocationId ConnectivityType' },
  }),
  ec2Kind('Allocation', {
    key: 'addresses',
    title: 'Elastic IPs',
    name: 'PublicIp',
    columns: ['InstanceId', 'PrivateIpAddress'],
    list: { op: 'DescribeAddresses', items: 'Addresses' },
    scope: ({ AssociationId }) => ({ AssociationId }),
    create: { op: 'AllocateAddress' },
    actions: [{ op: 'AssociateAddress', fields: ['InstanceId', 'NetworkInterfaceId'] }, { op: 'DisassociateAddress' }],
    remove: { op: 'ReleaseAddress' },
    terraform: { type: 'aws_eip', args: 'Domain' },
  }),
  ec2Kind('NetworkInterface', {
    key: 'interfaces',
    title: 'Network interfaces',
    columns: ['Status', 'PrivateIpAddress', 'SubnetId', 'Description'],
    create: named('CreateNetworkInterface', 'network-interface', ['SubnetId', 'Security groups=Groups']),
    actions: [
      setSecurityGroups('ModifyNetworkInterfaceAttribute', 'Groups'),
      { op: 'AttachNetworkInterface' },
      { op: 'DetachNetworkInterface', initial: eni => ({ ...eni.Attachment }) },
    ],
    terraform: { type: 'aws_network_interface', args: 'SubnetId security_groups=Groups Description' },
  }),
  ec2Kind('NetworkAcl', {
    key: 'network-acls',
    title: 'Network ACLs',
    columns: ['VpcId', 'Default=IsDefault'],
    create: named('CreateNetworkAcl', 'network-acl', ['VpcId']),
    actions: [
      { op: 'CreateNetworkAclEntry', fields: ['CidrBlock', 'PortRange'] },
      { op: 'DeleteNetworkAclEntry' },
      { op: 'ReplaceNetworkAclAssociation' },
    ],
    terraform: { type: 'aws_network_acl', args: 'VpcId' },
  }),
  ec2Kind('VpcPeeringConnection', {
    key: 'peerings',
    title: 'Peering connections',
    columns: ['Status=Status.Code', 'Requester=RequesterVpcInfo.VpcId', 'Accepter=AccepterVpcInfo.VpcId'],
    create: named('CreateVpcPeeringConnection', 'vpc-peering-connection', ['VpcId', 'PeerVpcId', 'PeerOwnerId']),
    actions: [{ op: 'AcceptVpcPeeringConnection' }, { op: 'RejectVpcPeeringConnection' }],
    terraform: { type: 'aws_vpc_peering_connection', args: 'VpcId PeerVpcId PeerOwnerId' },
  }),
  ec2Kind('VpcEndpoint', {
    key: 'endpoints',
    title: 'VPC endpoints',
    columns: ['State', 'ServiceName', 'VpcId'],
    create: named('CreateVpcEndpoint', 'vpc-endpoint', [
      'VpcId',
      'ServiceName',
      'VpcEndpointType',
      'SubnetIds',
      'RouteTableIds',
    ]),
    actions: [
      { op: 'ModifyVpcEndpoint', fields: ['PolicyDocument'], initial: ({ PolicyDocument }) => ({ PolicyDocument }) },
    ],
    remove: { op: 'DeleteVpcEndpoints', label: 'Delete VPC endpoint' },
    terraform: { type: 'aws_vpc_endpoint', args: 'VpcId ServiceName VpcEndpointType SubnetIds RouteTableIds' },
  }),
]
