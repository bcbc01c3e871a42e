// Verifies each case on stdin (trust, document, files) with the verifier in verify.html, and prints its claims.
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'

const [, bundle] = /<script id="verifier">([^]*?)<\/script>/.exec(readFileSync(process.argv[2], 'utf8'))
const { parse, verify } = new Function(`${bundle}; return polyshareVerifier`)()
const digest = (text) => ({ size: Buffer.byteLength(text), sha256: createHash('sha256').update(text).digest('hex') })

const results = JSON.parse(readFileSync(0, 'utf8')).map(({ trust, document, files, listing = null, partial, allow_revoked: allowRevoked }) => {
  const hashed = Object.fromEntries(Object.entries(files).map(([path, text]) => [path, digest(text)]))
  try {
    const parsed = parse(typeof document === 'string' ? document : JSON.stringify(document))
    const { claims, ...report } = verify(parsed, trust, hashed, listing, { partial, allowRevoked })
    return { ...report, claims: claims.map(({ name, outcome, detail }) => [name, outcome, detail]) }
  } catch (error) {
    return { exitCode: 2, vouched: null, claims: [], error: error.message }
  }
})
console.log(JSON.stringify(results))
