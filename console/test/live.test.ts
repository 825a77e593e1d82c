import { expect, onTestFinished, test, vi } from 'vitest'
import { utf8 } from '../src/data'
import { readUntilSilent } from '../src/live'
import { post } from '../src/session'

vi.mock('../src/session')

test('a stream fails 15 seconds after its last event', async () => {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  vi.mocked(post).mockImplementation(async (...[, , options]) => {
    function start(stream: ReadableStreamDefaultController) {
      setTimeout(() => stream.enqueue(utf8('{}\n')), 10_000)
      options!.signal!.onabort = () => stream.error(new Error('aborted'))
    }
    return new Response(new ReadableStream({ start }))
  })
  const onFailure = vi.fn()
  readUntilSilent(() => {}).catch(onFailure)
  await vi.advanceTimersByTimeAsync(24_000)
  expect(onFailure).not.toHaveBeenCalled()
  await vi.advanceTimersByTimeAsync(2000)
  expect(onFailure).toHaveBeenCalled()
})
