import { call } from '../aws/client'
import { LiveTable } from '../components/LiveTable'
import type { Column } from '../components/SmallTable'
import type { Data } from '../data'
import { idOf, type Resource } from '../kinds/kind'
import { hrefOf, refer } from '../links'
import { serverNow } from '../session'

const maxEvents = 50
const maxPages = 10
const weekMs = 7 * 86_400_000

/** The last week's events that have an attribute and pass a test. A lookup scans the audit log, so it is bounded. */
export async function lookupEvents(
  AttributeKey: string,
  AttributeValue: string,
  test: (event: Data) => boolean,
  limit = maxEvents,
): Promise<Data[]> {
  const input = {
    LookupAttributes: [{ AttributeKey, AttributeValue }],
    StartTime: new Date(serverNow() - weekMs).toISOString(),
  }
  const events: Data[] = []
  let NextToken: string | undefined
  for (let pages = 0; pages < maxPages && events.length < limit; pages++) {
    const page = await call('cloudtrail', 'LookupEvents', { ...input, NextToken })
    events.push(...(page.Events ?? []).filter(test))
    NextToken = page.NextToken
    if (!NextToken) break
  }
  return events.slice(0, limit)
}

export const auditColumns: Column[] = [
  ['Time', 'EventTime'],
  ['Event', event => refer('events', event.EventId, event.EventName)],
  ['User', 'Username'],
  ['Result', event => JSON.parse(event.CloudTrailEvent).errorCode ?? 'Succeeded'],
]

async function eventsOf({ kind, item, href }: Resource) {
  const arn =
    kind.service === 's3'
      ? `arn:aws:s3:::${item.Name}`
      : Object.values<Data>(item).find(value => /^arn:/.test(value) && hrefOf(String(value)) === href)
  return lookupEvents('ResourceName', arn ?? idOf(kind, item), event => event.ReadOnly !== 'true')
}

/** The calls that have changed a resource, for services that keep no events of their own. */
export const AuditEvents = (resource: Resource) => (
  <LiveTable
    title="Changes in the audit log"
    load={() => eventsOf(resource)}
    everyMs={60_000}
    columns={auditColumns}
    empty="There are no recent changes."
  />
)
