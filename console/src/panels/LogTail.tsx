import Container from '@cloudscape-design/components/container'
import FormField from '@cloudscape-design/components/form-field'
import SpaceBetween from '@cloudscape-design/components/space-between'
import TextFilter from '@cloudscape-design/components/text-filter'
import Toggle from '@cloudscape-design/components/toggle'
import { useMemo, useState } from 'react'
import { list } from '../aws/client'
import { Choice } from '../components/Choice'
import { Await } from '../components/Problem'
import { type Data, lastPart } from '../data'
import { withLineBreaks } from '../format'
import { useLoad } from '../hooks'
import { withQuery } from '../links'
import { type ApiError, serverNow } from '../session'

const minutes: Record<string, number> = {
  '1 minute': 1,
  '15 minutes': 15,
  '1 hour': 60,
  '1 day': 1440,
  '30 days': 43_200,
}
const maxLines = 2000
/** Each read goes back this far, because streams deliver late. */
const overlapMs = 10_000

/** Services create their log groups with the first line. */
const noGroupYet = (error: ApiError): Data[] | Promise<never> =>
  error.code === 'ResourceNotFoundException' ? [] : Promise.reject(error)

/** The end of a stream's name tells streams apart. A long random ID is recognized by its start. */
const shortStream = (name: string) => lastPart(name).replace(/([0-9a-f]{6})[0-9a-f]{26}$/, '$1')

/** Returns a function that reads on from where it stopped, and returns the last lines. */
function follower(input: object, since: number) {
  let [events, startTime]: [Data[], number] = [[], since]
  return async () => {
    const began = serverNow()
    const found = await list('logs', 'FilterLogEvents', 'events', { ...input, startTime }, maxLines).catch(noGroupYet)
    const distinct = new Map([...events, ...found].map(event => [event.eventId, event]))
    startTime =
      found.length >= maxLines
        ? Math.max(startTime + 1, found.at(-1).timestamp)
        : Math.max(startTime, began - overlapMs)
    return (events = [...distinct.values()].sort((a, b) => a.timestamp - b.timestamp).slice(-maxLines))
  }
}

export default function LogTail({ scope }: { scope: Data }) {
  const [typed, setTyped] = useState('')
  const [filterPattern, setPattern] = useState('')
  const [span, setSpan] = useState('1 hour')
  const [following, setFollowing] = useState(true)
  const read = useMemo(
    () => follower({ ...scope, filterPattern }, serverNow() - minutes[span] * 60_000),
    [filterPattern, span],
  )
  const loaded = useLoad(read, [filterPattern, span], following ? 1000 : 0)
  return (
    <Container>
      <SpaceBetween size="m">
        <div className="controls">
          <FormField label="Filter pattern">
            <TextFilter
              filteringText={typed}
              onChange={({ detail }) => setTyped(detail.filteringText)}
              onDelayedChange={({ detail }) => setPattern(detail.filteringText)}
            />
          </FormField>
          <FormField label="Time range">
            <Choice values={Object.keys(minutes)} value={span} onChange={setSpan} />
          </FormField>
          <Toggle checked={following} onChange={({ detail }) => setFollowing(detail.checked)}>
            Follow
          </Toggle>
          <a className="link" href={withQuery('#/insights', { group: scope.logGroupName })}>
            Query in Logs Insights
          </a>
        </div>
        <Await loaded={loaded}>
          {events => (
            <pre className="code tail" role="log" tabIndex={0}>
              <div>
                {events.map(event => (
                  <div key={event.eventId} title={event.logStreamName}>
                    <time>{new Date(event.timestamp).toLocaleString()}</time>{' '}
                    <span className="stream">{shortStream(event.logStreamName)}</span> {withLineBreaks(event.message)}
                  </div>
                ))}
                {!events.length && 'There are no events in this time range.'}
              </div>
            </pre>
          )}
        </Await>
      </SpaceBetween>
    </Container>
  )
}
