import FormField from '@cloudscape-design/components/form-field'
import Input from '@cloudscape-design/components/input'
import { useState } from 'react'
import { call } from '../aws/client'
import { Choice } from '../components/Choice'
import { Terminal } from '../components/Terminal'
import type { Data } from '../data'
import type { Resource } from '../kinds/kind'

/** A terminal in a container of a task. */
export default function TaskShell({ item, scope }: Resource) {
  const containers: string[] = item.containers.map((container: Data) => container.name)
  const [container, setContainer] = useState(containers[0])
  const [command, setCommand] = useState('/bin/sh')
  const start = async () =>
    (await call('ecs', 'ExecuteCommand', { ...scope, container, command, interactive: true })).session
  return (
    <Terminal running={item.lastStatus === 'RUNNING'} start={start}>
      <FormField label="Container">
        <Choice values={containers} value={container} onChange={setContainer} />
      </FormField>
      <FormField label="Command">
        <Input value={command} onChange={({ detail }) => setCommand(detail.value)} />
      </FormField>
    </Terminal>
  )
}
