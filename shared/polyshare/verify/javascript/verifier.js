// Verifies an asset's document (polyshare.json) like the Python package polyshare.verify: the same steps, claims and
// verdicts. tests/security runs both on the same documents. It trusts the trust root and the bytes of the files only.

import { ed25519 } from '@noble/curves/ed25519.js'
import { secp256k1 } from '@noble/curves/secp256k1.js'
import { sha256, sha512 } from '@noble/hashes/sha2.js'
import { keccak_256 as keccak } from '@noble/hashes/sha3.js'

const KINDS = {
  dataset: { number: 1, own: 0, parents: 0 },
  model: { number: 2, own: 32, parents: 1 },
  imported_model: { number: 3, own: 0, parents: 0 },
  translation: { number: 4, own: 34, parents: 1 },
  evaluation: { number: 2, own: 32, parents: 1 }, // it has a model's contract; its sealed metadata tell them apart
}
const JOB_CLAIMS = { model: 'training', translation: 'agreement', evaluation: 'scores' }
const JOBS = Object.keys(JOB_CLAIMS)
const METRICS = ['accuracy', 'balanced_accuracy', 'f1', 'roc_auc', 'average_precision', 'recall', 'precision', 'r2', 'mae', 'rmse']
const EMPTY_TRIE = keccak(Uint8Array.of(0x80))
const [RESULT, REVOCATION, SUCCESSOR, ATTESTATIONS] = [0, 1, 2, 3] // storage slots
const MOST_ANCESTORS = 1000
const MOST_ATTESTATIONS = 1000
const MAX_VERSIONS = 100
const FAILED = 2 // a job's outcome
const SOURCES = 'sources not revoked'
const DECLARED = ' (declared at import, not proven)'
const ORIGIN_CONTRACT = 'polyshare_origin_contract'
const ORIGIN_TRUST = 'polyshare_origin_trust'
const ORIGIN_FIELDS = ['polyshare_origin_name', ORIGIN_CONTRACT, ORIGIN_TRUST, 'polyshare_origin_row_values']
const LATEST_TIME = 1e11 // Unix seconds
const DEEPEST = 8 // nested lists in RLP

class Refuted extends Error {}
class Revoked extends Refuted {}
class Open extends Error {}

/**
 * What is claimed of an asset's files, each `proven`, `refuted` or `open`.
 *
 * `document` and `trust` are the parsed JSON of polyshare.json and of `polyshare trust show --json`. `files` has the size
 * and the SHA-256 (hexadecimal) of each file, by its path. `listing` is the text of polyshare.files.gz, if there is one.
 * `partial` accepts missing files. `allowRevoked` accepts revoked sources, but no revoked asset. If `files` is null, only
 * the document is checked.
 */
export function verify(given, trust, files, listing = null, { partial = false, allowRevoked = false } = {}) {
  const document = listing === null ? given : withListing(given, listing)
  if (!document || typeof document !== 'object' || !KINDS[document.kind]) throw new Error('this is not a polyshare.json')
  if (document.lineage?.[0]?.content_root !== undefined) {
    throw new Error('this polyshare.json has format 1, without a proof: replace it with a file from polyshare prove')
  }
  const checks = []
  const add = (name, outcome, detail, needed = true, isRevocation = false) => checks.push({ name, outcome, detail, needed, isRevocation })
  const step = (name, run) => {
    try {
      add(name, 'proven', run())
      return true
    } catch (error) {
      add(name, error instanceof Open ? 'open' : 'refuted', error.message, true, error instanceof Revoked)
      return false
    }
  }
  /** A check that gives an outcome and a detail, or nothing. Two more items can say that it is needed, and a revocation. */
  const aside = (name, run) => {
    try {
      const found = run()
      if (found) add(name, found[0], found[1], found[2] ?? false, found[3])
    } catch (error) {
      add(name, 'refuted', error.message)
    }
  }
  let block = null
  let ancestors = []
  if (files !== null) step('files', () => checkFiles(document, files, partial))
  let record = null
  if (step('record', () => checkRecord(document, (record = decodeRecord(document.kind, bytes(document.record)))))) {
    step('content', () => checkContent(document))
    step('document', () => checkFields(document, record))
    if (!['translation', 'evaluation'].includes(document.kind) && (trust.signers || sealedSignature(document))) {
      step('signature', () => checkSignature(document, trust.signers ?? {}))
    }
    if (document.alias) aside('alias', () => checkMove(document, trust.signers ?? {}, add))
    const isPinned = step('contract', () => checkContract(document, record, trust))
    if (isPinned && step('block', () => (block = checkBlock(document.proof, trust)).by)) {
      const state = provenState(document.proof, block.header)
      if (step('ledger', () => checkLedger(document, record, trust, state))) {
        if (JOBS.includes(document.kind)) step('result', () => checkResult(document, state))
        step('revocation', () => checkRevocation(document, record, state))
        step('lineage', () => checkLineage(document, record, (ancestors = ancestorsOf(document, record, trust, state))))
        aside(SOURCES, () => checkSources(ancestors, allowRevoked))
        aside('newest', () => checkNewest(document, trust, state))
        aside('reproduced', () => checkAttestations(document, trust.signers ?? {}, state))
        const isForged = checks.some(({ name }) => name === 'alias')
        if (document.alias && !isForged) aside('alias', () => checkAlias(document.alias.move, trust, state, block.time))
        if (ORIGIN_CONTRACT in sealedValues(document)) checks.push(...guarded('origin', () => checkOrigin(document)))
      }
    }
  }
  const time = block && minute(block.time)
  const claims = claimsOf(document, checks, time, ancestors)
  const verdict = verdictOf(checks)
  const isRefuted = (name) => checks.some((check) => check.name === name && check.outcome === 'refuted')
  const limits = [
    verdict === 'verified' && files !== null && totalOf(document) !== Object.keys(files).length && "only some of the asset's files",
    ancestors.some((one) => one.isRevoked) && 'a source is revoked, which you allowed',
    isRefuted('reproduced') && 'a repetition contradicts it',
  ].filter(Boolean)
  return { ...conclusionOf(checks, limits), subject: subjectOf(document, claims), claims, checks, vouched: block && block.by, time }
}

/**
 * Like `verify`, for a delivery. `delivery` is the parsed JSON of polyshare-delivery.json. `files` has all other files, by
 * their paths in the delivery. `listings` has the text of polyshare.files.gz, by the name of a folder that has one.
 */
export function verifyDelivery(delivery, trust, files, listings = {}, { allowRevoked = false } = {}) {
  if (delivery?.schema !== 'polyshare/delivery/1') throw new Error('this is not a polyshare-delivery.json')
  const { chain, delivered, recalls } = delivery
  if (ledgerName(chain) !== ledgerName(trust)) throw new Error(`the delivery is from another ledger than the trust root: ${ledgerName(chain)}`)
  if (!delivered && !recalls.length) throw new Error('the delivery has neither a model nor a recall')
  const report = delivered
    ? checkDelivered(delivered, trust, files, listings, allowRevoked)
    : { subject: null, claims: [], checks: [], vouched: null, time: null }
  const others = delivered ? Object.keys(files).filter((path) => !/^(model|onnx)\//.test(path)) : []
  const added = recalls.flatMap((recall) => guarded('recall', () => [checkRecall(recall, delivered, trust)]))
  if (others.length) added.push(checkOf('files', 'refuted', `not files of the delivery: ${others.slice(0, 5).join(', ')}`))
  const checks = [...report.checks, ...added]
  const isSourceRevoked = checks.some(({ name, outcome }) => name === SOURCES && outcome !== 'proven')
  const limits = isSourceRevoked ? ['a source is revoked, which you allowed'] : []
  const subject = report.subject ? `delivery of the ${report.subject}` : 'delivery'
  return { ...report, ...conclusionOf(checks, limits), subject, claims: [...report.claims, ...added], checks }
}

/** `limits` are those of the verdict "verified". */
function conclusionOf(checks, limits) {
  const verdict = verdictOf(checks)
  const isRevoked = checks.some((check) => check.name === 'revocation' && check.outcome === 'refuted')
  const [exitCode, summary] = {
    verified: [0, limits.length ? `VERIFIED: ${limits.join('; ')}` : 'VERIFIED'],
    revoked: [1, isRevoked ? 'REVOKED' : 'SOURCE REVOKED'],
    mismatch: [1, 'NOT VERIFIED: a claim is refuted'],
    undecided: [2, 'NOT VERIFIED: a claim could not be checked'],
  }[verdict]
  return { verdict, summary, exitCode }
}

/** Like JSON.parse, but refuses an object with a key twice: another reader could use the value that was not checked. */
export function parse(json) {
  const value = JSON.parse(json)
  const objects = []
  for (const [token, string, colon] of json.matchAll(/[{}]|("[^"\\]*(?:\\.[^"\\]*)*")\s*(:)?/g)) {
    if (token === '{') objects.push(new Set())
    if (token === '}') objects.pop()
    if (!colon) continue
    const key = JSON.parse(string)
    if (objects.at(-1).has(key)) throw new Error(`duplicate key ${JSON.stringify(key.slice(0, 50))}`)
    objects.at(-1).add(key)
  }
  return value
}

/** The contract of an alias's move. A proof shows that move if it is requested with this address. */
export const addressOfMove = (move, trust) => `0x${hex(addressOf(moveRecord(move), trust))}`

/** The SHA-256 of a File or Blob, in hexadecimal. Large ones are read in pieces, which Web Crypto can't do. */
export async function hash(file) {
  if (file.size <= 2 ** 28) return hex(new Uint8Array(await crypto.subtle.digest('SHA-256', await file.arrayBuffer())))
  const digest = sha256.create()
  for (let at = 0; at < file.size; at += 2 ** 24) digest.update(new Uint8Array(await file.slice(at, at + 2 ** 24).arrayBuffer()))
  return hex(digest.digest())
}

const minute = (seconds) => new Date(seconds * 1000).toISOString().slice(0, 16).replace('T', ' ') + ' UTC'

function verdictOf(checks) {
  const needed = (outcome) => checks.filter((check) => check.needed && check.outcome === outcome)
  const refuted = needed('refuted')
  if (refuted.length) return refuted.every((check) => check.isRevocation) ? 'revoked' : 'mismatch'
  return needed('open').length ? 'undecided' : 'verified'
}

function subjectOf({ kind, organisation, name, version, id }, claims) {
  const isProven = claims.find((claim) => claim.name === 'registered').outcome === 'proven'
  return `${kind.replace('_', ' ')} ${name ? `${organisation}/${name}@${version}` : id}${isProven ? '' : ' (name not proven)'}`
}

function claimsOf(document, checks, time, ancestors) {
  const identity = ['files', 'record', 'content', 'document', 'contract', 'block', 'ledger']
  const isJob = JOBS.includes(document.kind)
  const claim = (name, needs, detail) => {
    const found = needs.map((need) => checks.find((check) => check.name === need))
    const bad = found.find((check) => check?.outcome === 'refuted') ?? found.find((check) => check?.outcome === 'open')
    if (bad) return { name, outcome: bad.outcome, detail: bad.detail, needed: true }
    if (found.includes(undefined)) return { name, outcome: 'open', detail: 'not checked', needed: true }
    return { name, outcome: 'proven', detail, needed: true }
  }
  const detail = (name) => checks.find((check) => check.name === name)?.detail
  const migrated = migration(document)
  const registered = ['document', 'record', 'contract', 'block', 'ledger']
  const result = ['record', 'block', 'ledger', 'result']
  /** A claim that stays open although its checks succeed. */
  const unproven = (found) => (found.outcome === 'proven' ? { ...found, outcome: 'open', needed: false } : found)
  const declared = ancestors.filter((one) => !one.isUsed).map((one) => one.link + DECLARED).join('; ')
  const origin = claim('made from', ['record', 'block', 'ledger', 'lineage'], detail('lineage') || declared || 'its record names no sources')
  const claims = [
    claim('identity', isJob ? [...identity, 'result'] : identity, detail('files')),
    claim('registered', registered, `by ${time}`),
    ...(migrated ? [claim('migrated', registered, migrated)] : []),
    document.kind === 'imported_model' ? unproven(origin) : origin,
  ]
  if (isJob && declared) claims.push({ name: 'declared sources', outcome: 'open', detail: declared, needed: false })
  if (document.result?.outcome === FAILED) {
    claims.push(unproven(claim(JOB_CLAIMS[document.kind] ?? 'agreement', result, 'the job failed')))
  } else if (document.kind === 'model') {
    claims.push(claim('training', result, 'the platform ran it'))
  } else if (document.kind === 'imported_model') {
    claims.push({ name: 'training', outcome: 'open', detail: 'imported: the platform did not train it', needed: false })
  } else if (document.kind === 'translation' && !detail('origin')) { // else the origin has compared it, and claims that itself
    const measured = sealedValues(document.result)
    const verdict = agreement(measured)
    const caveat = measured.preprocessing === 'prepared' ? '; it takes prepared values, not raw data' : ''
    const compared = `${verdict}; the compared outputs differ by at most ${measured.max_absolute_difference}${caveat}`
    const answers = 'answers' in measured ? `; its answers are ${measured.answers}` : ''
    const found = claim('agreement', result, 'agreement' in measured ? compared + answers : 'unknown')
    claims.push(verdict === 'agrees' ? found : unproven(found))
  } else if (document.kind === 'evaluation') {
    claims.push(claim('scores', result, scores(sealedValues(document.result), sealedValues(document).trained_on)))
  }
  const sandbox = document.result?.run?.predicate?.buildDefinition?.internalParameters?.sandbox
  if (sandbox?.name === 'a process without namespaces' && Array.isArray(sandbox.gaps)) {
    claims.push({ name: 'isolation', outcome: 'open', detail: sandbox.gaps.join('; '), needed: false })
  }
  if (detail('signature')) claims.push(claim('signed', ['record', 'signature'], detail('signature')))
  const since = [SOURCES, 'newest', 'reproduced', 'alias', 'alias signed'].flatMap((name) => checks.filter((check) => check.name === name))
  const ofOrigin = checks.filter(({ name }) => name.startsWith('origin'))
  return [...claims, claim('not revoked', ['block', 'ledger', 'revocation'], `as of ${time}`), ...since, ...ofOrigin]
}

/** The former address and registration time of an asset from format 1. See polyshare.verify.earlier.format_1. */
function migration(document) {
  const { polyshare_former_address: address, polyshare_former_time: time } = sealedValues(document)
  return address === undefined ? null : `from ${address}, registered ${time}, according to the registry`
}

function listMetrics(measured, prefix) {
  const found = METRICS.filter((metric) => typeof measured[prefix + metric] === 'number')
  return found.map((metric) => `${metric} ${measured[prefix + metric].toFixed(4)}`).join(', ')
}

function scores(measured, trainedOn) {
  if ('scorer_hash' in measured) return programScores(measured, trainedOn)
  const detail = `${listMetrics(measured, 'metric_')} on ${measured.rows} rows; the platform measured them`
  const overlap = measured.seen_rows ? `${measured.seen_rows} of the rows` : trainedOn
  return overlap ? `${detail}; the model was trained on ${overlap}` : detail
}

function programScores(measured, trainedOn) {
  const fields = Object.keys(measured).filter((name) => name.startsWith('score_') && typeof measured[name] === 'number')
  const listed = fields.sort().map((name) => `${name.slice('score_'.length)} ${measured[name].toFixed(4)}`).join(', ')
  const program = `the scoring program ${measured.scorer_program} with the hash ${measured.scorer_hash}`
  const detail = `${listed} on ${measured.rows} rows; the platform ran ${program}`
  const overlap = measured.seen_files ? `${measured.seen_files} of its input files` : trainedOn
  return overlap ? `void, because the model was trained on ${overlap}: ${detail}` : detail
}

function agreement(measured) {
  const verdict = String(measured.agreement).replaceAll('_', ' ').replace('agrees except', 'agrees with exceptions (see certificate.json)')
  if (measured.test_data !== 'generated inputs only') return verdict
  return `${verdict.replace(/ on generated inputs$/, '')} on generated inputs; no real row was compared`
}

/** The metadata of a document or of its result; empty if they are malformed, which a check reports. */
function sealedValues(holder) {
  try {
    return readMetadata(holder.metadata).values
  } catch {
    return {}
  }
}

// --- deliveries: see polyshare.verify.checks.delivery ----------------------------------------------------------------------

const checkOf = (name, outcome, detail, needed = true) => ({ name, outcome, detail, needed, isRevocation: false })
const ledgerName = ({ chain_id: chain, registry }) => `${chain}:${registry.toLowerCase()}`
const describe = (record) => `${record.kind.replace('imported_', '')} ${uuidOf(record)}`
const stateOf = (proof, trust) => provenState(proof, checkBlock(proof, trust).header)

/** The checks that `run` returns, or else its failure. */
function guarded(name, run) {
  try {
    return run()
  } catch (error) {
    return [checkOf(name, error instanceof Open ? 'open' : 'refuted', error.message)]
  }
}

/** If `files` is null, only the documents count. */
function checkDelivered(delivered, trust, files, listings, allowRevoked) {
  const inFolder = (document, folder) => {
    const inside = Object.entries(files ?? {}).filter(([path]) => path.startsWith(`${folder}/`))
    const own = files && Object.fromEntries(inside.map(([path, file]) => [path.slice(folder.length + 1), file]))
    return verify(document, trust, own, listings[folder] ?? null, { allowRevoked })
  }
  const model = inFolder(delivered.model, 'model')
  const translation = inFolder(delivered.translation, 'onnx')
  const isKnown = (claim) => model.claims.some((one) => ['name', 'outcome', 'detail'].every((part) => one[part] === claim[part]))
  const isNews = (claim) => ['identity', 'agreement'].includes(claim.name) || (claim.outcome !== 'proven' && !isKnown(claim))
  const ofTranslation = translation.claims.filter(isNews).map((claim) => ({ ...claim, name: `ONNX ${claim.name}` }))
  const time = model.time && translation.time && [model.time, translation.time].sort()[0]
  const parts = time ? checkParts(delivered, trust) : [] // they refer to the two assets
  const checks = [...model.checks, ...translation.checks, ...parts]
  return { subject: model.subject, claims: [...model.claims, ...ofTranslation, ...parts], checks, vouched: model.vouched, time }
}

function checkParts(delivered, trust) {
  const { model, translation, move, scores: evaluations = [], licences = [] } = delivered
  return [
    ...guarded('document', () => checkPair(model, translation)),
    ...(licences.length ? guarded('licences', () => [checkLicences(licences, translation, trust)]) : []),
    ...evaluations.flatMap((one) => guarded('scores', () => [checkScores(one, translation, trust)])),
    ...(move ? guarded('alias', () => checkProvenMove(move, model, trust)) : []),
  ]
}

function checkPair(model, translation) {
  demand(['model', 'imported_model'].includes(model.kind) && translation.kind === 'translation', 'a delivery has a model and a translation')
  const [parent] = decodeRecord('translation', bytes(translation.record)).parents
  demand(equal(parent, bytes(model.address, 20)), 'the translation was made from another model')
  for (const document of [model, translation]) {
    const content = contentOf(document)
    demand(content?.files.length && (content.total ?? null) === null, `the document of ${document.id} doesn't list all its files`)
  }
  return []
}

/** An asset's contract, and then those of its ancestors. */
function familyOf(address, trust, proven) {
  const state = proven.asset(bytes(address, 20))
  const record = recordOf(state.code, trust)
  demand(equal(addressOf(record, trust), bytes(address, 20)), `${address} is not an asset of the registry that you trust`)
  return [{ at: address.toLowerCase(), state, record }, ...ancestorsOf({ lineage: [] }, record, trust, proven)]
}

function checkLicences(licences, translation, trust) {
  const family = familyOf(translation.address, trust, stateOf(translation.proof, trust))
  const stated = licences.map(({ address, field }) => {
    const record = family.find(({ at }) => at === address.toLowerCase())?.record
    demand(record && ['licence', 'license'].includes(field.name) && isField(field, record.metadataRoot), `${address} is no source with this licence`)
    return `${field.value} for the ${describe(record)}`
  })
  return checkOf('licences', 'proven', stated.join('; '))
}

function checkScores({ address, fields, result, measured: ofResult, proof }, translation, trust) {
  const [evaluation, ...inputs] = familyOf(address, trust, stateOf(proof, trust))
  const { parents, metadataRoot } = evaluation.record
  const stated = disclosed(fields, metadataRoot)
  const isOfTranslation = parents.length > 1 && equal(parents[0], bytes(translation.address, 20))
  demand(stated.kind === 'evaluation' && isOfTranslation, `${address} is no evaluation of this translation`)
  const [content, metadata, run] = [result.commitment, result.metadata_root, result.provenance].map((one) => bytes(one, 32))
  demand(equal(resultDigest(1, content, metadata, run), evaluation.state.result), `the result of ${address} does not match the ledger`)
  const measured = disclosed(ofResult, metadata)
  const dataset = inputs.find(({ at }) => at === `0x${hex(parents[1])}`)
  const unseen = listMetrics(measured, 'unseen_')
  const detail = `on the ${describe(dataset.record)}: ${scores(measured, stated.trained_on)}${unseen && `; on the other rows: ${unseen}`}`
  const isRevoked = [evaluation, dataset].some(({ state }) => state.revocation.some(Boolean))
  return isRevoked ? checkOf('scores', 'open', `revoked: ${detail}`, false) : checkOf('scores', 'proven', detail)
}

function disclosed(fields, metadataRoot) {
  for (const field of fields) demand(isField(field, metadataRoot), `the evaluation has another value of ${field.name}`)
  return Object.fromEntries(fields.map(({ name, value }) => [name, value]))
}

/** Unlike in a fetched folder, a move that is not on the ledger is forged: the origin waits for it. */
function checkProvenMove({ move, proof }, model, trust) {
  const signed = []
  checkMove({ ...model, alias: { move } }, trust.signers ?? {}, (...check) => signed.push(checkOf(...check)))
  const block = checkBlock(proof, trust)
  const [outcome, detail] = checkAlias(move, trust, provenState(proof, block.header), block.time)
  demand(outcome !== 'open', detail)
  return [...signed, checkOf('alias', outcome, detail, false)]
}

/** A recall of another version is no objection to the delivered one. */
function checkRecall({ address, revoked: stated, proof }, delivered, trust) {
  const revoked = familyOf(address, trust, stateOf(proof, trust)).filter(({ state }) => state?.revocation.some(Boolean))
  demand(revoked.length, `the proof of the recall of ${address} shows no revocation`)
  const reason = ({ state }) => (stated && equal(revocationDigest(stated), state.revocation) ? `: ${stated.reason}` : '')
  const detail = revoked.map((one) => `the ${describe(one.record)} is revoked${reason(one)}`).join('; ')
  const isOwn = !delivered || delivered.translation.lineage.some((one) => revoked.some(({ at }) => at === one.address.toLowerCase()))
  if (!isOwn) return checkOf('recall', 'proven', `of an earlier delivery: ${detail}`)
  return { ...checkOf('revocation', 'refuted', detail), isRevocation: true }
}

/** The origin's claims about an imported asset, under the trust root that the asset's own record commits to. */
function checkOrigin(document) {
  const { [ORIGIN_CONTRACT]: contract, [ORIGIN_TRUST]: pinned } = sealedValues(document)
  const { delivered } = document
  if (!delivered) return [checkOf('origin', 'open', `it was delivered as ${contract}, but this document lacks the origin's proofs`, false)]
  const trust = JSON.parse(pinned)
  const original = document.kind === 'translation' ? delivered.translation : delivered.model
  const isSame = original.address.toLowerCase() === contract && contentOf(original).root === contentOf(document).root
  demand(isSame, "the origin's proofs are of another asset")
  const { claims, checks, vouched, time } = checkDelivered(delivered, trust, null, {}, false)
  const problem = checks.find(({ needed, outcome }) => needed && outcome !== 'proven')
  demand(!problem, `the origin's proofs don't verify it: ${problem?.detail}`)
  const { organisation, name, version, id } = delivered.model
  const files = `the same files as ${name ? `${organisation}/${name}@${version}` : id} on the ledger ${ledgerName(trust)}`
  const detail = `${files}, as of ${time}; vouched for by ${vouched}, whom an admin of ${document.organisation} has pinned`
  const ofOrigin = claims.filter((claim) => !['identity', 'ONNX identity'].includes(claim.name))
  return [checkOf('origin', 'proven', detail), ...ofOrigin.map((claim) => checkOf(`origin: ${claim.name}`, claim.outcome, claim.detail, false))]
}

// --- the document -------------------------------------------------------------------------------------------------

/** A document with the files of its list instead of the packs that contain them. The content root proves the list. */
function withListing(document, listing) {
  const isPacked = contentOf(document)?.files.some(({ path }) => path === 'polyshare.files.gz')
  if (!isPacked) throw new Error('polyshare.files.gz is not a file of the asset: remove it')
  const lines = listing.split('\n').filter(Boolean).map((line) => JSON.parse(line))
  const files = lines.map(({ path, size, sha256: digest, parts_root = '' }) => ({ path, size, digest: `sha256:${digest}`, parts_root }))
  const content = { ...contentOf(document), files }
  return document.result ? { ...document, result: { ...document.result, content } } : { ...document, content }
}

const contentOf = (document) => (document.result ? document.result.content : document.content)

/** The number of the asset's files; null if unknown. The Merkle proof of a file does not prove it. */
function totalOf(document) {
  const { total = null, files } = contentOf(document)
  const count = total === null ? files.length : sealedValues(document.result ?? document).files
  return typeof count === 'number' ? count : null
}

function checkFiles(document, files, partial) {
  const listed = new Map((contentOf(document)?.files ?? []).map((file) => [file.path, file]))
  const changed = []
  let present = 0
  for (const [path, { size, sha256: digest }] of Object.entries(files)) {
    const known = listed.get(path)
    if (!known) throw new Refuted(`not a file of the asset: ${path}`)
    if (known.size !== size || known.digest !== `sha256:${digest}`) changed.push(path)
    present += 1
  }
  if (changed.length) throw new Refuted(`changed since registration: ${changed.slice(0, 5).join(', ')}`)
  const missing = [...listed.keys()].filter((path) => !Object.hasOwn(files, path))
  const more = missing.length > 5 ? ` and ${missing.length - 5} more` : ''
  demand(partial || !missing.length, `missing, or not a regular file: ${missing.slice(0, 5).join(', ')}${more}`)
  if (!present) throw new Refuted("none of the asset's files are here")
  const total = totalOf(document)
  if (!partial && total !== present) {
    throw new Open("the proof lists only some of the asset's files: get the others too, or accept missing files with --partial")
  }
  const absent = total === null ? 'any' : total - present
  return `${present} file${present === 1 ? '' : 's'}, as registered${absent ? `; ${absent} others of the asset were not checked` : ''}`
}

function checkContent(document) {
  const content = contentOf(document)
  if (!content) throw new Open(`it has no content yet: its state is ${document.state}`)
  const listed = content.files.map((file) => ({ path: utf8(file.path), leaf: leafOf(file) }))
  const root = bytes(content.root, 32)
  if (content.total === null || content.total === undefined) {
    listed.sort((a, b) => compare(a.path, b.path))
    demand(listed.every((file, at) => !at || compare(listed[at - 1].path, file.path)), 'a path is listed twice')
    demand(equal(treeRoot(listed.map((file) => leafHash(file.leaf))), root), "the list doesn't hash to the content root")
  } else {
    demand(listed.length && content.proofs.length === listed.length, 'each listed file needs a proof')
    listed.forEach(({ leaf }, at) => {
      const { index, hashes } = content.proofs[at]
      checkLeaf(leaf, index, content.total, hashes.map((one) => bytes(one, 32)), root)
    })
    demand([null, content.total].includes(totalOf(document)), 'its number of files differs from the sealed metadata')
  }
  return `the files belong to content root ${content.root.slice(0, 16)}…`
}

function leafOf({ path, size, digest, parts_root: parts }) {
  demand(/^sha256:[0-9a-f]{64}$/.test(digest) && Number.isSafeInteger(size) && size >= 0, `${path} has a malformed digest`)
  return utf8(canonical({ path, sha256: digest.slice(7), size, ...(parts ? { parts_root: parts } : {}) }))
}

function checkFields(document, record) {
  // Nothing on the ledger vouches for these, so they could bring other files with them.
  const found = (JOBS.includes(record.kind) ? ['content'] : ['request', 'result']).filter((name) => document[name])
  demand(!found.length, `a ${record.kind.replace('_', ' ')} has no ${found.join(' and no ')}`)
  const sealed = readMetadata(document.metadata).values
  const wrong = ['kind', 'organisation', 'registrant', 'name', 'version'].filter(
    (name) => (sealed[name] ?? null) !== (document[name] ?? null),
  )
  if (hex(record.id) !== document.id.replaceAll('-', '')) wrong.push('id')
  if (document.source.length) {
    const leaves = document.source.map((file) => ({ path: utf8(file.path), leaf: leafOf(file) }))
    leaves.sort((a, b) => compare(a.path, b.path))
    const root = hex(treeRoot(leaves.map((file) => leafHash(file.leaf))))
    if (document.request?.request.source !== root) wrong.push('source')
  }
  demand(!wrong.length, `these fields differ from the sealed metadata: ${wrong.join(', ')}`)
  return 'name, version, organisation and registrant match the sealed metadata'
}

function checkRecord(document, record) {
  demand(equal(readMetadata(document.metadata).root, record.metadataRoot), 'the metadata does not match the record')
  const { request, content } = document
  if (request) {
    const root = sha256(utf8(canonical(request.request)))
    demand(equal(commitment(bytes(request.salt, 32), root), record.commitment), "the job's request does not match the record")
    const environment = String(request.request.environment ?? '').split(':').pop()
    demand(environment === hex(record.environment), "the job's environment does not match the record")
    return "the metadata and the job's inputs, environment and parameters match the record"
  }
  if (!content) throw new Open("the asset was erased: without its salt, files can't be compared with the record")
  const expected = commitment(bytes(content.salt, 32), bytes(content.root, 32))
  demand(equal(expected, record.commitment), 'the content does not match the record')
  return 'content and metadata match the record'
}

const sealedSignature = (document) => (migration(document) ? null : sealedValues(document).signature) // format 1 had no signatures

/** The registrant's SSH signature. See polyshare.core.domain.signature. */
function checkSignature(document, signers) {
  const { values } = readMetadata(document.metadata)
  const { kind, organisation, name, content, request } = document
  if (typeof sealedSignature(document) !== 'string' || !(content || request)) throw new Open('no registrant signed it')
  const added = ['kind', 'organisation', 'registrant', 'name', 'version', 'files', 'bytes', 'signature']
  added.push(...({ model: ['environment'], imported_model: ['trained_by_platform', ...ORIGIN_FIELDS] }[kind] ?? []))
  const metadata = Object.fromEntries(Object.entries(values).filter(([field]) => !added.includes(field)))
  const root = request ? trainingRoot(request.request) : content.root
  const key = signerOf(values.signature, utf8(canonical({ kind, organisation, name, metadata, content: root })))
  const [outcome, signer] = describeSigner(key, signers)
  if (outcome === 'open') throw new Open(signer)
  return signer
}

/** Whether a trust root with these signers accepts a key, as an outcome, and who signed with it. */
function describeSigner(key, signers) {
  const fingerprint = `SHA256:${btoa(String.fromCharCode(...sha256(key))).replace(/=+$/, '')}`
  const known = Object.keys(signers).find((one) => equal(keyOf(signers[one]), key))
  if (!known && Object.keys(signers).length) return ['open', `by the SSH key ${fingerprint}, which you don't know`]
  return ['proven', `by ${known ? `${known}, with` : 'the holder of'} the SSH key ${fingerprint}`]
}

const trainingRoot = ({ environment = null, inputs = null, parameters = null, program = null, source = null }) =>
  hex(sha256(utf8(canonical({ environment, inputs, parameters, program, source }))))

const keyOf = (line) => base64(line.split(' ')[1])

/** The key in SSH's form that signed a text. */
function signerOf(signature, signed) {
  const data = base64(signature)
  demand(hex(data.slice(0, 10)) === '53534853494700000001', 'this is not an SSH signature')
  const [key, space, reserved, algorithm, blob] = sshStrings(data.slice(10), 5)
  const [[type, point], [signatureType, value]] = [sshStrings(key, 2), sshStrings(blob, 2)]
  const ascii = (part) => new TextDecoder().decode(part)
  const isOurs = [type, signatureType].every((one) => ascii(one) === 'ssh-ed25519') && ascii(space) === 'polyshare'
  const hashing = { sha256, sha512 }[ascii(algorithm)]
  demand(isOurs && hashing && point.length === 32 && value.length === 64, 'this is not an SSH signature for polyshare')
  const message = concat(utf8('SSHSIG'), ...[space, reserved, algorithm, hashing(signed)].map(sshString))
  demand(ed25519.verify(value, message, point, { zip215: false }), 'the registrant signed something else')
  return key
}

const sshString = (part) => concat(word(part.length).slice(28), part)

function sshStrings(data, count) {
  const found = []
  for (let at = 0; at < data.length; ) {
    const end = at + 4 + parseInt(hex(data.slice(at, at + 4)), 16)
    demand(end <= data.length, 'malformed SSH signature')
    found.push(data.slice(at + 4, end))
    at = end
  }
  demand(found.length === count, 'malformed SSH signature')
  return found
}

function checkContract(document, record, trust) {
  const { chain_id: chain, registry } = document.chain
  const isPinned = chain === trust.chain_id && registry.toLowerCase() === trust.registry.toLowerCase()
  demand(isPinned, `the asset is on a ledger that you don't trust: chain ${chain}, registry ${registry}`)
  const address = hex(addressOf(record, trust))
  demand(`0x${address}` === document.address.toLowerCase(), `the record's contract address is 0x${address}`)
  return `the record's contract address is ${document.address}`
}

// --- records ------------------------------------------------------------------------------------------------------

function decodeRecord(kind, data) {
  const form = KINDS[kind]
  demand(form, `unknown kind of asset: ${kind}`)
  demand(data.length >= 82 && data[0] === 1, 'this is not a record of schema 1')
  const links = (data[81] & 0x7f) + (data[81] >> 7)
  demand(data.length === 82 + 20 * links + form.own, 'the record has the wrong length')
  const addresses = Array.from({ length: links }, (_, at) => data.slice(82 + 20 * at, 102 + 20 * at))
  const parents = data[81] & 0x80 ? addresses.slice(1) : addresses
  demand(parents.length >= form.parents && parents.length <= 64, 'the record has the wrong number of parents')
  const own = data.slice(82 + 20 * links)
  const id = data.slice(1, 17)
  return { kind, data, id, commitment: data.slice(17, 49), metadataRoot: data.slice(49, 81), parents, environment: own.slice(0, 32) }
}

function cloneCode(record, trust) {
  const definition = trust.definitions[KINDS[record.kind].number]
  if (!definition) throw new Open(`the trust root has no definition for ${record.kind}`)
  return concat(bytes('363d3d373d3d3d363d73'), bytes(definition, 20), bytes('5af43d82803e903d91602b57fd5bf3'), record.data)
}

function addressOf(record, trust) {
  const code = cloneCode(record, trust)
  const init = concat(Uint8Array.of(0x61, code.length >> 8, code.length & 0xff), bytes('3d81600a3d39f3'), code)
  return keccak(concat(Uint8Array.of(0xff), bytes(trust.registry, 20), record.id, new Uint8Array(16), keccak(init))).slice(12)
}

const commitment = (salt, root) => sha256(concat(utf8('polyshare/content/1'), salt, root))

const resultDigest = (outcome, content, metadata, provenance) =>
  keccak(concat(word(1), word(outcome), content, metadata, provenance))

const revocationDigest = ({ reason, at }) => keccak(concat(word(64), word(at), abiBytes(utf8(reason))))

const abiBytes = (data) => concat(word(data.length), data, new Uint8Array((32 - (data.length % 32)) % 32))

function readMetadata(document) {
  demand(document?.schema === 1 && Array.isArray(document.fields) && Array.isArray(document.padding), 'malformed metadata')
  const fields = document.fields.map(({ name, value, salt }) => {
    const isFlat = value === null || ['string', 'boolean', 'number'].includes(typeof value)
    demand(typeof name === 'string' && name && isFlat, 'malformed metadata')
    return { name, value, key: keccak(utf8(name)), salt: bytes(salt, 32) }
  })
  demand(fields.every((field, at) => !at || compare(fields[at - 1].key, field.key) < 0), 'metadata fields are not sorted')
  let level = [...fields.map(fieldLeaf), ...document.padding.map((leaf) => bytes(leaf, 32))]
  demand(level.length >= 16 && level.length <= 256 && !(level.length & (level.length - 1)), 'malformed metadata')
  while (level.length > 1) {
    level = Array.from({ length: level.length / 2 }, (_, at) => fieldNode(level[2 * at], level[2 * at + 1]))
  }
  return { root: level[0], values: Object.fromEntries(fields.map(({ name, value }) => [name, value])) }
}

function fieldLeaf({ name, value, salt }) {
  const [first, second] = [abiBytes(utf8(name)), abiBytes(utf8(canonical(value)))]
  return keccak(keccak(concat(salt, word(96), word(96 + first.length), first, second)))
}

const fieldNode = (a, b) => keccak(compare(a, b) < 0 ? concat(a, b) : concat(b, a))

/** Whether the metadata with this root has a disclosed field. */
const isField = ({ name, value, salt, proof }, root) =>
  equal(proof.reduce((node, one) => fieldNode(node, bytes(one, 32)), fieldLeaf({ name, value, salt: bytes(salt, 32) })), root)

// --- the ledger's state -------------------------------------------------------------------------------------------

function provenState(proof, header) {
  const nodes = new Map(proof.nodes.map((node) => [hex(keccak(base64(node))), base64(node)]))
  const account = (address) => {
    const found = readTrie(nodes, header.stateRoot, address)
    if (!found.length) return [EMPTY_TRIE, null]
    const fields = decodeRlp(found)
    demand(Array.isArray(fields) && fields.length === 4, 'an account in the proof is malformed')
    return [text(fields[2], 32), text(fields[3], 32)]
  }
  /** The 32 bytes in a contract's storage slot. */
  const read = (address, slot) => {
    const value = readTrie(nodes, account(address)[0], word(slot))
    return value.length ? padded(text(decodeRlp(value))) : new Uint8Array(32)
  }
  const asset = (address) => {
    const [, codeHash] = account(address)
    const code = codeHash ? nodes.get(hex(codeHash)) : new Uint8Array()
    demand(code, `the proof lacks the code of the contract 0x${hex(address)}`)
    return { code, result: read(address, RESULT), revocation: read(address, REVOCATION) }
  }
  return { asset, read, preimage: (digest) => nodes.get(hex(digest)) }
}

function checkLedger(document, record, trust, state) {
  const { code } = state.asset(bytes(document.address, 20))
  if (!code.length) throw new Open('the asset is not on the ledger yet')
  demand(equal(code, cloneCode(record, trust)), `the contract at ${document.address} holds a different record`)
  return 'the record is on the ledger'
}

function checkResult(document, state) {
  const { result } = document
  if (!result) throw new Open(`the job has no result yet: its state is ${document.state}`)
  demand(hex(sha256(utf8(canonical(result.run)))) === result.provenance, 'the run record does not match the result')
  const content = commitment(bytes(result.content.salt, 32), bytes(result.content.root, 32))
  const metadata = readMetadata(result.metadata).root
  const held = state.asset(bytes(document.address, 20)).result
  if (!held.some(Boolean)) throw new Open('the result is not on the ledger yet')
  const expected = resultDigest(result.outcome, content, metadata, bytes(result.provenance, 32))
  demand(equal(held, expected), 'the result does not match the ledger')
  return result.outcome === FAILED ? 'the job failed, according to the ledger' : 'files, run record and metadata match the ledger'
}

/** A translation is also revoked with its model. A reason is shown only if the ledger proves it. */
function checkRevocation({ address, id, revoked }, record, state) {
  const contracts = record.kind === 'translation' ? [[record.parents[0], 'REVOKED with its model']] : []
  contracts.push([bytes(address, 20), 'REVOKED'])
  const found = contracts.map(([one, words]) => [hex(state.asset(one).revocation), words])
  const digests = new Map(found.filter(([digest]) => /[^0]/.test(digest)))
  const words = Number.isSafeInteger(revoked?.at) && digests.get(hex(revocationDigest(revoked)))
  if (words) throw new Revoked(`${words} on ${new Date(revoked.at * 1000).toISOString().slice(0, 10)}: ${revoked.reason}`)
  if (digests.size) throw new Revoked(`${[...digests.values()][0]}; for the reason, run polyshare show ${id}`)
  if (revoked) throw new Open('revoked, but not on the ledger yet')
  return 'not revoked'
}

function checkSources(ancestors, allowRevoked) {
  const names = (test) => ancestors.filter(test).map((one) => one.name).join(', ')
  const [revoked, pending] = [names((one) => one.state?.revocation.some(Boolean)), names((one) => one.isRevoked)]
  if (revoked) return ['refuted', `REVOKED: ${revoked}`, !allowRevoked, true]
  if (pending) return ['open', `revoked, but not on the ledger yet: ${pending}`, !allowRevoked]
  if (ancestors.some((one) => !one.record)) return ['open', 'some sources could not be checked', true]
  return ancestors.length ? ['proven', `${ancestors.length} checked`, true] : null
}

/** Whether there is a newer version that can be used. See polyshare.verify.checks.versions. */
function checkNewest(document, trust, state) {
  const successor = (address) => state.read(address, SUCCESSOR).slice(12)
  const stated = new Map((document.skipped ?? []).map((one) => [one.address.toLowerCase(), one]))
  const skipped = []
  let [at, unusable] = [successor(bytes(document.address, 20)), 0]
  while (at.some(Boolean)) {
    let usable
    try {
      usable = unusable + skipped.length < MAX_VERSIONS ? isUsable(state.asset(at), trust, state) : null
      if (usable === false) {
        at = successor(at)
        unusable += 1
        continue
      }
      const version = stated.get(`0x${hex(at)}`)
      if (stated.delete(`0x${hex(at)}`)) {
        at = successor(at)
        skipped.push(`${version.version} (${version.cause})`)
        continue
      }
    } catch {
      usable = document.kind === 'dataset' // the proof ends here; a dataset gets its record only when it is complete
    }
    if (usable) return ['refuted', `there is a newer version, 0x${hex(at)}`]
    return ['open', `the proof doesn't show whether the newer version 0x${hex(at)} is usable`]
  }
  if (skipped.length) return ['open', `the registry says that the name skips all newer usable versions: ${skipped.join(', ')}`]
  return document.version === null ? null : ['proven', `no newer version${unusable ? `, except ${unusable} failed, unfinished or revoked` : ''}`]
}

/** Null if the proof doesn't show the outcome of its training. */
function isUsable({ code, result, revocation }, trust, state) {
  if (revocation.some(Boolean)) return false
  if (!result.some(Boolean)) return recordOf(code, trust).kind !== 'model'
  const values = state.preimage(result)
  return values ? !equal(values.slice(32, 64), word(FAILED)) : null
}

/** The checks of an alias's move that need no ledger. See polyshare.verify.checks.aliases. */
function checkMove({ alias: { move }, organisation, name, address }, signers, add) {
  const isOwn = move.reference.split('@')[0] === `${organisation}/${name}` && move.asset === address.toLowerCase()
  demand(isOwn, 'its move of an alias is about another asset')
  if (typeof move.signature === 'string') {
    add('alias signed', ...describeSigner(signerOf(move.signature, moveStatement(move)), signers), false)
  } else if (Object.keys(signers).length) {
    add('alias signed', 'open', 'nobody signed the move', false)
  }
}

/** Whether a move is on the ledger, and no later one supersedes it. */
function checkAlias(move, trust, state, time) {
  const { reference, number, previous } = move
  const named = `move ${number} of ${reference}`
  const address = addressOf(moveRecord(move), trust)
  const successor = (one) => state.read(one, SUCCESSOR).slice(12)
  try {
    if (!state.asset(address).code.length) return ['open', `${named} is not on the ledger yet`]
    if (previous && !equal(successor(bytes(previous, 20)), address)) return ['refuted', `${named} is not the move that followed the one before it`]
    if (successor(address).some(Boolean)) return ['refuted', `${reference} has moved on since it pointed to this version (move ${number})`]
  } catch {
    return ['open', `the proof doesn't show ${named}`]
  }
  const approval = move.approved_by ? `; approved by ${move.approved_by}` : ''
  const reason = move.reason ? `; reason: ${move.reason}` : ''
  return ['proven', `${reference} points to this version (move ${number}), with no later move as of ${minute(time)}${approval}${reason}`]
}

function moveStatement({ reference, asset, previous, salt, reason }) {
  const stated = typeof reason === 'string' ? { reason } : {}
  return utf8(canonical({ schema: 'polyshare/alias/1', reference, asset, previous, salt, ...stated }))
}

/** See polyshare.verify.ledger.moves. */
function moveRecord(move) {
  const digest = sha256(moveStatement(move))
  const approval = typeof move.approved_by === 'string' ? { approved_by: move.approved_by } : {}
  const sealed = sha256(utf8(canonical({ statement: hex(digest), number: move.number, signature: move.signature ?? null, ...approval })))
  const links = move.previous ? concat(Uint8Array.of(0x80), bytes(move.previous, 20)) : Uint8Array.of(0)
  return decodeRecord('dataset', concat(Uint8Array.of(1), digest.slice(0, 16), sealed, new Uint8Array(32), links))
}

/** Who repeated the training with the same result, and who with another. See polyshare.verify.checks.attestations. */
function checkAttestations(document, signers, state) {
  const address = bytes(document.address, 20)
  const count = parseInt(hex(state.read(address, ATTESTATIONS)), 16)
  demand(count <= MOST_ATTESTATIONS, `the asset has ${count} attestations, more than ${MOST_ATTESTATIONS}`)
  const first = BigInt(`0x${hex(keccak(word(ATTESTATIONS)))}`)
  const recorded = new Set(Array.from({ length: count }, (_, at) => hex(state.read(address, first + BigInt(at)))))
  const known = new Map((document.attestations ?? []).map((one) => [hex(sha256(utf8(canonical(attestation(one))))), one]))
  const shown = [...known].filter(([digest]) => recorded.has(digest)).map(([, one]) => one)
  const trusted = Object.values(signers).map((line) => hex(keyOf(line)))
  const owners = new Map()
  const named = { MATCH: new Set(), 'SAME-MODEL': new Set(), MISMATCH: new Set(), 'DIFFERENT-ENVIRONMENT': new Set() }
  for (const { organisation, outcome, machine, detail, signature } of shown) {
    const signed = utf8(canonical({ asset: document.address.toLowerCase(), organisation, outcome, machine, detail }))
    const key = signature ? hex(signerOf(signature, signed)) : null
    if (trusted.length && !trusted.includes(key)) continue
    if (key && !owners.has(key)) owners.set(key, organisation)
    const isSameModel = outcome === 'DIFFERENT-ENVIRONMENT' && detail.startsWith('SAME-MODEL: ')
    named[isSameModel ? 'SAME-MODEL' : outcome].add(key ? owners.get(key) : organisation)
  }
  if (!recorded.size) return null
  const against = named.MISMATCH
  const same = new Set([...named.MATCH].filter((one) => !against.has(one)))
  const isOwn = same.delete(document.organisation)
  const sameModel = new Set([...named['SAME-MODEL']].filter((one) => !against.has(one) && !same.has(one)))
  sameModel.delete(document.organisation)
  const unsigned = [...same, ...sameModel, ...against].filter((one) => ![...owners.values()].includes(one))
  const hidden = recorded.size - shown.length
  const detail = [
    `by ${few(same)}, contradicted by ${few(against)}`,
    ...(isOwn ? ['also by its own organisation'] : []),
    ...(sameModel.size ? [`the same model in other bytes: by ${few(sameModel)}`] : []),
    ...(unsigned.length ? [`unsigned: ${few(new Set(unsigned))}`] : []),
    ...(hidden ? [`${hidden} more on the ledger, which this document doesn't have`] : []),
  ].join('; ')
  return [against.size ? 'refuted' : same.size && !hidden ? 'proven' : 'open', detail]
}

const attestation = ({ organisation, outcome, machine, detail, signature, at, salt }) =>
  ({ organisation, outcome, machine, detail, signature, at, salt })

function few(names) {
  const listed = [...names].sort()
  return listed.length ? `${listed.length} (${listed.slice(0, 3).join(', ')}${listed.length > 3 ? ', …' : ''})` : 'nobody'
}

/** All ancestors, nearest first. If there are too many, the last one is not read. See polyshare.verify.checks.lineage. */
function ancestorsOf(document, own, trust, proven) {
  const relatives = new Map(document.lineage.map((relative) => [relative.address.toLowerCase(), relative]))
  const found = new Map()
  const ahead = [...own.parents]
  for (const address of ahead) {
    const at = `0x${hex(address)}`
    if (found.has(at) || found.size > MOST_ANCESTORS) continue
    const state = found.size < MOST_ANCESTORS ? proven.asset(address) : null
    const record = state?.code.length ? recordOf(state.code, trust) : null
    demand(!record || equal(addressOf(record, trust), address), `${at}: its contract holds a different record`)
    const relative = relatives.get(at)
    const shown = relative?.record && !relative.withheld ? relative : null
    const name = record ? `${record.kind.replace('_', ' ')} ${shown ? nameOf(shown, record) : at}` : at
    const isRevoked = state?.revocation.some(Boolean) || relative?.revoked
    found.set(at, { at, state, record, shown, name, link: shown ? name : `${name} (you can't read it)`, isRevoked, isUsed: false })
    ahead.push(...(record?.parents ?? []))
  }
  const children = new Set([own])
  for (const child of children) {
    if (!JOBS.includes(child?.kind)) continue // the parents of an imported model are only its registrant's word
    for (const parent of child.parents.map((address) => found.get(`0x${hex(address)}`)).filter(Boolean)) {
      parent.isUsed = true
      children.add(parent.record)
    }
  }
  return [...found.values()]
}

/** Its name if that is in its record's metadata, else its id. */
function nameOf(relative, record) {
  const fields = (relative.named ?? []).filter((field) => isField(field, record.metadataRoot))
  const { organisation, name, version } = Object.fromEntries(fields.map((field) => [field.name, field.value]))
  if (organisation && name && version) return `${organisation}/${name}@${version}`
  return uuidOf(record)
}

const uuidOf = (record) => hex(record.id).replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')

/** Returns the names of the ancestors that a chain of jobs leads to. */
function checkLineage(document, own, ancestors) {
  const inputs = document.request ? Object.values(document.request.request.inputs ?? {}) : null
  const parents = own.parents.map((address) => `0x${hex(address)}`)
  const entries = document.lineage.filter(({ address }) => address.toLowerCase() === document.address.toLowerCase())
  demand(entries.every((one) => String(one.parents) === String(parents)), 'the document and the record have different inputs')
  const names = []
  for (const { at, state, record, shown, name, link, isUsed } of ancestors) {
    if (!state) throw new Open(`only the first ${MOST_ANCESTORS} ancestors were checked`)
    if (!record) throw new Open(`${at} is not on the ledger yet`)
    const isSame = !shown || (shown.record === hex(record.data) && (shown.id ?? '').replaceAll('-', '') === hex(record.id))
    demand(isSame, `${name}: the document and the ledger have different records`)
    const isInput = inputs && parents.includes(at)
    const content = isInput && contentOfAncestor(shown, state, record)
    demand(!content || inputs.includes(hex(content)), `${name}: the job used different content`)
    if (isUsed) names.push(isInput && !content ? `${link}; can't check that the job used its content` : link)
  }
  return names.join('; ')
}

function recordOf(code, trust) {
  const definition = `0x${hex(code.slice(10, 30))}`
  const number = Object.keys(trust.definitions).find((key) => trust.definitions[key].toLowerCase() === definition)
  const kind = Object.keys(KINDS).find((name) => String(KINDS[name].number) === number)
  demand(kind, 'the contract of an ancestor does not belong to the pinned registry')
  const record = decodeRecord(kind, code.slice(45))
  demand(equal(cloneCode(record, trust), code), "an ancestor's contract has other code")
  return record
}

function contentOfAncestor(relative, state, ancestor) {
  if (!JOBS.includes(ancestor.kind)) return ancestor.commitment
  if (!relative?.result) return null // erased, or withheld from the reader
  const { outcome, commitment: content, metadata_root: metadata, provenance } = relative.result
  const digest = resultDigest(outcome, bytes(content, 32), bytes(metadata, 32), bytes(provenance, 32))
  demand(outcome === 1 && equal(digest, state.result), "an ancestor's result does not match the ledger")
  return bytes(content, 32)
}

function readTrie(nodes, root, key) {
  if (equal(root, EMPTY_TRIE)) return new Uint8Array()
  const load = (digest) => {
    const node = nodes.get(hex(text(digest, 32)))
    demand(node, `the proof lacks the trie's node ${hex(digest).slice(0, 16)}…`)
    return decodeRlp(node)
  }
  let [node, path] = [load(root), hex(keccak(key))]
  for (;;) {
    demand(Array.isArray(node), "a trie's node is not a list")
    let child
    if (node.length === 17) {
      if (!path) return text(node[16])
      child = node[parseInt(path[0], 16)]
      path = path.slice(1)
    } else {
      demand(node.length === 2, "a trie's node has the wrong length")
      const prefix = hex(text(node[0]))
      const isOdd = prefix[0] === '1' || prefix[0] === '3'
      demand(isOdd || prefix.startsWith('00') || prefix.startsWith('20'), "a trie's node has a malformed path")
      const step = prefix.slice(isOdd ? 1 : 2)
      if (prefix[0] >= '2') return step === path ? text(node[1]) : new Uint8Array()
      demand(step, "a trie's node leads nowhere")
      if (!path.startsWith(step)) return new Uint8Array()
      child = node[1]
      path = path.slice(step.length)
    }
    if (!Array.isArray(child) && !child.length) return child
    node = Array.isArray(child) ? child : load(child)
  }
}

// --- who vouches for the block ------------------------------------------------------------------------------------

function checkBlock(proof, trust) {
  if (!proof) throw new Open('the document has no proof')
  const header = readHeader(base64(proof.block.header))
  if (trust.validators) return { header, by: checkSeals(proof, header, trust.validators), time: header.time }
  if (trust.log) return { header, ...checkLog(proof.log, header, trust.log) }
  throw new Open('the trust root names nobody who vouches for blocks')
}

function readHeader(encoded) {
  const items = decodeRlp(encoded)
  demand(Array.isArray(items) && items.length >= 15 && items.length <= 21, 'the block header has the wrong number of fields')
  const header = { encoded, parent: text(items[0], 32), stateRoot: text(items[3], 32), number: integer(items[8]), time: integer(items[11]) }
  text(items[12])
  return Object.assign(header, { items })
}

function seals(header) {
  const extra = decodeRlp(header.items[12])
  demand(Array.isArray(extra) && extra.length === 5, 'the block header has no validators')
  demand(Array.isArray(extra[1]) && Array.isArray(extra[4]), "the block header's validators are malformed")
  const hash = (round) => {
    const items = [...header.items]
    items[12] = encodeRlp([extra[0], extra[1], extra[2], round, []])
    return keccak(encodeRlp(items))
  }
  const validators = extra[1].map((address) => hex(text(address, 20)))
  return { validators, seals: extra[4].map((seal) => text(seal, 65)), signed: hash(extra[3]), hash: hash(new Uint8Array()) }
}

function signersOf({ seals: found, signed }, keys) {
  demand(found.length === keys.length, `the header has ${found.length} seals, but the proof ${keys.length} keys for them`)
  return new Set(
    found.map((seal, at) => {
      const key = base64(keys[at])
      const options = { prehash: false, lowS: true }
      demand(secp256k1.verify(seal.slice(0, 64), signed, concat(Uint8Array.of(4), key), options), 'a seal is not valid')
      return hex(keccak(key).slice(12))
    }),
  )
}

const quorum = (count) => Math.ceil((2 * count) / 3)
const faulty = (count) => Math.floor((count - 1) / 3)
const common = (signers, known) => [...known].filter((one) => signers.has(one)).length

function checkSeals(proof, header, pinned) {
  const signers = signersOf(seals(header), proof.block.keys)
  let known = new Set(pinned.addresses.map((address) => hex(bytes(address, 20))))
  for (const change of proof.changes ?? []) {
    if (common(signers, known) >= quorum(known.size)) break
    if (readHeader(base64(change[0].header)).number > pinned.block) known = changed(change, known)
  }
  const count = common(signers, known)
  if (count < quorum(known.size)) {
    throw new Open(`${quorum(known.size)} of the ${known.size} validators that you trust must have sealed block ${header.number}, but only ${count} did`)
  }
  return `${count} of ${known.size} validators`
}

/** The validators after a change. See `confirms` in polyshare.verify.ledger.headers for the reasons. */
function changed(change, known) {
  const headers = change.map((one) => readHeader(base64(one.header)))
  const found = headers.map(seals)
  const [first] = found
  demand(headers.every((header, at) => !at || equal(header.parent, found[at - 1].hash)), 'headers are not consecutive')
  const isSame = ({ validators }) => String(validators) === String(first.validators)
  demand(found.slice(0, faulty(known.size) + 1).every(isSame), "headers don't list the same validators")
  const signers = found.map((one, at) => signersOf(one, change[at].keys))
  const together = new Set(signers.slice(faulty(known.size)).flatMap((one) => [...one]))
  if (!first.validators.length || common(together, known) < quorum(known.size)) {
    throw new Open('too few of the validators that you trust confirm a change')
  }
  return new Set(first.validators)
}

function checkLog(proof, header, pinned) {
  if (!proof) throw new Open('the proof has no checkpoint of the log that the trust root names')
  const end = proof.checkpoint.lastIndexOf('\n\n')
  demand(end > 0 && proof.checkpoint.endsWith('\n') && proof.checkpoint.length < 16384, 'this is not a signed checkpoint')
  const [body, lines] = [proof.checkpoint.slice(0, end + 1), proof.checkpoint.slice(end + 2, -1).split('\n')]
  const signatures = lines.map((line) => {
    const form = /^— (\S{1,200}) ([A-Za-z0-9+/]{8,200}={0,2})$/.exec(line)
    demand(form, 'a signature line of the checkpoint is malformed')
    return { name: form[1], signature: base64(form[2]) }
  })
  const [origin, size, root] = body.split('\n')
  demand(/^(0|[1-9][0-9]{0,15})$/.test(size ?? ''), 'this is not the checkpoint of a log')
  const trusted = readKey(pinned.key)
  const log = signingLog(origin, trusted)
  demand(origin === log.name && signatureOf(body, signatures, log), `the checkpoint is not signed by the log ${log.name}`)
  checkLeaf(header.encoded, proof.index, Number(size), proof.hashes.map((one) => base64(one)), base64(root))
  if (since(log.name) > since(trusted.name)) throw new Open('the proof is of a log that replaced the one in your trust root')
  const witnesses = new Map((pinned.witnesses ?? []).map((key) => [hex(readKey(key).key), readKey(key)]))
  const count = [...witnesses.values()].filter((witness) => signatureOf(body, signatures, witness)).length
  if (count < (pinned.quorum ?? 0)) throw new Open(`${pinned.quorum} witnesses must have signed the checkpoint, but only ${count} did`)
  const others = count ? `and ${count} of ${pinned.witnesses.length} witnesses` : 'alone'
  const replaced = since(log.name) < since(trusted.name) ? ', in a log that was replaced since' : ''
  const daters = pinned.quorum ? [...witnesses.values()] : [datingKey(log)]
  const signed = signedAt(body, signatures, daters, pinned.quorum || 1) ?? header.time
  const isNewest = proof.index === Number(size) - 1
  return { by: `the operator's key ${others}${replaced}`, time: isNewest ? signed : Math.min(signed, header.time) }
}

/** A log's key in the form of a witness's, with which the log signs the time at which a checkpoint is current. */
function datingKey({ name, key: logKey }) {
  const key = concat(Uint8Array.of(4), logKey.slice(1))
  return { name, id: keyId(name, key), key }
}

/** The latest time that the signatures of `needed` witnesses reach; null if too few signed. */
function signedAt(body, signatures, witnesses, needed) {
  const found = witnesses.filter(({ key }) => key[0] === 4).map((witness) => signatureOf(body, signatures, witness))
  const times = found.filter(Boolean).map(({ signature }) => parseInt(hex(signature.slice(4, 12)), 16))
  return times.length < needed ? null : Math.min(times.sort((a, b) => b - a)[needed - 1], LATEST_TIME)
}

// A log that has lost entries is replaced by one with the same key, whose name ends in the time at which it began.
const SINCE = /\/since-([1-9][0-9]{0,9})$/
const since = (name) => Number(SINCE.exec(name)?.[1] ?? 0)

function signingLog(origin, { name: known, key }) {
  const name = known.replace(SINCE, '') + (SINCE.exec(origin)?.[0] ?? '')
  return { name, id: keyId(name, key), key }
}

function keyId(name, key) {
  return sha256(concat(utf8(`${name}\n`), key)).slice(0, 4)
}

function readKey(line) {
  const [name, id, ...rest] = line.split('+')
  const key = base64(rest.join('+'))
  const digest = keyId(name, key)
  demand(key.length === 33 && [1, 4].includes(key[0]) && hex(digest) === id, `${line} is not a verifier key`)
  return { name, id: digest, key }
}

function signatureOf(body, signatures, { name, id, key }) {
  return signatures.find(({ name: signer, signature }) => {
    if (signer !== name || !equal(signature.slice(0, 4), id)) return false
    let [signed, rest] = [body, signature.slice(4)]
    if (key[0] === 4) {
      if (rest.length !== 72) return false
      signed = `cosignature/v1\ntime ${BigInt(`0x${hex(rest.slice(0, 8))}`)}\n${body}`
      rest = rest.slice(8)
    }
    try {
      return rest.length === 64 && ed25519.verify(rest, utf8(signed), key.slice(1), { zip215: false })
    } catch {
      return false
    }
  })
}

// --- Merkle trees (RFC 6962) --------------------------------------------------------------------------------------

const leafHash = (leaf) => sha256(concat(Uint8Array.of(0), leaf))
const nodeHash = (left, right) => sha256(concat(Uint8Array.of(1), left, right))

function treeRoot(level) {
  if (!level.length) return sha256(new Uint8Array())
  while (level.length > 1) {
    const next = []
    for (let at = 0; at < level.length; at += 2) next.push(at + 1 < level.length ? nodeHash(level[at], level[at + 1]) : level[at])
    level = next
  }
  return level[0]
}

function checkLeaf(leaf, index, count, proof, expected) {
  const isPlace = Number.isSafeInteger(index) && Number.isSafeInteger(count) && index >= 0 && index < count
  demand(isPlace && proof.length <= 64, 'the proof does not lead to the root')
  let [node, position, last] = [leafHash(leaf), index, count - 1]
  const up = () => ([position, last] = [Math.floor(position / 2), Math.floor(last / 2)])
  for (const sibling of proof) {
    demand(last, 'the proof is too long')
    if (position % 2 || position === last) {
      node = nodeHash(sibling, node)
      while (position % 2 === 0 && position) up()
    } else node = nodeHash(node, sibling)
    up()
  }
  demand(!last && equal(node, expected), 'the proof does not lead to the root')
}

// --- RLP: only the canonical form ---------------------------------------------------------------------------------

function encodeRlp(item) {
  const withLength = (kind, content) => {
    if (content.length < 56) return concat(Uint8Array.of(kind + content.length), content)
    const length = bytes(content.length.toString(16).padStart(content.length > 0xffff ? 6 : content.length > 0xff ? 4 : 2, '0'))
    return concat(Uint8Array.of(kind + 55 + length.length), length, content)
  }
  if (Array.isArray(item)) return withLength(0xc0, concat(...item.map(encodeRlp)))
  return item.length === 1 && item[0] < 0x80 ? item : withLength(0x80, item)
}

function decodeRlp(data) {
  const read = (start, end, depth) => {
    demand(start < end, 'RLP: too short')
    const first = data[start]
    if (first < 0x80) return [data.slice(start, start + 1), start + 1]
    let [length, from] = [first & 0x3f, start + 1]
    if (length > 55) {
      const size = length - 55
      demand(from + size <= end && data[from] && size < 5, 'RLP: bad length')
      length = parseInt(hex(data.slice(from, from + size)), 16)
      from += size
      demand(length > 55, 'RLP: long form of a short length')
    }
    const stop = from + length
    demand(stop <= end, 'RLP: too short')
    if (first < 0xc0) {
      demand(length !== 1 || data[from] >= 0x80, 'RLP: long form of a single byte')
      return [data.slice(from, stop), stop]
    }
    demand(depth, 'RLP: nested too deeply')
    const items = []
    while (from < stop) {
      const [item, next] = read(from, stop, depth - 1)
      items.push(item)
      from = next
    }
    return [items, stop]
  }
  const [item, end] = read(0, data.length, DEEPEST)
  demand(end === data.length, 'RLP: bytes after the end')
  return item
}

function text(item, length) {
  demand(!Array.isArray(item) && (length === undefined || item.length === length), `RLP: not a string of ${length} bytes`)
  return item
}

function integer(item) {
  demand(!Array.isArray(item) && item[0] !== 0 && item.length <= 6, 'RLP: not a number')
  return item.length ? parseInt(hex(item), 16) : 0
}

// --- bytes and JSON -----------------------------------------------------------------------------------------------

function demand(condition, message) {
  if (!condition) throw new Refuted(message)
}

/** RFC 8785: sorted names, and numbers as JavaScript writes them. */
function canonical(value) {
  if (Array.isArray(value)) return `[${value.map(canonical).join(',')}]`
  if (typeof value === 'string') demand(value.isWellFormed(), 'a text is not valid Unicode')
  if (typeof value === 'number') demand(Number.isFinite(value) && (!Number.isInteger(value) || Number.isSafeInteger(value)), 'a number is too large')
  if (value === null || typeof value !== 'object') return JSON.stringify(value)
  return `{${Object.keys(value).sort().map((name) => `${canonical(name)}:${canonical(value[name])}`).join(',')}}`
}

function bytes(digits, length) {
  const found = String(digits).replace(/^0x/, '')
  demand(/^([0-9a-fA-F]{2})*$/.test(found) && (length === undefined || found.length === 2 * length), `not ${length} bytes in hexadecimal`)
  return Uint8Array.from(found.match(/../g) ?? [], (pair) => parseInt(pair, 16))
}

function base64(encoded) {
  demand(/^([A-Za-z0-9+/]{4})*([A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$/.test(encoded), 'not base64')
  return Uint8Array.from(atob(encoded), (character) => character.charCodeAt(0))
}

const utf8 = (value) => new TextEncoder().encode(value)
const hex = (data) => Array.from(data, (byte) => byte.toString(16).padStart(2, '0')).join('')
const word = (number) => bytes(number.toString(16).padStart(64, '0'))
const equal = (a, b) => a.length === b.length && a.every((byte, at) => byte === b[at])

function padded(data) {
  demand(data.length <= 32, 'more than 32 bytes')
  return concat(new Uint8Array(32 - data.length), data)
}

function concat(...parts) {
  const joined = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0))
  let at = 0
  for (const part of parts) {
    joined.set(part, at)
    at += part.length
  }
  return joined
}

function compare(a, b) {
  const at = a.findIndex((byte, index) => byte !== b[index])
  return at < 0 ? a.length - b.length : at >= b.length ? 1 : a[at] - b[at]
}
