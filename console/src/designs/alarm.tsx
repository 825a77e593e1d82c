import { list } from '../aws/client'
import { unitOf } from '../aws/metrics'
import { chartOfMath } from '../charts'
import { ChartGroup, MetricChart } from '../components/Charts'
import { LiveTable } from '../components/LiveTable'
import { type Data, label } from '../data'
import { inUnit, plural, span } from '../format'
import { listInput, type Resource } from '../kinds/kind'
import { refer } from '../links'
import type { Design } from './design'

const keysByDimension = new Map([
  ['BucketName', 'buckets'],
  ['DBInstanceIdentifier', 'databases'],
  ['FunctionName', 'functions'],
  ['InstanceId', 'instances'],
  ['QueueName', 'queues'],
  ['VolumeId', 'volumes'],
])

const watched = ({ Name, Value }: Data) =>
  keysByDimension.has(Name) ? refer(keysByDimension.get(Name)!, Value) : `${Name} = ${Value}`

async function conditionOf(alarm: Data) {
  if (alarm.AlarmRule) return { Rule: alarm.AlarmRule }
  const threshold = inUnit(alarm.Threshold, alarm.MetricName && (await unitOf(alarm)))
  return {
    Metric:
      alarm.MetricName ??
      alarm.Metrics?.map((query: Data) => `${query.Id} = ${query.Expression ?? query.MetricStat.Metric.MetricName}`),
    Dimensions: alarm.Dimensions?.map(watched),
    'Alarms when': label(alarm.ComparisonOperator).replace('threshold', threshold),
    For: `${alarm.DatapointsToAlarm ?? alarm.EvaluationPeriods} of ${plural(alarm.EvaluationPeriods, 'period')}`,
    Period: alarm.Period && span(alarm.Period),
    'Treat missing data as': label(alarm.TreatMissingData ?? 'missing'),
  }
}

function History({ kind, scope }: Resource) {
  const load = () => list('cloudwatch', 'DescribeAlarmHistory', 'AlarmHistoryItems', listInput(kind, scope), 100)
  return (
    <LiveTable
      title="Events"
      load={load}
      columns={[
        ['Time', 'Timestamp'],
        ['Event', 'HistorySummary'],
      ]}
    />
  )
}

export const alarm: Design = {
  overview: async ({ item }) => ({
    facts: {
      Condition: { Description: item.AlarmDescription, ...(await conditionOf(item)) },
      Actions: {
        Enabled: item.ActionsEnabled,
        'In alarm': item.AlarmActions?.length ? item.AlarmActions : 'Nobody is notified',
        'When OK': item.OKActions,
        'Insufficient data': item.InsufficientDataActions,
        'Last change': item.StateUpdatedTimestamp,
      },
    },
  }),
  parts: [
    ({ item }) => item.MetricName && <MetricChart metric={item} statistic={item.Statistic ?? item.ExtendedStatistic} />,
    ({ item }) => item.Metrics?.length > 0 && <ChartGroup wanted={chartOfMath(item)} />,
  ],
  tabs: { Events: History },
}
