// Helps views that are put together from several calls.
import type { ApiError } from '../session'

const parallelCalls = 4

/** Maps a few items at a time, which leaves some of the browser's connections to the rest of the page. */
export async function mapLimited<T, R>(items: T[], convert: (item: T) => Promise<R>) {
  const results: R[] = []
  const pending = items.entries()
  async function work() {
    for (const [i, item] of pending) results[i] = await convert(item)
  }
  await Promise.all(Array.from({ length: parallelCalls }, work))
  return results
}

export const isNotFound = (error: unknown): boolean => /NotFound|NoSuch|NotExist/.test((error as ApiError).code)

/** The result of a call that a view can do without: undefined if it is denied, or if what it asks for is absent. */
export const optional = <T>(call: Promise<T>) =>
  call.catch(error =>
    isNotFound(error) || /Denied|Unauthorized|Authorization/.test(error.code) ? undefined : Promise.reject(error),
  )

/** Collects what could not be loaded, so that a view shows the rest and says what it lacks. */
export class Gaps {
  private readonly missing = new Set<string>()

  async load<T>(title: string, items: Promise<T[]>): Promise<T[]> {
    try {
      return await items
    } catch {
      this.missing.add(title)
      return []
    }
  }

  titles = () => [...this.missing].sort()
}
