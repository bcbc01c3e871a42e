// Each line on stdin is a list of cases (trust, document, files). Prints a line with the reports of the verifier in verify.html.
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { createInterface } from 'node:readline'

const [, bundle] = /<script id="verifier">([^]*?)<\/script>/.exec(readFileSync(process.argv[2], 'utf8'))
const { parse, verify, verifyDelivery } = new Function(`${bundle}; return polyshareVerifier`)()
// A file is its text, or its size and digest.
const digest = (text) => (text.sha256 ? text : { size: Buffer.byteLength(text), sha256: createHash('sha256').update(text).digest('hex') })

function judge({ trust, document, files, listing = null, partial, allow_revoked: allowRevoked, is_delivery: isDelivery }) {
  const hashed = Object.fromEntries(Object.entries(files).map(([path, text]) => [path, digest(text)]))
  try {
    const parsed = parse(typeof document === 'string' ? document : JSON.stringify(document))
    const { claims, ...report } = isDelivery
      ? verifyDelivery(parsed, trust, hashed, listing ? { model: listing } : {})
      : verify(parsed, trust, hashed, listing, { partial, allowRevoked })
    return { ...report, claims: claims.map(({ name, outcome, detail }) => [name, outcome, detail]) }
  } catch (error) {
    return { exitCode: 2, vouched: null, claims: [], error: error.message }
  }
}

for await (const line of createInterface({ input: process.stdin })) {
  console.log(JSON.stringify(JSON.parse(line).map(judge)))
}
