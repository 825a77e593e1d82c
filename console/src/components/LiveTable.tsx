import type { ComponentProps } from 'react'
import type { Data } from '../data'
import { useLoad } from '../hooks'
import { Card } from './Card'
import { Await } from './Problem'
import { SmallTable } from './SmallTable'

interface Props extends Omit<ComponentProps<typeof SmallTable>, 'items'> {
  load(): Promise<Data[]>
  /** The rows are loaded again when this changes. */
  version?: unknown
  everyMs?: number
}

/** A card with rows that keep themselves up to date. */
export function LiveTable({ load, version, everyMs = 3000, ...table }: Props) {
  return (
    <Card title={table.title}>
      <Await loaded={useLoad(load, [], everyMs, version)}>{items => <SmallTable {...table} items={items} />}</Await>
    </Card>
  )
}
