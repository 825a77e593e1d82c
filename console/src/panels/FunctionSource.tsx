import Button from '@cloudscape-design/components/button'
import FormField from '@cloudscape-design/components/form-field'
import Textarea from '@cloudscape-design/components/textarea'
import { useState } from 'react'
import { call } from '../aws/client'
import { readTimeoutMs } from '../aws/model'
import { Card } from '../components/Card'
import { Copy } from '../components/Copy'
import { announce } from '../components/notice'
import { Await, Problem } from '../components/Problem'
import { useLoad, useTask } from '../hooks'
import type { Resource } from '../kinds/kind'
import { maxSourceBytes, onlyTextFile, type SourceFile, zip } from '../zip'

async function loadSource(FunctionName: string): Promise<{ file?: SourceFile; digest: string }> {
  const { Code, Configuration } = await call('lambda', 'GetFunction', { FunctionName })
  const digest = Configuration.CodeSha256
  if (!Code.Location || Configuration.CodeSize > maxSourceBytes) return { digest }
  // Every gateway serves the link, and the page may connect only to its own.
  const { pathname, search } = new URL(Code.Location)
  const response = await fetch(pathname + search, { cache: 'no-store', signal: AbortSignal.timeout(readTimeoutMs) })
  if (!response.ok) throw new Error(await response.text())
  return { file: onlyTextFile(new Uint8Array(await response.arrayBuffer())), digest }
}

function Editor({ FunctionName, file, digest }: { FunctionName: string; file: SourceFile; digest: string }) {
  const [text, setText] = useState(file.text)
  const [saved, setSaved] = useState({ text, digest })
  const task = useTask()
  async function deploy() {
    const { CodeSha256, RevisionId } = await call('lambda', 'GetFunctionConfiguration', { FunctionName })
    if (CodeSha256 !== saved.digest)
      throw new Error('The code has changed since you opened it. Copy your changes, and reload the page.')
    const updated = await call('lambda', 'UpdateFunctionCode', {
      FunctionName,
      RevisionId,
      ZipFile: zip(file.name, text),
    })
    setSaved({ text, digest: updated.CodeSha256 })
    announce('Code deployed.')
  }
  return (
    <>
      <FormField label={file.name} stretch>
        <div className="source">
          <Textarea rows={16} spellcheck={false} value={text} onChange={({ detail }) => setText(detail.value)} />
        </div>
      </FormField>
      <div className="buttons">
        <Button variant="primary" loading={task.busy} onClick={() => task.run(deploy)}>
          Deploy
        </Button>
        {text !== saved.text && (
          <span className="muted">Deploy before you leave this tab, or your changes are lost.</span>
        )}
      </div>
      <Problem error={task.error} />
    </>
  )
}

export function FunctionSource({ item: { FunctionName, PackageType } }: Resource) {
  const from = PackageType === 'Image' ? '--image-uri URI' : '--zip-file fileb://function.zip'
  return (
    <Card title="Source">
      <Await loaded={useLoad(() => loadSource(FunctionName), [], 0)}>
        {({ file, digest }) =>
          file ? (
            <Editor FunctionName={FunctionName} file={file} digest={digest} />
          ) : (
            <>
              <p>The console edits only functions that are one small text file. To update this function, run:</p>
              <Copy
                label="the command"
                text={`aws lambda update-function-code --function-name ${FunctionName} ${from}`}
              />
            </>
          )
        }
      </Await>
    </Card>
  )
}
