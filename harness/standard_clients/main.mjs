// The main job with Node's fetch: node main.mjs URL. See runner.py.
import { randomUUID } from "node:crypto";
import { openAsBlob, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";

async function send(path, options = {}) {
  const headers = { authorization: `Bearer ${process.env.TOKEN}`, ...options.headers };
  const answer = await fetch(process.argv[2] + path, { ...options, headers });
  if (answer.status === 503) {
    await sleep(1000 * answer.headers.get("retry-after"));
    return send(path, options);
  }
  if (!answer.ok) throw new Error(`${path}: ${answer.status} ${await answer.text()}`);
  return answer;
}

async function finish(asset) {
  for (;;) {
    const status = await (await send(`/query_status/${asset}?wait=30`)).json();
    if (status.state === "failed") throw new Error(status.reason);
    if (status.finished) return;
  }
}

async function download(path, file) {
  writeFileSync(file, Buffer.from(await (await send(path)).arrayBuffer()));
}

const form = new FormData();
form.set("name", "node-rows");
form.set("file", await openAsBlob("rows.csv"), "rows.csv");
const dataset = await (await send("/register_dataset/", { method: "POST", body: form })).json();

const headers = { "content-type": "application/json", "idempotency-key": `"${randomUUID()}"` };
const body = JSON.stringify({ name: "node-model", dataset: dataset.id, image: "uv:sklearn", metadata: null });
const model = await (await send("/register_model/", { method: "POST", headers, body })).json();

await finish(model.id);
await download(`/fetch_asset/${model.id}/archive.tar`, "model.tar");
await download(`/fetch_asset/${model.id}/onnx.tar`, "onnx.tar");
