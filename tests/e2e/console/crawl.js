// Audits every list, and every tab of one resource of each kind, including the kinds within it.
import { Visitor } from './visitor.js'

/** The page of the first row, if that is below the given page. */
const firstRowBelow = (page, path) =>
  page
    .locator('td .cell[data-label=Name] a')
    .evaluateAll((links, start) => links.map(link => link.hash.slice(2)).find(to => to.startsWith(start)), `${path}/`)

async function auditResource(admin, path) {
  const keys = path.split('/').filter((_, i) => i % 2 === 0)
  const children = []
  await admin.open(path)
  for (const tab of await admin.tabs()) {
    await admin.tab(tab)
    await admin.check(`${keys.join('/')}, ${tab}`)
    children.push(await firstRowBelow(admin.page, path))
  }
  for (const child of children.filter(Boolean)) await auditResource(admin, child)
}

/** Only the lists in mayBeEmpty may have no resource to open. */
export async function crawl(admin, mayBeEmpty) {
  for (const key of await admin.navigation()) {
    await admin.open(key)
    await admin.check(key)
    const path = await firstRowBelow(admin.page, key)
    if (path) await auditResource(admin, path)
    else if (!mayBeEmpty.includes(key) && (await admin.main.getByText('(0)').count()))
      Visitor.errors.push(`${key} is empty`)
  }
}
