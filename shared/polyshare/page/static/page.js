// What the pages do beyond HTML: search while typing, progress of jobs, ticks, and copying.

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
    showTicks();
    history.replaceState(null, "", url);
  }, 150);
});

// A page with unfinished work asks for itself again. Its parts with data-live follow each answer, and all of it
// follows when the work reaches another phase.
const POLL_MS = 2000;
const pendingIn = (page) => [...page.querySelectorAll("[data-pending]")].map((mark) => mark.dataset.pending).join();
const isTyping = () => document.activeElement?.matches("main :is(input:not([type=checkbox]), textarea, select)");

async function update() {
  const address = location.href;
  const answer = await fetch(address, { headers: { accept: "text/html" } });
  const page = parse(await answer.text());
  if (!answer.ok || address !== location.href) return;
  const hasNewPhase = pendingIn(page) !== pendingIn(document);
  if (hasNewPhase && !isTyping()) {
    document.getElementById("main").replaceWith(page.getElementById("main"));
    showTicks();
    showCopyButtons();
  } else {
    for (const part of document.querySelectorAll("[data-live]")) part.replaceWith(page.getElementById(part.id) ?? part);
  }
  document.querySelector("[data-live] .log")?.scrollTo(0, 1e9);
}

async function follow() {
  if (pendingIn(document) && !document.hidden) await update().catch(() => { /* the registry may answer again */ });
  setTimeout(follow, POLL_MS);
}
setTimeout(follow, POLL_MS);

// Ticks last across the pages and searches of the list, until they are compared.
const ticked = new Set(JSON.parse(sessionStorage.getItem("ticked") ?? "[]"));
const saveTicks = () => sessionStorage.setItem("ticked", JSON.stringify([...ticked]));
function showTicks() {
  const form = results()?.querySelector("form");
  if (!form) return;
  const elsewhere = new Set(ticked);
  for (const box of form.querySelectorAll("[type=checkbox]")) box.checked = elsewhere.delete(box.value);
  const hidden = [...elsewhere].map((value) => Object.assign(document.createElement("input"), { type: "hidden", name: "refs", value }));
  form.querySelector(".elsewhere").replaceChildren(elsewhere.size ? `with ${elsewhere.size} from other pages` : "", ...hidden);
}
document.addEventListener("change", ({ target }) => {
  if (!target.matches("#results [name=refs]")) return;
  if (target.checked) ticked.add(target.value);
  else ticked.delete(target.value);
  saveTicks();
});
document.addEventListener("submit", ({ target }) => {
  if (!target.matches("#results form")) return;
  ticked.clear();
  saveTicks();
});
showTicks();

function showCopyButtons() {
  for (const button of document.querySelectorAll("[data-copy]")) {
    button.hidden = !navigator.clipboard;
    button.addEventListener("click", async () => {
      await navigator.clipboard.writeText(button.previousElementSibling.textContent);
      button.textContent = "Copied";
    });
  }
}
showCopyButtons();
