import { createHash } from 'node:crypto'
import { readdirSync, readFileSync, statSync } from 'node:fs'
import { defineConfig, type Plugin } from 'vite'

/** Turns Cloudscape's inline fonts into files, which load only when needed and pass the content security policy. */
const fonts: Plugin = {
  name: 'fonts',
  enforce: 'post',
  generateBundle(_, bundle) {
    for (const file of Object.values(bundle)) {
      if (file.type !== 'asset' || !file.fileName.endsWith('.css')) continue
      file.source = Buffer.from(file.source)
        .toString()
        .replace(/url\(["']?data:font\/woff2;base64,([\w+/=]+)["']?\)/g, (_, data) => {
          const font = this.emitFile({ type: 'asset', name: 'font.woff2', source: Buffer.from(data, 'base64') })
          return `url(/console/${this.getFileName(font)})`
        })
    }
  },
}

/** Collects the notices that Vite's licenses.txt omits, such as the licences of Cloudscape's fonts. */
const notices: Plugin = {
  name: 'notices',
  generateBundle(_, bundle) {
    const modules = Object.values(bundle).flatMap(file => (file.type === 'chunk' ? file.moduleIds : []))
    const packages = new Set(modules.flatMap(id => id.match(/^\/.*\/node_modules\/(?:@[^/]+\/)?[^/]+/) ?? []))
    let source = '# Notices\n'
    for (const directory of [...packages].sort()) {
      const read = (file: string) => readFileSync(`${directory}/${file}`, 'utf8').trim()
      const manifest = JSON.parse(read('package.json')) as { name: string; version: string; license: string }
      const files = readdirSync(directory).filter(file => /^(notice|third.?party)/i.test(file))
      const text = files.sort().map(read).join('\n\n')
      if (text) source += `\n## ${manifest.name} - ${manifest.version} (${manifest.license})\n\n${text}\n`
    }
    this.emitFile({ type: 'asset', fileName: 'notices.txt', source })
  },
}

/** Records what was built, so that a Go test can tell a stale dist without Node.js. */
const digest: Plugin = {
  name: 'digest',
  generateBundle() {
    const sources = readdirSync('src', { recursive: true }).map(name => `src/${name}`)
    const hash = createHash('sha256')
    for (const name of [...sources, 'index.html', 'package-lock.json', 'tsconfig.json', 'vite.config.ts'].sort()) {
      if (statSync(name).isFile()) hash.update(`${name}\n${readFileSync(name, 'utf8').replaceAll('\r\n', '\n')}`)
    }
    this.emitFile({ type: 'asset', fileName: 'sources.sha256', source: hash.digest('hex') })
  },
}

export default defineConfig({
  base: '/console/',
  plugins: [fonts, notices, digest],
  build: {
    assetsInlineLimit: 0,
    chunkSizeWarningLimit: 1024,
    license: { fileName: 'licenses.txt' },
    reportCompressedSize: false,
    rolldownOptions: {
      checks: { moduleLevelDirective: false },
      output: {
        entryFileNames: 'assets/[name].js',
        chunkFileNames: 'assets/[name].js',
        assetFileNames: 'assets/[name][extname]',
      },
    },
  },
})
