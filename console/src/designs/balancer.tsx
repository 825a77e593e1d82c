import { call, list } from '../aws/client'
import { mapLimited, optional } from '../aws/several'
import { listenerAddress } from '../code/connect'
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

/** Clients reject an HTTPS listener under any name but its certificate's. */
async function addressOf(balancer: Data, listener: Data, conditions?: Data[]) {
  const certificate = listener.Certificates?.[0]
  const found =
    certificate?.CertificateArn.includes(':acm:') && (await optional(call('acm', 'DescribeCertificate', certificate)))
  const name = found?.Certificate?.DomainName
  return listenerAddress(name && !name.startsWith('*') ? name : balancer.DNSName, listener, conditions)
}

/** The addresses at which a load balancer forwards to one of the target groups, as pairs of a label and an address. */
export async function routesTo(groups: string[], balancer: Data): Promise<[string, string][]> {
  const routes = await mapLimited(await listenersOf(balancer), async listener => {
    const rules = (await optional(list('elbv2', 'DescribeRules', 'Rules', listener))) ?? []
    const rule = [{ Actions: listener.DefaultActions }, ...rules].find(({ Actions }) =>
      destinations(Actions).some(to => groups.includes(to)),
    )
    return rule ? [await addressOf(balancer, listener, rule.Conditions)] : []
  })
  return routes.flat()
}

export const reachNote = ({ Scheme }: Data): string =>
  Scheme === 'internal'
    ? 'The load balancer is private to its VPC.'
    : `Clients must use the cloud's DNS. On the cloud's host, "spinifex host setup" configures that.`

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
    const listeners = await listenersOf(item)
    const addresses = Object.fromEntries(await mapLimited(listeners, listener => addressOf(item, listener)))
    const routes = listeners.map(({ Protocol, Port, DefaultActions }) => [
      `${Protocol} ${Port} to`,
      destinations(DefaultActions),
    ])
    return {
      connect: { 'DNS name': item.DNSName, ...addresses },
      note: reachNote(item),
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
