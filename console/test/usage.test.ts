import { expect, test } from 'vitest'
import { levels, type Point, rates } from '../src/usage'

const points = (text: string) => text.split(' ').map(point => point.split(':').map(Number) as Point)

test('a rate needs a second, and begins anew after a restart', () => {
  expect(rates(points('0:10 0.5:11 2:14 4:1 6:7'), 1)).toEqual(points('2:2 6:3'))
})

test('a longer span evens out a total that moves in steps', () => {
  expect(rates(points('0:0 3:0 6:12 9:12 12:24'), 6)).toEqual(points('3:0 6:2 9:2 12:2'))
})

test('a machine that was not measured leaves no point', () => {
  const machine = { name: 'a', limit: { milli_cpu: 1, memory: 1 } }
  const used = { at: '1970-01-01T00:00:05Z', cpu: 0, memory: 7 }
  expect(levels([machine, { ...machine, used }], reading => reading.used!.memory)).toEqual([[5, 7]])
})
