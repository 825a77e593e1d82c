import { utf8 } from '../data'

export function crc32(data: Uint8Array) {
  let crc = ~0
  for (const byte of data) {
    crc ^= byte
    for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (crc & 1 ? 0xedb88320 : 0)
  }
  return ~crc >>> 0
}

const u16 = (...numbers: number[]) => numbers.flatMap(n => [n & 0xff, (n >>> 8) & 0xff])
const u32 = (...numbers: number[]) => numbers.flatMap(n => u16(n, n >>> 16))

/** A zip archive of one uncompressed file that everybody may read. */
export function zip(fileName: string, text: string) {
  const [name, data] = [utf8(fileName), utf8(text)]
  const [version, madeOnUnix, firstDayOf1980, mode] = [20, 0x0314, 0x21, 0o100644]
  const header = [
    ...u16(version, 0, 0, 0, firstDayOf1980),
    ...u32(crc32(data), data.length, data.length),
    ...u16(name.length, 0),
  ]
  const file = [...u32(0x04034b50), ...header, ...name, ...data]
  const directory = [...u32(0x02014b50), ...u16(madeOnUnix), ...header, ...u16(0, 0, 0), ...u32(mode << 16, 0), ...name]
  const end = [...u32(0x06054b50), ...u16(0, 0, 1, 1), ...u32(directory.length, file.length), ...u16(0)]
  return new Uint8Array([...file, ...directory, ...end])
}
