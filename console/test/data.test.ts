import { expect, test } from 'vitest'
import { label, shortName } from '../src/data'

test.each([
  ['i-0123', 'i-0123'],
  ['arn:aws:elasticloadbalancing:r:1:loadbalancer/app/shop/0123', 'shop'],
  ['arn:aws:elasticloadbalancing:r:1:targetgroup/web/0123', 'web'],
  ['arn:aws:secretsmanager:r:1:secret:token-AbC123', 'token-AbC123'],
  ['arn:aws:ecs:r:1:task-definition/app:1', 'app:1'],
])('%s is called %s', (id, name) => expect(shortName(id)).toBe(name))

test('labels spell acronyms', () => {
  expect(['PublicIpv4Pool', 'SubnetIds', 'Identity'].map(label)).toEqual(['Public IPv4 pool', 'Subnet IDs', 'Identity'])
})
