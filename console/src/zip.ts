// Packs and unpacks the code of functions that consist of one file.
import { unzipSync, zipSync } from 'fflate'
import { utf8 } from './data'

export interface SourceFile {
  name: string
  text: string
}

export const maxSourceBytes = 256 << 10
const unix = 3
/** Executable, because a custom runtime runs its file directly. */
const mode = 0o100755

export const zip = (name: string, text: string): Uint8Array =>
  zipSync({ [name]: utf8(text) }, { os: unix, attrs: mode << 16 })

const checksumOffset = 14

/** The CRC-32 of an archive's first file. */
export const checksumOf = (archive: Uint8Array): string =>
  new DataView(archive.buffer, archive.byteOffset).getUint32(checksumOffset, true).toString(16)

/** Returns undefined unless the archive is one small text file, because saving any other would lose something. */
export function onlyTextFile(archive: Uint8Array): SourceFile | undefined {
  let count = 0
  const [entry] = Object.entries(
    unzipSync(archive, { filter: file => ++count === 1 && file.originalSize <= maxSourceBytes }),
  )
  if (count !== 1 || !entry) return undefined
  const text = new TextDecoder('utf-8', { ignoreBOM: true }).decode(entry[1])
  return text.includes('\uFFFD') || text.includes('\0') ? undefined : { name: entry[0], text }
}
