import Alert from '@cloudscape-design/components/alert'
import Box from '@cloudscape-design/components/box'
import Container from '@cloudscape-design/components/container'
import CopyToClipboard from '@cloudscape-design/components/copy-to-clipboard'
import Header from '@cloudscape-design/components/header'
import Link from '@cloudscape-design/components/link'
import ProgressBar from '@cloudscape-design/components/progress-bar'
import SpaceBetween from '@cloudscape-design/components/space-between'
import StatusIndicator from '@cloudscape-design/components/status-indicator'
import { call } from '../aws/client'
import { Await } from '../components/Problem'
import { SmallTable } from '../components/SmallTable'
import { Timeline } from '../components/Timeline'
import { bytes, type Data } from '../data'
import { useLoad } from '../hooks'
import { kinds } from '../kinds/all'
import { columnsOf, type Kind, listItems } from '../kinds/kind'
import { events } from '../kinds/management'
import { type Cluster, live } from '../live'
import { session } from '../session'

const counted = ['instances', 'clusters', 'buckets', 'databases', 'vpcs', 'zones', 'balancers', 'models']

function Count({ kind }: { kind: Kind }) {
  const { data, error } = useLoad(() => listItems(kind), [kind.key], 60_000)
  return (
    <div title={error?.message}>
      <Box variant="awsui-key-label">{kind.title}</Box>
      <Link
        variant="awsui-value-large"
        href={`#/${kind.key}`}
        ariaLabel={`${data?.length ?? 'Unknown number of'} ${kind.title}`}
      >
        {data?.length ?? '–'}
      </Link>
    </div>
  )
}

function Attention({ cluster: { findings, summary } }: { cluster: Cluster }) {
  if (!findings?.length) return <Alert type="success">Nothing needs attention: {summary}.</Alert>
  return (
    <SpaceBetween size="xs">
      {findings.map(({ fault, what, mend }) => (
        <Alert key={what} type={fault ? 'error' : 'warning'} header={what}>
          <CopyToClipboard
            variant="inline"
            textToCopy={mend}
            copyButtonAriaLabel="Copy the remedy"
            copySuccessText="Copied"
            copyErrorText="Could not copy"
          />
        </Alert>
      ))}
    </SpaceBetween>
  )
}

const meter = (name: string, used: number, total: number, format: (n: number) => string) =>
  total ? (
    <ProgressBar ariaLabel={name} value={(100 * used) / total} additionalInfo={`${format(used)} of ${format(total)}`} />
  ) : (
    '–'
  )

function Nodes({ cluster }: { cluster: Cluster }) {
  const nodes = cluster.nodes.map(node => ({ ...node, ...cluster.load?.find(load => load.name === node.node) }))
  return (
    <Container header={<Header counter={`(${nodes.length})`}>Nodes</Header>}>
      <SmallTable
        title="Nodes"
        items={nodes}
        columns={[
          ['Node', 'node'],
          ['State', n => (!n.up ? 'down' : n.drained ? 'drained' : 'ready')],
          ['Roles', n => n.roles?.join(', ')],
          ['Machines', 'machines'],
          [
            'Reserved vCPUs',
            '',
            n => meter('vCPUs', n.reserved?.milli_cpu, n.capacity?.milli_cpu, milli => String(milli / 1000)),
          ],
          ['Reserved memory', '', n => meter('Memory', n.reserved?.memory, n.capacity?.memory, bytes)],
          ['Disk', '', ({ disk }) => meter('Disk', disk?.size - disk?.free, disk?.size, bytes)],
        ]}
      />
      {nodes.map(
        ({ node, fault, drivers }) =>
          fault &&
          !drivers?.length && (
            <Alert key={node} header={`${node} runs no machines`}>
              {fault}
            </Alert>
          ),
      )}
    </Container>
  )
}

function ReplicatedVolumes({ ceph }: { ceph: NonNullable<Cluster['ceph']> }) {
  const { healthy, problems, placement_groups: groups, stored_bytes: stored, available_bytes: available } = ceph
  const critical = problems.some(problem => problem.severity === 'critical')
  return (
    <Container header={<Header>Replicated volumes</Header>}>
      <SpaceBetween size="s">
        <StatusIndicator type={healthy ? 'success' : critical ? 'error' : 'warning'}>
          {healthy ? 'Healthy' : critical ? 'Not serving' : 'Needs attention'}: {groups.clean} of {groups.total}{' '}
          placement groups have all their copies in place
        </StatusIndicator>
        {meter('Pool', stored, stored + available, bytes)}
        {ceph.disks.length > 0 && (
          <SmallTable
            title="Disks of the pool"
            items={ceph.disks}
            columns={[
              ['Node', 'node'],
              ['Disk', 'path'],
              ['State', 'state'],
              ['Used', '', disk => meter('Used', disk.used_bytes, disk.size_bytes, bytes)],
            ]}
          />
        )}
      </SpaceBetween>
    </Container>
  )
}

function LastChanges() {
  const input = { MaxResults: 8, LookupAttributes: [{ AttributeKey: 'ReadOnly', AttributeValue: 'false' }] }
  const loaded = useLoad<Data>(() => call('cloudtrail', 'LookupEvents', input), [], 60_000)
  return (
    <Container header={<Header actions={<Link href="#/events">All events</Link>}>Last changes</Header>}>
      <Await loaded={loaded}>
        {({ Events = [] }) => (
          <SmallTable
            title="Last changes"
            items={Events}
            columns={[
              ['Event', '', event => <Link href={`#/events/${event.EventId}`}>{event.EventName}</Link>],
              ...columnsOf(events).filter(([title]) => title !== 'Resource'),
            ]}
          />
        )}
      </Await>
    </Container>
  )
}

export function Home() {
  const { account, region } = session.use()!
  const { operator, cluster: known, terms = {} } = live.use()
  const cluster = operator && known
  return (
    <SpaceBetween size="l">
      <Header variant="h1" description={`Account ${account} in ${region}`}>
        Your cloud
      </Header>
      {cluster && <Attention cluster={cluster} />}
      <Container key="counts">
        <div className="tiles">
          {kinds
            .filter(kind => counted.includes(kind.key))
            .map(kind => (
              <Count key={kind.key} kind={kind} />
            ))}
        </div>
      </Container>
      {cluster && <Nodes cluster={cluster} />}
      {cluster && cluster.ceph && <ReplicatedVolumes ceph={cluster.ceph} />}
      <div key="history" className="halves">
        <LastChanges />
        {cluster && (
          <Container header={<Header>Who leads what</Header>}>
            <Timeline terms={Object.values(terms).sort((a, b) => a.row.localeCompare(b.row))} />
          </Container>
        )}
      </div>
    </SpaceBetween>
  )
}
