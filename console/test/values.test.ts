import { expect, test } from 'vitest'
import { databaseAccess, listenerAddress } from '../src/code/connect'
import { ago, indented, inUnit, span } from '../src/format'
import { destinations } from '../src/kinds/balancers'
import { hrefInStack, hrefOf, pageOf } from '../src/links'
import { type Session, session } from '../src/session'

session.set({ account: '123456789012', region: 'us-east-1' } as Session)

const arn = (service: string, resource: string) => `arn:aws:${service}:us-east-1:123456789012:${resource}`

test.each([
  ['sg-0123abcd', ['security-groups', 'sg-0123abcd']],
  [arn('ec2', 'instance/i-0123abcd'), ['instances', 'i-0123abcd']],
  [arn('ecs', 'service/shop/web'), ['clusters', 'shop', 'services', 'web']],
  [arn('iam', 'role/path/app'), ['roles', 'app']],
  [arn('lambda', 'function:f:live'), ['functions', 'f']],
  [arn('logs', 'log-group:/ecs/web:*'), ['log-groups', '/ecs/web']],
  [arn('secretsmanager', 'secret:db-AbCdEf:password::'), ['secrets', arn('secretsmanager', 'secret:db-AbCdEf')]],
  ['https://cloud.test/123456789012/jobs.fifo', ['queues', 'jobs.fifo']],
])('%s has a page', (text, path) => expect(hrefOf(text)).toBe(pageOf(...path)))

test.each([
  'javascript:alert(1)',
  'arn:',
  'arn:aws:s3:::b/*',
  'constructor-0123abcd',
  arn('iam', 'role/*'),
  'arn:aws:sqs:us-east-1:999999999999:jobs',
  'arn:aws:sqs:eu-west-1:123456789012:jobs',
  'https://cloud.test/999999999999/jobs',
])('%s has no page', text => expect(hrefOf(text)).toBeUndefined())

test('a stack and a tag lead to the same page', () => {
  expect(hrefInStack({ ResourceType: 'AWS::RDS::DBInstance', PhysicalResourceId: 'shop' })).toBe(
    hrefOf(arn('rds', 'db:shop')),
  )
})

test('values have units', () => {
  expect([0, 60, 90, 345_600].map(span)).toEqual(['0 seconds', '1 minute', '90 seconds', '4 days'])
  expect([inUnit(2048, 'Bytes/Second'), inUnit(5, 'Percent')]).toEqual(['2 KiB/s', '5%'])
  expect(ago('1970-01-01T00:00:00Z', 7_300_000)).toBe('2 hours ago')
})

test('indenting changes no number', () =>
  expect(indented('{"id":12345678901234567891}')).toContain('12345678901234567891'))

test('a redirect says where to', () => {
  expect(destinations([{ RedirectConfig: { Protocol: 'HTTPS', Port: '443' } }])).toEqual([
    'https://#{host}:443/#{path}',
  ])
})

test("a connection string has the endpoint's port", () => {
  const database = { Engine: 'mariadb', MasterUsername: 'app', DBName: 'shop', DbInstancePort: 0 }
  expect(databaseAccess(database)).toEqual({})
  expect(databaseAccess({ ...database, Endpoint: { Address: 'db', Port: 3307 } })['Connection string']).toBe(
    'mysql://app@db:3307/shop',
  )
})

test("an address follows a rule's host and path", () => {
  const conditions = [
    { Field: 'host-header', HostHeaderConfig: { Values: ['shop.test'] } },
    { Field: 'path-pattern', Values: ['/api/*'] },
  ]
  expect(listenerAddress('lb', { Protocol: 'HTTPS', Port: 443 }, conditions)[1]).toBe('https://shop.test/api/')
  expect(listenerAddress('lb', { Protocol: 'HTTP', Port: 8080 })[1]).toBe('http://lb:8080/')
})
