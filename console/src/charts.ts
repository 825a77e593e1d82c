// Describes the charts of resources, and converts between them and CloudWatch's GetMetricData.
import { bytes, type Data } from './data'
import { inUnit } from './format'

export interface Chart {
  title: string
  metric: string
  /** The default is Average. A Sum is drawn per second, unless perPeriod is set. */
  statistic?: string
  perPeriod?: boolean
  /** Dimensions besides those of the resource. */
  dimensions?: Record<string, string>
  /** A value that is drawn as a line. */
  threshold?: number
  format(value: number): string
  /** The top of the chart, unless a value is higher. */
  limit?: number
}

/** The charts of one resource. The hint is shown while none of them has data. */
export interface Charts {
  namespace: string
  dimensions: Record<string, string>
  charts: Chart[]
  hint?: string
  /** The seconds that one point covers, if that must not follow from the time range. */
  period?: number
  /** Metric math. With it, each chart's metric is the ID of one of these queries. */
  queries?: Data[]
}

export type Point = [seconds: number, value: number]

/** The times that can be shown, with periods that give at most 300 points. */
export const ranges = {
  '1 hour': { seconds: 3600, period: 60 },
  '1 day': { seconds: 86_400, period: 300 },
  '1 week': { seconds: 7 * 86_400, period: 3600 },
  '30 days': { seconds: 30 * 86_400, period: 3 * 3600 },
}
export type Range = (typeof ranges)[keyof typeof ranges]

const rounded = (value: number) => String(Math.round(value * 10) / 10)
type Maker = (title: string, metric: string) => Chart
export const percent: Maker = (title, metric) => ({ title, metric, limit: 100, format: n => `${n.toFixed(1)}%` })
export const count: Maker = (title, metric) => ({ title, metric, format: rounded })
export const total: Maker = (title, metric) => ({ ...count(title, metric), statistic: 'Sum', perPeriod: true })
export const size: Maker = (title, metric) => ({ title, metric, format: n => bytes(Math.round(n)) })
export const duration: Maker = (title, metric) => ({ title, metric, format: n => `${rounded(n * 1000)} ms` })
export const rate: Maker = (title, metric) => ({ title, metric, statistic: 'Sum', format: n => `${n.toFixed(1)}/s` })
export const throughput: Maker = (title, metric) => ({
  ...rate(title, metric),
  format: n => `${bytes(Math.round(n))}/s`,
})

/** Returns the input of GetMetricData. now is in milliseconds. */
export function request({ namespace, dimensions, charts, queries }: Charts, { seconds, period }: Range, now: number) {
  const end = (Math.floor(now / 1000 / period) + 1) * period
  const dimensionsOf = (chart: Chart) =>
    Object.entries({ ...dimensions, ...chart.dimensions }).map(([Name, Value]) => ({ Name, Value }))
  return {
    StartTime: new Date((end - seconds) * 1000).toISOString(),
    EndTime: new Date(end * 1000).toISOString(),
    ScanBy: 'TimestampAscending',
    MetricDataQueries:
      queries ??
      charts.map((chart, i) => ({
        Id: `m${i}`,
        MetricStat: {
          Metric: { Namespace: namespace, MetricName: chart.metric, Dimensions: dimensionsOf(chart) },
          Period: period,
          Stat: chart.statistic ?? 'Average',
        },
      })),
  }
}

/** Returns each chart's points. A rate leaves out the period that is still under way, which would look like a drop. */
export function series({ charts, queries }: Charts, { period }: Range, now: number, results: Data[]): Point[][] {
  return charts.map(({ metric, statistic, perPeriod }, i) => {
    const id = queries ? metric : `m${i}`
    const { Timestamps = [], Values = [] } = results.find(result => result.Id === id) ?? {}
    const points: Point[] = Timestamps.map((time: string, j: number) => [Date.parse(time) / 1000, Values[j]])
    if (statistic !== 'Sum' || perPeriod) return points
    return points.filter(([at]) => at + period <= now / 1000).map(([at, sum]) => [at, sum / period])
  })
}

/** Splits points where a period has no data, so that no line is drawn across the gap. */
export function runs(points: Point[], period: number): Point[][] {
  const all: Point[][] = []
  for (const [i, point] of points.entries()) {
    if (i === 0 || point[0] - points[i - 1][0] > period) all.push([])
    all.at(-1)!.push(point)
  }
  return all
}

/** The chart of a metric as ListMetrics or an alarm names it. */
export const chartOf = (
  { Namespace, MetricName, Dimensions = [], Threshold, Period }: Data,
  statistic: string,
  unit?: string,
): Charts => ({
  namespace: Namespace,
  dimensions: Object.fromEntries(Dimensions.map(({ Name, Value }: Data) => [Name, Value])),
  period: Period,
  charts: [
    {
      title: `${MetricName} (${statistic})`,
      metric: MetricName,
      statistic,
      perPeriod: true,
      threshold: Threshold,
      format: value => inUnit(value, statistic === 'SampleCount' ? 'Count' : unit),
    },
  ],
  hint: 'There is no data in this time range.',
})

/** The chart of an alarm on metric math. */
export function chartOfMath({ Metrics, Threshold }: { Metrics: Data[]; Threshold: number }): Charts {
  const watched = Metrics.find(query => query.ReturnData !== false)
  const inputs = Metrics.flatMap(query => query.MetricStat ?? [])
  const title = watched.Label ?? watched.Expression ?? watched.MetricStat.Metric.MetricName
  return {
    namespace: [...new Set(inputs.map(input => input.Metric.Namespace))].join(', ') || 'an expression',
    dimensions: {},
    period: watched.Period ?? inputs[0]?.Period,
    queries: Metrics,
    charts: [{ title, metric: watched.Id, threshold: Threshold, format: value => inUnit(value) }],
    hint: 'There is no data in this time range.',
  }
}
