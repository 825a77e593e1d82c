import { optional } from '../aws/several'
import { bytes } from '../data'
import { plural, span } from '../format'
import { eventSources, redriveOf } from '../kinds/related'
import { refer } from '../links'
import { AuditEvents } from '../panels/AuditEvents'
import { Messages } from '../panels/Messages'
import type { Design } from './design'

export const queue: Design = {
  async overview({ item }) {
    const consumers = await optional(eventSources({ EventSourceArn: item.QueueArn }))
    const { deadLetterTargetArn, maxReceiveCount } = redriveOf(item)
    return {
      connect: { URL: item.QueueUrl, ARN: item.QueueArn },
      facts: {
        Messages: {
          Waiting: item.ApproximateNumberOfMessages,
          'In flight': item.ApproximateNumberOfMessagesNotVisible,
          Delayed: item.ApproximateNumberOfMessagesDelayed,
          'Read by': consumers?.map(consumer => consumer.FunctionArn),
          'Dead letters': deadLetterTargetArn && [
            deadLetterTargetArn,
            `after ${plural(Number(maxReceiveCount), 'attempt')}`,
          ],
        },
        Settings: {
          Type: item.FifoQueue === 'true' ? 'FIFO' : 'Standard',
          'Visibility timeout': span(+item.VisibilityTimeout),
          Retention: span(+item.MessageRetentionPeriod),
          Delay: span(+item.DelaySeconds),
          'Maximum message size': bytes(+item.MaximumMessageSize),
          'Encryption key': refer('kms-keys', item.KmsMasterKeyId),
        },
      },
    }
  },
  tabs: { Messages, Events: AuditEvents },
}
