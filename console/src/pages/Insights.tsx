import Button from '@cloudscape-design/components/button'
import Container from '@cloudscape-design/components/container'
import FormField from '@cloudscape-design/components/form-field'
import Header from '@cloudscape-design/components/header'
import Multiselect from '@cloudscape-design/components/multiselect'
import Textarea from '@cloudscape-design/components/textarea'
import { useEffect, useEffectEvent, useState } from 'react'
import { call, list } from '../aws/client'
import { ranges } from '../charts'
import { Choice } from '../components/Choice'
import { DataTable } from '../components/DataTable'
import { Problem } from '../components/Problem'
import { bytes, type Data } from '../data'
import { plural, withLineBreaks } from '../format'
import { useLoad, useTask } from '../hooks'
import { useRoute } from '../route'
import { serverNow } from '../session'

const example = 'fields @timestamp, @message\n| sort @timestamp desc\n| limit 100'

function Results({ queryId }: { queryId: string }) {
  const [finished, setFinished] = useState(false)
  async function load() {
    const { results = [], status, statistics } = await call('logs', 'GetQueryResults', { queryId })
    setFinished(!['Scheduled', 'Running'].includes(status))
    const rows: Data[] = results.map((row: Data[], id: number) => ({
      id,
      fields: Object.fromEntries(row.filter(({ field }) => field !== '@ptr').map(({ field, value }) => [field, value])),
    }))
    return {
      rows,
      summary: `${status}. Scanned ${plural(statistics?.recordsScanned ?? 0, 'record')}, ${bytes(statistics?.bytesScanned ?? 0)}.`,
    }
  }
  const { data, error } = useLoad(load, [], finished ? 0 : 1000)
  // A query that nobody waits for would hold one of the account's slots. Stopping fails if it has ended, which is fine.
  const stop = useEffectEvent(() => void (finished || call('logs', 'StopQuery', { queryId }).catch(() => {})))
  useEffect(() => () => stop(), [])
  const names = [...new Set(data?.rows.flatMap(row => Object.keys(row.fields)))]
  return (
    <DataTable
      title="Results"
      empty="No events match."
      description={data?.summary}
      loaded={{ data: data?.rows, error }}
      id={row => String(row.id)}
      columns={(names.length ? names : ['@message']).map(name => [
        name,
        row => row.fields[name],
        row => <code className="text">{withLineBreaks(row.fields[name])}</code>,
      ])}
    />
  )
}

export function Insights() {
  const [logGroupNames, setGroups] = useState(useRoute().query.getAll('group'))
  const [queryString, setQuery] = useState(example)
  const [range, setRange] = useState('1 hour')
  const [queryId, setQueryId] = useState<string>()
  const groups = useLoad(() => list('logs', 'DescribeLogGroups', 'logGroups'), [], 0)
  const task = useTask()
  async function start() {
    setQueryId(undefined)
    const endTime = Math.ceil(serverNow() / 1000)
    const startTime = endTime - ranges[range as keyof typeof ranges].seconds
    setQueryId((await call('logs', 'StartQuery', { logGroupNames, queryString, startTime, endTime })).queryId)
  }
  return (
    <div className="stack">
      <Header variant="h1" description="Search and summarize log groups.">
        Logs Insights
      </Header>
      <Container>
        <div className="stack close">
          <div className="controls top">
            <FormField label="Log groups">
              <Multiselect
                placeholder="Choose"
                filteringType="auto"
                filteringAriaLabel="Filter log groups"
                empty="There are no log groups."
                keepOpen={false}
                virtualScroll={(groups.data?.length ?? 0) > 200}
                options={groups.data?.map(group => ({ value: group.logGroupName }))}
                selectedOptions={logGroupNames.map(value => ({ value, label: value }))}
                onChange={({ detail }) => setGroups(detail.selectedOptions.map(option => option.value!))}
              />
            </FormField>
            <FormField label="Time range">
              <Choice values={Object.keys(ranges)} value={range} onChange={setRange} />
            </FormField>
          </div>
          <FormField label="Query" stretch>
            <div className="source">
              <Textarea
                rows={4}
                spellcheck={false}
                value={queryString}
                onChange={({ detail }) => setQuery(detail.value)}
              />
            </div>
          </FormField>
          <div>
            <Button
              variant="primary"
              disabled={!logGroupNames.length}
              disabledReason="Choose a log group."
              loading={task.busy}
              onClick={() => task.run(start)}
            >
              Run query
            </Button>
          </div>
          <Problem error={task.error ?? groups.error} />
        </div>
      </Container>
      {queryId && <Results key={queryId} queryId={queryId} />}
    </div>
  )
}
