import { call } from '../aws/client'
import { type Data, lastPart } from '../data'
import type { Kind } from './kind'
import { tagging } from './tagging'

/** EKS lists only names, and describes one at a time. What was deleted in between is left out. */
const described = (op: string, member: string, output: string) => async (listed: Data[], scope: Data) => {
  const describe = (item: Data) =>
    call('eks', op, { ...scope, [member]: item[member] ?? item }).then(
      found => [found[output]],
      error => (error.code === 'ResourceNotFoundException' ? [] : Promise.reject(error)),
    )
  const items = []
  for (let i = 0; i < listed.length; i += 10) items.push(...(await Promise.all(listed.slice(i, i + 10).map(describe))))
  return items.flat()
}

const tags = tagging({ list: 'ListTagsForResource', path: 'tags', added: tags => ({ tags }) })
const health = 'Health issue=health.issues.0.message'
const sizes = ['minSize', 'desiredSize', 'maxSize'].map(size => `scalingConfig.${size}`)
const inCluster = (member: string) => (item: Data) => `${item.clusterName}:${item[member]}`

const updates: Kind = {
  key: 'updates',
  title: 'Updates',
  service: 'eks',
  id: 'id',
  list: { op: 'ListUpdates', items: 'updateIds', expand: described('DescribeUpdate', 'updateId', 'update') },
  columns: ['type', 'status', 'createdAt', 'errors.0.errorMessage'],
}

const nodeGroups: Kind = {
  key: 'node-groups',
  title: 'Node groups',
  service: 'eks',
  id: 'nodegroupName',
  list: {
    op: 'ListNodegroups',
    items: 'nodegroups',
    expand: described('DescribeNodegroup', 'nodegroupName', 'nodegroup'),
  },
  columns: ['status', 'version', 'Nodes=scalingConfig.desiredSize', 'instanceTypes', health],
  scope: ({ nodegroupName, nodegroupArn }) => ({ nodegroupName, resourceArn: nodegroupArn }),
  create: {
    op: 'CreateNodegroup',
    fields: ['nodegroupName', 'nodeRole', 'subnets', 'instanceTypes', ...sizes],
    initial: { scalingConfig: { minSize: 1, desiredSize: 2, maxSize: 2 } },
  },
  actions: [
    { op: 'UpdateNodegroupConfig', label: 'Scale', fields: sizes, initial: ({ scalingConfig }) => ({ scalingConfig }) },
    { op: 'UpdateNodegroupVersion', label: 'Replace nodes', fields: ['version', 'Ignore disruption budgets=force'] },
  ],
  remove: { op: 'DeleteNodegroup' },
  children: [updates],
  tags,
  terraform: {
    type: 'aws_eks_node_group',
    id: inCluster('nodegroupName'),
    args: `clusterName node_group_name=nodegroupName node_role_arn=nodeRole subnet_ids=subnets instanceTypes
      scaling_config.min_size=${sizes[0]} scaling_config.desired_size=${sizes[1]} scaling_config.max_size=${sizes[2]}`,
  },
}

const fargateProfiles: Kind = {
  key: 'fargate-profiles',
  title: 'Fargate profiles',
  service: 'eks',
  id: 'fargateProfileName',
  list: {
    op: 'ListFargateProfiles',
    items: 'fargateProfileNames',
    expand: described('DescribeFargateProfile', 'fargateProfileName', 'fargateProfile'),
  },
  columns: ['status', ['Namespaces', profile => profile.selectors.map((s: Data) => s.namespace).join(', ')], health],
  scope: ({ fargateProfileName, fargateProfileArn }) => ({ fargateProfileName, resourceArn: fargateProfileArn }),
  create: {
    op: 'CreateFargateProfile',
    fields: ['fargateProfileName', 'podExecutionRoleArn', 'subnets', 'selectors.0.namespace'],
  },
  remove: { op: 'DeleteFargateProfile' },
  tags,
  terraform: {
    type: 'aws_eks_fargate_profile',
    id: inCluster('fargateProfileName'),
    args: 'clusterName fargateProfileName podExecutionRoleArn subnet_ids=subnets selector.namespace=selectors.0.namespace',
  },
}

const addons: Kind = {
  key: 'addons',
  title: 'Add-ons',
  service: 'eks',
  id: 'addonName',
  list: { op: 'ListAddons', items: 'addons', expand: described('DescribeAddon', 'addonName', 'addon') },
  columns: ['status', 'Version=addonVersion', health],
  scope: ({ addonName, addonArn }) => ({ addonName, resourceArn: addonArn }),
  create: { op: 'CreateAddon', fields: ['addonName'] },
  actions: [{ op: 'UpdateAddon', fields: ['addonVersion'] }],
  remove: { op: 'DeleteAddon' },
  tags,
  terraform: { type: 'aws_eks_addon', id: inCluster('addonName'), args: 'clusterName addonName addonVersion' },
}

const accessEntries: Kind = {
  key: 'access',
  title: 'Access entries',
  service: 'eks',
  id: 'principalArn',
  list: {
    op: 'ListAccessEntries',
    items: 'accessEntries',
    expand: described('DescribeAccessEntry', 'principalArn', 'accessEntry'),
  },
  columns: ['type', 'username', 'kubernetesGroups'],
  scope: ({ principalArn, accessEntryArn }) => ({ principalArn, resourceArn: accessEntryArn }),
  create: { op: 'CreateAccessEntry', fields: ['principalArn', 'kubernetesGroups'] },
  actions: [
    { op: 'UpdateAccessEntry', fields: ['username', 'kubernetesGroups'], from: ['DescribeAccessEntry', 'accessEntry'] },
  ],
  remove: { op: 'DeleteAccessEntry' },
  children: [
    {
      key: 'policies',
      title: 'Access policies',
      service: 'eks',
      id: 'policyArn',
      name: ({ policyArn }) => lastPart(policyArn),
      list: { op: 'ListAssociatedAccessPolicies', items: 'associatedAccessPolicies' },
      columns: ['Scope=accessScope.type', 'accessScope.namespaces'],
      create: {
        op: 'AssociateAccessPolicy',
        fields: ['policyArn', 'Scope=accessScope.type', 'accessScope.namespaces'],
        initial: {
          policyArn: 'arn:aws:eks::aws:cluster-access-policy/AmazonEKSViewPolicy',
          accessScope: { type: 'cluster' },
        },
      },
      remove: { op: 'DisassociateAccessPolicy' },
    },
  ],
  tags,
  terraform: {
    type: 'aws_eks_access_entry',
    id: inCluster('principalArn'),
    args: 'clusterName principalArn kubernetesGroups',
  },
}

const podIdentities: Kind = {
  key: 'pod-identities',
  title: 'Pod identities',
  service: 'eks',
  id: 'associationId',
  name: ({ namespace, serviceAccount }) => `${namespace}/${serviceAccount}`,
  list: {
    op: 'ListPodIdentityAssociations',
    items: 'associations',
    expand: described('DescribePodIdentityAssociation', 'associationId', 'association'),
  },
  columns: ['roleArn', 'createdAt'],
  scope: ({ associationId, associationArn }) => ({ associationId, resourceArn: associationArn }),
  create: { op: 'CreatePodIdentityAssociation', fields: ['namespace', 'serviceAccount', 'roleArn'] },
  actions: [{ op: 'UpdatePodIdentityAssociation', fields: ['roleArn'] }],
  remove: { op: 'DeletePodIdentityAssociation' },
  tags,
  terraform: {
    type: 'aws_eks_pod_identity_association',
    id: ({ clusterName, associationId }) => `${clusterName},${associationId}`,
    args: 'clusterName namespace serviceAccount roleArn',
  },
}

export const kubernetes: Kind = {
  key: 'kubernetes',
  title: 'EKS clusters',
  hint: 'To use one with kubectl: aws eks update-kubeconfig --name NAME',
  service: 'eks',
  id: 'name',
  list: { op: 'ListClusters', items: 'clusters', expand: described('DescribeCluster', 'name', 'cluster') },
  columns: ['status', 'version', 'endpoint', health],
  scope: ({ name, arn }) => ({ name, clusterName: name, resourceArn: arn }),
  create: {
    op: 'CreateCluster',
    fields: ['name', 'roleArn', 'resourcesVpcConfig.subnetIds', 'version'],
    initial: { accessConfig: { authenticationMode: 'API_AND_CONFIG_MAP' } },
  },
  actions: [
    { op: 'UpdateClusterVersion', label: 'Upgrade', fields: ['version'] },
    {
      op: 'UpdateClusterConfig',
      label: 'Change endpoint access',
      fields: ['endpointPublicAccess', 'endpointPrivateAccess', 'publicAccessCidrs'].map(
        name => `resourcesVpcConfig.${name}`,
      ),
      initial: ({ resourcesVpcConfig: { endpointPublicAccess, endpointPrivateAccess, publicAccessCidrs } }) => ({
        resourcesVpcConfig: { endpointPublicAccess, endpointPrivateAccess, publicAccessCidrs },
      }),
    },
  ],
  remove: { op: 'DeleteCluster' },
  children: [nodeGroups, fargateProfiles, addons, accessEntries, podIdentities, updates],
  tags,
  terraform: {
    type: 'aws_eks_cluster',
    args: `name roleArn version vpc_config.subnet_ids=resourcesVpcConfig.subnetIds
      access_config.authentication_mode=accessConfig.authenticationMode`,
  },
}

/** What forms suggest; it has no page. */
export const addonCatalogue: Kind = {
  key: 'addon-catalogue',
  title: 'Add-ons',
  service: 'eks',
  id: 'addonName',
  list: { op: 'DescribeAddonVersions', items: 'addons' },
  columns: [],
  suggest: [/^addonName$/],
}
