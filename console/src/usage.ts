// Turns the readings of machines into what charts draw.

/** One machine in an answer of GetUsage. CPU time is in nanoseconds; it and the requests are totals. */
export interface Reading {
  name: string
  label?: string
  limit: { milli_cpu: number; memory: number }
  used?: { at: string; cpu: number; memory: number }
  requests?: number
}

export type Point = [seconds: number, value: number]

export function levels(readings: Reading[], of: (reading: Reading) => number | undefined): Point[] {
  return readings.flatMap(reading => {
    const value = reading.used && of(reading)
    return value === undefined ? [] : [[Date.parse(reading.used!.at) / 1000, value] as Point]
  })
}

/** The growth per second of a total, over the last `span` seconds or as much of them as is known. */
export function rates(totals: Point[], span: number): Point[] {
  let first = 0
  return totals.flatMap(([at, total], i) => {
    if (i > 0 && total < totals[i - 1][1]) first = i // the machine has restarted
    while (first < i && at - totals[first + 1][0] >= span) first++
    const [since, before] = totals[first]
    return at - since < 1 ? [] : [[at, (total - before) / (at - since)] as Point]
  })
}
