import { useCollection } from '@cloudscape-design/collection-hooks'
import Header from '@cloudscape-design/components/header'
import Pagination from '@cloudscape-design/components/pagination'
import SpaceBetween from '@cloudscape-design/components/space-between'
import Table from '@cloudscape-design/components/table'
import TextFilter from '@cloudscape-design/components/text-filter'
import { type ReactNode, useMemo, useState } from 'react'
import { maxItems } from '../aws/client'
import { type Data, get, isNested } from '../data'
import type { Loaded } from '../hooks'
import { Problem } from './Problem'
import type { Column } from './SmallTable'
import { Value } from './Value'

interface Props {
  title: string
  description?: ReactNode
  loaded: Loaded<Data[]>
  limit?: number
  empty?: string
  id(item: Data): string
  columns: Column[]
  actions?(selected?: Data): ReactNode
  /** Takes the place of actions where rows cannot be selected. */
  buttons?: ReactNode
  /** It is the page's main content. */
  main?: boolean
}

const pageSize = 25
const collator = new Intl.Collator(undefined, { numeric: true })
const textOf = (value: Data): string => (isNested(value) ? Object.values(value).map(textOf).join(' ') : String(value))

/** A table that filters, sorts and pages in the browser. The filter looks for each word in all of an item's values. */
export function DataTable({
  title,
  description,
  loaded: { data, error },
  limit = maxItems,
  empty = 'There are none yet.',
  id,
  columns,
  actions,
  buttons,
  main,
}: Props) {
  const [selectedID, select] = useState<string>()
  const texts = useMemo(() => new Map(data?.map(item => [item, textOf(item).toLowerCase()])), [data])
  const { items, filteredItemsCount, collectionProps, filterProps, paginationProps } = useCollection(data ?? [], {
    filtering: {
      filteringFunction: (item, text) =>
        text
          .toLowerCase()
          .split(' ')
          .every(word => texts.get(item)!.includes(word)),
      empty: error ? '' : empty,
      noMatch: 'Nothing matches.',
    },
    pagination: { pageSize },
    sorting: {},
  })
  const selected = items.filter(item => id(item) === selectedID)
  const cut = data && data.length >= limit
  return (
    <SpaceBetween size="s">
      {error && <Problem error={error} />}
      <Table
        {...collectionProps}
        key="table"
        items={items}
        trackBy={id}
        loading={!data && !error}
        loadingText="Loading"
        selectionType={actions && 'single'}
        selectedItems={selected}
        onSelectionChange={({ detail }) => select(id(detail.selectedItems[0]))}
        ariaLabels={{
          tableLabel: title,
          selectionGroupLabel: 'Selection',
          itemSelectionLabel: (_, item) => `Select ${get(item, columns[0][1])}`,
        }}
        columnDefinitions={columns.map(([header, value, render]) => ({
          id: header,
          header,
          sortingField: header,
          sortingComparator: (a: Data, b: Data) => collator.compare(get(a, value) ?? '', get(b, value) ?? ''),
          cell: item => (
            <div className="cell" data-label={header}>
              <div>{render ? render(item) : <Value name={header} value={get(item, value)} />}</div>
            </div>
          ),
        }))}
        header={
          <Header
            variant={main ? 'h1' : 'h2'}
            counter={data && `(${data.length.toLocaleString()}${cut ? '+' : ''})`}
            description={
              <>
                {description} {cut && 'Only these are loaded; the CLI lists the rest.'}
              </>
            }
            actions={actions?.(selected[0]) ?? buttons}
          >
            {title}
          </Header>
        }
        filter={
          <TextFilter
            {...filterProps}
            filteringPlaceholder="Filter"
            filteringAriaLabel={`Filter ${title}`}
            countText={`${filteredItemsCount} found`}
          />
        }
        pagination={paginationProps.pagesCount > 1 && <Pagination {...paginationProps} />}
      />
    </SpaceBetween>
  )
}
