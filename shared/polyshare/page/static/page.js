// What the pages do beyond HTML: search while typing, progress of jobs, and copying.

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
      if (next) {
        element.replaceWith(next);
        next.querySelector(".log")?.scrollTo(0, 1e9);
      }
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
