// The form for the raw columns of a standalone.onnx. The file itself turns them into the model's features.

export const make = (tag, properties = {}, ...children) => {
  const element = Object.assign(document.createElement(tag), properties);
  element.append(...children);
  return element;
};

const NUMBER = /^[-+]?(\d+\.?\d*|\.\d+)(e[-+]?\d+)?$/i;
const TIME_TYPES = { date: "date", datetime: "datetime-local", time: "time" };
const DATE_LENGTH = "2024-01-31".length;

/** The number in a text; NaN if the text is empty. Throws an Error for any other spelling. */
export function readNumber(name, text) {
  if (!text.trim()) return Number.NaN;
  if (!NUMBER.test(text.trim())) throw new Error(`${name} is not a number: write it as 1234.5.`);
  return Number(text);
}

function inputFor({ kind }, listId) {
  if (kind === "text") return make("textarea", { rows: 3, cols: 60 });
  if (kind in TIME_TYPES) return make("input", { type: TIME_TYPES[kind], step: "any" });
  const input = make("input", { type: "text" }); // a field of the type number would turn 0,5 into 5
  if (kind === "category") input.setAttribute("list", listId);
  return input;
}

function field(column, position, name) {
  const input = Object.assign(inputFor(column, `categories-${position}`), { ariaLabel: name });
  const fill = (cell) => {
    if (column.kind === "date" && cell.length > DATE_LENGTH) input.type = TIME_TYPES.datetime;
    input.value = column.kind in TIME_TYPES ? cell.replace(/(\.\d{3})\d+/, "$1") : (cell ?? "");
  };
  const read = () => {
    if (input.validity.badInput) throw new Error(`${name} is incomplete.`);
    return column.kind === "number" ? readNumber(name, input.value) : input.value.normalize();
  };
  return { input, fill, read };
}

function titleOf({ name, unit, zone }) {
  if (zone) return `${name} (local time: ${zone})`;
  return unit ? `${name} (${unit})` : name;
}

function asTable(columns, rows) {
  const titles = columns.map((column) => make("th", { scope: "col" }, titleOf(column)));
  const lines = rows.map((row) => make("tr", {}, ...row.map(({ input }) => make("td", {}, input))));
  const caption = make("caption", {}, "The readings of one machine, oldest first");
  const table = make("table", {}, caption, make("thead", {}, make("tr", {}, ...titles)), make("tbody", {}, ...lines));
  return make("div", { className: "scroll readings" }, table);
}

function asLabels(columns, [row]) {
  const labels = columns.map((column, at) => make("label", {}, titleOf(column), row[at].input));
  return make("div", { className: "cells" }, ...labels);
}

/**
 * The fields for one answer: a row, or the readings of a window. `described` is the content of standalone.json.
 * `fill(cells, start)` shows cells that are given by column, and `read()` returns the typed ones in that form.
 */
export function formOf({ inputs: columns, window: length }) {
  const rows = Array.from({ length: length ?? 1 }, (_, row) =>
    columns.map((column, at) => field(column, at, length ? `${column.name} of reading ${row + 1}` : column.name)),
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
