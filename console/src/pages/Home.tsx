import ButtonDropdown from '@cloudscape-design/components/button-dropdown'
import Container from '@cloudscape-design/components/container'
import Header from '@cloudscape-design/components/header'
import { Card } from '../components/Card'
import { NoCompute, useNoCompute } from '../components/NoCompute'
import { Await } from '../components/Problem'
import { SmallTable } from '../components/SmallTable'
import type { Data } from '../data'
import { type Survey, survey } from '../health/survey'
import { useLoad } from '../hooks'
import { jobs } from '../jobs/all'
import { hrefOf, pageOf } from '../links'
import { live } from '../live'
import { auditColumns, lookupEvents } from '../panels/AuditEvents'
import { session } from '../session'
import { ApplicationTiles } from './Applications'
import { Attention } from './Attention'
import { Backups, Capacity } from './Capacity'

const changesShown = 6
const applicationsShown = 8

const Counts = ({ kinds }: Survey) => (
  <Container>
    <div className="tiles">
      {kinds.map(({ key, title, count }) => (
        <a key={key} className="link" href={pageOf(key)}>
          <span className="figure">{count?.toLocaleString() ?? '–'}</span>
          <small>{title}</small>
        </a>
      ))}
    </div>
  </Container>
)

const withCompute = jobs.map(({ key, title, description }) => ({ title, description, href: pageOf('new', key) }))
const withoutCompute = [
  { title: 'Create a bucket', description: 'Store and share files.', href: pageOf('buckets') },
  { title: 'Create a queue', description: 'Send and receive messages.', href: pageOf('queues') },
  { title: 'Create a secret', description: 'Store a password or a key.', href: pageOf('secrets') },
  { title: 'Create a stack', description: 'Deploy a CloudFormation template.', href: pageOf('stacks') },
]

const FirstSteps = () => (
  <Card
    title="Start here"
    description="Nothing is running in this account yet. Each form also shows its CLI commands and its Terraform."
  >
    <div className="choices large">
      {(useNoCompute() ? withoutCompute : withCompute).map(({ href, title, description }) => (
        <a key={href} href={href}>
          <b>{title}</b>
          <small>{description}</small>
        </a>
      ))}
    </div>
  </Card>
)

function subjectOf(event: Data) {
  const names: string[] =
    JSON.parse(event.CloudTrailEvent).resources?.flatMap((resource: Data) => resource.ARN ?? []) ?? []
  const own = names.filter(arn => event.EventSource.startsWith(`${arn.split(':')[2]}.`))
  return own.findLast(hrefOf) ?? own[0] ?? names.find(hrefOf) ?? event.Resources?.[0]?.ResourceName
}

const routine = /^(ConsoleLog|GetSigninToken|GetSessionToken|AssumeRole|CreateLogStream|StartQuery|StopQuery)/

/** Sign-ins change nothing, and what services do by themselves would crowd out what people did. */
const isChange = (event: Data) =>
  !routine.test(event.EventName) && JSON.parse(event.CloudTrailEvent).userIdentity?.type !== 'AWSService'

function RecentChanges() {
  const loaded = useLoad(() => lookupEvents('ReadOnly', 'false', isChange, changesShown), [], 60_000)
  return (
    <Card
      title="Recent changes"
      actions={
        <a className="link" href="#/events">
          All events
        </a>
      }
    >
      <Await loaded={loaded}>
        {events => (
          <SmallTable
            title="Recent changes"
            empty="There are no recent changes."
            items={events}
            columns={auditColumns.toSpliced(2, 0, ['Resource', subjectOf])}
          />
        )}
      </Await>
    </Card>
  )
}

export function Home() {
  const { account, region } = session.use()!
  const { operator, cluster: known } = live.use()
  const cluster = operator ? known : undefined
  const loaded = useLoad(survey, [], 15_000)
  const counts = loaded.data?.kinds.map(kind => kind.count) ?? []
  const empty = counts.includes(0) && !counts.some(Boolean)
  const forms = jobs.map(job => ({ id: job.key, text: job.title, href: pageOf('new', job.key) }))
  return (
    <div className="stack">
      <Header
        variant="h1"
        description={`Account ${account} in ${region}`}
        actions={
          <ButtonDropdown variant="primary" items={forms}>
            Create
          </ButtonDropdown>
        }
      >
        Your cloud
      </Header>
      <NoCompute />
      {empty && <FirstSteps />}
      <Attention loaded={loaded} findings={cluster?.findings ?? []} />
      <div className="cards">
        <Card
          title="Applications"
          actions={
            <a className="link" href="#/applications">
              All applications
            </a>
          }
        >
          <ApplicationTiles limit={applicationsShown} />
        </Card>
        {cluster && <Capacity cluster={cluster} />}
        {cluster?.backups && <Backups backups={cluster.backups} />}
      </div>
      {loaded.data && !empty && <Counts {...loaded.data} />}
      <RecentChanges />
    </div>
  )
}
