import Table from '@cloudscape-design/components/table'
import { type Data, get } from '../data'
import type { Column } from './DataTable'
import { Value } from './Value'

interface Props {
  title: string
  items: Data[]
  columns: Column[]
  /** Its cells have sentences, which a phone would cut off. */
  prose?: boolean
}

/** A few rows within a container. */
export function SmallTable({ title, items, columns, prose }: Props) {
  return (
    <Table
      variant="embedded"
      ariaLabels={{ tableLabel: title }}
      items={items}
      wrapLines={prose}
      empty="There are none yet."
      columnDefinitions={columns.map(([header, value, render]) => ({
        header,
        cell: render ?? (item => <Value name={header} value={get(item, value)} />),
      }))}
    />
  )
}
