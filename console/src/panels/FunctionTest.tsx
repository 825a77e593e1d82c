import Button from '@cloudscape-design/components/button'
import FormField from '@cloudscape-design/components/form-field'
import Textarea from '@cloudscape-design/components/textarea'
import { useState } from 'react'
import { call } from '../aws/client'
import { Card } from '../components/Card'
import { Status } from '../components/Health'
import { Problem } from '../components/Problem'
import { Code } from '../components/Value'
import { type Data, fromBase64, fromUtf8 } from '../data'
import { indented, withLineBreaks } from '../format'
import { health } from '../health/health'
import { useTask } from '../hooks'
import type { Resource } from '../kinds/kind'

export function FunctionTest({ scope }: Resource) {
  const [Payload, setPayload] = useState('{}')
  const [result, setResult] = useState<Data>()
  const task = useTask()
  async function invoke() {
    setResult(undefined)
    setResult(await call('lambda', 'Invoke', { ...scope, Payload, LogType: 'Tail' }))
  }
  return (
    <div className="stack">
      <Card
        title="Test"
        description="This runs the function, with its side effects. A runtime's first use on a node can take minutes."
      >
        <FormField label="Event" constraintText="JSON" stretch>
          <div className="source">
            <Textarea rows={5} spellcheck={false} value={Payload} onChange={({ detail }) => setPayload(detail.value)} />
          </div>
        </FormField>
        <div className="buttons">
          <Button variant="primary" loading={task.busy} onClick={() => task.run(invoke)}>
            Invoke
          </Button>
          <span role="status">
            {result && (
              <Status
                health={
                  result.FunctionError
                    ? health('error', 'The function failed')
                    : health('success', 'The function succeeded')
                }
              />
            )}
          </span>
        </div>
        <Problem error={task.error} />
      </Card>
      {result && (
        <div className="cards">
          <Card title="Response">
            <Code text={indented(result.Payload ?? '')} />
          </Card>
          <Card title="Log tail">
            <Code text={withLineBreaks(fromUtf8(fromBase64(result.LogResult ?? '')))} />
          </Card>
        </div>
      )}
    </div>
  )
}
