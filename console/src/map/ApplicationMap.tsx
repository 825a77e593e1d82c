import { Card } from '../components/Card'
import { Incomplete, Reasons, Status } from '../components/Health'
import { Await } from '../components/Problem'
import { type Data, lastPart } from '../data'
import { mebibytes, sentence } from '../format'
import { health, needsAttention, worstFirst } from '../health/health'
import { useLoad } from '../hooks'
import { nameOf, nounOf } from '../kinds/kind'
import { Arrows } from './Arrows'
import { tiers } from './graph'
import { type Application, loadApplication, maxNodes, type Node, type Source, targetsOf } from './load'
import './map.css'

const tasksShown = 6

const details: Record<string, (item: Data) => string> = {
  balancers: item => sentence(item.Scheme),
  databases: item => `${item.Engine} ${item.EngineVersion} · ${item.AllocatedStorage} GiB`,
  functions: item => `${item.Runtime ?? 'Image'} · ${mebibytes(item.MemorySize)}`,
  instances: item => item.InstanceType,
  records: item => `${item.Type}${item.AliasTarget ? ' alias' : ''}`,
  services: item => lastPart(item.taskDefinition ?? ''),
}

const titleOf = ({ resource }: Pick<Node, 'resource'>) => nameOf(resource.kind, resource.item).replace(/\.$/, '')

function NodeBox({ node, targets }: { node: Node; targets: Node[] }) {
  const {
    resource: { kind, item, href },
    health,
    tasks,
    outside,
  } = node
  return (
    <li className={outside ? 'node outside' : 'node'} data-node={href} data-level={health?.level}>
      <small>
        {[nounOf(kind), details[kind.key]?.(item), outside && 'outside this application'].filter(Boolean).join(' · ')}
      </small>
      <a className="link name" href={href}>
        {titleOf(node)}
      </a>
      {health && <Status health={health} />}
      {health && needsAttention(health) && <Reasons health={health} />}
      {tasks.length > 0 && (
        <ul className="tasks" aria-label="Tasks">
          {tasks.slice(0, tasksShown).map(task => (
            <li key={task.resource.href}>
              <a className="link" href={task.resource.href}>
                Task {titleOf(task).slice(0, 6)}
              </a>
              <Status health={task.health} />
            </li>
          ))}
          {tasks.length > tasksShown && <li>and {tasks.length - tasksShown} more</li>}
        </ul>
      )}
      {targets.length > 0 && (
        <small className="leads">
          Leads to {targets.map(target => `${titleOf(target)} (${nounOf(target.resource.kind)})`).join(', ')}
        </small>
      )}
    </li>
  )
}

function Picture({ nodes, edges }: Application) {
  return (
    <div className="application" role="group" aria-label="Map of the application">
      <Arrows edges={edges} />
      <div className="tiers">
        {Object.entries(tiers).map(([title, keys]) => {
          const own = nodes.filter(node => keys.includes(node.resource.kind.key))
          return (
            own.length > 0 && (
              <div key={title} className="tier">
                <h3>{title}</h3>
                <ul>
                  {own.map(node => (
                    <NodeBox key={node.resource.href} node={node} targets={targetsOf(node, nodes, edges)} />
                  ))}
                </ul>
              </div>
            )
          )
        })}
      </div>
    </div>
  )
}

function overall(nodes: Node[]) {
  const healths = nodes.flatMap(node => node.health ?? []).sort(worstFirst)
  const healthy = healths.filter(({ level }) => level === 'success')
  return healths[0] && <Status health={health(healths[0].level, `${healthy.length} of ${healths.length} healthy`)} />
}

export function ApplicationMap({ source }: { source: Source }) {
  const loaded = useLoad(() => loadApplication(source), [source])
  return (
    <Card title="Application map" description={loaded.data && overall(loaded.data.nodes)}>
      <Await loaded={loaded}>
        {application => (
          <>
            {application.nodes.length ? (
              <Picture {...application} />
            ) : (
              <p className="muted">
                This application has no load balancers, services, instances, functions, databases, buckets or queues.
              </p>
            )}
            {application.cut && <p className="muted">The map shows the first {maxNodes} resources.</p>}
            <Incomplete gaps={application.gaps} />
          </>
        )}
      </Await>
    </Card>
  )
}
