import { kindOf } from '../kinds/all'
import { childKind } from '../kinds/kind'
import { type Context, type Job, resultOf, type Step, type Values } from './job'
import * as parts from './parts'

const ecsTags = (values: Values) => parts.tagList(values)?.map(({ Key, Value }) => ({ key: Key, value: Value }))

const secretsIn = (text: string) =>
  parts.variablesIn(text).map(({ name, value }) => ({ name, valueFrom: value.trim() }))

/** The ARN of a secret, without the JSON key and the version that may follow it. */
const secretARN = /^arn:aws:secretsmanager:[\w-]+:\d{12}:secret:[^:*?\s]+/

function secretAccess({ name, secrets }: Values): Step[] {
  const Resource = secretsIn(secrets).map(({ valueFrom }) => valueFrom.match(secretARN)![0])
  if (!Resource.length) return []
  const Statement = [{ Effect: 'Allow', Action: 'secretsmanager:GetSecretValue', Resource }]
  return [
    {
      id: 'secrets',
      title: 'Permissions: read these secrets',
      service: 'iam',
      op: 'PutRolePolicy',
      undo: { op: 'DeleteRolePolicy' },
      input: {
        RoleName: `${name}-execution`,
        PolicyName: 'secrets',
        PolicyDocument: JSON.stringify({ Version: '2012-10-17', Statement }),
      },
      terraform: {
        type: 'aws_iam_role_policy',
        args: 'role=RoleName name=PolicyName policy=PolicyDocument',
        extra: { role: 'aws_iam_role.role.name' },
      },
    },
  ]
}

function definitionSteps(values: Values, { region }: Context): Step[] {
  const { name, image, command } = values
  const [cpu, memory] = values.size.split('/')
  const logGroupName = `/ecs/${name}`
  const container = {
    name: 'app',
    image: image.trim(),
    ...(command && { entryPoint: ['sh', '-c'], command: [command] }),
    portMappings: [{ containerPort: +values.port }],
    environment: parts.variablesIn(values.environment),
    secrets: secretsIn(values.secrets),
    logConfiguration: {
      logDriver: 'awslogs',
      options: { 'awslogs-group': logGroupName, 'awslogs-region': region, 'awslogs-stream-prefix': 'ecs' },
    },
  }
  return [
    ...parts.serviceRole(`${name}-execution`, 'ecs-tasks', 'AmazonECSTaskExecutionRolePolicy', values),
    ...secretAccess(values),
    {
      id: 'logs',
      title: `Log group ${logGroupName}`,
      service: 'logs',
      op: 'CreateLogGroup',
      undo: { op: 'DeleteLogGroup' },
      input: { logGroupName, tags: parts.tagMap(values) },
      terraform: kindOf('log-groups').terraform!,
    },
    {
      id: 'definition',
      title: `Task definition ${name}`,
      service: 'ecs',
      op: 'RegisterTaskDefinition',
      undo: { op: 'DeregisterTaskDefinition', input: { taskDefinition: resultOf('definition') } },
      input: {
        family: name,
        requiresCompatibilities: ['FARGATE'],
        networkMode: 'awsvpc',
        cpu,
        memory,
        taskRoleArn: values.role || undefined,
        executionRoleArn: resultOf('role'),
        containerDefinitions: [container],
        tags: ecsTags(values),
      },
      result: ['taskDefinition.taskDefinitionArn', 'arn'],
      terraform: kindOf('task-definitions').terraform!,
    },
  ]
}

function balancerSteps(values: Values, context: Context, Subnets: string[]): Step[] {
  const { name: Name, vpc, scheme: Scheme, certificate } = values
  const [Protocol, Port] = certificate ? ['HTTPS', 443] : ['HTTP', 80]
  const Tags = parts.tagList(values)
  return [
    ...parts.securityGroup('balancer', values, {
      port: Port,
      from: Scheme === 'internal' ? parts.rangeOf(context, vpc) : '0.0.0.0/0',
    }),
    {
      id: 'targets',
      title: `Target group ${Name}`,
      service: 'elbv2',
      op: 'CreateTargetGroup',
      undo: { op: 'DeleteTargetGroup', input: { TargetGroupArn: resultOf('targets') } },
      lookup: {
        op: 'DescribeTargetGroups',
        input: { Names: [Name] },
        found: output => output.TargetGroups?.length > 0,
      },
      input: {
        Name,
        VpcId: vpc,
        TargetType: 'ip',
        Protocol: 'HTTP',
        Port: +values.port,
        HealthCheckPath: values.path,
        Tags,
      },
      result: ['TargetGroups.0.TargetGroupArn', 'arn'],
      terraform: kindOf('target-groups').terraform!,
    },
    {
      id: 'balancer',
      title: `Load balancer ${Name}`,
      service: 'elbv2',
      op: 'CreateLoadBalancer',
      undo: { op: 'DeleteLoadBalancer', input: { LoadBalancerArn: resultOf('balancer') } },
      input: { Name, Scheme, Subnets, SecurityGroups: [resultOf('balancer_group')], Tags },
      result: ['LoadBalancers.0.LoadBalancerArn', 'arn'],
      terraform: kindOf('balancers').terraform!,
    },
    {
      id: 'listener',
      title: `Listener for ${Protocol}`,
      service: 'elbv2',
      op: 'CreateListener',
      undo: { op: 'DeleteListener', input: { ListenerArn: resultOf('listener') } },
      result: ['Listeners.0.ListenerArn', 'arn'],
      input: {
        LoadBalancerArn: resultOf('balancer'),
        Protocol,
        Port,
        Certificates: certificate ? [{ CertificateArn: certificate }] : undefined,
        DefaultActions: [{ Type: 'forward', TargetGroupArn: resultOf('targets') }],
      },
      terraform: childKind(kindOf('balancers'), 'listeners').terraform!,
    },
  ]
}

function serviceSteps(values: Values, context: Context, zones: string[]): Step[] {
  const { name, port } = values
  // A load balancer sends only to targets in its own zones.
  const { ids, reach } = parts.subnetPair(context, values.vpc, ['nat', 'public', 'isolated'], zones)
  const { type, args } = childKind(kindOf('clusters'), 'services').terraform!
  const cluster: Step = {
    id: 'cluster',
    title: `Cluster ${name}`,
    service: 'ecs',
    op: 'CreateCluster',
    undo: { op: 'DeleteCluster', input: { cluster: resultOf('cluster') } },
    lookup: {
      op: 'DescribeClusters',
      input: { clusters: [name] },
      found: output => output.clusters?.[0]?.status === 'ACTIVE',
    },
    input: { clusterName: name, tags: ecsTags(values) },
    result: ['cluster.clusterArn', 'arn'],
    terraform: kindOf('clusters').terraform!,
  }
  return [
    ...parts.securityGroup('tasks', values, { port: +port, from: resultOf('balancer_group') }),
    ...(values.cluster ? [] : [cluster]),
    {
      id: 'service',
      title: `Service ${name}`,
      service: 'ecs',
      op: 'CreateService',
      lookup: {
        op: 'DescribeServices',
        input: { cluster: values.cluster || name, services: [name] },
        found: output => output.services?.[0]?.status === 'ACTIVE',
      },
      input: {
        serviceName: name,
        cluster: values.cluster || resultOf('cluster'),
        taskDefinition: resultOf('definition'),
        desiredCount: +values.count,
        launchType: 'FARGATE',
        healthCheckGracePeriodSeconds: 60,
        networkConfiguration: {
          awsvpcConfiguration: {
            subnets: ids,
            securityGroups: [resultOf('tasks_group')],
            assignPublicIp: reach === 'public' ? 'ENABLED' : 'DISABLED',
          },
        },
        loadBalancers: [{ targetGroupArn: resultOf('targets'), containerName: 'app', containerPort: +port }],
        tags: ecsTags(values),
      },
      result: ['service.serviceArn', 'arn'],
      terraform: {
        type,
        args: `${args} healthCheckGracePeriodSeconds load_balancer.target_group_arn=loadBalancers.0.targetGroupArn
          load_balancer.container_name=loadBalancers.0.containerName
          load_balancer.container_port=loadBalancers.0.containerPort`,
        extra: {
          depends_on:
            '[aws_lb_listener.listener, aws_iam_role_policy_attachment.policy, aws_cloudwatch_log_group.logs]',
        },
      },
    },
  ]
}

/** Creating one of these under a name that is taken can return the existing one, which another application uses. */
function checkNameIsFree({ name, cluster }: Values, { lists }: Context) {
  const taken = [
    ...lists.balancers.map(balancer => balancer.LoadBalancerName),
    ...lists['target-groups'].map(group => group.TargetGroupName),
  ]
  if (taken.some(other => other.toLowerCase() === name))
    throw new Error(`A load balancer or target group is already named ${name}. Choose another name.`)
  if (!cluster && lists.clusters.some(({ clusterName }) => clusterName === name))
    throw new Error(`A cluster is already named ${name}. Choose it under "More settings", or choose another name.`)
}

export const deployImage: Job = {
  key: 'service',
  title: 'Deploy an image',
  description: 'Containers behind a load balancer, with an address and logs.',
  kind: 'services',
  needs: ['vpcs', 'subnets', 'route-tables', 'clusters', 'certificates', 'roles', 'balancers', 'target-groups'],
  questions: [
    {
      ...parts.nameQuestion,
      check: name =>
        name.startsWith('internal-')
          ? 'Load balancers reserve the prefix "internal-".'
          : parts.nameQuestion.check!(name),
    },
    { name: 'image', label: 'Image', help: "A repository's URI with a tag, or a public image such as nginx:1.29." },
    { name: 'port', label: 'Container port', type: 'number', initial: '80', check: parts.between(1, 65_535) },
    { name: 'count', label: 'Tasks', type: 'number', initial: '2', check: parts.between(1, 100) },
    {
      name: 'scheme',
      label: 'Reachable from',
      options: parts.choices({ 'internet-facing': 'Anywhere', internal: 'Its VPC only' }),
    },
    parts.vpcQuestion,
    parts.environmentQuestion,
    {
      name: 'secrets',
      label: 'Secrets',
      type: 'lines',
      optional: true,
      advanced: true,
      help: 'One NAME=ARN on each line.',
      check: text =>
        parts.environmentQuestion.check!(text) ??
        (secretsIn(text).every(({ valueFrom }) => secretARN.test(valueFrom))
          ? undefined
          : 'Use the ARNs of secrets in Secrets Manager.'),
    },
    {
      name: 'role',
      label: 'Task role',
      optional: true,
      advanced: true,
      help: "What the application may do with the cloud's APIs.",
      options: ({ lists }) => [
        { value: '', label: 'None' },
        ...lists.roles
          .filter(role => role.AssumeRolePolicyDocument?.includes('ecs-tasks'))
          .map(role => ({ value: role.Arn, label: role.RoleName })),
      ],
    },
    {
      name: 'certificate',
      label: 'Certificate',
      optional: true,
      advanced: true,
      options: ({ lists }) => [
        { value: '', label: 'None: plain HTTP' },
        ...lists.certificates
          .filter(({ Status }) => Status === 'ISSUED')
          .map(({ CertificateArn, DomainName }) => ({ value: CertificateArn, label: DomainName })),
      ],
    },
    {
      name: 'size',
      label: 'Size of a task',
      advanced: true,
      options: parts.choices({
        '256/512': '0.25 vCPUs, 512 MiB',
        '512/1024': '0.5 vCPUs, 1 GiB',
        '1024/2048': '1 vCPU, 2 GiB',
        '2048/4096': '2 vCPUs, 4 GiB',
      }),
    },
    {
      name: 'path',
      label: 'Health check path',
      advanced: true,
      initial: '/',
      check: parts.matching(/^\/\S*$/, 'Start with "/", and use no spaces.'),
    },
    {
      name: 'command',
      label: 'Command',
      advanced: true,
      optional: true,
      help: "Run by sh, in place of the image's own.",
    },
    {
      name: 'cluster',
      label: 'Cluster',
      advanced: true,
      optional: true,
      options: ({ lists }) => [
        { value: '', label: 'A new one' },
        ...lists.clusters.map(({ clusterName }) => ({ value: clusterName, label: clusterName })),
      ],
    },
    parts.applicationQuestion,
  ],
  plan(values, context) {
    checkNameIsFree(values, context)
    const { ids, zones } = parts.subnetPair(
      context,
      values.vpc,
      values.scheme === 'internal' ? ['nat', 'isolated', 'public'] : ['public'],
    )
    return [
      ...definitionSteps(values, context),
      ...balancerSteps(values, context, ids),
      ...serviceSteps(values, context, zones),
    ]
  },
  opens: 'service',
}
