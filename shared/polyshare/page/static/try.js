// Runs an ONNX model in the browser, on a row of a table, a picture, or values that somebody types.
import { formOf, make, readNumber } from "./fields.js";
import { noticesOf } from "./notices.js";
import { showObjects } from "./objects.js";
import * as ort from "./onnxruntime.mjs";

const root = document.getElementById("try");
const setup = JSON.parse(root.dataset.form);
const { standalone, classes, preprocessing } = setup;
const status = Object.assign(document.createElement("p"), { role: "status" });
const say = (textContent, className = "quiet") => Object.assign(status, { textContent, className });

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

// A pad whose drawing fills the form, or null if the examples can't be the pixels of a square image.
const padFor = (form, examples) => {
  const { inputs: columns } = standalone;
  const size = squareOf(columns.length);
  const cells = Object.values(examples).flat();
  const highest = cells.reduce((most, value) => Math.max(most, value), 0);
  const canBeLights = highest > 0 && cells.every((value) => typeof value === "number" && value >= 0);
  if (!size || standalone.window || !canBeLights) return null;
  const shortened = cells.every(Number.isInteger) ? Math.round : (value) => Number(value.toPrecision(DRAWN_DIGITS));
  const pad = drawingPad(size, highest, () => {
    form.fill(Object.fromEntries(pad.values().map((value, at) => [columns[at].name, [shortened(value)]])), 0);
    run();
  });
  pad.element.prepend(make("p", { className: "quiet" }, `If the columns are ${size.width} × ${size.height} pixels, you can draw to fill the fields.`));
  return pad;
};

const CAUSES = {
  number: "It may be missing, an error code, in another unit, or a value that the model doesn't know.",
  category: "Choose one of its categories.",
  text: "It has a character that only polyshare run can read.",
  time: "It may be missing or invalid. The times of readings must follow each other without a gap.",
};

const UNKNOWN_CATEGORY = "an unknown category";
const MADE_UP = "The example rows are made up, because this page has found no table of the model's data that you can read.";

// The fields of a standalone file. The model gets a row only from them.
const fromColumns = () => {
  const { inputs: columns, window: length = 1 } = standalone;
  const hasRealRows = setup.examples[columns[0].name]?.length >= length;
  const examples = hasRealRows ? setup.examples : standalone.test.inputs;
  const form = formOf(standalone, setup.usual);
  const pad = padFor(form, examples);
  let next = 0;
  const fillExample = () => {
    const start = next++ % (examples[columns[0].name].length - length + 1);
    form.fill(examples, start);
    pad?.showExample(columns.map(({ name }) => examples[name][start]));
  };
  fillExample();
  const button = make("button", { type: "button", textContent: "Another row", onclick: () => { fillExample(); run(); } });
  (pad?.element ?? form.element).append(" ", button);
  if (pad) form.element.prepend(pad.element);
  if (!hasRealRows) form.element.prepend(make("p", { className: "quiet" }, MADE_UP));
  const feedsOf = (cells) => {
    const typed = ({ name, kind }) => [name, tensor(kind === "number" ? "float64" : "string", cells[name].slice(0, length), [length])];
    return Object.fromEntries(columns.map(typed));
  };
  // The file says only that it refuses a row. So try each column in a row of its own test.
  const refusal = async () => {
    const cells = form.read();
    for (const { name, kind } of columns) {
      const answers = await session.run(feedsOf({ ...standalone.test.inputs, [name]: cells[name] }));
      if (answers[standalone.refused].data[0]) return `The model refuses ${name}. ${CAUSES[kind] ?? CAUSES.time}`;
    }
    return "The model refuses these values. The command polyshare run names the cause.";
  };
  const answerTo = async (cells) => Object.values(await session.run(feedsOf(cells))).map(({ data }) => data.join()).join();
  const notices = async () => {
    const cells = form.read(), found = [];
    for (const column of columns) {
      const own = cells[column.name];
      const isIgnored = async (row) => await answerTo(cells) === await answerTo({ ...cells, [column.name]: own.with(row, UNKNOWN_CATEGORY) });
      found.push(...await noticesOf(column, own, setup.usual[column.name] ?? {}, isIgnored));
    }
    return found;
  };
  return { element: form.element, feeds: () => feedsOf(form.read()), refusal, notices };
};

// The frame of a picture in RGB. All its further steps are in the model's file.
const decoded = async (file) => {
  const picture = await createImageBitmap(file, { colorSpaceConversion: "none" });
  const { width, height } = picture, context = new OffscreenCanvas(width, height).getContext("2d");
  context.fillStyle = "#fff";
  context.fillRect(0, 0, width, height);
  context.drawImage(picture, 0, 0);
  const rgb = context.getImageData(0, 0, width, height).data.filter((_, at) => at % 4 < 3);
  return new ort.Tensor("uint8", new Uint8Array(rgb.buffer), [height, width, 3]);
};

const fromPicture = ({ name, dtype, size, proportions }) => {
  if (dtype !== "uint8") throw new Error("It takes images of 16 bits, which a browser can't read. Use polyshare run.");
  const chooser = make("input", { type: "file", accept: "image/*", ariaLabel: "Image", onchange: () => run() });
  const feeds = async () => {
    if (!chooser.files.length) throw new Error("Choose an image.");
    return { [name]: await decoded(chooser.files[0]) };
  };
  const refusal = () => {
    if (size) return `The model takes only images of ${size[1]} × ${size[0]} pixels.`;
    if (proportions) return `The model takes only images with the proportions ${proportions[1]}:${proportions[0]}.`;
    return "The model refuses this image. The command polyshare run names the cause.";
  };
  return { element: make("div", {}, chooser), feeds, refusal };
};

const fromText = (name, type, count) => {
  const area = make("textarea", { rows: 3, cols: 60, ariaLabel: "Values" });
  if (type !== "string") area.value = Array(count).fill(0).join(", ");
  const texts = () => (count === 1 ? [area.value] : area.value.split(",").map((value) => value.trim()));
  const typedNumbers = () => area.value.trim().split(/[,;]\s*|\s+/).map((cell, at) => readNumber(`Value ${at + 1}`, cell));
  return { element: make("label", {}, `${name} `, area), values: type === "string" ? texts : typedNumbers };
};

const SMALLEST_DRAWING = 8;  // in pixels
const countOf = (shape) => shape.reduce((product, size) => product * size, 1);
const isFree = (size) => typeof size !== "number" || size < 1 || size === 2 ** 32 - 1;

// The size of a square image with so many pixels, or null.
const squareOf = (count) => {
  const side = Math.sqrt(count);
  return Number.isInteger(side) && side >= SMALLEST_DRAWING ? { height: side, width: side } : null;
};

// The way to enter an input, and its shape with a batch of one.
const choose = ({ name, type, shape = [] }) => {
  const takesImages = shape.length === 4 && [shape[1], shape[3]].some((size) => size === 1 || size === 3);
  if (takesImages) throw new Error("It takes images, whose steps only the standalone.onnx of a translation knows.");
  const known = shape.map((size) => (isFree(size) ? 1 : size));
  return { ...fromText(name, type, countOf(known)), shape: known };
};

// The entries of a model that knows no columns.
const fromTensors = (inputs) => {
  const entries = inputs.map((input) => ({ ...input, ...choose(input) }));
  const feeds = async () => {
    const found = {};
    for (const { name, type, values, shape } of entries) {
      const typed = await values();
      const wanted = countOf(shape);
      if (typed.length !== wanted) throw new Error(`${name} takes ${wanted} values, not ${typed.length}.`);
      found[name] = tensor(type, typed, shape);
    }
    return found;
  };
  return { element: make("div", {}, ...entries.map((entry) => entry.element)), feeds };
};

const SHOWN_VALUES = 20, SHOWN_SCORES = 10;

const FLOAT32_DIGITS = 9, FLOAT64_DIGITS = 12;  // the further digits of a float64 are mostly rounding errors

// A float32 gets the fewest digits that identify it, as in polyshare run.
const shortest = (type, value) => {
  if (type === "float64") return Number(value.toPrecision(FLOAT64_DIGITS));
  const candidates = Array.from({ length: FLOAT32_DIGITS }, (_, at) => Number(value.toPrecision(at + 1)));
  return candidates.find((candidate) => Math.fround(candidate) === value) ?? value;
};

const textOf = (type, value) => {
  if (type === "bool") return String(Boolean(value));
  const isPositionOfClass = !standalone && type.includes("int") && classes.every((label) => Number.isNaN(Number(label)));
  if (isPositionOfClass && classes[value]) return classes[value];
  return String(type.startsWith("float") ? shortest(type, value) : value);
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

// A score for each class becomes a ranking. Other outputs are listed, with the names of their targets.
const show = (own, output) => {
  const name = standalone ? own.replace(/_+$/, "") : own;
  const { type, data } = output;
  const targets = standalone?.outputs.find((described) => described.name === own).targets;
  if (targets) return make("div", {}, ...targets.map((target, at) => showValues(target, { ...output, data: [data[at]] })));
  if (!type.startsWith("float") || data.length < 2 || data.length !== classes.length) return showValues(name, output);
  const areShares = data.every((value) => value >= 0 && value <= 1.0001);
  return showScores(name, Array.from(data, (value, position) => ({ value, label: classes[position] })), areShares);
};

let session, entry;
const answer = async () => {
  const feeds = await entry.feeds();
  const answers = await session.run(feeds);
  if (standalone && answers[standalone.refused].data[0]) throw new Error(await entry.refusal());
  if (Object.values(answers).some(({ data }) => data.some(Number.isNaN))) throw new Error("The model answers with NaN: a value is missing or too large.");
  if (standalone?.finds) return showObjects(feeds.frame, answers, standalone);
  return session.outputNames.filter((name) => name !== standalone?.refused).map((name) => show(name, answers[name]));
};

const declared = make("input", { type: "checkbox" });

const results = make("div", { id: "answers", ariaLive: "polite" });
const remarks = make("div", { id: "notices", ariaLive: "polite" });
let turn = 0;  // an answer is shown only if no edit and no other run has come since its start

const forget = () => {
  results.replaceChildren();
  remarks.replaceChildren();
  return ++turn;
};

const run = async () => {
  const own = forget();
  try {
    if (preprocessing.refusal && !declared.checked) throw new Error(preprocessing.refusal);
    const started = performance.now();
    const shown = await answer();
    const elapsed = performance.now() - started;
    const notices = await entry.notices?.() ?? [];
    if (own !== turn) return;
    say(`answered in ${elapsed.toFixed(1)} ms`);
    remarks.replaceChildren(...notices.map((text) => make("p", { className: "busy" }, text)));
    results.replaceChildren(...shown);
  } catch (error) {
    if (own === turn) say(error.message, "bad");
  }
};

root.replaceChildren(...preprocessing.notices.map((textContent) => make("p", { role: "note", textContent })), say("Loading the model …"));
root.onkeydown = (event) => { if (event.key === "Enter" && event.target.type === "text") run(); };
try {
  ort.env.wasm.numThreads = 1;
  const [runtime, model] = await Promise.all([bytes(root.dataset.runtime), bytes(root.dataset.model)]);
  ort.env.wasm.wasmBinary = runtime.buffer;
  session = await ort.InferenceSession.create(model);
  if (!standalone) entry = fromTensors(session.inputMetadata);
  else entry = standalone.inputs[0].kind === "frame" ? fromPicture(standalone.inputs[0]) : fromColumns();
  root.append(entry.element);
  if (preprocessing.refusal) root.append(make("label", {}, declared, " These values are prepared as in the training"));
  root.append(make("p", {}, make("button", { type: "button", className: "primary", textContent: "Run", onclick: run })), status, remarks, results);
  root.oninput = () => { forget(); say("Ready"); };
  say("Ready");
} catch (error) { say(`This model can't run here: ${error.message}`, "bad"); }
