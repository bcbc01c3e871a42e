// Keeps the link `current` on the verified standalone.onnx of an alias.
//
//   TOKEN=… node update.mjs URL org/name@alias [--follow]
//
// It reads the trust root from trust.json, and removes the link when the model is recalled.
import { createHash } from "node:crypto";
import * as fs from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { InferenceSession, Tensor } from "onnxruntime-node";
import { addressOfMove, parse, verify } from "./verifier.mjs";

const [url, alias, follows] = process.argv.slice(2);
const trust = parse(fs.readFileSync("trust.json", "utf8"));
const FILES = ["standalone.onnx", "standalone.json"];
const WAIT_SECONDS = 60;
const RETRY_SECONDS = 5;

async function get(path) {
  const headers = { authorization: `Bearer ${process.env.TOKEN}` };
  const answer = await fetch(url + path, { headers, signal: AbortSignal.timeout(10 * WAIT_SECONDS * 1000) });
  if (!answer.ok) throw new Error(`${path}: ${await answer.text()}`);
  return Buffer.from(await answer.arrayBuffer());
}

const getJson = async (path) => parse(String(await get(path)));
const present = () => (fs.existsSync("current") ? parse(fs.readFileSync("current/polyshare.json", "utf8")) : null);

/** An asset's document, with a new proof from the ledger. */
async function withProof(document) {
  const move = document.alias ? `?move=${addressOfMove(document.alias.move, trust)}` : "";
  return { ...document, proof: await getJson(`/prove/proof/${document.address}${move}`) };
}

function check(document, files) {
  const hashed = Object.entries(files).map(([name, bytes]) => {
    return [name, { size: bytes.length, sha256: createHash("sha256").update(bytes).digest("hex") }];
  });
  return verify(document, trust, Object.fromEntries(hashed), null, { partial: true });
}

/** The model's document. The device needs none of its files, but all other claims, and the alias, must be proven. */
async function provenModel() {
  const model = await withProof(await getJson(`/fetch_asset/${alias}`));
  if (model.alias?.move.reference !== alias) throw new Error(`${alias} is no alias, such as acme/late@production`);
  const checks = check(model, {}).checks.filter(({ name }) => name !== "files");
  const failed = checks.find(({ name, needed, outcome }) => (needed || name === "alias") && outcome !== "proven");
  if (failed) throw new Error(`${alias} is not verified: ${failed.detail}`);
  return model;
}

/** A made-up input. The values of a frame repeat until it is full. */
function madeUp({ name, kind, dtype }, { inputs, shape }) {
  const values = inputs[name];
  if (kind !== "frame") return new Tensor(kind === "number" ? "float64" : "string", values);
  const length = shape.reduce((product, size) => product * size);
  const pixels = Array.from({ length }, (_, at) => values[at % values.length]);
  return new Tensor(dtype, pixels, shape);
}

/** Throws unless this machine's runtime gives the expected answers to the made-up inputs. */
async function test(files) {
  const { inputs, test: rows } = JSON.parse(files["standalone.json"]);
  const typed = (input) => [input.name, madeUp(input, rows)];
  const session = await InferenceSession.create(files["standalone.onnx"]);
  const answers = await session.run(Object.fromEntries(inputs.map(typed)));
  await session.release();
  for (const [name, expected] of Object.entries(rows.outputs)) {
    const found = answers[name].data;
    const allowed = rows.tolerance * Math.max(...expected.map(Math.abs));
    const isRight = (value, at) => found[at] === value || Math.abs(Number(found[at]) - value) <= allowed;
    if (!expected.every(isRight)) throw new Error(`this runtime gives another ${name} than the registry's`);
  }
}

/** Each version gets a folder of its own, and the link switches in one step. */
function install(folder, files) {
  fs.mkdirSync(folder, { recursive: true });
  for (const [name, bytes] of Object.entries(files)) fs.writeFileSync(`${folder}/${name}`, bytes, { flush: true });
  fs.rmSync("next", { force: true });
  fs.symlinkSync(folder, "next");
  fs.renameSync("next", "current");
}

async function update() {
  const model = await provenModel();
  const { translation: id } = await getJson(`/query_status/${model.id}`);
  const translation = await withProof(await getJson(`/fetch_asset/${id}`));
  if (translation.address === present()?.address) return;
  const paths = translation.result.content.files.map(({ path }) => path);
  if (!paths.includes(FILES[0])) throw new Error(`${alias} has no ${FILES[0]}: its certificate says why`);
  const files = {};
  for (const name of FILES) files[name] = await get(`/fetch_asset/${id}/files/${name}`);
  const { verdict, summary } = check(translation, files);
  if (verdict !== "verified") throw new Error(summary);
  const [parent] = translation.lineage.find(({ address }) => address === translation.address).parents;
  const isOfModel = translation.kind === "translation" && parent === model.address.toLowerCase();
  if (!isOfModel) throw new Error("these files are no translation of that model");
  await test(files);
  install(`versions/${translation.address}`, { ...files, "polyshare.json": JSON.stringify(translation) });
  console.log(`using ${model.organisation}/${model.name}@${model.version}`);
}

/** Wait for a change after the `cursor`, obey a recall, and return the next cursor. */
async function waitForNews(cursor) {
  const query = new URLSearchParams({ ref: alias });
  if (present()) query.set("contract", present().address);
  const news = String(await get(`/prove/changes?${query}${cursor ? `&since=${cursor}&wait=${WAIT_SECONDS}` : ""}`));
  if (!news) return cursor;
  const hint = parse(news);
  if (hint.revoked || hint.sources_revoked || hint.revoked_contracts?.length) {
    fs.rmSync("current");
    console.log("the model is recalled");
  }
  return hint.cursor;
}

let cursor = null;
do {
  try {
    cursor = await waitForNews(cursor);
    await update();
  } catch (error) {
    console.error(error.message);
    if (!follows) process.exit(1);
    cursor = null;
    await sleep(RETRY_SECONDS * 1000);
  }
} while (follows);
