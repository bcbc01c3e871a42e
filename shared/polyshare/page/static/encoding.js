// Turns the cells of one row into a model's features, by the rules of polyshare.toolkit.data.encoding. It uses no DOM.
//
// Each `encode…` function gets the features of one column, each with its position `at` in the row. It returns their
// `values` and the `notices` for the user, or throws an Error. `trial` is a BrowserTrial of page/views/trial.py.

const KINDS = { equals: "category", word: "text", time: "time", part: "time" }; // by key; else "number"
const HOUR = 3_600_000; // milliseconds
const DAY = 24 * HOUR;
const PERIODS = { hour: 24, weekday: 7, month: 12 };
const WAVE_DECIMALS = 9;
const HUGE = 1e30; // as in polyshare.toolkit.data.bounds
const UNSPACED = /[\p{Script=Han}\p{Script=Hiragana}\p{Script=Katakana}]/gu; // each of these characters is a word
const BETWEEN_WORDS = /[^\p{L}\p{M}\p{N}]+/u;

/** The columns of an encoding, each with its name, its kind and its features. */
export function columnsOf(encoding) {
  const features = encoding.map((feature, at) => ({ ...feature, at }));
  const byColumn = Map.groupBy(features, (feature) => feature.column);
  return Array.from(byColumn, ([name, own]) => ({ name, kind: kindOf(own[0]), features: own }));
}

/** "category", "text", "time" or "number" */
export function kindOf(feature) {
  const key = Object.keys(KINDS).find((one) => one in feature);
  return KINDS[key] ?? "number";
}

/** `category` is null for an empty cell. Any value that the training lacked gives only zeros. */
export function encodeCategory(features, category) {
  if (category !== null) return { values: features.map(({ equals }) => Number(equals === category)), notices: [] };
  const instead = features.find((feature) => feature.missing); // a category such as None, which pandas turns into NaN
  const got = instead ? `the category ${instead.equals}` : "no category";
  return {
    values: features.map((feature) => Number(feature === instead)),
    notices: [`${features[0].column} is empty: the model got ${got}`],
  };
}

/** The TF-IDF weights of a text's words, as in polyshare.toolkit.data.cells.prose. */
export function encodeText(features, text) {
  const found = Map.groupBy(wordsOf(text), (word) => word);
  const weights = features.map(({ word, idf }) => (found.has(word) ? (1 + Math.log(found.get(word).length)) * idf : 0));
  const length = Math.hypot(...weights);
  if (!length) return { values: weights, notices: [`${features[0].column} has no word that the model knows`] };
  return { values: weights.map((weight) => weight / length), notices: [] };
}

/** `milliseconds` count from 1970 in the training's local time, and are NaN for an empty cell. */
export function encodeTime(features, milliseconds, trial) {
  const [first] = features;
  if (!Number.isNaN(milliseconds)) {
    const values = features.map((feature) => timeValue(feature, new Date(milliseconds)));
    return { values, notices: noticesIfFar(first, values[0], trial) };
  }
  if (first.missing === undefined) throw new Error(`${first.column} needs a value.`);
  return {
    values: features.map((feature) => feature.missing ?? 0),
    notices: [`${first.column} is empty: the model got the training median`],
  };
}

/** `typed` can have either decimal mark and the column's unit, or be one of the training's codes for a gap. */
export function encodeNumber([feature], typed, trial) {
  const { column, unit } = feature;
  const text = typed.trim();
  if (!text) return encodeGap(feature, "empty", trial);
  const codes = trial.missing[column];
  if (codes.includes(text)) return encodeGap(feature, "missing", trial);
  const value = readNumber(column, text, trial.numbers, unit, feature.bounds);
  if (codes.some((code) => code && Number(code) === value)) return encodeGap(feature, "missing", trial);
  const notices = noticesIfFar(feature, value, trial);
  const isCode = trial.error_codes.includes(value) || Math.abs(value) >= HUGE;
  if (notices.length && isCode) throw new Error(`${column}: ${text} looks like an error code. Leave the field empty.`);
  return { values: [value], notices };
}

/** A number with either decimal mark. `patterns` are those of polyshare.toolkit.data.cells.spelling; `name` is for errors. */
export function readNumber(name, typed, patterns, unit = "", bounds = [1]) {
  const whole = typed.normalize("NFKC").trim().toLowerCase().replace(/^[−–]/, "-");
  const hasUnit = unit !== "" && whole.endsWith(unit);
  const text = hasUnit ? whole.slice(0, -unit.length).trim() : whole;
  const marks = [".", ","].filter((mark) => new RegExp(patterns[mark]).test(text));
  const [value, other] = marks.map((mark) => readWithMark(text, mark));
  if (!Number.isFinite(value)) throw new Error(`${name} is not a number.`);
  const isAmbiguous = text.includes(",") && other !== undefined && other !== value;
  if (isAmbiguous) throw new Error(`${name}: the comma can mark decimals or thousands. Write ${other} or ${value}.`);
  if (unit !== "%") return value;
  if (hasUnit) return value / 100;
  const isShare = Math.abs(value) < 1 && Math.abs(value) <= Math.max(...bounds.map(Math.abs));
  if (!isShare) throw new Error(`${name} is a percentage: write ${value}%.`);
  return value;
}

function readWithMark(text, mark) {
  const withoutThousands = text.replace(new RegExp(`[^-+\\de${mark}]`, "g"), "");
  return Number(withoutThousands.replace(mark, "."));
}

function encodeGap({ column, missing }, state, trial) {
  if (missing !== undefined) {
    return { values: [missing], notices: [`${column} is ${state}: the model got the training median`] };
  }
  if (trial.refuses_nan) throw new Error(`${column} needs a value.`);
  return { values: [NaN], notices: [`${column} is ${state}: the model got a missing value`] };
}

function wordsOf(text) {
  const lowerCase = text.normalize("NFKC").replaceAll("İ", "i").toLowerCase().replaceAll("ς", "σ");
  return lowerCase.replace(UNSPACED, " $& ").split(BETWEEN_WORDS);
}

// The rules of polyshare.toolkit.data.cells.times. `part` is the key of older models.
function timeValue({ time, wave, cycles, part }, moment) {
  const sinceMidnight = ((moment % DAY) + DAY) % DAY; // also before 1970
  const found = {
    days: moment / DAY,
    hour: sinceMidnight / HOUR,
    weekday: (moment.getUTCDay() + 6) % 7, // from Monday
    month: moment.getUTCMonth(),
  };
  if (part === "month") return found.month + 1;
  if (part) return found[part];
  if (!wave) return found[time];
  const angle = (2 * Math.PI * cycles * found[time]) / PERIODS[time];
  return Number(Math[wave](angle).toFixed(WAVE_DECIMALS));
}

function noticesIfFar({ column, at, bounds, clock, years }, value, { limits }) {
  if (!limits[at]) return [];
  const [lowest, highest] = limits[at];
  if (value >= lowest && value <= highest) return [];
  const range = bounds ?? clock ?? years;
  return [`${column} is far outside the training's range of ${range.join(" to ")}`];
}
