import Alert from '@cloudscape-design/components/alert'
import Container from '@cloudscape-design/components/container'
import Header from '@cloudscape-design/components/header'
import SpaceBetween from '@cloudscape-design/components/space-between'
import StatusIndicator from '@cloudscape-design/components/status-indicator'
import { Card } from '../components/Card'
import { Meter } from '../components/Meter'
import { Await } from '../components/Problem'
import { SmallTable } from '../components/SmallTable'
import { Timeline } from '../components/Timeline'
import { bytes } from '../data'
import { type Cluster, live } from '../live'
import { FindingItems } from './Attention'

const meter = (label: string, used: number, total: number, format: (n: number) => string) => (
  <Meter label={label} used={used} total={total} format={format} />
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
          placement groups are fully replicated
        </StatusIndicator>
        {meter('Pool', stored, stored + available, bytes)}
        {ceph.disks.length > 0 && (
          <SmallTable
            title="Pool disks"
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

export function Operator() {
  const { operator, cluster, terms = {} } = live.use()
  return (
    <div className="stack">
      <Header variant="h1" description={operator && cluster && `State store: ${cluster.summary}`}>
        Nodes and leases
      </Header>
      {operator === false ? (
        <Alert>This page needs the permission spinifex:DescribeCluster in the first account.</Alert>
      ) : (
        <Await loaded={{ data: cluster }}>
          {cluster => (
            <>
              {!!cluster.findings?.length && (
                <Card title="Findings in all accounts">
                  <ul className="entries">
                    <FindingItems findings={cluster.findings} />
                  </ul>
                </Card>
              )}
              <Nodes cluster={cluster} />
              {cluster.ceph && <ReplicatedVolumes ceph={cluster.ceph} />}
              <Card title="Lease holders">
                <Timeline terms={Object.values(terms).sort((a, b) => a.row.localeCompare(b.row) || a.to - b.to)} />
              </Card>
            </>
          )}
        </Await>
      )}
    </div>
  )
}
