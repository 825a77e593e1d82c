import { useEffect, useState } from 'react'
import { changes } from './live'

const maxRetryMs = 30_000
/** Loads are also slow during an outage, which is when a page must be current. */
const maxPauseMs = 15_000

export interface Loaded<T> {
  data?: T
  error?: Error
}

/**
 * Loads now, after every change in the account, and every so often, because states also change without a call.
 * Loads never overlap, and a slow one is repeated less often. With everyMs 0 it loads once.
 * New inputs discard what was loaded. A new version keeps it on the screen until the next load has finished.
 */
export function useLoad<T>(load: () => Promise<T>, inputs: unknown[], everyMs = 5000, version?: unknown): Loaded<T> {
  const key = JSON.stringify(inputs)
  const [state, setState] = useState<Loaded<T> & { key?: string }>({})
  useEffect(() => {
    let timer: number | undefined
    let busy = false
    let ended = false
    const poll = () => (document.hidden ? (timer = window.setTimeout(poll, everyMs)) : run())
    async function run() {
      if (busy) return
      busy = true
      clearTimeout(timer)
      const [began, seen] = [performance.now(), changes.get()]
      const result: Loaded<T> = await load().then(
        data => ({ data }),
        error => ({ error }),
      )
      busy = false
      if (ended) return
      setState(last => ({ data: last.key === key ? last.data : undefined, ...result, key }))
      const pause = result.error
        ? Math.min(6 * everyMs, maxRetryMs)
        : Math.max(everyMs, Math.min(5 * (performance.now() - began), maxPauseMs))
      if (everyMs) timer = window.setTimeout(poll, seen === changes.get() ? pause : 0)
    }
    run()
    const unsubscribe = changes.subscribe(() => everyMs && !document.hidden && run())
    return () => {
      ended = true
      clearTimeout(timer)
      unsubscribe()
    }
  }, [key, everyMs, JSON.stringify(version)])
  return state.key === key ? state : {}
}

/** The state of something that the user starts. */
export function useTask(initialError?: Error) {
  const [state, setState] = useState<{ busy?: boolean; error?: Error }>({ error: initialError })
  function run(task: () => Promise<unknown>) {
    if (state.busy) return
    setState({ busy: true })
    task().then(
      () => setState({}),
      error => setState({ error }),
    )
  }
  return { ...state, run }
}
