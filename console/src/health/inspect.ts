// Loads what the rules need to judge a resource. Explanations are loaded only if there is something to explain.
import { call, list } from '../aws/client'
import { recent, unitOf } from '../aws/metrics'
import { mapLimited, optional } from '../aws/several'
import { type Data, lastPart } from '../data'
import { listChildren, type Resource } from '../kinds/kind'
import { databaseEvents, stackEvents, targetsOf } from '../kinds/related'
import { fromStatus, type Health, health, needsAttention } from './health'
import * as rules from './rules'
import { maxInspected, suspectsAmong } from './suspects'

const explain = async (status: string, load: () => Promise<Data[]>) =>
  needsAttention(fromStatus(status)) ? ((await optional(load())) ?? []) : []

const inspectors: Record<string, (resource: Resource) => Health | Promise<Health>> = {
  alarms: async ({ item }) => rules.alarmHealth(item, item.MetricName && (await unitOf(item))),
  balancers: async ({ item }) => rules.balancerHealth(item, await targetsOf(item)),
  async buckets({ scope }) {
    await call('s3', 'ListObjectsV2', { ...scope, MaxKeys: 1 })
    return fromStatus('available')
  },
  async clusters(cluster) {
    const services = await listChildren(cluster, 'services')
    const suspects = services.length > maxInspected ? await suspectsAmong(services) : services
    const inspected = new Set(suspects.slice(0, maxInspected))
    const healths = await mapLimited(services, async service =>
      inspected.has(service) ? inspect(service) : rules.serviceHealth(service.item, [], []),
    )
    return rules.clusterHealth(
      cluster.item,
      services.map(({ item }, i) => [item.serviceName, healths[i]]),
    )
  },
  databases: async ({ item }) =>
    rules.databaseHealth(item, await explain(item.DBInstanceStatus, () => databaseEvents(item))),
  'db-clusters': ({ item }) => fromStatus(item.Status),
  async functions({ item }) {
    const Dimensions = [{ Name: 'FunctionName', Value: item.FunctionName }]
    const errors = await recent({ Namespace: 'AWS/Lambda', MetricName: 'Errors', Dimensions }, 15 * 60)
    return rules.functionHealth(item, errors?.sum ?? 0)
  },
  async instances({ item, scope }) {
    const checks =
      item.State.Name === 'running' ? await optional(call('ec2', 'DescribeInstanceStatus', scope)) : undefined
    return rules.instanceHealth(item, checks?.InstanceStatuses?.[0])
  },
  'kms-keys': ({ item }) => rules.keyHealth(item),
  kubernetes: ({ item }) => rules.kubernetesHealth(item),
  async queues({ kind, item, scope }) {
    const queue = item.QueueArn ? item : await kind.find!(item.QueueName)
    const sources = +queue.ApproximateNumberOfMessages
      ? await optional(list('sqs', 'ListDeadLetterSourceQueues', 'queueUrls', scope))
      : []
    return rules.queueHealth(queue, sources?.map(lastPart) ?? [])
  },
  async services(service) {
    const [tasks = [], targets = []] = await Promise.all([
      rules.isSteady(service.item) ? [] : optional(listChildren(service, 'tasks')),
      optional(targetsOf(service.item)),
    ])
    return rules.serviceHealth(
      service.item,
      tasks.map(task => task.item),
      targets,
    )
  },
  stacks: async ({ item }) => rules.stackHealth(item, await explain(item.StackStatus, () => stackEvents(item))),
  'target-groups': async ({ item }) => rules.targetsHealth(await targetsOf(item)),
  tasks: ({ item }) => rules.taskHealth(item),
}

export const hasHealth = ({ kind }: Resource) => kind.key in inspectors

export const unknown = 'Health unknown'

/** The health of a resource that has one. It does not fail: what cannot be read is the reason for an unknown health. */
export async function inspect(resource: Resource): Promise<Health> {
  try {
    return await inspectors[resource.kind.key](resource)
  } catch (error) {
    return health('info', unknown, [(error as Error).message])
  }
}
