import Button from '@cloudscape-design/components/button'
import { type Destination, destinationOf, maxFiles, parseEntry, readAccessLog } from '../aws/accessLogs'
import { useAction } from '../components/ActionDialog'
import { Card } from '../components/Card'
import { DataTable } from '../components/DataTable'
import { Await } from '../components/Problem'
import { useLoad } from '../hooks'
import type { Action, Resource } from '../kinds/kind'

const turnOn: Action = {
  op: 'ModifyLoadBalancerAttributes',
  label: 'Turn on access logs',
  fields: ['Bucket name=Attributes.0.Value'],
  initial: { Attributes: [{ Key: 'access_logs.s3.bucket' }, { Key: 'access_logs.s3.enabled', Value: 'true' }] },
}

function Requests({ arn, destination }: { arn: string; destination: Destination }) {
  async function load() {
    const entries = (await readAccessLog(arn, destination)).map(parseEntry)
    return entries.sort((a, b) => Date.parse(b.time!) - Date.parse(a.time!)).map((entry, id) => ({ id, ...entry }))
  }
  return (
    <DataTable
      title="Requests"
      description={`From the newest ${maxFiles} files in s3://${destination.bucket}. Files arrive every minute.`}
      loaded={useLoad(load, [destination], 15_000)}
      id={entry => entry.id}
      columns={[
        ['Time', 'time'],
        ['Request', 'request'],
        ['Code', 'code'],
        ['Took', 'duration'],
        ['Client', 'client'],
        ['Target', 'target'],
      ]}
    />
  )
}

export function AccessLog(balancer: Resource) {
  const [dialog, open] = useAction()
  const loaded = useLoad(async () => (await destinationOf(balancer.item)) ?? null, [], 60_000)
  const button = (
    <Button onClick={() => open({ service: 'elbv2', action: turnOn, on: balancer })}>{turnOn.label}</Button>
  )
  return (
    <>
      <Await loaded={loaded}>
        {destination =>
          destination ? (
            <Requests arn={balancer.item.LoadBalancerArn} destination={destination} />
          ) : (
            <Card title="Requests" actions={button}>
              <p className="muted">Access logs are off. They record each request in a bucket.</p>
            </Card>
          )
        }
      </Await>
      {dialog}
    </>
  )
}
