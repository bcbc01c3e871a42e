// Cuts a table of readings into windows, by the rules of polyshare.toolkit.data.windows. It uses no DOM.
import { encodeNumber, readNumber } from "./encoding.js";

const IRREGULAR = 1.5; // the factor by which a step in time may differ from those of the training
const MOST_ROWS = 5000;
const ISO_TIME = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?)(Z|[-+]\d\d:\d\d)?)?$/;

/** The `windows`, each with its `values` and its `place`, and the `notices`. `trial` is a BrowserTrial. Throws an Error. */
export function cutWindows(text, trial) {
  const {
    window: { rows: length, by_column: byColumn },
    series,
  } = trial;
  const { names, rows } = readTable(text, trial);
  const notices = new Set();
  const timeNames = series.time ? [series.time] : [series.day, series.clock].filter(Boolean);
  const known = [series.group ?? [], timeNames, trial.encoding.map(({ column }) => column)].flat();
  const isPresent = (name, effect) => {
    if (names.includes(name)) return true;
    const other = names.find((column) => !known.includes(column));
    if (other) throw new Error(`The table has no column ${name}, but ${other}: rename or remove that column.`);
    notices.add(`the table has no column ${name}, so ${effect}`);
    return false;
  };
  const group = [series.group ?? []].flat().filter((name) => isPresent(name, "its rows count as one series"));
  const time = timeNames.every((name) => isPresent(name, "its order is not checked")) ? timeNames : [];

  const windows = [];
  const machines = [...Map.groupBy(rows, (row) => seriesOf(row, group)).values()];
  for (const own of time.length ? machines.flatMap((all) => unbroken(all, time, trial, notices)) : machines) {
    const readings = own.map((row) => readingOf(row, trial, notices));
    if (own.length < length) notices.add(`a series with fewer than ${length} rows got no answer`);
    for (let end = length; end <= own.length; end++) {
      const cut = readings.slice(end - length, end);
      const values = byColumn ? cut[0].flatMap((_, column) => cut.map((reading) => reading[column])) : cut.flat();
      const { line, cells } = own[end - 1];
      windows.push({
        values,
        line,
        place: [`line ${line}`, ...[...group, ...time].map((name) => cells.get(name))].join(", "),
      });
    }
  }
  if (!windows.length) throw new Error(`The model needs ${length} consecutive rows of one series, without a gap.`);
  return { windows: windows.sort((first, second) => first.line - second.line), notices };
}

function readTable(text, { encoding, numbered_columns: numbered }) {
  const lines = text
    .split(/\r\n?|\n/)
    .map((content, at) => ({ content, line: at + 1 }))
    .filter(({ content }) => content.trim());
  if (!lines.length) throw new Error("Paste a table of readings, or choose a file.");
  if (lines.length > MOST_ROWS + 1) throw new Error(`This page takes ${MOST_ROWS} rows. For more, use polyshare run.`);
  const separator = ["\t", ";", ","].find((mark) => lines[0].content.includes(mark));
  const cellsOf = ({ content }) => {
    const cells = separator ? content.split(separator) : content.trim().split(numbered.length > 1 ? / +/ : "\n");
    return cells.map((cell) => cell.trim().replace(/^"(.*)"$/, "$1"));
  };
  const names = numbered.length ? numbered : cellsOf(lines.shift());
  for (const { column } of encoding) {
    if (names.filter((name) => name === column).length !== 1)
      throw new Error(`The first line must name the column ${column} once.`);
  }
  const rows = lines.map((one) => {
    const cells = cellsOf(one);
    if (cells.length !== names.length)
      throw new Error(`Line ${one.line} has ${cells.length} cells, not ${names.length}.`);
    return { line: one.line, cells: new Map(names.map((name, at) => [name, cells[at]])) };
  });
  return { names, rows };
}

function seriesOf({ line, cells }, group) {
  const empty = group.find((name) => !cells.get(name));
  if (empty) throw new Error(`Line ${line}: ${empty} needs a value.`);
  return JSON.stringify(group.map((name) => cells.get(name)));
}

function readingOf({ line, cells }, trial, notices) {
  try {
    const encoded = trial.encoding.map((feature, at) =>
      encodeNumber([{ ...feature, at }], cells.get(feature.column), trial),
    );
    for (const notice of encoded.flatMap((cell) => cell.notices)) notices.add(notice);
    return encoded.flatMap((cell) => cell.values);
  } catch (error) {
    throw new Error(`Line ${line}: ${error.message}`);
  }
}

// The rows in runs that end at each step in time that is unlike those of the training.
function unbroken(rows, names, trial, notices) {
  const times = rows.map((row) => timeOf(row, names, trial));
  const steps = times.slice(1).map((time, at) => time - times[at]);
  const interval = trial.window.interval ?? steps.toSorted((first, second) => first - second)[steps.length >> 1];
  const unordered = rows.slice(1).find((_, at) => !(steps[at] > 0))?.line;
  if (unordered) {
    const remedy = `sort the rows by ${names.join(" and ")}. If summer time ended then, add the times' offsets`;
    throw new Error(`Line ${unordered} is not later than the reading before it: ${remedy}.`);
  }
  const [shortest, longest] = trial.window.steps ?? [interval, interval];
  const isUnusual = (step) => step < shortest / IRREGULAR || step > longest * IRREGULAR;
  const breaks = [...rows.keys()].filter((at) => isUnusual(steps[at - 1]));
  if (breaks.length) notices.add(`windows begin anew after a gap or a short step, in line ${rows[breaks[0]].line}`);
  return [0, ...breaks].map((start, at) => rows.slice(start, breaks[at]));
}

// A date in seconds, or a number as it is.
function timeOf({ line, cells }, names, trial) {
  const name = names.join(" and ");
  const text = names.map((column) => cells.get(column)).join(" ");
  const [isDate, day, clock = "00:00", zone = "Z"] = ISO_TIME.exec(text) ?? [];
  try {
    return isDate ? Date.parse(`${day}T${clock}${zone}`) / 1000 : readNumber(name, text, trial.numbers);
  } catch {
    throw new Error(
      `Line ${line}: write ${name} as 2024-01-31 17:30 or as a number. polyshare run also reads other forms.`,
    );
  }
}
