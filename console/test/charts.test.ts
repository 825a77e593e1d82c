import { expect, test } from 'vitest'
import { chartOfMath, percent, type Point, ranges, rate, request, runs, series } from '../src/charts'

const charts = {
  namespace: 'AWS/EC2',
  dimensions: { InstanceId: 'i-1' },
  charts: [percent('CPU', 'CPUUtilization'), rate('Packets', 'NetworkPacketsIn'), rate('Unused', 'Other')],
}
const hour = ranges['1 hour']
const now = Date.parse('1970-01-01T02:01:30Z')
const points = (text: string) => text.split(' ').map(point => point.split(':').map(Number) as Point)

test('a request covers whole periods, including the current one', () => {
  const input = request(charts, hour, now)
  expect([input.StartTime, input.EndTime]).toEqual(['1970-01-01T01:02:00.000Z', '1970-01-01T02:02:00.000Z'])
  expect(input.MetricDataQueries[1].MetricStat).toEqual({
    Metric: {
      Namespace: 'AWS/EC2',
      MetricName: 'NetworkPacketsIn',
      Dimensions: [{ Name: 'InstanceId', Value: 'i-1' }],
    },
    Period: 60,
    Stat: 'Sum',
  })
})

test('a sum becomes a rate, without the period under way', () => {
  const Timestamps = ['1970-01-01T02:00:00Z', '1970-01-01T02:01:00Z']
  const results = [
    { Id: 'm1', Timestamps, Values: [120, 6] },
    { Id: 'm0', Timestamps, Values: [50, 60] },
  ]
  expect(series(charts, hour, now, results)).toEqual([points('7200:50 7260:60'), points('7200:2'), []])
})

test('a line ends at a gap', () => {
  expect(runs(points('0:1 60:2 180:3'), 60)).toEqual([points('0:1 60:2'), points('180:3')])
})

test("an alarm on metric math charts the expression's result", () => {
  const Metrics = [
    { Id: 'm0', ReturnData: false, MetricStat: { Metric: { Namespace: 'Shop' }, Period: 300 } },
    { Id: 'double', Expression: 'm0 * 2' },
  ]
  const wanted = chartOfMath({ Metrics, Threshold: 5 })
  expect(wanted).toMatchObject({ namespace: 'Shop', period: 300, charts: [{ title: 'm0 * 2', threshold: 5 }] })
  expect(request(wanted, hour, now).MetricDataQueries).toBe(Metrics)
  const results = [{ Id: 'double', Timestamps: ['1970-01-01T02:00:00Z'], Values: [8] }]
  expect(series(wanted, hour, now, results)).toEqual([points('7200:8')])
})
