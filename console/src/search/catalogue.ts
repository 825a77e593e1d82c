// Lists the account's resources for the search, with the user's own permissions.
import { Gaps, mapLimited } from '../aws/several'
import type { Data } from '../data'
import { kinds } from '../kinds/all'
import { idOf, listResources, nameOf, nounOf, type Resource } from '../kinds/kind'
import { listAcross, taggedIdentities, taggedResources } from '../kinds/related'
import { hrefOf } from '../links'
import { daily } from '../navigation'
import { store } from '../store'
import { type Entry, termsIn } from './match'

interface Catalogue {
  /** Entries by the title of their kind. */
  found: Record<string, Entry[]>
  /** Tags by the page of their resource. */
  tags: Map<string | undefined, string[]>
  gaps: string[]
  loading: boolean
}

/** It outlives the dialog, so that the next search has results while the lists load again. */
export const catalogue = store<Catalogue>({ found: {}, tags: new Map(), gaps: [], loading: false })

const update = (change: Partial<Catalogue>) => catalogue.set({ ...catalogue.get(), ...change })

type Source = [title: string, load: () => Promise<Resource[]>]

/** What people look for most comes first. */
const sources: Source[] = [
  ['ECS services', () => listAcross('clusters', 'services')],
  ...kinds
    .filter(kind => !['events', 'quotas'].includes(kind.key))
    .sort((a, b) => +daily.includes(b.key) - +daily.includes(a.key))
    .map((kind): Source => [kind.title, () => listResources(kind)]),
  ['Tasks', () => listAcross('clusters', 'tasks')],
  ['Node groups', () => listAcross('kubernetes', 'node-groups')],
  ['DNS records', () => listAcross('zones', 'records')],
]

const entryOf = ({ kind, item, href }: Resource): Entry => ({
  href,
  name: nameOf(kind, item),
  noun: nounOf(kind),
  terms: [idOf(kind, item), ...termsIn(item, href)],
})

export const entriesIn = ({ found, tags }: Catalogue) =>
  sources
    .flatMap(([title]) => found[title] ?? [])
    .map(entry => ({ ...entry, terms: [...entry.terms, ...(tags.get(entry.href) ?? [])] }))

export async function reloadCatalogue() {
  if (catalogue.get().loading) return
  update({ loading: true })
  const gaps = new Gaps()
  async function loadTags() {
    const tagged = (
      await Promise.all([gaps.load('Tags', taggedResources()), gaps.load('IAM tags', taggedIdentities())])
    ).flat()
    update({
      tags: new Map(
        tagged.map(({ ResourceARN, Tags = [] }) => [
          hrefOf(ResourceARN),
          Tags.map((tag: Data) => `${tag.Key}=${tag.Value}`),
        ]),
      ),
    })
  }
  async function loadKind([title, load]: Source) {
    const entries = await gaps.load(
      title,
      load().then(resources => resources.map(entryOf)),
    )
    update({ found: { ...catalogue.get().found, [title]: entries } })
  }
  await Promise.all([loadTags(), mapLimited(sources, loadKind)])
  update({ loading: false, gaps: gaps.titles() })
}
