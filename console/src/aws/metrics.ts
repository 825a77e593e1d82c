import type { Data } from '../data'
import { serverNow } from '../session'
import { call, list } from './client'

const last = (seconds: number) => ({
  StartTime: new Date(serverNow() - seconds * 1000).toISOString(),
  EndTime: new Date(serverNow() + 60_000).toISOString(),
})

/** The sum and the unit of a metric's last seconds, or undefined without data. */
export async function recent({ Namespace, MetricName, Dimensions }: Data, seconds: number) {
  const input = { Namespace, MetricName, Dimensions, Statistics: ['Sum'], Period: seconds, ...last(seconds) }
  const points: { Sum: number; Unit?: string }[] =
    (await call('cloudwatch', 'GetMetricStatistics', input)).Datapoints ?? []
  return points.length ? { sum: points.reduce((sum, point) => sum + point.Sum, 0), unit: points[0].Unit } : undefined
}

/** Neither ListMetrics nor GetMetricData tells a metric's unit. Values can be shown without it. */
export const unitOf = async (metric: Data) => (await recent(metric, 86_400).catch(() => undefined))?.unit

const maxQueries = 500

/** The items whose metric was above zero in the last 15 minutes. The dimension is also a member of each item. */
export async function withPositive(Namespace: string, MetricName: string, dimension: string, items: Data[]) {
  const Period = 15 * 60
  const queries = items.map((item, i) => ({
    Id: `m${i}`,
    MetricStat: {
      Metric: { Namespace, MetricName, Dimensions: [{ Name: dimension, Value: item[dimension] }] },
      Period,
      Stat: 'Sum',
    },
  }))
  const found = new Set<Data>()
  for (let start = 0; start < queries.length; start += maxQueries) {
    const input = { ...last(Period), MetricDataQueries: queries.slice(start, start + maxQueries) }
    for (const { Id, Values } of await list('cloudwatch', 'GetMetricData', 'MetricDataResults', input))
      if (Values?.some((value: number) => value > 0)) found.add(items[+Id.slice(1)])
  }
  return found
}
