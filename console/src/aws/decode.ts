// Reads answers into the form that the AWS CLI prints.
import { type Data, fromUtf8 } from '../data'
import { ApiError } from '../session'
import { isNumber, mapScalars, membersOf, type Model, type Operation, type Ref, renameMembers } from './model'

const parseXML = (text: string) => new DOMParser().parseFromString(text, 'text/xml').documentElement
const childrenNamed = (parent: Element, name: string) => [...parent.children].filter(child => child.localName === name)

function fromXML(model: Model, ref: Ref, element: Element): Data {
  const shape = model.shapes[ref.shape]
  if (shape.member) return [...element.children].map(child => fromXML(model, shape.member!, child))
  if (shape.value) {
    return Object.fromEntries(
      [...element.children].map(({ children: [key, value] }) => [key.textContent, fromXML(model, shape.value!, value)]),
    )
  }
  if (ref.shape === 'policyDocumentType') return decodeURIComponent(element.textContent)
  if (shape.type === 'boolean') return element.textContent === 'true'
  if (shape.type !== 'structure') return isNumber(shape) ? Number(element.textContent) : element.textContent
  const children = Object.groupBy(element.children, child => child.localName)
  const output: Data = {}
  for (const [name, member] of membersOf(model, ref)) {
    const found = children[member.locationName ?? name]
    if (!found) continue
    output[name] = member.flattened
      ? found.map(child => fromXML(model, model.shapes[member.shape].member!, child))
      : fromXML(model, member, found[0])
  }
  return output
}

function fromBody(model: Model, ref: Ref, text: string): Data {
  const shape = model.shapes[ref.shape]
  if (ref.payload) return { [ref.payload]: fromBody(model, shape.members![ref.payload], text) }
  if (shape.type !== 'structure' || shape.eventstream) return text
  if (model.metadata.protocol.endsWith('json')) {
    return mapScalars(model, ref, renameMembers(model, ref, JSON.parse(text), 'model'), (value, { type }) =>
      type === 'timestamp' && typeof value === 'number' ? new Date(value * 1000).toISOString() : value,
    )
  }
  const root = parseXML(text)
  if (root.localName === 'Error') throw xmlError(root) // S3 can fail after it has sent 200
  return fromXML(model, ref, childrenNamed(root, ref.resultWrapper ?? '')[0] ?? root)
}

export async function decode(model: Model, { output: ref }: Operation, response: Response): Promise<Data> {
  const text = await response.text()
  const output = ref && text ? fromBody(model, ref, text) : {}
  for (const [name, { location, locationName = name }] of membersOf(model, ref)) {
    if (location === 'header' && response.headers.has(locationName)) output[name] = response.headers.get(locationName)
  }
  return output
}

function xmlError(root: Element) {
  const messages = [...root.querySelectorAll('Message')].map(message => message.textContent)
  return new ApiError(root.querySelector('Code')?.textContent ?? root.localName, messages.join(' '))
}

export async function decodeError(response: Response) {
  const text = await response.text()
  if (text.startsWith('<')) return xmlError(parseXML(text))
  const body = text.startsWith('{') ? JSON.parse(text) : {}
  const code = body.__type ?? response.headers.get('X-Amzn-Errortype') ?? String(response.status)
  return new ApiError(code.replace(/.*#|:.*/g, ''), body.message ?? body.Message ?? response.statusText)
}

/** Yields the JSON payloads of an event stream. A frame has two lengths, a checksum, headers, payload and a checksum. */
export async function* decodeEvents(response: Response): AsyncGenerator<Data> {
  const [prelude, checksum] = [12, 4]
  const reader = response.body!.getReader()
  let rest = new Uint8Array()
  for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
    rest = new Uint8Array([...rest, ...chunk.value])
    while (rest.length >= prelude) {
      const view = new DataView(rest.buffer)
      const [length, start] = [view.getUint32(0), prelude + view.getUint32(4)]
      if (rest.length < length) break
      const payload = JSON.parse(fromUtf8(rest.slice(start, length - checksum)))
      if (fromUtf8(rest.slice(prelude, start)).includes(':exception-type')) throw new Error(payload.message)
      yield payload
      rest = rest.slice(length)
    }
  }
}
