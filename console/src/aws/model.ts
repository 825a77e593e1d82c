// AWS's API models, as the gateway serves them. Requests, forms and CLI commands are all made from them.
import { type Data, isEmpty, isNested } from '../data'

export interface Ref {
  shape: string
  location?: 'uri' | 'querystring' | 'header' | 'headers' | 'statusCode'
  locationName?: string
  queryName?: string
  flattened?: boolean
  idempotencyToken?: boolean
  payload?: string
  resultWrapper?: string
  xmlNamespace?: { uri: string }
}

export interface Shape {
  type: string
  members?: Record<string, Ref>
  required?: string[]
  member?: Ref
  value?: Ref
  enum?: string[]
  document?: boolean
  eventstream?: boolean
}

export interface Operation {
  name: string
  http: { method: string; requestUri: string }
  input?: Ref
  output?: Ref
}

export interface Model {
  metadata: {
    protocol: string
    apiVersion: string
    endpointPrefix: string
    signingName?: string
    targetPrefix?: string
    jsonVersion?: string
  }
  operations: Record<string, Operation>
  shapes: Record<string, Shape>
  paginators?: Record<string, { input_token: string[]; output_token: string[] }>
}

export const readTimeoutMs = 30_000

const loaded = new Map<string, Promise<Model>>()

export function loadModel(service: string) {
  if (!loaded.has(service)) {
    const model = fetch(`/console/models/${service}.json`, { signal: AbortSignal.timeout(readTimeoutMs) })
      .then(response => response.json())
      .catch(cause => {
        loaded.delete(service)
        throw new Error('The cloud did not respond. Try again.', { cause })
      })
    loaded.set(service, model)
  }
  return loaded.get(service)!
}

export const membersOf = (model: Model, ref?: Ref) => Object.entries((ref && model.shapes[ref.shape].members) ?? {})

export const isNumber = (shape: Shape) => ['integer', 'long', 'float', 'double'].includes(shape.type)

export function refAt(model: Model, root: Ref, path: string): Ref {
  return path.split('.').reduce((ref, key) => {
    const { member, value, members } = model.shapes[ref.shape]
    const next = member ?? value ?? members?.[key]
    if (!next) throw new Error(`${root.shape} has no member ${path}.`)
    return next
  }, root)
}

/** Copies a value along its shape: members that the shape lacks are dropped, and each scalar goes through convert. */
export function mapScalars(
  model: Model,
  ref: Ref | undefined,
  value: Data,
  convert: (value: Data, shape: Shape) => Data,
): Data {
  if (!ref || value == null) return undefined
  const shape = model.shapes[ref.shape]
  const below = (ref: Ref | undefined, part: Data) => mapScalars(model, ref, part, convert)
  if (shape.member)
    return value.map((part: Data) => below(shape.member, part)).filter((part: Data) => part !== undefined)
  if (shape.document || !(shape.value || shape.type === 'structure')) return convert(value, shape)
  const entries = Object.keys(value).map(key => [key, below(shape.value ?? shape.members?.[key], value[key])])
  return Object.fromEntries(entries.filter(([, part]) => part !== undefined))
}

/** Converts between the members' names and their names in JSON, which differ in services such as API Gateway. */
export function renameMembers(model: Model, ref: Ref | undefined, value: Data, to: 'json' | 'model'): Data {
  if (!ref || !isNested(value) || model.metadata.protocol !== 'rest-json') return value
  const shape = model.shapes[ref.shape]
  const below = (ref: Ref | undefined, part: Data) => renameMembers(model, ref, part, to)
  if (shape.document) return value
  if (shape.member) return value.map((part: Data) => below(shape.member, part))
  if (shape.value) return Object.fromEntries(Object.keys(value).map(key => [key, below(shape.value, value[key])]))
  const entries = membersOf(model, ref).map(([name, member]) => {
    const inJSON = member.locationName ?? name
    return to === 'json' ? [inJSON, below(member, value[name])] : [name, below(member, value[inJSON])]
  })
  return Object.fromEntries(entries)
}

/**
 * Drops the fields that were left blank. Some empty values are meant: a map's entries, which are added and removed
 * explicitly, a list or description that the user has cleared, and empty strings in parts that are unchanged.
 */
function withoutEmpty(model: Model, ref: Ref | undefined, value: Data, initial: Data): Data {
  if (!ref || value == null) return undefined
  const shape = model.shapes[ref.shape]
  if (shape.value && model.shapes[shape.value.shape].type === 'string') return value
  if (value === '' && typeof initial === 'string' && /description/i.test(ref.shape)) return value
  if (ref.shape === 'ParameterValue') return value // without it, a stack would use the parameter's default
  if (shape.document || !isNested(value)) return isEmpty(value) ? undefined : value
  if (shape.member && !isEmpty(initial)) {
    if (isEmpty(value)) return []
    if (initial.includes('')) return value
  }
  if (value === initial && !isEmpty(value)) return value
  const entries = Object.entries(value)
    .map(([key, part]) => [
      key,
      withoutEmpty(model, shape.member ?? shape.value ?? shape.members?.[key], part, initial?.[key]),
    ])
    .filter(([, part]) => part !== undefined)
  if (!entries.length) return undefined
  return shape.member ? entries.map(([, part]) => part) : Object.fromEntries(entries)
}

/** Turns what was typed into a form into an input. */
export function fromForm(model: Model, operation: Operation, values: Data, initial?: Data): Data {
  return (
    mapScalars(model, operation.input, withoutEmpty(model, operation.input, values, initial), (value, shape) =>
      isNumber(shape) ? Number(value) : value,
    ) ?? {}
  )
}
