import { type Data, isNested } from '../data'
import { hrefOf } from '../links'

export interface Entry {
  href: string
  name: string
  noun: string
  /** What else finds it: IDs, ARNs, addresses, and tags as "key=value". */
  terms: string[]
}

const identifying = /^(arn|.*(address|publicip|dnsname|endpoint|uri|url|cidrblock))$/i
/** Members with the user's settings, which may be secret. */
const confidential = /^(environment|overrides|parameters)$/i

/** The addresses and the ARN in a resource's record. */
export function termsIn(value: Data, href: string, member = ''): string[] {
  if (confidential.test(member)) return []
  if (member === 'Aliases') return value
  if (member === 'ResourceRecords') return value.map((record: Data) => record.Value)
  if (isNested(value)) return Object.entries(value).flatMap(([key, part]) => termsIn(part, href, key))
  return typeof value === 'string' && (identifying.test(member) || (/arn$/i.test(member) && hrefOf(value) === href))
    ? [value]
    : []
}

/** The entries that contain every word, best first, each with the term that explains the match if the name does not. */
export function match(entries: Entry[], query: string) {
  const text = query.trim().toLowerCase()
  const words = text.split(/\s+/)
  const page = hrefOf(query.trim())
  return entries
    .flatMap(entry => {
      const all = [entry.name, entry.noun, ...entry.terms].map(term => term.toLowerCase())
      const [name] = all
      if (entry.href !== page && !words.every(word => all.some(term => term.includes(word)))) return []
      const rank = [
        entry.href === page,
        name === text,
        words.includes(name),
        all.includes(text),
        name.startsWith(words[0]),
        name.includes(words[0]),
        true,
      ].indexOf(true)
      const term = name.includes(words[0]) ? undefined : entry.terms.find(term => term.toLowerCase().includes(words[0]))
      return { entry, rank, term }
    })
    .sort((a, b) => a.rank - b.rank)
}
