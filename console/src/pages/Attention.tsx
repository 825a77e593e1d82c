import StatusIndicator from '@cloudscape-design/components/status-indicator'
import { Card } from '../components/Card'
import { Copy } from '../components/Copy'
import { Incomplete, Reasons, Status } from '../components/Health'
import { Await } from '../components/Problem'
import type { Survey } from '../health/survey'
import type { Loaded } from '../hooks'
import { idOf, nameOf, nounOf } from '../kinds/kind'
import type { Cluster } from '../live'
import { session } from '../session'

type Findings = NonNullable<Cluster['findings']>

/** The findings of "spinifex doctor", as items of a list. */
export const FindingItems = ({ findings }: { findings: Findings }) =>
  findings.map(({ fault, what, mend }) => (
    <li key={what} className="stack tight">
      <StatusIndicator type={fault ? 'error' : 'warning'} iconAriaLabel={fault ? 'Fault' : 'Warning'}>
        {what.replace(/^./, first => first.toUpperCase())}
      </StatusIndicator>
      {mend && <Copy label="the remedy" text={mend} />}
    </li>
  ))

const kindsByCheck: Record<string, string> = {
  'ec2.instances': 'instances',
  'ecs.services': 'services',
  'eks.clusters': 'kubernetes',
  'elbv2.load_balancers': 'balancers',
  'rds.databases': 'databases',
}

/** Doctor also notes resources that are still starting. "Nodes and leases" lists those notes. */
const isRoutine = ({ fault, check = '' }: Findings[number]) => !fault && check in kindsByCheck

/** Leaves out the findings about resources that the survey reports, with links and reasons. */
const besides = (findings: Findings, { unhealthy }: Survey) =>
  findings.filter(
    ({ check = '', account, resource = '' }) =>
      account !== session.get()!.account ||
      !unhealthy.some(
        ({ resource: { kind, item } }) =>
          kind.key === kindsByCheck[check] &&
          resource.split(/[ /]/).some(word => [nameOf(kind, item), idOf(kind, item)].includes(word)),
      ),
  )

export function Attention({ loaded, findings }: { loaded: Loaded<Survey>; findings: Findings }) {
  // Findings do not wait for the survey, which is slow when the cloud is in trouble.
  const relevant = findings.filter(finding => !isRoutine(finding))
  const others = loaded.data ? besides(relevant, loaded.data) : relevant
  const unhealthy = loaded.data?.unhealthy ?? []
  return (
    <Card title="Needs attention">
      <ul className="entries" aria-label="Needs attention">
        {unhealthy.map(({ resource: { kind, item, href }, health }) => (
          <li key={href} className="concern">
            <div className="text">
              <a className="link" href={href}>
                <b>{nameOf(kind, item)}</b>
              </a>
              <small>{nounOf(kind)}</small>
            </div>
            <div>
              <Status health={health} />
              <Reasons health={health} />
            </div>
          </li>
        ))}
        <FindingItems findings={others} />
      </ul>
      <Await loaded={loaded}>
        {({ gaps }) =>
          gaps.length ? (
            <Incomplete gaps={gaps} />
          ) : (
            unhealthy.length + others.length === 0 && <StatusIndicator>Nothing needs attention.</StatusIndicator>
          )
        }
      </Await>
    </Card>
  )
}
