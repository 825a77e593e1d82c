import Button from '@cloudscape-design/components/button'
import Icon from '@cloudscape-design/components/icon'
import { type KeyboardEvent, useEffect, useMemo, useRef, useState } from 'react'
import { Incomplete } from '../components/Health'
import { plural } from '../format'
import { jobs } from '../jobs/all'
import { kinds } from '../kinds/all'
import { labelOf } from '../kinds/kind'
import { pageOf } from '../links'
import { pageTitles } from '../navigation'
import { catalogue, entriesIn, reloadCatalogue } from './catalogue'
import { type Entry, match } from './match'
import './search.css'

const maxResults = 50

/** A list is also found by the name of its AWS service, and by its Create button. */
function termsOfPage(key: string): string[] {
  const kind = kinds.find(kind => kind.key === key)
  return kind ? [kind.service, ...(kind.create ? [labelOf(kind.create)] : [])] : []
}

const places: Entry[] = [
  ...jobs.map(job => ({ name: job.title, noun: 'Form', href: pageOf('new', job.key), terms: [] })),
  ...[...pageTitles].map(([key, name]) => ({ name, noun: 'Page', href: pageOf(key), terms: termsOfPage(key) })),
]

/** Whether a key opens the search. Fields and terminals keep their own keys. */
export function isSearchKey({ key, ctrlKey, metaKey, target }: globalThis.KeyboardEvent) {
  const within = (selector: string) => target instanceof Element && target.closest(selector) !== null
  if (within('.xterm, [role=dialog]')) return false
  return ctrlKey || metaKey ? key === 'k' : key === '/' && !within('input, textarea')
}

export function Search({ onClose }: { onClose(): void }) {
  const dialog = useRef<HTMLDialogElement>(null)
  const [query, setQuery] = useState('')
  // By page and not by position, because results keep arriving.
  const [chosen, choose] = useState<string>()
  const known = catalogue.use()
  const entries = useMemo(() => [...entriesIn(known), ...places], [known])
  const results = useMemo(() => match(query.trim() ? entries : places, query), [entries, query])
  const shown = results.slice(0, maxResults)
  const active = Math.max(
    0,
    shown.findIndex(({ entry }) => entry.href === chosen),
  )
  useEffect(() => {
    dialog.current!.showModal()
    reloadCatalogue()
  }, [])
  useEffect(() => {
    document.getElementById(`result-${active}`)?.scrollIntoView({ block: 'nearest' })
  }, [active, query])
  const close = () => dialog.current!.close()
  function open({ href }: Entry) {
    close()
    location.hash = href
  }
  function type(text: string) {
    setQuery(text)
    choose(undefined)
  }
  function onKeyDown(event: KeyboardEvent) {
    const step = { ArrowDown: 1, ArrowUp: -1, Enter: 0 }[event.key]
    if (step === undefined || !shown.length || event.nativeEvent.isComposing) return
    event.preventDefault()
    if (step) choose(shown.at((active + step) % shown.length)!.entry.href)
    else open(shown[active].entry)
  }
  return (
    <dialog
      ref={dialog}
      className="search"
      aria-label="Search"
      onClose={onClose}
      onClick={event => event.target === dialog.current && close()}
    >
      <div className="query">
        <Icon name="search" />
        <input
          role="combobox"
          aria-label="Search"
          aria-controls="results"
          aria-expanded={shown.length > 0}
          aria-activedescendant={shown.length ? `result-${active}` : undefined}
          placeholder="Name, ID, ARN, address or tag"
          autoComplete="off"
          spellCheck={false}
          value={query}
          onChange={event => type(event.target.value)}
          onKeyDown={onKeyDown}
        />
        <Button variant="icon" iconName="close" ariaLabel="Close" onClick={close} />
      </div>
      <ul id="results" role="listbox" aria-label="Results" hidden={!shown.length}>
        {shown.map(({ entry, term }, i) => (
          <li
            key={entry.href}
            id={`result-${i}`}
            role="option"
            aria-selected={i === active}
            onClick={() => open(entry)}
          >
            <div className="text">
              <b>{entry.name}</b>
              {term && <small>{term}</small>}
            </div>
            <span className="muted">{entry.noun}</span>
          </li>
        ))}
      </ul>
      <div className="outcome muted" role="status">
        {plural(results.length, 'result')}
        {known.loading && ' so far'}
        {results.length > maxResults && `; the first ${maxResults} are shown`}.
        <Incomplete gaps={known.gaps} />
      </div>
    </dialog>
  )
}
