import type { Action, Kind } from './kind'
import { tagging } from './tagging'

const condition = ['Comparison=ComparisonOperator', 'Threshold', 'EvaluationPeriods']

const period = 'Period in seconds=Period'
const statisticMember = (statistic: string) => (/^p\d/.test(statistic) ? 'ExtendedStatistic' : 'Statistic')

/** The form for a new alarm, on a given metric or on one that the user names. */
export const createAlarm = (metric?: object, statistic = 'Average'): Action => ({
  op: 'PutMetricAlarm',
  label: 'Create alarm',
  fields: [
    'Name=AlarmName',
    ...(metric ? [] : ['Namespace', 'MetricName', 'Dimensions']),
    statisticMember(statistic),
    period,
    ...condition,
    'Notify=AlarmActions',
  ],
  initial: {
    [statisticMember(statistic)]: statistic,
    ComparisonOperator: 'GreaterThanThreshold',
    Period: 60,
    EvaluationPeriods: 3,
    ...metric,
  },
})

export const alarms: Kind = {
  key: 'alarms',
  title: 'Alarms',
  service: 'cloudwatch',
  id: 'AlarmName',
  list: {
    op: 'DescribeAlarms',
    input: () => ({ AlarmTypes: ['MetricAlarm', 'CompositeAlarm'], MaxRecords: 100 }),
    items: page => [...(page.MetricAlarms ?? []), ...(page.CompositeAlarms ?? [])],
  },
  columns: ['State=StateValue', 'Metric=MetricName', 'Since=StateUpdatedTimestamp'],
  scope: ({ AlarmName, AlarmArn }) => ({ AlarmName, AlarmNames: [AlarmName], ResourceARN: AlarmArn }),
  create: createAlarm(),
  actions: [
    {
      op: 'PutMetricAlarm',
      label: 'Edit condition',
      fields: condition,
      initial: alarm => alarm,
      when: alarm => !alarm.AlarmRule,
    },
    { op: 'SetAlarmState', label: 'Set state' },
    { op: 'DisableAlarmActions', label: 'Disable actions' },
    { op: 'EnableAlarmActions', label: 'Enable actions' },
  ],
  remove: { op: 'DeleteAlarms', label: 'Delete alarm' },
  tags: tagging({ list: 'ListTagsForResource' }),
  terraform: {
    type: 'aws_cloudwatch_metric_alarm',
    args: `AlarmName Namespace MetricName Statistic ExtendedStatistic ComparisonOperator Threshold Period
      EvaluationPeriods AlarmActions`,
  },
}
