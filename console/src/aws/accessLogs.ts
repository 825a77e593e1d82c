// Reads a load balancer's access log from its bucket.
import type { Data } from '../data'
import { serverNow } from '../session'
import { list, send } from './client'
import { readTimeoutMs } from './model'

const dayMs = 86_400_000
export const maxFiles = 10
const maxLines = 2000

export interface Destination {
  bucket: string
  prefix: string
}

/** Returns undefined if the access log is off. */
export async function destinationOf(balancer: Data): Promise<Destination | undefined> {
  const attributes = await list('elbv2', 'DescribeLoadBalancerAttributes', 'Attributes', balancer)
  const value = (name: string): string => attributes.find(({ Key }) => Key === `access_logs.s3.${name}`)?.Value ?? ''
  return value('enabled') === 'true' ? { bucket: value('bucket'), prefix: value('prefix') } : undefined
}

/** The start of the keys of one day's files. The time follows it, so the keys sort by time. */
function keyPrefix(arn: string, prefix: string, time: number) {
  const [, , service, region, account, resource] = arn.split(':')
  const day = new Date(time).toISOString().slice(0, 10).replaceAll('-', '/')
  const file = [account, service, region, resource.split('/').slice(1).join('.')].join('_')
  return [prefix, 'AWSLogs', account, service, region, day, file].filter(Boolean).join('/')
}

/** A busy load balancer's file is large, so this keeps only its end in memory. */
async function lastLines(Bucket: string, Key: string) {
  const { body } = await send('s3', 'GetObject', { Bucket, Key }, AbortSignal.timeout(readTimeoutMs))
  const reader = body!.pipeThrough(new DecompressionStream('gzip')).pipeThrough(new TextDecoderStream()).getReader()
  let lines = ['']
  for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
    const unfinished = lines.pop()
    lines = lines.concat((unfinished + chunk.value).split('\n')).slice(-maxLines - 1)
  }
  return lines.filter(Boolean)
}

/** The last lines of yesterday's and today's newest files. */
export async function readAccessLog(arn: string, { bucket, prefix }: Destination): Promise<string[]> {
  const filesOf = (time: number) =>
    list('s3', 'ListObjectsV2', 'Contents', { Bucket: bucket, Prefix: keyPrefix(arn, prefix, time) })
  const files = await filesOf(serverNow())
  if (files.length < maxFiles) files.unshift(...(await filesOf(serverNow() - dayMs)))
  const lines: string[] = []
  for (const { Key } of files.slice(-maxFiles).reverse()) {
    if (lines.length >= maxLines) break
    lines.unshift(...(await lastLines(bucket, Key)))
  }
  return lines.slice(-maxLines)
}

/** Names the main fields of an entry. Network load balancers write entries of type "tls", with another layout. */
export function parseEntry(line: string): Record<string, string | undefined> {
  const fields = Array.from(line.matchAll(/"((?:\\.|[^"\\])*)"|\S+/g), match => match[1] ?? match[0])
  if (fields[0] === 'tls') return { time: fields[2].replace(/Z?$/, 'Z'), client: fields[5], request: fields[15] }
  const duration = +fields[6] >= 0 ? `${Math.round(+fields[6] * 1000)} ms` : undefined
  return { time: fields[1], client: fields[3], target: fields[4], duration, code: fields[8], request: fields[12] }
}
