import { call } from '../aws/client'
import { Terminal } from '../components/Terminal'
import type { Resource } from '../kinds/kind'

export default function InstanceShell({ item }: Resource) {
  async function start() {
    const { StreamUrl, TokenValue } = await call('ssm', 'StartSession', { Target: item.InstanceId })
    return { streamUrl: StreamUrl, tokenValue: TokenValue }
  }
  return <Terminal running={item.State.Name === 'running'} start={start} />
}
