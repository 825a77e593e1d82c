import Button from '@cloudscape-design/components/button'
import FormField from '@cloudscape-design/components/form-field'
import Input from '@cloudscape-design/components/input'
import Textarea from '@cloudscape-design/components/textarea'
import { useState } from 'react'
import { call } from '../aws/client'
import { useAction } from '../components/ActionDialog'
import { Card } from '../components/Card'
import { announce } from '../components/notice'
import { Problem } from '../components/Problem'
import { Time } from '../components/Scalar'
import type { Data } from '../data'
import { indented, plural } from '../format'
import { useTask } from '../hooks'
import type { Resource } from '../kinds/kind'
import { refresh } from '../live'

function Send({ item, scope }: Resource) {
  const [MessageBody, setBody] = useState('')
  const [MessageGroupId, setGroup] = useState('default')
  const fifo = item.FifoQueue === 'true'
  const task = useTask()
  async function send() {
    await call('sqs', 'SendMessage', {
      ...scope,
      MessageBody,
      ...(fifo && { MessageGroupId, MessageDeduplicationId: crypto.randomUUID() }),
    })
    announce('Message sent.')
    refresh()
  }
  return (
    <Card title="Send">
      <FormField label="Message body" stretch>
        <div className="source">
          <Textarea spellcheck={false} value={MessageBody} onChange={({ detail }) => setBody(detail.value)} />
        </div>
      </FormField>
      {fifo && (
        <FormField label="Message group">
          <Input value={MessageGroupId} onChange={({ detail }) => setGroup(detail.value)} />
        </FormField>
      )}
      <div>
        <Button variant="primary" disabled={!MessageBody} loading={task.busy} onClick={() => task.run(send)}>
          Send message
        </Button>
      </div>
      <Problem error={task.error} />
    </Card>
  )
}

function Message({ message, onDelete }: { message: Data; onDelete(): void }) {
  const { MessageId, Body, Attributes, MessageAttributes = {} } = message
  return (
    <li className="stack close">
      <div className="buttons apart">
        <span className="muted">
          <Time at={+Attributes.SentTimestamp} /> · received {plural(+Attributes.ApproximateReceiveCount, 'time')} ·{' '}
          {MessageId}
        </span>
        <Button variant="inline-link" onClick={onDelete}>
          Delete
        </Button>
      </div>
      <pre className="code" tabIndex={0}>
        {indented(Body)}
      </pre>
      {Object.entries<Data>(MessageAttributes).map(([name, value]) => (
        <div key={name} className="text">
          <b>{name}</b> {value.StringValue ?? value.BinaryValue}
        </div>
      ))}
    </li>
  )
}

const peek = {
  MaxNumberOfMessages: 10,
  WaitTimeSeconds: 2,
  VisibilityTimeout: 0,
  MessageSystemAttributeNames: ['All'],
  MessageAttributeNames: ['All'],
}

/** A message of a FIFO queue can be deleted only while it is hidden. */
const fifoHoldSeconds = 30

function Inspect(queue: Resource) {
  const [messages, setMessages] = useState<Data[]>()
  const [dialog, open] = useAction()
  const task = useTask()
  const VisibilityTimeout = queue.item.FifoQueue === 'true' ? fifoHoldSeconds : 0
  const receive = async () =>
    setMessages((await call('sqs', 'ReceiveMessage', { ...queue.scope, ...peek, VisibilityTimeout })).Messages ?? [])
  const remove = ({ MessageId, ReceiptHandle }: Data) =>
    open({
      service: 'sqs',
      on: queue,
      action: { op: 'DeleteMessage', initial: { ReceiptHandle } },
      warning: `This deletes message ${MessageId}.`,
      onDone: () => setMessages(all => all?.filter(message => message.MessageId !== MessageId)),
    })
  const hidden = VisibilityTimeout ? `, hidden for ${VisibilityTimeout} seconds` : ''
  return (
    <Card
      title="Inspect"
      description={`Shows up to 10 messages, which stay queued${hidden}. This counts toward the dead-letter limit.`}
      actions={
        <Button loading={task.busy} onClick={() => task.run(receive)}>
          Receive messages
        </Button>
      }
    >
      <Problem error={task.error} />
      <p role="status" className="muted">
        {messages ? `${plural(messages.length, 'message')} received.` : 'Choose Receive messages to poll the queue.'}
      </p>
      <ul className="entries">
        {messages?.map(message => (
          <Message key={message.ReceiptHandle} message={message} onDelete={() => remove(message)} />
        ))}
      </ul>
      {dialog}
    </Card>
  )
}

export const Messages = (queue: Resource) => (
  <div className="stack">
    <Send {...queue} />
    <Inspect {...queue} />
  </div>
)
