import { call } from '../aws/client'
import { optional } from '../aws/several'
import { bytes, type Data } from '../data'
import { mebibytes, span } from '../format'
import { eventSources } from '../kinds/related'
import { refer } from '../links'
import { AuditEvents } from '../panels/AuditEvents'
import { FunctionSource } from '../panels/FunctionSource'
import { FunctionTest } from '../panels/FunctionTest'
import LogTail from '../panels/LogTail'
import type { Design } from './design'

const logGroupOf = (item: Data): string => item.LoggingConfig?.LogGroup ?? `/aws/lambda/${item.FunctionName}`

export const lambdaFunction: Design = {
  async overview({ item, scope }) {
    const [url, sources] = await Promise.all([
      optional(call('lambda', 'GetFunctionUrlConfig', scope)),
      optional(eventSources(scope)),
    ])
    return {
      connect: {
        URL: url?.FunctionUrl,
        Invoke: `aws lambda invoke --function-name ${item.FunctionName} response.json`,
        ARN: item.FunctionArn,
      },
      facts: {
        Code: {
          Runtime: item.Runtime ?? 'Image',
          Handler: item.Handler,
          Size: item.CodeSize ? bytes(item.CodeSize) : undefined,
          // Their values may be secrets.
          Variables: Object.keys(item.Environment?.Variables ?? {}),
          Changed: item.LastModified,
        },
        Execution: {
          Memory: mebibytes(item.MemorySize),
          Timeout: span(item.Timeout),
          Role: item.Role,
          'Reads from': sources?.map(source => source.EventSourceArn),
          'Dead letters': item.DeadLetterConfig?.TargetArn,
          Subnets: item.VpcConfig?.SubnetIds,
          'Log group': refer('log-groups', logGroupOf(item)),
        },
      },
    }
  },
  tabs: {
    Source: FunctionSource,
    Test: FunctionTest,
    Logs: ({ item }) => <LogTail scope={{ logGroupName: logGroupOf(item) }} />,
    Events: AuditEvents,
  },
}
