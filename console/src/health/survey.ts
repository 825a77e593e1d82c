// Finds what needs attention in the account, with the user's own permissions.
import { Gaps, mapLimited } from '../aws/several'
import { listAll, titleOf } from '../kinds/related'
import { needsAttention, worstFirst } from './health'
import { inspect } from './inspect'
import { maxInspected, suspectsAmong } from './suspects'

const counted = [
  'instances',
  'services',
  'kubernetes',
  'functions',
  'balancers',
  'databases',
  'buckets',
  'queues',
  'alarms',
  'stacks',
]

const surveyed = [...counted, 'scaling-groups']

export async function survey() {
  const gaps = new Gaps()
  const kinds = await mapLimited(surveyed, async key => {
    const title = titleOf(key)
    const all = await gaps.load(title, listAll(key))
    const existing = all.filter(({ item }) => item.State?.Name !== 'terminated')
    const suspects = await suspectsAmong(all).catch(() => all)
    const inspected = await mapLimited(suspects.slice(0, maxInspected), async resource => ({
      resource,
      health: await inspect(resource),
    }))
    const listed = !gaps.titles().includes(title)
    const complete = listed && suspects.length <= maxInspected && inspected.every(({ health }) => !health.unchecked)
    return { key, title, count: listed ? existing.length : undefined, complete, inspected }
  })
  return {
    kinds: kinds.filter(({ key }) => counted.includes(key)),
    unhealthy: kinds
      .flatMap(kind => kind.inspected)
      .filter(({ health }) => needsAttention(health))
      .sort((a, b) => worstFirst(a.health, b.health)),
    gaps: kinds.filter(kind => !kind.complete).map(kind => kind.title),
  }
}

export type Survey = Awaited<ReturnType<typeof survey>>
