import { execFileSync } from 'node:child_process'
import { zipSync } from 'fflate'
import { expect, test } from 'vitest'
import { checksumOf, maxSourceBytes, onlyTextFile, zip } from '../src/zip'

test('Python reads the zip file', () => {
  const read =
    'import io, sys, zipfile as z; sys.stdout.buffer.write(z.ZipFile(io.BytesIO(sys.stdin.buffer.read())).read("a.py"))'
  expect(execFileSync('python3', ['-c', read], { input: zip('a.py', 'größe') }).toString()).toBe('größe')
}, 60_000)

test('the checksum is the CRC-32 of the code', () => expect(checksumOf(zip('a.py', '123456789'))).toBe('cbf43926'))

test('only an archive of one small text file can be edited', () => {
  expect(onlyTextFile(zip('a.py', '\uFEFFgröße'))).toEqual({ name: 'a.py', text: '\uFEFFgröße' })
  expect(onlyTextFile(zip('a.py', 'x'.repeat(maxSourceBytes + 1)))).toBeUndefined()
  expect(onlyTextFile(zipSync({ a: Uint8Array.of(65), b: Uint8Array.of(66) }))).toBeUndefined()
  expect(onlyTextFile(zipSync({ latin1: Uint8Array.of(0xf6) }))).toBeUndefined()
})
