import { call } from '../aws/client'
import { lastPart, shortName } from '../data'
import type { Kind } from './kind'
import { queueMetrics } from './metrics'
import { tagging } from './tagging'

const queues: Kind = {
  key: 'queues',
  title: 'Queues',
  service: 'sqs',
  id: 'QueueName',
  list: {
    op: 'ListQueues',
    input: () => ({ MaxResults: 1000 }),
    namesOnly: true,
    items: page => page.QueueUrls?.map((QueueUrl: string) => ({ QueueName: lastPart(QueueUrl), QueueUrl })),
  },
  async find(QueueName) {
    const { QueueUrl } = await call('sqs', 'GetQueueUrl', { QueueName })
    const { Attributes } = await call('sqs', 'GetQueueAttributes', { QueueUrl, AttributeNames: ['All'] })
    return { QueueName, QueueUrl, ...Attributes }
  },
  columns: ['Messages waiting=ApproximateNumberOfMessages', 'In flight=ApproximateNumberOfMessagesNotVisible'],
  scope: ({ QueueUrl }) => ({ QueueUrl }),
  create: {
    op: 'CreateQueue',
    fields: ['Name=QueueName'],
    finish: values =>
      values.QueueName?.endsWith('.fifo')
        ? { ...values, Attributes: { FifoQueue: 'true', ...values.Attributes } }
        : values,
  },
  actions: [
    {
      op: 'SetQueueAttributes',
      label: 'Edit settings',
      fields: ['Attributes'],
      initial: ({ VisibilityTimeout, MessageRetentionPeriod, DelaySeconds }) => ({
        Attributes: { VisibilityTimeout, MessageRetentionPeriod, DelaySeconds },
      }),
    },
    { op: 'StartMessageMoveTask', label: 'Redrive messages', initial: queue => ({ SourceArn: queue.QueueArn }) },
    { op: 'PurgeQueue', label: 'Delete all messages', warning: () => 'Deleted messages cannot be recovered.' },
  ],
  remove: { op: 'DeleteQueue', warning: () => 'This deletes the queue and its messages.' },
  metrics: queueMetrics,
  tags: tagging({ list: 'ListQueueTags', add: 'TagQueue', remove: 'UntagQueue', added: Tags => ({ Tags }) }),
  terraform: { type: 'aws_sqs_queue', args: 'name=QueueName Attributes.FifoQueue', id: queue => queue.QueueUrl },
}

const subscriptions: Kind = {
  key: 'subscriptions',
  title: 'Subscriptions',
  service: 'sns',
  // Those that await confirmation have no ARN yet.
  id: ({ Protocol, Endpoint }) => `${Protocol}:${Endpoint}`,
  name: ({ Endpoint }) => shortName(Endpoint),
  list: { op: 'ListSubscriptionsByTopic', items: 'Subscriptions' },
  columns: ['Protocol', 'Endpoint'],
  scope: ({ SubscriptionArn }) => ({ SubscriptionArn }),
  create: { op: 'Subscribe', fields: ['Protocol', 'Endpoint'], initial: { Protocol: 'sqs' } },
  remove: { op: 'Unsubscribe' },
}

export const messaging: Kind[] = [
  queues,
  {
    key: 'topics',
    title: 'Topics',
    service: 'sns',
    id: topic => shortName(topic.TopicArn),
    list: { op: 'ListTopics', items: 'Topics' },
    columns: ['ARN=TopicArn'],
    scope: ({ TopicArn }) => ({ TopicArn, ResourceArn: TopicArn }),
    suggest: [/^(TopicArn|AlarmActions)$/, 'TopicArn'],
    create: { op: 'CreateTopic' },
    actions: [{ op: 'Publish', fields: ['Subject', 'Message'] }],
    remove: { op: 'DeleteTopic' },
    children: [subscriptions],
    views: { Attributes: 'GetTopicAttributes' },
    tags: tagging({ list: 'ListTagsForResource' }),
    terraform: { type: 'aws_sns_topic', args: 'Name', id: topic => topic.TopicArn },
  },
  {
    key: 'event-rules',
    title: 'Event rules',
    hint: 'The rules of the default event bus.',
    service: 'events',
    id: 'Name',
    list: { op: 'ListRules', items: 'Rules' },
    columns: ['State', 'Schedule=ScheduleExpression', 'Description'],
    scope: ({ Name }) => ({ Name, Rule: Name }),
    actions: [{ op: 'EnableRule' }, { op: 'DisableRule' }],
    remove: { op: 'DeleteRule' },
    views: { Targets: 'ListTargetsByRule' },
  },
  {
    key: 'schedules',
    title: 'Schedules',
    service: 'scheduler',
    id: 'Arn',
    name: 'Name',
    list: { op: 'ListSchedules', items: 'Schedules' },
    columns: ['State', 'Group=GroupName', 'Target=Target.Arn'],
    scope: ({ Name, GroupName }) => ({ Name, GroupName }),
    remove: { op: 'DeleteSchedule' },
    views: { Schedule: 'GetSchedule' },
  },
]
