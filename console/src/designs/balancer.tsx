import { list } from '../aws/client'
import { optional } from '../aws/several'
import { LiveTable } from '../components/LiveTable'
import type { Data } from '../data'
import { plural, sentence, span } from '../format'
import { destinations } from '../kinds/balancers'
import type { Resource } from '../kinds/kind'
import { targetsOf } from '../kinds/related'
import { AccessLog } from '../panels/AccessLog'
import { AuditEvents } from '../panels/AuditEvents'
import type { Design } from './design'

const listenersOf = async (balancer: Data) =>
  (await optional(list('elbv2', 'DescribeListeners', 'Listeners', balancer))) ?? []

/** The addresses of a load balancer, by labels that name their listeners. */
export async function addressesOf(balancer: Data): Promise<Record<string, string>> {
  const entries = (await listenersOf(balancer)).map(({ Protocol, Port }) => {
    const address = `${balancer.DNSName}:${Port}`
    return [`${Protocol} ${Port}`, Protocol.startsWith('HTTP') ? new URL(`${Protocol}://${address}`).href : address]
  })
  return Object.fromEntries(entries)
}

export function Targets({ item }: Resource) {
  return (
    <LiveTable
      title="Targets"
      load={() => targetsOf(item)}
      columns={[
        ['Target', 'Target.Id'],
        ['Port', 'Target.Port'],
        ['State', 'TargetHealth.State'],
        ['Reason', 'TargetHealth.Description'],
        ['Target group', 'group.TargetGroupArn'],
      ]}
    />
  )
}

export const balancer: Design = {
  async overview({ item }) {
    const [addresses, listeners] = await Promise.all([addressesOf(item), listenersOf(item)])
    const routes = listeners.map(({ Protocol, Port, DefaultActions }) => [
      `${Protocol} ${Port} to`,
      destinations(DefaultActions),
    ])
    return {
      connect: { 'DNS name': item.DNSName, ...addresses },
      note: item.Scheme === 'internal' ? 'It is reachable only from within its VPC.' : undefined,
      facts: {
        Routing: {
          Type: sentence(item.Type),
          ...Object.fromEntries(routes),
          Certificates: listeners.flatMap(listener => listener.Certificates?.[0]?.CertificateArn ?? []),
          Created: item.CreatedTime,
        },
        Network: {
          Scheme: sentence(item.Scheme),
          VPC: item.VpcId,
          Subnets: item.AvailabilityZones?.map((zone: Data) => zone.SubnetId),
          'Security groups': item.SecurityGroups,
        },
      },
    }
  },
  parts: [Targets],
  tabs: { Logs: AccessLog, Events: AuditEvents },
}

export const targetGroup: Design = {
  overview: ({ item }) => ({
    facts: {
      Traffic: {
        'Load balancers': item.LoadBalancerArns,
        Protocol: item.Protocol,
        Port: item.Port,
        'Target type': item.TargetType,
        VPC: item.VpcId,
      },
      'Health check': item.HealthCheckEnabled
        ? {
            Request: `${item.HealthCheckProtocol ?? ''} ${item.HealthCheckPath ?? ''}`,
            'Expected codes': item.Matcher?.HttpCode,
            Every: span(item.HealthCheckIntervalSeconds),
            Timeout: span(item.HealthCheckTimeoutSeconds),
            'Unhealthy after': plural(item.UnhealthyThresholdCount, 'failure'),
          }
        : {},
    },
  }),
  listed: 'targets',
}
