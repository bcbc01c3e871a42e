// The form for the raw columns of a standalone.onnx. The file itself turns them into the model's features.

export const make = (tag, properties = {}, ...children) => {
  const element = Object.assign(document.createElement(tag), properties);
  element.append(...children);
  return element;
};

const NUMBER = /^[-+]?(\d+\.?\d*|\.\d+)(e[-+]?\d+)?$/i;
const TIME_TYPES = { date: "date", datetime: "datetime-local", time: "time" };
const UTC = "+00:00";
export const DATE_LENGTH = "2024-01-31".length;

/** The number in a text; NaN if the text is empty. Throws an Error for any other spelling. */
export function readNumber(name, text) {
  if (!text.trim()) return Number.NaN;
  if (!NUMBER.test(text.trim())) throw new Error(`${name} is not a number: write it as 1234.5.`);
  return Number(text);
}

const fold = (text) => text.normalize("NFKC").toLowerCase().trim().split(/\s+/).join(" ");

/** The category that a text spells, or else the text without the spaces around it. */
function readCategory(text, categories, ignoresCase) {
  if (categories.includes(text)) return text;
  const similar = ignoresCase ? categories.filter((category) => fold(category) === fold(text)) : [];
  return similar.length === 1 ? similar[0] : text.trim();
}

function inputFor({ kind }, listId) {
  if (kind === "text") return make("textarea", { rows: 3, cols: 60 });
  if (kind in TIME_TYPES) return make("input", { type: TIME_TYPES[kind], step: "any" });
  const input = make("input", { type: "text" }); // a field of the type number would turn 0,5 into 5
  if (kind === "category") input.setAttribute("list", listId);
  return input;
}

function field(column, position, name, usual) {
  const input = Object.assign(inputFor(column, `categories-${position}`), { ariaLabel: name });
  const fill = (cell) => {
    if (column.kind === "date" && cell.length > DATE_LENGTH) input.type = TIME_TYPES.datetime;
    input.value = column.kind in TIME_TYPES ? cell.replace(/(\.\d{3})\d+/, "$1") : (cell ?? "");
  };
  const read = () => {
    if (input.validity.badInput) throw new Error(`${name} is incomplete.`);
    if (column.kind === "number") return readNumber(name, input.value);
    const text = input.value.normalize();
    return column.kind === "category" ? readCategory(text, column.categories, usual?.ignores_case) : text;
  };
  return { input, fill, read };
}

function titleOf({ name, kind, unit, zone }, isOfWindow) {
  if (zone === UTC) return `${name} (UTC)`;
  if (zone) return `${name} (local time: ${zone})`;
  if (isOfWindow && kind === "datetime") return `${name} (UTC, if the data have a zone)`;
  return unit ? `${name} (${unit})` : name;
}

function asTable(columns, rows) {
  const titles = columns.map((column) => make("th", { scope: "col" }, titleOf(column, true)));
  const lines = rows.map((row) => make("tr", {}, ...row.map(({ input }) => make("td", {}, input))));
  const caption = make("caption", {}, "The readings of one machine, oldest first");
  const table = make("table", {}, caption, make("thead", {}, make("tr", {}, ...titles)), make("tbody", {}, ...lines));
  return make("div", { className: "scroll readings" }, table);
}

function asLabels(columns, [row]) {
  const labels = columns.map((column, at) => make("label", {}, titleOf(column, false), row[at].input));
  return make("div", { className: "cells" }, ...labels);
}

/**
 * The fields for one answer: a row, or the readings of a window. `described` is the content of standalone.json.
 * `usual` has the training's values by column.
 * `fill(cells, start)` shows cells that are given by column, and `read()` returns the typed ones in that form.
 */
export function formOf({ inputs: columns, window: length }, usual) {
  const nameOf = ({ name }, row) => (length ? `${name} of reading ${row + 1}` : name);
  const rows = Array.from({ length: length ?? 1 }, (_, row) =>
    columns.map((column, at) => field(column, at, nameOf(column, row), usual[column.name])),
  );
  const lists = columns.map(({ categories = [] }, at) =>
    make("datalist", { id: `categories-${at}` }, ...categories.map((text) => new Option(text, text))),
  );
  const fill = (cells, start) => {
    for (const [number, row] of rows.entries()) {
      for (const [at, { name }] of columns.entries()) row[at].fill(cells[name][start + number]);
    }
  };
  const read = () => Object.fromEntries(columns.map(({ name }, at) => [name, rows.map((row) => row[at].read())]));
  return { element: make("div", {}, (length ? asTable : asLabels)(columns, rows), ...lists), fill, read };
}
