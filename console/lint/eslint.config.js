// Run from the root of the repository: make lint-console
import { readFileSync } from 'node:fs'
import js from '@eslint/js'
import globals from 'globals'
import typescript from 'typescript-eslint'

const exempt = readFileSync(new URL('exempt.txt', import.meta.url), 'utf8')
  .split(/\r?\n/)
  .filter(line => line && !line.startsWith('#'))

export default [
  { ignores: ['console/dist/', '.tools/', ...exempt] },
  js.configs.recommended,
  ...typescript.configs.recommended,
  { files: ['**/*.js'], languageOptions: { globals: { ...globals.browser, ...globals.node } } },
]
