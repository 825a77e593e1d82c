import StatusIndicator from '@cloudscape-design/components/status-indicator'
import type { ReactNode } from 'react'
import { type Data, isEmpty, shortName } from '../data'
import { sentence } from '../format'
import { levelOf } from '../health/health'
import { hrefOf, Reference } from '../links'

export function Time({ at }: { at: string | number }) {
  const date = new Date(at)
  const text = date.toLocaleString(undefined, { dateStyle: 'medium', timeStyle: 'medium' })
  return <time title={date.toJSON()}>{text.replace(/ (?=[AP]M$)/, '\u00A0')}</time>
}

/** Shows a value, or a list of values, as what it is: a status, a time, a link or a text. name is its label. */
export function Scalar({ name = '', value }: { name?: string; value: Data }): ReactNode {
  if (isEmpty(value)) return '–'
  if (Array.isArray(value))
    return value.map((part, i) => (
      <div key={i}>
        <Scalar name={name} value={part} />
      </div>
    ))
  if (value instanceof Reference)
    return (
      <a className="link" href={value.href}>
        {value.text}
      </a>
    )
  if (typeof value === 'boolean') return value ? 'Yes' : 'No'
  const text = String(value)
  if (/(state|status)$/i.test(name))
    return <StatusIndicator type={levelOf(text)}>{/^[A-Z_]+$/.test(text) ? sentence(text) : text}</StatusIndicator>
  if (/^\d{4}-\d\d-\d\dT[\d:.]+(Z|\+0000)$/.test(text)) return <Time at={text} />
  // CloudWatch Logs counts milliseconds.
  if (/(time|timestamp)$/i.test(name) && /^\d{13}$/.test(text)) return <Time at={+text} />
  const href = hrefOf(text)
  if (!href || href === location.hash.split('?')[0]) return text
  return (
    <a className="link" href={href} title={text}>
      {/arns?$/i.test(name) ? text : shortName(text)}
    </a>
  )
}
