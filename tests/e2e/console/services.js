// The pages of the services that need no machines, the search, and the keyboard.
import assert from 'node:assert/strict'
import { html } from './visitor.js'

export function lightServices(step, admin) {
  const { page } = admin

  step('a message with HTML is sent, shown as text, and deleted', async () => {
    await admin.open('queues')
    await admin.create('Create queue', { Name: 'mail' })
    await admin.follow('mail')
    await admin.hasHealth('0 messages waiting')
    await admin.sees('4 days')
    await admin.tab('Messages')
    await admin.fill({ 'Message body': html })
    await admin.press('Send message')
    await admin.hasHealth('1 message waiting')
    await admin.press('Receive messages')
    await admin.finds(page.locator('pre', { hasText: html }))
    await admin.shot('queue-messages', { audit: true })
    await admin.press('Delete')
    await admin.submit('Delete message')
    await admin.hasHealth('0 messages waiting')
  })

  step('the log groups "/twin" and "twin" have separate pages', async () => {
    await admin.open('log-groups')
    for (const name of ['/twin', 'twin']) await admin.create('Create log group', { 'Log group name': name })
    await admin.follow('twin')
    assert.equal(await page.getByRole('heading', { level: 1 }).innerText(), 'twin')
  })

  step('a parameter keeps its key and its line breaks when its value is set', async () => {
    await admin.open('kms-keys')
    await admin.create('Create key', { Description: 'For parameters' })
    const key = await page.getByRole('row', { name: 'For parameters' }).getByRole('link').innerText()
    await admin.open('parameters')
    await admin.press('Create parameter')
    await admin.press('All parameters')
    await admin.submit('Create parameter', { Name: 'token', Type: /SecureString/, Value: 'old', 'Key ID': key })
    await admin.follow('token')
    await admin.act('Set value', { Value: 'one\ntwo' })
    await admin.sees(/^2$/)
    assert.ok((await admin.main.innerText()).includes(key))
    await admin.choose('Show value')
    await admin.press('Show value', admin.dialog)
    assert.equal(await admin.dialog.locator('pre').innerText(), 'one\ntwo')
    await admin.press('Done')
  })

  step('Home shows an alarm, and the keyboard alone finds it and silences it', async () => {
    await admin.open('alarms')
    // Without data, this alarm stays in whichever state it is given.
    await admin.press('Create alarm')
    await admin.press('All parameters')
    await admin.submit('Create alarm', {
      Name: html,
      Namespace: 'Shop',
      'Metric name': 'Refunds',
      Threshold: '3',
      'Treat missing data': 'ignore',
    })
    await admin.follow(html)
    await admin.act('Set state', { 'State value': /ALARM/, 'State reason': 'Too many refunds' })
    await admin.open('')
    await admin.finds(admin.attention.filter({ hasText: html }).getByText('Too many refunds'))
    await admin.shot('home-alarm', { audit: true })

    await admin.searches('onerror alarm', html)
    await admin.hasHealth('In alarm')
    await admin.keys('Tab', 'Enter')
    await admin.finds(page.getByRole('menu'))
    await admin.keys('ArrowDown', 'ArrowDown', 'Enter')
    await admin.tabsTo(admin.dialog.getByRole('button', { name: 'Disable actions' }))
    await admin.keys('Enter')
    await admin.sees('Disable actions: done.')
    await admin.tabsTo(page.getByRole('tab', { name: 'Overview' }))
    await admin.keys('ArrowRight')
    await admin.sees(/to ALARM/)
    assert.equal(await admin.main.locator('img').count(), 0)
  })
}
