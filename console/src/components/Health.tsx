import StatusIndicator from '@cloudscape-design/components/status-indicator'
import type { Health } from '../health/health'

export const Status = ({ health }: { health: Health }) => (
  <StatusIndicator type={health.level}>{health.summary}</StatusIndicator>
)

export const Reasons = ({ health }: { health: Health }) =>
  health.reasons.map(reason => (
    <p key={reason} className="text reason">
      {reason}
    </p>
  ))

/** Opens a page: how the resource is, why, and what to do about it. */
export function HealthBanner({ health }: { health?: Health }) {
  return (
    <section aria-label="Health" aria-live="polite" className="health" data-level={health?.level}>
      <b>{health ? <Status health={health} /> : <StatusIndicator type="loading">Loading</StatusIndicator>}</b>
      {health && <Reasons health={health} />}
      {health?.remedy && <p className="reason muted">{health.remedy}</p>}
    </section>
  )
}

/** Names what a view lacks, so that silence is not taken for good news. */
export const Incomplete = ({ gaps }: { gaps: string[] }) =>
  gaps.length > 0 && (
    <p className="muted">
      Not fully checked: {gaps.join(', ')}. You may lack a permission, or a service may be unavailable.
    </p>
  )
