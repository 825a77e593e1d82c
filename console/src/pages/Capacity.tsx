import StatusIndicator from '@cloudscape-design/components/status-indicator'
import { Card } from '../components/Card'
import { Copy } from '../components/Copy'
import { Meter } from '../components/Meter'
import { Time } from '../components/Scalar'
import { bytes, type Data, get } from '../data'
import { ago, plural } from '../format'
import type { Cluster } from '../live'
import { serverNow } from '../session'

const sum = (items: Data[], path: string): number => items.reduce((total, item) => total + (get(item, path) ?? 0), 0)

export function Capacity({ cluster: { nodes, load, ceph } }: { cluster: Cluster }) {
  const up = nodes.filter(node => node.up)
  const usable =
    load?.filter(({ name, drivers }) => drivers?.length && up.some(({ node, drained }) => node === name && !drained)) ??
    []
  const meters = [
    {
      label: 'Reserved vCPUs',
      used: sum(usable, 'reserved.milli_cpu') / 1000,
      total: sum(usable, 'capacity.milli_cpu') / 1000,
      format: String,
    },
    {
      label: 'Reserved memory',
      used: sum(usable, 'reserved.memory'),
      total: sum(usable, 'capacity.memory'),
      format: bytes,
    },
    { label: 'Disk', used: sum(up, 'disk.size') - sum(up, 'disk.free'), total: sum(up, 'disk.size'), format: bytes },
    ...(ceph
      ? [
          {
            label: 'Replicated volumes',
            used: ceph.stored_bytes,
            total: ceph.stored_bytes + ceph.available_bytes,
            format: bytes,
          },
        ]
      : []),
  ]
  return (
    <Card
      title="Capacity"
      description={`${up.length} of ${plural(nodes.length, 'node')} up. Totals include overcommit.`}
      actions={
        <a className="link" href="#/operator">
          Nodes and leases
        </a>
      }
    >
      <dl className="facts">
        {meters
          .filter(meter => meter.total > 0)
          .map(meter => (
            <div key={meter.label}>
              <dt>{meter.label}</dt>
              <dd>
                <Meter {...meter} />
              </dd>
            </div>
          ))}
      </dl>
    </Card>
  )
}

export function Backups({ backups: { scheduled, last, next, problem } }: { backups: NonNullable<Cluster['backups']> }) {
  if (!scheduled)
    return (
      <Card title="Last backup">
        {last && <p className="figure">{ago(last, serverNow())}</p>}
        <StatusIndicator type="warning">No backups are scheduled</StatusIndicator>
        <Copy label="the command that schedules backups" text="spinifex backups schedule /var/backups --every 24h" />
      </Card>
    )
  return (
    <Card title="Last backup">
      <p className="figure">{last ? ago(last, serverNow()) : 'None yet'}</p>
      {problem && <StatusIndicator type="warning">The scheduled backup {problem}</StatusIndicator>}
      {next && (
        <p className="muted">
          Next: <Time at={next} />
        </p>
      )}
    </Card>
  )
}
