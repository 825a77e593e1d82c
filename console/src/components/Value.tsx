import Box from '@cloudscape-design/components/box'
import CopyToClipboard from '@cloudscape-design/components/copy-to-clipboard'
import ExpandableSection from '@cloudscape-design/components/expandable-section'
import KeyValuePairs from '@cloudscape-design/components/key-value-pairs'
import Link from '@cloudscape-design/components/link'
import SpaceBetween from '@cloudscape-design/components/space-between'
import StatusIndicator from '@cloudscape-design/components/status-indicator'
import { type ReactNode, useState } from 'react'
import { type Data, isEmpty, isNested, label } from '../data'
import { hrefOfID } from '../kinds/all'
import { SmallTable } from './SmallTable'

const states = [
  ['success', /^(active|available|completed?|healthy|in-use|issued|ready|running|attached|associated)$/i],
  ['error', /fail|error|unhealthy|blackhole|expired|rejected|^down$/i],
  ['stopped', /^(stopped|terminated|deleted|inactive|unused|drained)$/i],
  ['in-progress', /ing|progress|initial/i],
] as const

const maxColumns = 6

/** The members of several small, flat records, which read better as a table. */
function columnsIn(records: Data[]) {
  const flat = (record: Data) => isNested(record) && Object.values(record).every(v => !isNested(v) && !isDocument(v))
  const names = records.length > 1 && records.every(flat) ? [...new Set(records.flatMap(Object.keys))] : []
  return names.length <= maxColumns ? names : []
}

export function Value({ name = '', value }: { name?: string; value: Data }): ReactNode {
  if (isEmpty(value)) return '–'
  const names = Array.isArray(value) ? columnsIn(value) : []
  if (names.length)
    return <SmallTable title={label(name)} items={value} columns={names.map(key => [label(key), item => item[key]])} />
  if (Array.isArray(value))
    return (
      <SpaceBetween size={isNested(value[0]) ? 's' : 'xxxs'}>
        {value.map((part, i) => (
          <Value key={i} value={part} />
        ))}
      </SpaceBetween>
    )
  if (isNested(value))
    return (
      <div className="nested">
        <Properties data={value} />
      </div>
    )
  if (typeof value === 'boolean') return value ? 'Yes' : 'No'
  const text = String(value)
  if (/(state|status)$/i.test(name))
    return (
      <StatusIndicator wrapText={false} type={states.find(([, form]) => form.test(text))?.[0] ?? 'info'}>
        {text}
      </StatusIndicator>
    )
  if (/^\d{4}-\d\d-\d\dT[\d:.]+Z$/.test(text)) return <time title={text}>{new Date(text).toLocaleString()}</time>
  // CloudWatch Logs counts milliseconds.
  if (/(time|timestamp)$/i.test(name) && /^\d{13}$/.test(text)) return <Value value={new Date(+text).toISOString()} />
  const href = hrefOfID(text)
  return href ? <Link href={href}>{text}</Link> : text
}

const isDocument = (value: Data) => typeof value === 'string' && /^\{|\n/.test(value)

/** Shows any structure: short values side by side, the others in sections. */
export function Properties({ data }: { data: Data }) {
  const { short, long = [] } = Object.groupBy(
    Object.entries<Data>(data).filter(([, value]) => !isEmpty(value)),
    ([, value]) => ([value].flat().some(isNested) || isDocument(value) ? 'long' : 'short'),
  )
  if (!short && !long.length) return <Box color="text-body-secondary">Nothing is set.</Box>
  return (
    <SpaceBetween size="s">
      {short && (
        <KeyValuePairs
          columns={3}
          minColumnWidth={200}
          items={short.map(([name, value]) => ({
            label: label(name),
            value: (
              <div className="text">
                <Value name={name} value={value} />
              </div>
            ),
          }))}
        />
      )}
      {long.map(([name, value]) => (
        <Section key={name} title={label(name)} open={long.length <= 2}>
          {isDocument(value) ? <Code text={value} /> : <Value name={name} value={value} />}
        </Section>
      ))}
    </SpaceBetween>
  )
}

/** Renders its children only while it is open, because shapes are large and can be recursive. */
export function Section({ title, open = false, children }: { title: string; open?: boolean; children: ReactNode }) {
  const [expanded, setExpanded] = useState(open)
  return (
    <ExpandableSection
      variant="footer"
      headerText={title}
      expanded={expanded}
      onChange={({ detail }) => setExpanded(detail.expanded)}
    >
      {expanded && children}
    </ExpandableSection>
  )
}

export function Code({ text }: { text: string }) {
  return (
    <SpaceBetween size="xs">
      <pre className="code" tabIndex={0}>
        {text}
      </pre>
      <CopyToClipboard
        textToCopy={text}
        copyButtonText="Copy"
        copySuccessText="Copied"
        copyErrorText="Could not copy"
      />
    </SpaceBetween>
  )
}
