// What the pages do beyond HTML: search while typing, progress of jobs, copying, and registering a folder.

const parse = (text) => new DOMParser().parseFromString(text, "text/html");

const search = document.querySelector("form[data-search]");
const results = () => document.getElementById("results");
let timer, latest = 0;
search?.addEventListener("input", () => {
  if (!results()) return;
  clearTimeout(timer);
  timer = setTimeout(async () => {
    const url = `${search.action}?${new URLSearchParams(new FormData(search))}`, turn = ++latest;
    const answer = await fetch(url, { headers: { accept: "text/html" } });
    if (turn !== latest || answer.redirected) return;
    const page = parse(await answer.text()), found = page.getElementById("results");
    if (found) results().replaceWith(found);
    else results().replaceChildren(page.getElementById("problem") ?? answer.statusText);
    history.replaceState(null, "", url);
  }, 150);
});

const follow = (element) => {
  if (!element?.dataset.live) return;
  setTimeout(async () => {
    try {
      const answer = await fetch(element.dataset.live, { headers: { accept: "text/html" } });
      const next = answer.ok && parse(await answer.text()).getElementById(element.id);
      if (next && !next.dataset.live) return location.reload();  // finished: the page has more to show
      if (next) element.replaceWith(next);
      follow(next || element);
    } catch { follow(element); }
  }, 1500);
};
follow(document.getElementById("progress"));

for (const button of document.querySelectorAll("[data-copy]")) {
  button.hidden = !navigator.clipboard;
  button.addEventListener("click", async () => {
    await navigator.clipboard.writeText(button.previousElementSibling.textContent);
    button.textContent = "Copied";
  });
}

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

const form = document.getElementById("add");
if (form) {
  let chosen = [];
  const say = (text) => { document.getElementById("said").textContent = text; };
  const choose = (found) => {
    // The folder itself is not part of the paths, and hidden files are left out, as on the command line.
    chosen = found.map(({ path, file }) => ({ path: path.replace(/^[^/]*\//, "").normalize("NFC"), file }))
      .filter(({ path }) => !path.split("/").some((name) => name.startsWith(".")));
    const bytes = chosen.reduce((sum, { file }) => sum + file.size, 0);
    document.getElementById("chosen").textContent = `${chosen.length} files, ${bytes.toLocaleString()} bytes`;
  };
  form.files.addEventListener("change", () => choose([...form.files.files].map((file) => ({ path: file.webkitRelativePath || file.name, file }))));
  const drop = form.querySelector(".drop");
  for (const name of ["dragover", "dragleave", "drop"]) drop.addEventListener(name, (event) => {
    event.preventDefault();
    drop.classList.toggle("over", name === "dragover");
  });
  drop.addEventListener("drop", async (event) => {
    const items = [...event.dataTransfer.items].map((item) => item.webkitGetAsEntry()).filter(Boolean);
    choose((await Promise.all(items.map((item) => entries(item)))).flat());
  });
  form.addEventListener("submit", async (event) => {
    event.preventDefault();
    const button = form.querySelector("button");
    try {
      if (!chosen.length) throw new Error("Choose a folder first.");
      if (chosen.length > MOST) throw new Error(`That are ${chosen.length} files: use the command line for more than ${MOST}.`);
      const large = chosen.find(({ file }) => file.size > LARGEST);
      if (large) throw new Error(`${large.path} is larger than 2 GiB: use the command line for it.`);
      button.disabled = true;
      const files = [];
      for (const one of chosen) {
        say(`Hashing ${files.length + 1} of ${chosen.length}`);
        files.push(await describe(one));
      }
      const licence = form.licence.value.trim(), organisation = form.organisation?.value;
      const body = { name: form.name.value, files, metadata: licence ? { licence } : {}, ...(organisation && { organisation }) };
      let answer = await call(form.dataset.url, body, { "idempotency-key": crypto.randomUUID() });
      const missing = new Set(answer.missing || []), byPath = new Map(chosen.map(({ path, file }) => [path, file]));
      let sent = 0;
      for (const { path, size, digest, parts } of files.filter(({ path }) => missing.has(path))) {
        say(`Uploading ${++sent} of ${missing.size}`);
        const hashes = parts.length ? parts : [digest.slice(7)], step = partSize(size);
        for (const [index, hash] of hashes.entries()) {
          const { urls: [signed] } = await call(`${form.dataset.url}/${answer.id}/urls`, { parts: [{ path, part: index + 1, sha256: hash }] });
          if (!signed) continue;
          const data = byPath.get(path).slice(index * step, (index + 1) * step, "");
          const put = await fetch(signed.url, { method: "PUT", headers: signed.headers, body: data });
          if (!put.ok) throw new Error(`The store did not accept ${path}: it may have changed. Try again.`);
        }
      }
      while (!answer.address) answer = await call(`${form.dataset.url}/${answer.id}/confirm`, {});
      location.assign(form.dataset.assets + answer.id);
    } catch (error) {
      say(error.message);
      button.disabled = false;
    }
  });
}
