// Makes verify.html, one file that works offline, from page.html and verifier.js, and the device example's
// copy of the verifier: `make generate`.
import { createHash } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { build } from 'esbuild'

const sources = ['page.html', 'verifier.js', 'package.json'].map((name) => readFileSync(name))
const digest = createHash('sha256').update(Buffer.concat(sources)).digest('hex')
const options = { bundle: true, minify: true, write: false, format: 'iife', globalName: 'polyshareVerifier', charset: 'utf8' }
const { outputFiles } = await build({ entryPoints: ['verifier.js'], target: 'es2022', legalComments: 'inline', ...options })
const code = outputFiles[0].text.replaceAll('</script', '<\\/script')
const page = sources[0].toString().replace('/* verifier */', () => code)
writeFileSync('verify.html', page.replace('<html lang="en">', `<!-- sources: ${digest} -->\n<html lang="en">`))

const banner = { js: `// polyshare's verifier, which \`make generate\` has bundled. sources: ${digest}` }
const outfile = '../../../../examples/device/verifier.mjs'
await build({ entryPoints: ['verifier.js'], bundle: true, minify: true, format: 'esm', target: 'es2022', banner, outfile })
