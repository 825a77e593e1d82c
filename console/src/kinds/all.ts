import { balancers } from './balancers'
import { choices, compute } from './compute'
import { containers } from './containers'
import { dns } from './dns'
import { addonCatalogue, kubernetes } from './kubernetes'
import { management } from './management'
import { models } from './models'
import { network } from './network'
import { security } from './security'
import { storage } from './storage'

/** The sections of the navigation. */
export const sections = {
  Compute: compute,
  Containers: [...containers, kubernetes],
  'Storage and databases': storage,
  Networks: network,
  'DNS and load balancing': [...dns, ...balancers],
  Bedrock: models,
  Security: security,
  Management: management,
}

export const kinds = Object.values(sections).flat()

export const suggestedFor = (member: string) =>
  [...kinds, ...choices, addonCatalogue].find(kind => kind.suggest?.[0].test(member))

const keysByPrefix = new Map(
  Object.entries({
    acl: 'network-acls',
    ami: 'images',
    eni: 'interfaces',
    i: 'instances',
    igw: 'internet-gateways',
    nat: 'nat-gateways',
    pcx: 'peerings',
    rtb: 'route-tables',
    sg: 'security-groups',
    snap: 'snapshots',
    subnet: 'subnets',
    vol: 'volumes',
    vpc: 'vpcs',
    vpce: 'endpoints',
  }),
)

/** The page of one of EC2's ids. */
export function hrefOfID(text: string) {
  const key = keysByPrefix.get(text.match(/^([a-z]+)-[0-9a-f]{8,17}$/)?.[1] ?? '')
  return key && `#/${key}/${text}`
}
