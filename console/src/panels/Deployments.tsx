import Container from '@cloudscape-design/components/container'
import Header from '@cloudscape-design/components/header'
import SpaceBetween from '@cloudscape-design/components/space-between'
import { list } from '../aws/client'
import { Await } from '../components/Problem'
import { SmallTable } from '../components/SmallTable'
import { Timeline } from '../components/Timeline'
import { type Data, lastPart } from '../data'
import { useLoad } from '../hooks'
import type { Resource } from '../kinds/kind'
import { serverNow } from '../session'

const termOf = (deployment: Data) => ({
  row: lastPart(deployment.serviceDeploymentArn),
  name: deployment.status,
  from: Date.parse(deployment.startedAt ?? deployment.createdAt),
  to: Date.parse(deployment.finishedAt) || serverNow(),
})

export default function Deployments({ item, scope }: Resource) {
  const history = useLoad(() => list('ecs', 'ListServiceDeployments', 'serviceDeployments', scope), [])
  return (
    <SpaceBetween size="m">
      <Container header={<Header>Deployments</Header>}>
        <SpaceBetween size="m">
          <Await loaded={history}>{all => <Timeline terms={all.map(termOf)} />}</Await>
          <SmallTable
            title="Deployments"
            items={item.deployments ?? []}
            columns={[
              ['Definition', d => lastPart(d.taskDefinition)],
              ['State', 'rolloutState'],
              ['Desired', 'desiredCount'],
              ['Running', 'runningCount'],
              ['Failed', 'failedTasks'],
            ]}
          />
        </SpaceBetween>
      </Container>
      <Container header={<Header>Events</Header>}>
        <SmallTable
          title="Events"
          prose
          items={item.events ?? []}
          columns={[
            ['Time', 'createdAt'],
            ['Message', '', event => <span className="text">{event.message}</span>],
          ]}
        />
      </Container>
    </SpaceBetween>
  )
}
