import { call, list } from '../aws/client'
import { bytes, type Data, lastPart } from '../data'
import type { Kind } from './kind'
import { clusterMetrics, serviceMetrics, taskMetrics } from './metrics'
import { lowerCaseTags, pairs, tagging } from './tagging'

/** ECS lists only ARNs, and describes so many at a time. */
const described = (op: string, member: string, batch: number) => async (arns: string[], scope: Data) => {
  const items = []
  for (let i = 0; i < arns.length; i += batch) {
    items.push(...(await call('ecs', op, { ...scope, [member]: arns.slice(i, i + batch) }))[member])
  }
  return items
}

const awsvpc = 'networkConfiguration.awsvpcConfiguration'
const placement = [
  `${awsvpc}.subnets`,
  `${awsvpc}.securityGroups`,
  `${awsvpc}.assignPublicIp`,
  'Allow terminals=enableExecuteCommand',
]
const container = 'containerDefinitions.0'

const tasks: Kind = {
  key: 'tasks',
  title: 'Tasks',
  service: 'ecs',
  id: task => lastPart(task.taskArn),
  list: {
    op: 'ListTasks',
    items: 'taskArns',
    async expand(running, scope) {
      const stopped = await list('ecs', 'ListTasks', 'taskArns', { ...scope, desiredStatus: 'STOPPED' })
      return described('DescribeTasks', 'tasks', 100)([...new Set([...running, ...stopped])], scope)
    },
  },
  columns: ['Status=lastStatus', 'Definition=taskDefinitionArn', 'group', 'startedAt', 'stoppedReason'],
  scope: task => ({ task: task.taskArn, resourceArn: task.taskArn }),
  create: { op: 'RunTask', fields: ['taskDefinition', ...placement], initial: { launchType: 'FARGATE' } },
  remove: { op: 'StopTask' },
  tags: lowerCaseTags,
  metrics: taskMetrics,
}

const services: Kind = {
  key: 'services',
  title: 'Services',
  service: 'ecs',
  id: 'serviceName',
  list: { op: 'ListServices', items: 'serviceArns', expand: described('DescribeServices', 'services', 10) },
  columns: [
    ['Tasks', s => `${s.runningCount} of ${s.desiredCount}`],
    'Definition=taskDefinition',
    'deployments.0.rolloutState',
  ],
  scope: ({ serviceName, serviceArn }) => ({ service: serviceName, serviceName, resourceArn: serviceArn }),
  create: {
    op: 'CreateService',
    fields: ['serviceName', 'taskDefinition', 'desiredCount', ...placement, 'loadBalancers'],
    initial: { launchType: 'FARGATE', desiredCount: 1 },
  },
  actions: [
    {
      op: 'UpdateService',
      fields: ['desiredCount', 'taskDefinition', 'forceNewDeployment'],
      initial: ({ desiredCount }) => ({ desiredCount }),
    },
  ],
  remove: { op: 'DeleteService', fields: ['Also stop its tasks=force'] },
  tags: lowerCaseTags,
  metrics: serviceMetrics,
  children: [{ ...tasks, create: undefined }],
  terraform: {
    type: 'aws_ecs_service',
    id: (_, scope) => `${scope.cluster}/${scope.service}`,
    args: `name=serviceName cluster taskDefinition desiredCount launchType enableExecuteCommand
      network_configuration.subnets=${awsvpc}.subnets network_configuration.security_groups=${awsvpc}.securityGroups
      network_configuration.assign_public_ip=${awsvpc}.assignPublicIp`,
  },
}

export const containers: Kind[] = [
  {
    key: 'clusters',
    title: 'ECS clusters',
    service: 'ecs',
    id: 'clusterName',
    list: { op: 'ListClusters', items: 'clusterArns', expand: described('DescribeClusters', 'clusters', 100) },
    columns: [
      'status',
      'Services=activeServicesCount',
      'Running tasks=runningTasksCount',
      'Pending tasks=pendingTasksCount',
    ],
    scope: cluster => ({ cluster: cluster.clusterName, resourceArn: cluster.clusterArn }),
    create: { op: 'CreateCluster', fields: ['clusterName'] },
    actions: [
      { op: 'PutClusterCapacityProviders' },
      {
        op: 'UpdateClusterSettings',
        label: 'Set Container Insights',
        fields: ['Level (disabled, enabled or enhanced)=settings.0.value'],
        initial: { settings: [{ name: 'containerInsights', value: 'enhanced' }] },
      },
    ],
    remove: { op: 'DeleteCluster' },
    metrics: clusterMetrics,
    children: [services, tasks],
    tags: lowerCaseTags,
    terraform: { type: 'aws_ecs_cluster', args: 'name=clusterName' },
  },
  {
    key: 'task-definitions',
    title: 'Task definitions',
    service: 'ecs',
    id: ({ arn }) => lastPart(arn),
    list: { op: 'ListTaskDefinitions', items: page => page.taskDefinitionArns?.map((arn: string) => ({ arn })) },
    async find(name) {
      const { taskDefinition } = await call('ecs', 'DescribeTaskDefinition', { taskDefinition: name })
      return { arn: taskDefinition.taskDefinitionArn }
    },
    columns: ['arn'],
    scope: ({ arn }) => ({ taskDefinition: arn, resourceArn: arn, include: ['TAGS'] }),
    suggest: [/^taskDefinition$/],
    create: {
      op: 'RegisterTaskDefinition',
      fields: [
        'family',
        `${container}.image`,
        `${container}.command`,
        `Port=${container}.portMappings.0.containerPort`,
        `${container}.environment`,
        `${container}.secrets`,
        'CPU units=cpu',
        'Memory in MiB=memory',
        'taskRoleArn',
        'executionRoleArn',
      ],
      initial: { networkMode: 'awsvpc', cpu: '256', memory: '512', containerDefinitions: [{ name: 'main' }] },
    },
    actions: [
      {
        op: 'RegisterTaskDefinition',
        label: 'Create revision',
        fields: [`${container}.image`, `${container}.command`],
        from: [
          'DescribeTaskDefinition',
          ({ taskDefinition, tags }) => ({
            ...taskDefinition,
            tags: tags?.filter(({ key }: Data) => !key.startsWith('aws:')),
          }),
        ],
      },
    ],
    remove: { op: 'DeregisterTaskDefinition' },
    views: { Definition: 'DescribeTaskDefinition' },
    tags: lowerCaseTags,
    terraform: {
      type: 'aws_ecs_task_definition',
      id: ({ arn }) => arn,
      args: 'family networkMode cpu memory taskRoleArn executionRoleArn requiresCompatibilities json:containerDefinitions',
    },
  },
  {
    key: 'repositories',
    title: 'Repositories',
    service: 'ecr',
    id: 'repositoryName',
    list: { op: 'DescribeRepositories', items: 'repositories' },
    columns: ['repositoryUri', 'imageTagMutability', 'createdAt'],
    scope: ({ repositoryName, repositoryArn }) => ({ repositoryName, resourceArn: repositoryArn }),
    create: { op: 'CreateRepository', fields: ['repositoryName', 'imageTagMutability'] },
    actions: [
      { op: 'PutImageTagMutability' },
      { op: 'PutLifecyclePolicy', fields: ['lifecyclePolicyText'], from: ['GetLifecyclePolicy'] },
      { op: 'SetRepositoryPolicy', fields: ['policyText'], from: ['GetRepositoryPolicy'] },
    ],
    remove: { op: 'DeleteRepository', fields: ['Also delete its images=force'] },
    children: [
      {
        key: 'images',
        title: 'Images',
        service: 'ecr',
        id: 'imageDigest',
        name: image => image.imageTags?.join(', '),
        list: { op: 'DescribeImages', items: 'imageDetails' },
        columns: [['Size', image => bytes(image.imageSizeInBytes)], 'Pushed=imagePushedAt', 'imageDigest'],
        scope: ({ imageDigest }) => ({ imageIds: [{ imageDigest }] }),
        remove: { op: 'BatchDeleteImage', label: 'Delete image' },
      },
    ],
    tags: tagging({ list: 'ListTagsForResource', path: 'tags', added: tags => ({ tags: pairs(tags) }) }),
    terraform: { type: 'aws_ecr_repository', args: 'name=repositoryName imageTagMutability' },
  },
]
