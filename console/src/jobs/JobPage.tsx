import Alert from '@cloudscape-design/components/alert'
import Button from '@cloudscape-design/components/button'
import Container from '@cloudscape-design/components/container'
import Header from '@cloudscape-design/components/header'
import StatusIndicator from '@cloudscape-design/components/status-indicator'
import Tabs from '@cloudscape-design/components/tabs'
import { type FormEvent, useEffect, useState } from 'react'
import { flushSync } from 'react-dom'
import { call } from '../aws/client'
import { loadModel } from '../aws/model'
import { Gaps, mapLimited } from '../aws/several'
import { Incomplete } from '../components/Health'
import { NoCompute } from '../components/NoCompute'
import { announce } from '../components/notice'
import { Await, Problem } from '../components/Problem'
import { Code, Section } from '../components/Value'
import { useLoad, useTask } from '../hooks'
import { kindOf } from '../kinds/all'
import { listItems } from '../kinds/kind'
import { hrefOf, pageOf } from '../links'
import { useRoute } from '../route'
import { session } from '../session'
import { asScript, asTerraform } from './code'
import { type Context, faultOf, type Job, type Question, type Step, type Values, withDefaults } from './job'
import { QuestionField } from './QuestionField'
import { Runner } from './run'

async function prepare(job: Job) {
  const gaps = new Gaps()
  const lists = await mapLimited(job.needs.map(kindOf), async kind => [
    kind.key,
    await gaps.load(kind.title, listItems(kind)),
  ])
  return { context: { region: session.get()!.region, lists: Object.fromEntries(lists) }, gaps: gaps.titles() }
}

function Script({ steps }: { steps: Step[] }) {
  const services = [...new Set(steps.map(step => step.service))]
  const load = async () => Object.fromEntries(await mapLimited(services, async name => [name, await loadModel(name)]))
  return <Await loaded={useLoad(load, services, 0)}>{models => <Code text={asScript(steps, models)} />}</Await>
}

function Progress({ steps, results, busy }: { steps: Step[]; results?: Values; busy?: boolean }) {
  const current = results && steps.find(step => !(step.id in results))
  function stateOf(step: Step) {
    if (step === current && busy) return 'loading'
    return results && step.id in results ? 'success' : 'pending'
  }
  return (
    <ol className="steps">
      {steps.map(step => (
        <li key={step.id}>
          <StatusIndicator type={stateOf(step)} iconAriaLabel={stateOf(step)}>
            {step.title}
          </StatusIndicator>
        </li>
      ))}
    </ol>
  )
}

/** The plan, or why there is none yet. */
function preview(job: Job, values: Values, context: Context): Step[] | string {
  const open = job.questions.filter(question => faultOf(question, values[question.name]))
  if (open.length) return `To see this, fill in: ${open.map(question => question.label).join(', ')}.`
  try {
    return job.plan(values, context)
  } catch (error) {
    return (error as Error).message
  }
}

function Plan({ plan, ...progress }: { plan: Step[] | string; results?: Values; busy?: boolean }) {
  const views = {
    'What it creates': (steps: Step[]) => <Progress steps={steps} {...progress} />,
    CLI: (steps: Step[]) => <Script steps={steps} />,
    Terraform: (steps: Step[]) => <Code text={asTerraform(steps)} />,
  }
  const tabs = Object.entries(views).map(([label, view], i) => ({
    id: String(i),
    label,
    content: typeof plan === 'string' ? <p className="muted">{plan}</p> : view(plan),
  }))
  return <Tabs variant="container" tabs={tabs} />
}

function Leftovers({ runner, onRollBack }: { runner: Runner; onRollBack(): void }) {
  const created = runner.created().join('; ')
  const uncertain = runner.uncertain()
  if (!created && !uncertain) return <p>The earlier steps were rolled back.</p>
  return (
    <>
      {created && <p>These were created and still exist: {created}.</p>}
      {uncertain && (
        <Alert type="warning" header={`This may exist: ${uncertain}`}>
          Check before you roll back. If it exists, a rollback keeps it but deletes what it depends on.
        </Alert>
      )}
      <div className="buttons">
        Choose Create to continue, or
        <Button formAction="none" onClick={onRollBack}>
          Roll back
        </Button>
      </div>
    </>
  )
}

function JobForm({ job, context, gaps }: { job: Job; context: Context; gaps: string[] }) {
  const cluster = useRoute().query.get('cluster')
  const [given, setGiven] = useState<Values>(cluster ? { cluster } : {})
  const [submitted, setSubmitted] = useState(false)
  const [results, setResults] = useState<Values>()
  const [started, setStarted] = useState(false)
  function onProgress(finished: Values) {
    setResults(finished)
    if (Object.keys(finished).length) setStarted(true)
  }
  const [runner] = useState(() => new Runner(call, onProgress))
  const task = useTask()
  const values = withDefaults(job, given, context)
  useEffect(() => {
    if (!task.busy) return
    // The browser runs the steps, so closing the tab would leave the plan half done.
    const warn = (event: Event) => event.preventDefault()
    addEventListener('beforeunload', warn)
    return () => removeEventListener('beforeunload', warn)
  }, [task.busy])
  async function create() {
    const faulty = job.questions.filter(question => faultOf(question, values[question.name]))
    if (faulty.length) throw new Error(`Check these fields: ${faulty.map(question => question.label).join(', ')}.`)
    const page = location.hash
    const created = await runner.run(job.plan(values, context))
    announce(`Created ${values.name}.`)
    if (location.hash === page) location.hash = hrefOf(created[job.opens])!
  }
  function submit(event: FormEvent) {
    event.preventDefault()
    flushSync(() => setSubmitted(true))
    event.currentTarget.querySelector<HTMLElement>('[aria-invalid=true]')?.focus()
    task.run(create)
  }
  const field = (question: Question) => (
    <QuestionField
      key={question.name}
      question={question}
      context={context}
      value={values[question.name]}
      fault={submitted ? faultOf(question, values[question.name]) : undefined}
      onChange={value => setGiven(last => ({ ...last, [question.name]: value }))}
    />
  )
  const advanced = job.questions.filter(question => question.advanced)
  return (
    <div className="cards top">
      <Container>
        <form className="stack close" noValidate onSubmit={submit}>
          <div className="fields">{job.questions.filter(question => !question.advanced).map(field)}</div>
          {advanced.length > 0 && (
            <Section title="More settings">
              <div className="fields">{advanced.map(field)}</div>
            </Section>
          )}
          <Incomplete gaps={gaps} />
          <Problem error={task.error} />
          {task.error && (started || runner.uncertain()) && (
            <Leftovers runner={runner} onRollBack={() => task.run(() => runner.rollBack())} />
          )}
          <div className="buttons">
            <Button variant="primary" loading={task.busy}>
              Create
            </Button>
            <Button variant="link" href={pageOf(job.kind)}>
              Cancel
            </Button>
          </div>
        </form>
      </Container>
      <Plan plan={preview(job, values, context)} results={results} busy={task.busy} />
    </div>
  )
}

export function JobPage({ job }: { job: Job }) {
  return (
    <div className="stack">
      <Header variant="h1" description={job.description}>
        {job.title}
      </Header>
      <NoCompute />
      <Await loaded={useLoad(() => prepare(job), [job.key], 0)}>
        {prepared => <JobForm job={job} {...prepared} />}
      </Await>
    </div>
  )
}
