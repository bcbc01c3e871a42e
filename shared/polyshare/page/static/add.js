// Registers the files that somebody chooses or drops as a dataset.

const PART = 16 * 1024 * 1024, LARGEST = 2 ** 31, MOST = 2000;
const hex = (buffer) => [...new Uint8Array(buffer)].map((byte) => byte.toString(16).padStart(2, "0")).join("");
const sha256 = async (data) => hex(await crypto.subtle.digest("SHA-256", data));

const partSize = (size) => { let part = PART; while (size > part * 10000) part *= 2; return part; };

const describe = async ({ path, file }) => {
  const data = await file.arrayBuffer(), step = partSize(file.size), parts = [];
  if (file.size > step) for (let at = 0; at < file.size; at += step) parts.push(await sha256(data.slice(at, at + step)));
  return { path, size: file.size, digest: `sha256:${await sha256(data)}`, parts };
};

const call = async (url, body, headers = {}) => {
  const options = { method: "POST", headers: { "content-type": "application/json", ...headers }, body: JSON.stringify(body) };
  const answer = await fetch(url, options), found = await answer.json();
  if (!answer.ok) throw new Error(found.detail || answer.statusText);
  return found;
};

const entries = async (item, above = "") => {
  if (item.isFile) return [{ path: above + item.name, file: await new Promise((done, fail) => item.file(done, fail)) }];
  const reader = item.createReader(), found = [];
  for (;;) {
    const some = await new Promise((done, fail) => reader.readEntries(done, fail));
    if (!some.length) return found;
    for (const one of some) found.push(...await entries(one, `${above}${item.name}/`));
  }
};

const form = document.getElementById("add"), { root } = form.dataset;
const say = (text) => { document.getElementById("said").textContent = text; };
const show = (...elements) => document.getElementById("chosen").replaceChildren(...elements);
const counted = (count) => `${count.toLocaleString("en")} file${count === 1 ? "" : "s"}`;

const listed = (title, paths) => {
  const [details, summary, list] = ["details", "summary", "pre"].map((tag) => document.createElement(tag));
  summary.textContent = title;
  list.textContent = [...paths.slice(0, 200), ...(paths.length > 200 ? ["…"] : [])].join("\n");
  details.append(summary, list);
  details.open = paths.length <= 10;
  return details;
};

// As on the command line, a single folder is not part of the paths. The registry knows which files to leave out.
const select = async (found) => {
  const tops = new Set([...found.keys()].map((path) => path.slice(0, path.indexOf("/") + 1)));
  const folder = tops.size === 1 ? [...tops][0] : "";
  const all = [...found].map(([path, file]) => ({ path: path.slice(folder.length).normalize("NFC"), file }));
  const { paths } = await call(`${root}/left-out`, { paths: all.map(({ path }) => path).sort() });
  const leftOut = new Set(paths);
  return [all.filter(({ path }) => !leftOut.has(path)), paths];
};

const offered = new Map(), forget = document.getElementById("forget");  // all dropped and chosen files, by path
let choice = Promise.resolve([]);  // a promise, so that Register waits for the newest choice
const choose = (arriving) => {
  choice = choice.then(async () => {
    show("Reading …");
    forget.hidden = false;
    for (const { path, file } of await arriving) offered.set(path, file);
    const [chosen, leftOut] = await select(offered);
    const bytes = chosen.reduce((sum, { file }) => sum + file.size, 0).toLocaleString("en");
    const others = leftOut.length ? [listed(`Left out, as hidden, half-written or polyshare's own: ${counted(leftOut.length)}`, leftOut)] : [];
    show(listed(`To register: ${counted(chosen.length)}, ${bytes} bytes`, chosen.map(({ path }) => path).sort()), ...others);
    return chosen;
  }).catch((error) => { show(`The files can't be read: ${error.message}`); return []; });
};
forget.addEventListener("click", () => {
  choice = choice.then(() => {
    offered.clear();
    show("No files chosen.");
    forget.hidden = true;
    return [];
  });
});

for (const input of form.querySelectorAll("input[type=file]")) input.addEventListener("change", () => {
  choose([...input.files].map((file) => ({ path: file.webkitRelativePath || file.name, file })));
  input.value = "";
});
const drop = form.querySelector(".drop");
for (const name of ["dragover", "dragleave", "drop"]) drop.addEventListener(name, (event) => {
  event.preventDefault();
  drop.classList.toggle("over", name === "dragover");
});
drop.addEventListener("drop", (event) => {
  const items = [...event.dataTransfer.items].map((item) => item.webkitGetAsEntry()).filter(Boolean);
  choose(Promise.all(items.map((item) => entries(item))).then((found) => found.flat()));
});

// Says if the name exists. Returns whether that is news.
let announced = "";
const fullName = () => `${form.organisation?.value ?? form.dataset.organisation}/${form.name.value}`;
const announce = async () => {
  const name = fullName();
  if (name === announced) return false;
  const { found } = await (await fetch(`${root}/?${new URLSearchParams({ q: name, versions: "newest" })}`, { headers: { accept: "application/json" } })).json();
  const earlier = found?.assets.find((asset) => `${asset.organisation}/${asset.name}` === name);
  if (name !== fullName()) return true;
  document.getElementById("existing").textContent = earlier ? `${name}@${earlier.version} exists. These files become its next version, which keeps its metadata.` : "";
  announced = name;
  return Boolean(earlier);
};
let typing;
form.addEventListener("input", () => {
  clearTimeout(typing);
  typing = setTimeout(() => announce().catch(() => {}), 200);  // Register asks again
});

// The same request gets the same key, so that a repetition after a lost answer registers nothing twice.
const keys = new Map();
const keyOf = (body) => {
  const text = JSON.stringify(body);
  if (!keys.has(text)) keys.set(text, crypto.randomUUID());
  return keys.get(text);
};

form.addEventListener("submit", async (event) => {
  event.preventDefault();
  const button = form.querySelector("button.primary");
  button.disabled = true;
  try {
    const chosen = await choice;
    if (!chosen.length) throw new Error("Choose files first.");
    if (chosen.length > MOST) throw new Error(`There are ${chosen.length} files: use the command line for more than ${MOST}.`);
    const large = chosen.find(({ file }) => file.size > LARGEST);
    if (large) throw new Error(`${large.path} is larger than 2 GiB: use the command line for it.`);
    if (await announce()) throw new Error("Press Register again to add the next version.");
    const files = [];
    for (const one of chosen) {
      say(`Hashing ${files.length + 1} of ${chosen.length}`);
      files.push(await describe(one));
    }
    const licence = form.licence.value.trim(), organisation = form.organisation?.value;
    const body = { name: form.name.value, files, metadata: licence ? { licence } : {}, ...(organisation && { organisation }) };
    if (form.visibility.value) body.visibility = form.visibility.value;
    let answer = await call(`${root}/datasets`, body, { "idempotency-key": keyOf(body) });
    const missing = new Set(answer.missing || []), byPath = new Map(chosen.map(({ path, file }) => [path, file]));
    let sent = 0;
    for (const { path, size, digest, parts } of files.filter(({ path }) => missing.has(path))) {
      say(`Uploading ${++sent} of ${missing.size}`);
      const hashes = parts.length ? parts : [digest.slice(7)], step = partSize(size);
      for (const [index, hash] of hashes.entries()) {
        const { urls: [signed] } = await call(`${root}/datasets/${answer.id}/urls`, { parts: [{ path, part: index + 1, sha256: hash }] });
        if (!signed) continue;
        const data = byPath.get(path).slice(index * step, (index + 1) * step, "");
        const put = await fetch(signed.url, { method: "PUT", headers: signed.headers, body: data });
        if (!put.ok) throw new Error(`The store did not accept ${path}: it may have changed. Try again.`);
      }
    }
    while (!answer.address) answer = await call(`${root}/datasets/${answer.id}/confirm`, {});
    location.assign(`${root}/assets/${answer.id}`);
  } catch (error) {
    say(error.message);
    button.disabled = false;
  }
});
