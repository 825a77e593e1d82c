import assert from 'node:assert/strict'
import { axeFaults, keyboardFaults, layoutFaults } from './audit.js'

export const base = process.env.LINK.split('#')[0]
export const full = process.env.FULL === 'true'
export const patience = 120_000
/** As markup it would show no text. */
export const html = '<img src=x onerror=alert(1)>'

const exact = { exact: true }
const wide = { width: 1440, height: 900 }
const narrow = { width: 390, height: 844 }

/** Below /console/ only api/ takes calls. The rest are the page's own files, none of which may be missing. */
const isRefusedCall = message =>
  /responded with a status of (4\d\d|503)/.test(message.text()) &&
  !/^\/console\/(?!api\/)/.test(new URL(message.location().url).pathname)

const setOpacity = (elements, opacity) => elements.forEach(element => (element.style.opacity = opacity))

/** A person at one tab of a browser. */
export class Visitor {
  /** What all browsers have logged as errors, but for refused calls, and what the audits of pages have found. */
  static errors = []

  static async arrive(browser, url = base) {
    const context = await browser.newContext({
      ignoreHTTPSErrors: true,
      viewport: wide,
      reducedMotion: 'reduce',
      locale: 'en-US',
    })
    context.setDefaultTimeout(patience)
    context.on('weberror', event => Visitor.errors.push(event.error().stack))
    context.on('console', message => {
      if (message.type() === 'error' && !isRefusedCall(message))
        Visitor.errors.push(`${message.text()} ${message.location().url}`)
    })
    const visitor = new Visitor(await context.newPage())
    await visitor.page.goto(url)
    return visitor
  }

  constructor(page) {
    this.page = page
    this.main = page.locator('main')
    this.dialog = page.getByRole('dialog')
    this.attention = page.getByRole('list', { name: 'Needs attention' }).getByRole('listitem')
    this.alert = page.locator('[role=alert]:visible')
  }

  leave = () => this.page.context().close()
  press = (name, within = this.page) => within.getByRole('button', { name, ...exact }).click()
  text = text => this.page.getByText(text).filter({ visible: true }).first()

  /** Waits for something, and fails at once if the page shows an error instead. */
  async finds(locator) {
    await locator.or(this.alert).first().waitFor()
    assert.deepEqual(await this.alert.allInnerTexts(), [])
  }

  sees = text => this.finds(this.text(text))
  hasHealth = hasText => this.finds(this.page.getByRole('region', { name: 'Health', ...exact }).filter({ hasText }))
  isRefused = text => this.alert.filter({ hasText: text }).first().waitFor()

  async settles() {
    await this.page.evaluate(() => new Promise(resolve => requestAnimationFrame(() => setTimeout(resolve))))
    await this.text(/^Loading$/).waitFor({ state: 'hidden' })
  }

  /** Opens a page of the navigation, and follows links by their texts. */
  async open(key, ...links) {
    await this.page.goto(`${base}#/${key}`)
    await this.settles()
    for (const name of links) await this.follow(name)
  }

  async follow(name) {
    await this.main
      .locator('td')
      .getByRole('link', { name, ...exact })
      .first()
      .click()
    await this.finds(this.page.getByRole('heading', { level: 1, name }))
  }

  async tab(name) {
    await this.page.getByRole('tab', { name, ...exact }).click()
    await this.settles()
  }

  async tabs() {
    await this.finds(this.page.getByRole('tab', { name: 'Code' }))
    return this.page.getByRole('tab').allInnerTexts()
  }

  /** The keys of the navigation's pages. */
  async navigation() {
    const keys = await this.page.locator('nav[aria-label=Services] a').evaluateAll(all => all.map(a => a.hash.slice(2)))
    assert.ok(keys.length > 30)
    return new Set(keys)
  }

  /** Types texts into fields, by label. Regular expressions choose options. */
  async fill(fields, within = this.page) {
    for (const [label, value] of Object.entries(fields)) {
      const id = await within.locator('label').getByText(label, exact).last().getAttribute('for')
      const control = this.page.locator(`[id="${id}"]`)
      if (typeof value === 'string') {
        await control.fill(value)
        await control.blur()
      } else {
        for (const hasText of [value].flat()) {
          await control.click()
          await this.page.getByRole('option').filter({ hasText }).first().click()
        }
      }
    }
  }

  async submit(action, fields = {}) {
    await this.fill(fields, this.dialog)
    await this.press(action, this.dialog)
    await this.finds(this.page.locator('body:not(:has([role=dialog] form))'))
  }

  async create(action, fields) {
    await this.press(action)
    await this.submit(action, fields)
  }

  async choose(name, menu = 'Actions') {
    await this.page
      .getByRole('button', { name: menu, ...exact })
      .first()
      .click()
    await this.page.getByRole('menuitem', { name, ...exact }).click()
  }

  async act(action, fields) {
    await this.choose(action)
    await this.submit(action, fields)
  }

  async signIn(fields) {
    if ('Access key ID' in fields) await this.page.getByRole('radio', { name: 'Access key' }).check()
    await this.fill(fields)
    await this.page.locator('input[type=password]').last().press('Enter')
  }

  /** Connects the page's terminal, and types a line at its prompt. */
  async enters(line) {
    await this.press('Connect')
    await this.finds(this.page.locator('.xterm-rows', { hasText: '#' }))
    await this.page.keyboard.insertText(line)
    await this.page.keyboard.press('Enter')
  }

  /** Waits until charts have latest values that match the patterns. */
  async seesCharts(...values) {
    await this.tab('Metrics')
    for (const value of values) await this.finds(this.page.getByText(new RegExp(`^${value}, peak `)).first())
  }

  async keys(...keys) {
    for (const key of keys) await this.page.keyboard.press(key)
  }

  /** Presses Tab until a control has the focus. */
  async tabsTo(control) {
    for (let stop = 0; !(await control.evaluate(element => element === document.activeElement)); stop++) {
      assert.ok(stop < 100, `Tab does not reach ${control}`)
      await this.keys('Tab')
    }
  }

  /** Opens the best result of a search, by keyboard. */
  async searches(query, name) {
    await this.keys('/')
    await this.finds(this.dialog)
    await this.page.keyboard.insertText(query)
    await this.finds(this.page.getByRole('option', { selected: true }).getByText(name, exact))
    await this.keys('Enter')
    await this.finds(this.page.getByRole('heading', { level: 1, name, ...exact }))
  }

  /** Checks axe's rules, the Tab key, and the layout at both widths. The page must show no error. */
  async check(name) {
    await this.settles()
    const faults = await this.alert.allInnerTexts()
    for (const find of [layoutFaults, axeFaults, keyboardFaults]) faults.push(...(await find(this.page)))
    await this.page.setViewportSize(narrow)
    await this.settles()
    faults.push(...(await layoutFaults(this.page)))
    await this.page.setViewportSize(wide)
    Visitor.errors.push(...faults.map(fault => `${name}: ${fault}`))
  }

  /** Takes screenshots and checks the layout. An audit adds axe's checks and a walk with the Tab key. */
  async shot(name, { audit = full } = {}) {
    const { page } = this
    const faults = []
    const looks = [
      [wide, 'dark'],
      [narrow, 'dark'],
      [narrow, 'light'],
      [wide, 'light'],
    ]
    for (const [size, colorScheme] of full ? looks : looks.slice(-1)) {
      await page.setViewportSize(size)
      await page.emulateMedia({ colorScheme })
      await page.evaluate(() => scrollTo(0, 0))
      await this.settles()
      await page.locator('.notices').evaluateAll(setOpacity, '0') // they would cover a part of the page
      await page.screenshot({
        path: `${process.env.ARTIFACTS}/${name}-${colorScheme}-${size.width}.png`,
        caret: 'initial',
        fullPage: full,
      })
      await page.locator('.notices').evaluateAll(setOpacity, '')
      faults.push(...(await layoutFaults(page)))
      // Two looks cover both sizes and both themes.
      if (audit && (size === wide) === (colorScheme === 'light')) faults.push(...(await axeFaults(page)))
    }
    if (audit) faults.push(...(await keyboardFaults(page)))
    Visitor.errors.push(...new Set(faults.map(fault => `${name}: ${fault}`)))
  }
}
