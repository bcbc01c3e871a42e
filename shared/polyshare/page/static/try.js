// Runs an ONNX model in the browser, on a row of a table, a drawing, an image, or values that somebody types.
import { columnsOf, encodeCategory, encodeNumber, encodeText, encodeTime, kindOf, readNumber } from "./encoding.js";
import * as ort from "./onnxruntime.mjs";
import { normalised, reshaped } from "./preprocessing.js";
import { cutWindows } from "./windows.js";

const root = document.getElementById("trial");
const trial = JSON.parse(root.dataset.trial);
const { encoding, rows, classes, time_units: timeUnits, preprocessing } = trial;
const status = Object.assign(document.createElement("p"), { role: "status" });
const say = (textContent, className = "quiet") => Object.assign(status, { textContent, className });

const make = (tag, properties = {}, ...children) => {
  const element = Object.assign(document.createElement(tag), properties);
  element.append(...children);
  return element;
};

const bytes = async (url) => {
  const answer = await fetch(url);
  if (!answer.ok) throw new Error(`The model could not be loaded (${answer.status}).`);
  return new Uint8Array(await answer.arrayBuffer());
};

const ARRAYS = {
  float32: Float32Array, float64: Float64Array, int64: BigInt64Array, int32: Int32Array, uint8: Uint8Array, int8: Int8Array,
  uint16: Uint16Array, int16: Int16Array, uint32: Uint32Array, uint64: BigUint64Array, bool: Uint8Array,
};

const tensor = (type, values, shape) => {
  if (type === "string") return new ort.Tensor(type, values.map(String), shape);
  if (!ARRAYS[type]) throw new Error(`This page can't enter values of type ${type}.`);
  const isFloat = type.startsWith("float"), refuse = (value) => { throw new Error(`${value} is not a value of the type ${type}.`); };
  for (const value of isFloat ? [] : values) if (!Number.isSafeInteger(value) || (type === "bool" && value > 1)) refuse(value);
  const array = ARRAYS[type].from(values, type.includes("64") && !isFloat ? BigInt : Number);
  values.forEach((value, at) => { if (isFloat ? Math.abs(array[at]) === Infinity : Number(array[at]) !== value) refuse(value); });
  return new ort.Tensor(type, array, shape);
};

const notices = new Set();  // of one run

// Each kind of field has an input, fills it from an example row, and encodes it as the features of its column.
const categoryField = (features) => {
  const [empty, another] = [new Option("(empty)"), new Option("(another)")];
  const options = features.map((feature) => new Option(feature.equals));
  const input = make("select", {}, another, ...options, empty);
  const fill = (row) => { (options.find((_, index) => row[features[index].at]) ?? another).selected = true; };
  const encode = () => {
    const chosen = features.find((_, index) => options[index].selected);
    return encodeCategory(features, empty.selected ? null : chosen?.equals);
  };
  return { input, fill, encode };
};

const textField = (features) => {
  const input = make("textarea", { rows: 3, cols: 60 });
  const fill = (row) => { input.value = features.filter((one) => row[one.at]).map((one) => one.word).join(" "); };
  const hint = rows.length ? "an example shows only its known words, sorted" : "";
  return { input, fill, encode: () => encodeText(features, input.value), hint };
};

// The field has no zone, so it counts as the local time of the training (polyshare.toolkit.data.cells.zones).
const localTime = ({ zone, offsets }) => {
  if (zone) return `time in ${zone}`;
  return offsets ? `time at ${offsets.join(" or ")}` : "";
};

const timeField = (features) => {
  const [{ column, at, time }] = features;
  const input = make("input", { type: "date" });
  if (features.some((one) => one.time === "hour")) Object.assign(input, { type: time === "hour" ? "time" : "datetime-local", step: "any" });
  const fill = (row) => { input.valueAsNumber = Math.round((row[at] ?? NaN) * (time === "hour" ? 3600 : 86400)) * 1000; };
  const encode = () => {
    if (input.validity.badInput) throw new Error(`${column} is not a date.`);
    return encodeTime(features, input.valueAsNumber, trial);
  };
  return { input, fill, encode, hint: localTime(features[0]) };
};

const numberField = (features) => {
  const [{ at, unit, missing }] = features;
  const input = make("input", { type: "text" });  // a field of the type number would turn 0,5 into 5
  if (missing !== undefined) input.placeholder = `median: ${Number(missing.toPrecision(6))}`;
  const fill = ({ [at]: cell }) => { input.value = cell !== null && unit === "%" ? `${Number((cell * 100).toPrecision(15))}%` : cell ?? ""; };
  return { input, fill, encode: () => encodeNumber(features, input.value, trial), hint: timeUnits[at] };
};

const FIELDS = { category: categoryField, text: textField, time: timeField, number: numberField };

const field = ({ name, kind, features }) => {
  const found = FIELDS[kind](features), hint = found.hint ?? features[0].unit;
  found.input.ariaLabel = name;
  return { ...found, features, element: make("label", {}, hint ? `${name} (${hint})` : name, found.input) };
};

const DRAWN_DIGITS = 4;

// A canvas for an image whose pixels range from 0 to `highest`. `drawn` is called after each stroke.
const drawingPad = ({ height, width }, highest, drawn) => {
  const scale = Math.ceil(280 / width);
  const canvas = make("canvas", { width: width * scale, height: height * scale, ariaLabel: "Draw here" });
  const context = canvas.getContext("2d", { willReadFrequently: true });
  let showsExample = false;
  const clear = () => {
    context.fillStyle = "#000";
    context.fillRect(0, 0, canvas.width, canvas.height);
    showsExample = false;
  };
  Object.assign(context, { lineWidth: canvas.width / 9, lineCap: "round", lineJoin: "round", strokeStyle: "#fff" });
  clear();
  canvas.onpointerdown = (event) => {
    if (showsExample) clear();
    canvas.setPointerCapture(event.pointerId);
    context.beginPath();
    canvas.onpointermove(event);
  };
  canvas.onpointermove = (event) => {
    if (!event.buttons) return;
    const zoom = canvas.width / canvas.clientWidth;
    context.lineTo(event.offsetX * zoom, event.offsetY * zoom);
    context.stroke();
  };
  canvas.onpointerup = drawn;
  const showExample = (row) => {
    for (const [place, cell] of row.entries()) {
      const light = cell / highest * 255;
      context.fillStyle = `rgb(${light} ${light} ${light})`;
      context.fillRect(place % width * scale, Math.floor(place / width) * scale, scale, scale);
    }
    showsExample = true;
  };
  const values = () => {
    const pixels = context.getImageData(0, 0, canvas.width, canvas.height).data, sums = new Float64Array(height * width);
    for (let y = 0; y < canvas.height; y++) for (let x = 0; x < canvas.width; x++) {
      sums[Math.floor(y / scale) * width + Math.floor(x / scale)] += pixels[(y * canvas.width + x) * 4];
    }
    return [...sums].map((sum) => sum / scale ** 2 / 255 * highest);
  };
  const button = make("button", { type: "button", textContent: "Clear", onclick: () => { clear(); drawn(); } });
  return { element: make("div", {}, canvas, make("br"), button), values, showExample };
};

// A pad whose drawing goes to `fill`, or null if the example rows can't be the pixels of an image of this size.
const padForRows = (type, size, fill) => {
  const cells = rows.flat();
  const highest = cells.reduce((most, value) => Math.max(most, value), 0);
  const hasOnlyNumbers = encoding.every((feature) => kindOf(feature) === "number");
  const canBeLights = highest > 0 && cells.every((value) => value >= 0);
  if (!size || !hasOnlyNumbers || !canBeLights) return null;
  const shortened = type.startsWith("float") ? (value) => Number(value.toPrecision(DRAWN_DIGITS)) : Math.round;
  const pad = drawingPad(size, highest, () => { fill(pad.values().map(shortened)); run(); });
  pad.element.prepend(make("p", { className: "quiet" }, `If the columns are ${size.width} × ${size.height} pixels, you can draw to fill the fields.`));
  return pad;
};

// Each of these returns an element, and a function for the values. The model gets a row only from its fields.
const fromRow = (type, imageSize) => {
  let next = 0;
  const fields = columnsOf(encoding).map(field);
  const fill = (row) => fields.forEach((one) => one.fill(row));
  const pad = padForRows(type, imageSize, fill);
  const element = make("div", {}, make("div", { className: "cells" }, ...fields.map((one) => one.element)));
  if (rows.length) {
    const fillExample = () => {
      const row = rows[next++ % rows.length];
      fill(row);
      pad?.showExample(row);
    };
    fillExample();
    const button = make("button", { type: "button", textContent: "Another row", onclick: () => { fillExample(); run(); } });
    (pad?.element ?? element).append(" ", button);
  }
  const values = () => {
    const row = [];
    for (const { encode, features } of fields) {
      const encoded = encode();
      features.forEach(({ at }, index) => { row[at] = encoded.values[index]; });
      encoded.notices.forEach((notice) => notices.add(notice));
    }
    return row;
  };
  if (pad) element.prepend(pad.element);
  return { element, values };
};

// The RGBA bytes of an image file, scaled to this size, on a white background.
const pixelsOf = async (file, height, width) => {
  const context = new OffscreenCanvas(width, height).getContext("2d");
  context.fillStyle = "#fff";
  context.fillRect(0, 0, width, height);
  context.imageSmoothingQuality = "high";
  context.drawImage(reshaped(await createImageBitmap(file), preprocessing.image), 0, 0, width, height);
  return context.getImageData(0, 0, width, height).data;
};

// As Pillow converts colours to grey.
const luma = (red, green, blue) => (19595 * red + 38470 * green + 7471 * blue + 0x8000) >> 16;

const fromImage = ({ height, width, channels, hasChannelsFirst }) => {
  const file = make("input", { type: "file", accept: "image/*", ariaLabel: "Image", onchange: () => run() });
  const ranges = [1, 255].map((highest) => new Option(`values from 0 to ${highest}`, highest));
  const range = make("select", { ariaLabel: "Values" }, ...ranges);
  const hasSteps = preprocessing.image.length > 0;
  const isGrey = channels === 1 || preprocessing.image.some((step) => step.grey);
  const values = async () => {
    if (!file.files.length) throw new Error("Choose an image.");
    const pixels = await pixelsOf(file.files[0], height, width);
    const places = height * width;
    const steps = hasSteps ? preprocessing.image : [{ divide: 255 / range.value }];
    if (hasSteps) notices.add("the browser reads and resizes images in its own way, so polyshare run can answer slightly differently");
    const found = new Array(places * channels);
    for (let place = 0; place < places; place++) {
      const [red, green, blue] = pixels.subarray(place * 4, place * 4 + 3);
      const lights = isGrey ? Array(channels).fill(luma(red, green, blue)) : [red, green, blue];
      for (const [channel, light] of lights.entries()) {
        const position = hasChannelsFirst ? channel * places + place : place * channels + channel;
        found[position] = normalised(light, channel, steps);
      }
    }
    return found;
  };
  return { element: make("div", {}, file, " ", hasSteps ? "" : range), values };
};

// A comma without a space after it can be a decimal mark, if the text has other separators.
const cellsOf = (text) => {
  const hasOtherSeparators = /;|\t|,\s/.test(text);
  return text.split(hasOtherSeparators ? /;\s*|\t|,\s+|\n/ : /[,\n]/);
};

const fromText = (name, type, count) => {
  const area = make("textarea", { rows: 3, cols: 60, ariaLabel: "Values" });
  if (type !== "string") area.value = Array(count).fill(0).join(", ");
  const texts = () => (count === 1 ? [area.value] : area.value.split(",").map((value) => value.trim()));
  const typedNumbers = () => {
    const text = area.value.trim();
    const cells = count === 1 ? [text] : cellsOf(text);
    return cells.map((cell, at) => readNumber(`Value ${at + 1}`, cell, trial.numbers));
  };
  return { element: make("label", {}, `${name} `, area), values: type === "string" ? texts : typedNumbers };
};

const LARGEST_READINGS = 2 ** 20;  // bytes

// A byte order mark overrides the character set. Unlike fetch, TextDecoder doesn't look for one.
const decoded = (data, charset) => {
  const name = { "255,254": "utf-16le", "254,255": "utf-16be", "239,187": "utf-8" }[data.slice(0, 2).join()] ?? charset;
  const text = new TextDecoder(name).decode(data);
  if (!text.includes("\ufffd")) return text;
  const line = text.slice(0, text.indexOf("\ufffd")).split(/\r\n?|\n/).length;
  throw new Error(`Line ${line} is not ${name}: save the file as UTF-8, or enter its character set. `
    + "The CSV files of Excel have cp1252 in western Europe and the Americas, and cp1250 in central Europe.");
};

// Its values are the windows of a table.
const fromReadings = () => {
  const { window: { rows: length }, series, numbered_columns: numbered } = trial;
  const area = make("textarea", { rows: 10, cols: 60, ariaLabel: "Readings" });
  const names = new Set([series.group ?? [], series.time ?? [], encoding.map(({ column }) => column)].flat());
  if (!numbered.length) area.value = `${[...names].join(",")}\n`;
  const file = make("input", { type: "file", ariaLabel: "File of readings" });
  const charset = make("input", { placeholder: "utf-8", size: 10 });
  file.onchange = charset.onchange = async () => {
    if (!file.files[0]) return undefined;
    if (file.files[0].size > LARGEST_READINGS) return say("This page takes files of up to 1 MiB. For more, use polyshare run.", "bad");
    try {
      area.value = decoded(new Uint8Array(await file.files[0].arrayBuffer()), charset.value.trim() || "utf-8");
    } catch (error) {
      area.value = "";
      return say(error.message, "bad");
    }
    return run();
  };
  const values = () => {
    const cut = cutWindows(area.value, trial);
    cut.notices.forEach((notice) => notices.add(notice));
    return cut.windows;
  };
  const hint = make("p", { className: "quiet" }, `Paste at least ${length} consecutive rows, or choose a CSV file.`);
  return { element: make("div", {}, hint, area, make("br"), file, make("label", {}, "Character set ", charset)), values };
};

const USUAL_IMAGE_SIDE = 224, SMALLEST_DRAWING = 8, LARGEST_DRAWING = 64;  // in pixels
const countOf = (shape) => shape.reduce((product, size) => product * size, 1);
const isFree = (size) => typeof size !== "number" || size < 1 || size === 2 ** 32 - 1;

// A shape without free axes: the batch has one row, and an image has the usual size.
const fixed = (shape) => shape.map((size, axis) => {
  if (!isFree(size)) return size;
  const isSideOfImage = shape.length === 4 && axis > 0;
  return isSideOfImage ? USUAL_IMAGE_SIDE : 1;
});

// The axes of a batch of images, or null if the shape is not that of images.
const imageOf = (shape) => {
  if (shape.length !== 4) return null;
  const [, first, second, third] = shape;
  if ([1, 3].includes(first)) return { channels: first, height: second, width: third, hasChannelsFirst: true };
  if ([1, 3].includes(third)) return { channels: third, height: first, width: second, hasChannelsFirst: false };
  return null;
};

const roundedFor = (type, entry) => {
  if (type.startsWith("float")) return entry;
  return { ...entry, values: async () => (await entry.values()).map(Math.round) };
};

// The size of a square image with so many pixels, or null.
const squareOf = (count) => {
  const side = Math.sqrt(count);
  return Number.isInteger(side) && side >= SMALLEST_DRAWING ? { height: side, width: side } : null;
};

const entryForImage = (type, image) => {
  if (preprocessing.image.length) return roundedFor(type, fromImage(image));
  const isDrawing = image.channels === 1 && Math.max(image.height, image.width) <= LARGEST_DRAWING;
  if (!isDrawing) return roundedFor(type, fromImage(image));
  const rowsAreImages = rows.length > 0 && encoding.length === image.height * image.width;
  return rowsAreImages ? fromRow(type, image) : roundedFor(type, drawingPad(image, 1, () => run()));
};

// The way to enter an input, and its shape with a batch of one.
const choose = ({ name, type, shape = [] }, isOnlyInput) => {
  if (trial.window) return { ...fromReadings(), shape: fixed(shape) };
  const features = encoding.length;
  const fitsFeatures = shape.length === 2 && (isFree(shape[1]) || shape[1] === features);
  if (isOnlyInput && features && fitsFeatures) return { ...fromRow(type, squareOf(features)), shape: [1, features] };
  const known = fixed(shape);
  const image = imageOf(known);
  if (image) return { ...entryForImage(type, image), shape: [1, ...known.slice(1)] };
  return { ...fromText(name, type, countOf(known)), shape: known };
};

const SHOWN_VALUES = 20, SHOWN_SCORES = 10, EXAMINED_VALUES = 1000;

const textOf = (type, value) => {
  if (type === "bool") return String(Boolean(value));
  const isPositionOfClass = type.includes("int") && classes.every((label) => Number.isNaN(Number(label)));
  if (isPositionOfClass && classes[value]) return classes[value];
  return typeof value === "number" ? Number(value.toPrecision(6)) : String(value);
};

const showValues = (name, { type, data, dims }) => {
  const shown = Array.from(data.slice(0, SHOWN_VALUES), (value) => textOf(type, value)).join(", ");
  const more = data.length > SHOWN_VALUES ? ` … (${dims.join(" × ")})` : "";
  return make("p", {}, make("b", { textContent: `${name}: ` }), shown + more);
};

const showScores = (name, scores, hasBars) => {
  const line = ({ label, value }) => {
    const cells = [make("th", { scope: "row", textContent: label })];
    if (hasBars) cells.push(make("td", {}, make("meter", { value, max: 1, ariaLabel: `${label}` })));
    cells.push(make("td", { textContent: value.toFixed(3) }));
    return make("tr", {}, ...cells);
  };
  const best = scores.toSorted((first, second) => second.value - first.value).slice(0, SHOWN_SCORES);
  return make("table", { className: "scores" }, make("caption", { textContent: name }), make("tbody", {}, ...best.map(line)));
};

// Probabilities, and a score for each class, become a ranking. Other outputs are listed.
const show = (name, output) => {
  const { type, data } = output;
  if (!type.startsWith("float") || data.length < 2) return showValues(name, output);
  const isByClass = classes.length === data.length;
  const areShares = data.slice(0, EXAMINED_VALUES).every((value) => value >= 0 && value <= 1.0001);
  if (!isByClass && !areShares) return showValues(name, output);
  const scores = Array.from(data, (value, position) => ({ value, label: isByClass ? classes[position] : position }));
  return showScores(name, scores, areShares);
};

let session, entries;
const answer = async (feeds) => {
  const answers = await session.run(feeds);
  if (Object.values(answers).some(({ data }) => data.some(Number.isNaN))) throw new Error("The model answers with NaN: a value is missing or too large.");
  return session.outputNames.map((name) => show(name, answers[name]));
};

const declared = make("input", { type: "checkbox" });

const answerRow = async () => {
  const feeds = {};
  for (const { name, type, values, shape } of entries) {
    const found = await values();
    const wanted = countOf(shape);
    if (found.length !== wanted) throw new Error(`${name} takes ${wanted} values, not ${found.length}.`);
    feeds[name] = tensor(type, found, shape);
  }
  return answer(feeds);
};

const answerWindows = async () => {
  const [{ name, type, values: windows, shape }] = entries;
  const lines = [];
  for (const { values, place } of windows()) {
    const shown = await answer({ [name]: tensor(type, values, shape) });
    lines.push(make("tr", {}, make("th", { scope: "row", textContent: place }), make("td", {}, ...shown)));
  }
  return [make("table", {}, make("caption", {}, "The answer to each window, by its last row"), make("tbody", {}, ...lines))];
};

const run = async () => {
  try {
    if (preprocessing.refusal && !declared.checked) throw new Error(preprocessing.refusal);
    notices.clear();
    const started = performance.now();
    const shown = await (trial.window ? answerWindows() : answerRow());
    say([`answered in ${(performance.now() - started).toFixed(1)} ms`, ...notices].join("; "));
    document.getElementById("answers").replaceChildren(...shown);
  } catch (error) {
    say(error.message, "bad");
    document.getElementById("answers").replaceChildren();
  }
};

root.replaceChildren(...preprocessing.notices.map((textContent) => make("p", { role: "note", textContent })), say("Loading the model …"));
root.onkeydown = (event) => { if (event.key === "Enter" && event.target.type === "text") run(); };
try {
  ort.env.wasm.numThreads = 1;
  const [runtime, model] = await Promise.all([bytes(root.dataset.runtime), bytes(root.dataset.model)]);
  ort.env.wasm.wasmBinary = runtime.buffer;
  session = await ort.InferenceSession.create(model);
  const inputs = session.inputMetadata;
  entries = inputs.map((input) => ({ ...input, ...choose(input, inputs.length === 1) }));
  root.append(...entries.map((entry) => entry.element));
  if (preprocessing.refusal) root.append(make("label", {}, declared, " These values are prepared as in the training"));
  root.append(make("p", {}, make("button", { type: "button", className: "primary", textContent: "Run", onclick: run })), status, make("div", { id: "answers", ariaLive: "polite" }));
  say("Ready");
} catch (error) { say(`This model can't run here: ${error.message}`, "bad"); }
