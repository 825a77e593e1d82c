import { gzipSync } from 'node:zlib'
import { expect, test, vi } from 'vitest'
import { parseEntry, readAccessLog } from '../src/aws/accessLogs'
import { list, send } from '../src/aws/client'

vi.mock('../src/aws/client')
vi.mock('../src/session', () => ({ serverNow: () => Date.parse('2026-03-01T00:00:30Z') }))

test("after midnight, the log is the end of yesterday's last file", async () => {
  const start = 'lb/AWSLogs/1/elasticloadbalancing/r/2026/02/28/1_elasticloadbalancing_r_app.web.ab'
  const lines = Array.from({ length: 50_000 }, (_, i) => `line ${i}`)
  vi.mocked(list).mockImplementation(async (...[, , , { Prefix }]) =>
    Prefix === start ? [{ Key: 'old' }, { Key: 'new' }] : [],
  )
  vi.mocked(send).mockResolvedValue(new Response(gzipSync(`${lines.join('\n')}\n`)))
  const arn = 'arn:aws:elasticloadbalancing:r:1:loadbalancer/app/web/ab'
  expect(await readAccessLog(arn, { bucket: 'logs', prefix: 'lb' })).toEqual(lines.slice(-2000))
  expect(send).toHaveBeenCalledExactlyOnceWith(
    's3',
    'GetObject',
    { Bucket: 'logs', Key: 'new' },
    expect.any(AbortSignal),
  )
})

test('a request that reached no target has no duration', () => {
  const line =
    'http 2026-02-28T10:00:00.1Z app/web/ab 10.0.0.9:4000 - -1 -1 -1 503 - 34 366 "GET http://web:80/ HTTP/1.1" "curl"'
  expect(parseEntry(line)).toMatchObject({ code: '503', duration: undefined, request: 'GET http://web:80/ HTTP/1.1' })
})
