import Alert from '@cloudscape-design/components/alert'
import Autosuggest from '@cloudscape-design/components/autosuggest'
import Button from '@cloudscape-design/components/button'
import Container from '@cloudscape-design/components/container'
import FormField from '@cloudscape-design/components/form-field'
import Header from '@cloudscape-design/components/header'
import Input from '@cloudscape-design/components/input'
import SpaceBetween from '@cloudscape-design/components/space-between'
import StatusIndicator from '@cloudscape-design/components/status-indicator'
import { useState } from 'react'
import { Choice } from '../components/Choice'
import { Problem } from '../components/Problem'
import { SmallTable } from '../components/SmallTable'
import type { Data } from '../data'
import { useTask } from '../hooks'
import { ask } from '../session'

export interface Trace {
  reaches: boolean
  hops: { at: string; allows: boolean; why: string; answer: boolean }[]
}

interface Props {
  guests: { id: string; name: string; address: string }[]
  trace?: Trace
  onTrace(trace?: Trace): void
}

const verdict = (allows: boolean, text: string) => (
  <StatusIndicator wrapText={false} type={allows ? 'success' : 'error'}>
    {text}
  </StatusIndicator>
)

export function Tracer({ guests, trace, onTrace }: Props) {
  const [from, setFrom] = useState<string>()
  const [to, setTo] = useState('')
  const [protocol, setProtocol] = useState('tcp')
  const [port, setPort] = useState('443')
  const task = useTask()
  const names = new Map(guests.map(({ id, name, address }) => [id, `${name} (${address})`]))
  async function run() {
    onTrace(undefined)
    onTrace(
      await ask('TraceNetwork', {
        resource: `network-interface/${from}`,
        to: to.trim(),
        protocol,
        port: protocol === 'icmp' ? 0 : +port,
      }),
    )
  }
  return (
    <Container header={<Header>Can A reach B?</Header>}>
      <SpaceBetween size="m">
        <div className="controls">
          <FormField label="From">
            <Choice values={[...names.keys()]} describe={id => names.get(id)!} value={from} onChange={setFrom} />
          </FormField>
          <FormField label="To address">
            <Autosuggest
              options={guests.map(({ address, name }) => ({ value: address, description: name }))}
              value={to}
              onChange={({ detail }) => setTo(detail.value)}
            />
          </FormField>
          <FormField label="Protocol">
            <Choice values={['tcp', 'udp', 'icmp']} value={protocol} onChange={setProtocol} />
          </FormField>
          <FormField label="Port">
            <Input
              type="number"
              disabled={protocol === 'icmp'}
              value={port}
              onChange={({ detail }) => setPort(detail.value)}
            />
          </FormField>
          <Button variant="primary" disabled={!from || !to} loading={task.busy} onClick={() => task.run(run)}>
            Trace
          </Button>
        </div>
        {task.error && <Problem error={task.error} />}
        {trace && (
          <div role="status">
            <Alert type={trace.reaches ? 'success' : 'warning'}>
              {trace.reaches
                ? 'The request and its reply are allowed.'
                : `Blocked: ${trace.hops.find(hop => !hop.allows)?.why}`}
            </Alert>
          </div>
        )}
        {trace && (
          <SmallTable
            title="Path"
            items={trace.hops}
            columns={[
              ['Direction', hop => (hop.answer ? 'reply' : 'request')],
              ['Verdict', '', (hop: Data) => verdict(hop.allows, hop.allows ? 'allowed' : 'denied')],
              ['At', 'at'],
              ['Why', 'why'],
            ]}
          />
        )}
      </SpaceBetween>
    </Container>
  )
}
