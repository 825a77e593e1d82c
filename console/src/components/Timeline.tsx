import { Fragment } from 'react'
import type { Term } from '../live'

const time = (ms: number) => new Date(ms).toLocaleString(undefined, { dateStyle: 'short', timeStyle: 'medium' })

export function Timeline({ terms }: { terms: Term[] }) {
  if (!terms.length) return null
  const [start, end] = [Math.min(...terms.map(term => term.from)), Math.max(...terms.map(term => term.to))]
  const share = (ms: number) => `${(100 * ms) / (end - start || 1)}%`
  return (
    <div className="timeline">
      {[...Map.groupBy(terms, term => term.row)].map(([row, own]) => (
        <Fragment key={row}>
          <div>{row}</div>
          <div className="muted">{own.at(-1)!.name}</div>
          <div className="track">
            {own.map(({ name, from, to }, i) => (
              <div
                key={i}
                className="term"
                role="img"
                title={`${name}: ${time(from)} to ${time(to)}`}
                style={{ left: share(from - start), width: share(to - from) }}
              />
            ))}
          </div>
        </Fragment>
      ))}
      <div className="axis">
        <span>{time(start)}</span>
        <span>{time(end)}</span>
      </div>
    </div>
  )
}
