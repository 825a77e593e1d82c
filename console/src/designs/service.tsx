import { lazy } from 'react'
import { list } from '../aws/client'
import { optional } from '../aws/several'
import { Card } from '../components/Card'
import { Scalar } from '../components/Scalar'
import { SmallTable } from '../components/SmallTable'
import { type Data, lastPart } from '../data'
import { mebibytes, plural } from '../format'
import { listChildren, type Resource } from '../kinds/kind'
import { attached, definitionOf, targetGroupsOf } from '../kinds/related'
import { pageOf, Reference } from '../links'
import Deployments from '../panels/Deployments'
import TaskLogs from '../panels/TaskLogs'
import { reachNote, routesTo, Targets } from './balancer'
import type { Design } from './design'

const sizeOf = ({ cpu, memory }: Data = {}) =>
  [+cpu && plural(cpu / 1024, 'vCPU'), +memory && mebibytes(memory)].filter(Boolean).join(', ')

async function balancersOf(groups: Data[]) {
  const LoadBalancerArns = [...new Set(groups.flatMap(group => group.LoadBalancerArns ?? []))]
  return LoadBalancerArns.length ? list('elbv2', 'DescribeLoadBalancers', 'LoadBalancers', { LoadBalancerArns }) : []
}

const addressesShown = 3

/** Without a load balancer, clients in the VPC connect to the tasks. */
async function taskAddresses(service: Resource) {
  const tasks = (await optional(listChildren(service, 'tasks'))) ?? []
  return tasks
    .filter(({ item }) => item.lastStatus === 'RUNNING')
    .slice(0, addressesShown)
    .map(({ item }) => [`Task ${lastPart(item.taskArn).slice(0, 6)}`, attached(item, 'privateIPv4Address')])
}

/** Shows an event with links to the tasks and target groups that it names. */
function EventText({ message, cluster }: { message: string; cluster: string }) {
  const parts = message.replace(/^\(service \S+\) /, 'Service ').split(/(arn:[^\s)]+|(?<=task )[0-9a-f]{32})/)
  const linked = (id: string) =>
    id.startsWith('arn:') ? id : new Reference(id.slice(0, 6), pageOf('clusters', cluster, 'tasks', id))
  return <p>{parts.map((part, i) => (i % 2 ? <Scalar key={i} value={linked(part)} /> : part))}</p>
}

const Events = ({ events, item }: { events: Data[]; item: Data }) => (
  <Card title="Events">
    <SmallTable
      title="Events"
      items={events}
      columns={[
        ['Time', 'createdAt'],
        ['Event', 'message', event => <EventText message={event.message} cluster={lastPart(item.clusterArn)} />],
      ]}
    />
  </Card>
)

export const service: Design = {
  async overview(resource) {
    const { item } = resource
    const groups = (await optional(targetGroupsOf(item))) ?? []
    const groupARNs = groups.map(group => group.TargetGroupArn)
    const [definition, balancers = []] = await Promise.all([
      item.taskDefinition && optional(definitionOf(item)),
      optional(balancersOf(groups)),
    ])
    const network = item.networkConfiguration?.awsvpcConfiguration
    return {
      connect: Object.fromEntries(await (balancers[0] ? routesTo(groupARNs, balancers[0]) : taskAddresses(resource))),
      note: balancers[0] && reachNote(balancers[0]),
      facts: {
        Tasks: {
          Definition: item.taskDefinition,
          Image: definition?.containerDefinitions.map((container: Data) => container.image),
          Size: sizeOf(definition),
          Role: definition?.taskRoleArn,
          Cluster: item.clusterArn,
          Created: item.createdAt,
        },
        Network: {
          'Load balancer': balancers.length ? balancers.map(balancer => balancer.LoadBalancerArn) : undefined,
          Subnets: network?.subnets,
          'Security groups': network?.securityGroups,
          'Public addresses': network && network.assignPublicIp === 'ENABLED',
        },
      },
    }
  },
  parts: [resource => resource.item.loadBalancers?.length > 0 && <Targets {...resource} />],
  tabs: { Deployments, Logs: TaskLogs, Events: ({ item }) => <Events item={item} events={item.events ?? []} /> },
}

const milestones = {
  stoppedAt: 'Stopped',
  stoppingAt: 'Stopping',
  startedAt: 'Started',
  pullStoppedAt: 'Finished pulling images',
  pullStartedAt: 'Started pulling images',
  createdAt: 'Created',
}

function TaskEvents({ item }: Resource) {
  const events = Object.entries(milestones).map(([member, message]) => ({ createdAt: item[member], message }))
  return <Events item={item} events={events.filter(event => event.createdAt)} />
}

const Containers = ({ item }: Resource) => (
  <Card title="Containers">
    <SmallTable
      title="Containers"
      items={item.containers ?? []}
      columns={[
        ['Name', 'name'],
        ['Status', 'lastStatus'],
        ['Image', 'image'],
        ['Exit code', 'exitCode'],
      ]}
    />
  </Card>
)

export const task: Design = {
  overview({ item }) {
    const cluster = lastPart(item.clusterArn)
    const owner = item.group?.match(/^service:(.+)/)?.[1]
    const target = `--cluster ${cluster} --task ${lastPart(item.taskArn)} --container ${item.containers?.[0]?.name}`
    const connect = {
      'Private address': attached(item, 'privateIPv4Address'),
      Shell: item.enableExecuteCommand && `aws ecs execute-command ${target} --interactive --command /bin/sh`,
    }
    return {
      connect: item.lastStatus === 'RUNNING' ? connect : {},
      facts: {
        Task: {
          Service: owner && new Reference(owner, pageOf('clusters', cluster, 'services', owner)),
          Definition: item.taskDefinitionArn,
          Size: sizeOf(item),
          Started: item.startedAt,
          Stopped: item.stoppedAt,
        },
        Placement: {
          Cluster: item.clusterArn,
          Zone: item.availabilityZone,
          Subnet: attached(item, 'subnetId'),
          Interface: attached(item, 'networkInterfaceId'),
        },
      },
    }
  },
  parts: [Containers],
  tabs: { Terminal: lazy(() => import('../panels/TaskShell')), Logs: TaskLogs, Events: TaskEvents },
}
