import Alert from '@cloudscape-design/components/alert'
import Box from '@cloudscape-design/components/box'
import Button from '@cloudscape-design/components/button'
import Container from '@cloudscape-design/components/container'
import FormField from '@cloudscape-design/components/form-field'
import Input from '@cloudscape-design/components/input'
import SpaceBetween from '@cloudscape-design/components/space-between'
import Textarea from '@cloudscape-design/components/textarea'
import { useEffect, useRef, useState } from 'react'
import { send } from '../aws/client'
import { decodeEvents } from '../aws/decode'
import { Problem } from '../components/Problem'
import { useTask } from '../hooks'
import type { Resource } from '../kinds/kind'

const message = (role: string, text: string) => ({ role, content: [{ text }] })

export default function Playground({ item }: Resource) {
  const [history, setHistory] = useState<ReturnType<typeof message>[]>([])
  const [prompt, setPrompt] = useState('')
  const [system, setSystem] = useState('')
  const [usage, setUsage] = useState('')
  const stop = useRef<AbortController>(null)
  const task = useTask()
  useEffect(() => () => stop.current?.abort(), [])

  async function converse() {
    const messages = [...history, message('user', prompt)]
    const input = { modelId: item.modelId, messages, system: system ? [{ text: system }] : undefined }
    const { signal } = (stop.current = new AbortController())
    let answer = ''
    try {
      for await (const event of decodeEvents(await send('bedrock-runtime', 'ConverseStream', input, signal))) {
        if (event.usage)
          setUsage(
            `${event.usage.inputTokens} tokens in, ${event.usage.outputTokens} out, ${event.metrics.latencyMs} ms`,
          )
        if (!event.delta?.text) continue
        if (!answer) setPrompt('') // until here, a failure leaves it to be sent again
        answer += event.delta.text
        setHistory([...messages, message('assistant', answer)])
      }
    } catch (error) {
      if (!signal.aborted) throw error
    }
  }

  if (!item.outputModalities?.includes('TEXT')) return <Alert>This model does not generate text.</Alert>
  return (
    <Container footer={usage}>
      <SpaceBetween size="m">
        <FormField label="System prompt" stretch>
          <Input value={system} onChange={({ detail }) => setSystem(detail.value)} />
        </FormField>
        <div role="log">
          <SpaceBetween size="s">
            {history.map(({ role, content }, i) => (
              <div key={i} className="nested text">
                <Box variant="awsui-key-label">{role === 'user' ? 'You' : item.modelId}</Box>
                {content[0].text}
              </div>
            ))}
          </SpaceBetween>
        </div>
        {task.error && <Problem error={task.error} />}
        <FormField label="Message" stretch>
          <Textarea value={prompt} onChange={({ detail }) => setPrompt(detail.value)} />
        </FormField>
        <SpaceBetween direction="horizontal" size="xs">
          <Button variant="primary" disabled={!prompt.trim()} loading={task.busy} onClick={() => task.run(converse)}>
            Send
          </Button>
          <Button onClick={() => (task.busy ? stop.current?.abort() : setHistory([]))}>
            {task.busy ? 'Stop' : 'Clear'}
          </Button>
        </SpaceBetween>
      </SpaceBetween>
    </Container>
  )
}
