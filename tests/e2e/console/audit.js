// Checks that every page must pass. Each returns a list of faults.
import axe from 'axe-core'

export async function axeFaults(page) {
  if (!(await page.evaluate(() => 'axe' in window))) await page.evaluate(axe.source)
  return page.evaluate(async () => {
    const check = async () => (await window.axe.run({ preload: false, resultTypes: ['violations'] })).violations
    // The page is live, and axe misjudges an element that goes away while it runs. A real fault is found again.
    const violations = (await check()).length ? await check() : []
    return violations.map(({ id, nodes: [node] }) => `${id}: ${node.html.slice(0, 200)} ${node.failureSummary}`)
  })
}

/** Finds a page that is wider than the screen, and texts that a box cuts off without a way to scroll to the rest. */
export const layoutFaults = page =>
  page.evaluate(() => {
    const faults = document.documentElement.scrollWidth > innerWidth ? ['the page is too wide'] : []
    for (const element of document.querySelectorAll('#page *, dialog *, [role=dialog] *, nav *')) {
      const cut = element.clientWidth > 1 && element.scrollWidth > element.clientWidth + 1
      if (!cut || !element.innerText?.trim() || element.closest('.xterm, [aria-hidden=true]')) continue
      if (/hidden|clip/.test(getComputedStyle(element).overflowX))
        faults.push(`cut off: ${element.innerText.slice(0, 80)}`)
    }
    return faults
  })

const maxStops = 300

/** Presses Tab from the top of the page's content to its end, and finds the controls that never had the focus. */
export async function keyboardFaults(page) {
  // Dialogs and terminals keep the focus, as they should.
  if (!(await page.locator('#page').count()) || (await page.locator('dialog, [role=dialog] form, .xterm').count()))
    return []
  const missed = await page.evaluateHandle(() => {
    const content = document.getElementById('page')
    // The arrow keys move between tabs, radio buttons and segments.
    const byArrows = '[role=tab][aria-selected=false], [type=radio], [aria-pressed=false]'
    const controls = [...content.querySelectorAll('a, button, input, textarea, [role=button]')]
    const all = new Set(
      controls.filter(control => !control.matches(byArrows) && !control.closest('[aria-hidden=true]')),
    )
    content.addEventListener('focusin', event => all.delete(event.target))
    content.focus()
    return all
  })
  for (let stop = 0; stop < maxStops && (await page.evaluate(() => !!document.activeElement.closest('#page'))); stop++)
    await page.keyboard.press('Tab')
  return missed.evaluate(all =>
    [...all]
      .filter(
        control =>
          control.checkVisibility({ visibilityProperty: true }) && !control.matches(':disabled, [aria-disabled=true]'),
      )
      .map(control => `Tab does not reach ${control.outerHTML.slice(0, 200)}`),
  )
}
