// One stream of events for all tabs, because a browser has only six connections to a host.
import { post } from './session'
import { store } from './store'

interface Resources {
  milli_cpu: number
  memory: number
}

export interface Cluster {
  summary: string
  now?: string
  findings: { fault: boolean; what: string; mend: string; check?: string; account?: string; resource?: string }[] | null
  backups?: { scheduled: boolean; last?: string; next?: string; problem?: string }
  nodes: {
    node: string
    up: boolean
    drained: boolean
    roles: string[] | null
    version: string
    disk?: { size: number; free: number }
  }[]
  load?: {
    name: string
    machines: number
    reserved: Resources
    capacity: Resources
    drivers: string[] | null
    fault?: string
  }[]
  ceph?: {
    healthy: boolean
    stored_bytes: number
    available_bytes: number
    placement_groups: { total: number; clean: number }
    disks: { node: string; path: string; state: string; size_bytes: number; used_bytes: number }[]
    problems: { severity: string }[]
  }
  leases?: {
    key: string
    holder: string
    generation: number
    age_ms: number | null
    ttl_ms: number
    contenders?: string[]
  }[]
}

export interface Term {
  row: string
  name: string
  from: number
  to: number
}

interface Live {
  change?: string
  operator?: boolean
  stale?: boolean
  cluster?: Cluster
  /** The terms of leases that this browser has seen, by generation. */
  terms?: Record<number, Term>
}

const retryMs = 3000
/** Events arrive every two seconds. A gateway that loses power falls silent without closing the stream. */
const silenceMs = 15_000
const maxTerms = 500

export const live = store<Live>({})

/** Counts changes of the account's resources. Whatever is on the screen loads again when it grows. */
export const changes = store(0)
export const refresh = () => changes.set(changes.get() + 1)

function show(next: Live) {
  const before = live.get().change
  const recovered = live.get().stale && !next.stale
  if (recovered || (before !== undefined && next.change && next.change !== before)) refresh()
  live.set(next)
}

function merge(state: Live, event: Live): Live {
  const terms = { ...state.terms }
  const to = Date.parse(event.cluster?.now ?? '')
  for (const { key, holder, generation, age_ms, ttl_ms } of event.cluster?.leases ?? []) {
    if (ttl_ms && age_ms !== null) terms[generation] = { row: key, name: holder, from: to - age_ms, to }
  }
  const newest = Object.entries(terms)
    .sort(([, a], [, b]) => b.to - a.to)
    .slice(0, maxTerms)
  return { ...state, stale: false, ...event, terms: Object.fromEntries(newest) }
}

async function read(signal: AbortSignal, onEvent: (event: Live) => void) {
  const reader = (await post('Watch', {}, { signal })).body!.pipeThrough(new TextDecoderStream()).getReader()
  let rest = ''
  for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
    const lines = (rest + chunk.value).split('\n')
    rest = lines.pop()!
    lines
      .map(line => JSON.parse(line))
      .filter(Boolean)
      .forEach(onEvent)
  }
}

/** Reads one stream of events, and fails if it falls silent. */
export async function readUntilSilent(onEvent: (event: Live) => void): Promise<void> {
  const stream = new AbortController()
  const startTimer = () => setTimeout(() => stream.abort(), silenceMs)
  let timer = startTimer()
  await read(stream.signal, event => {
    clearTimeout(timer)
    timer = startTimer()
    onEvent(event)
  }).finally(() => clearTimeout(timer))
}

/** Follows events as long as the tab lives. The tab that holds the lock reads the stream and tells the others. */
export function followEvents() {
  const tabs = new BroadcastChannel('events')
  tabs.onmessage = message => show(message.data)
  const publish = (event: Live) => {
    show(merge(live.get(), event))
    tabs.postMessage(live.get())
  }
  navigator.locks.request('events', async () => {
    for (;;) {
      const pause = new Promise(resolve => setTimeout(resolve, retryMs))
      await readUntilSilent(publish).catch(() => publish({ stale: true }))
      await pause
    }
  })
}
