// Runs an ONNX model in the browser, on a row of a table, a drawing, an image, or values that somebody types.
import { formOf, make, readNumber } from "./fields.js";
import * as ort from "./onnxruntime.mjs";
import { normalised, reshaped } from "./preprocessing.js";

const root = document.getElementById("trial");
const trial = JSON.parse(root.dataset.trial);
const { standalone, classes, preprocessing } = trial;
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

const notices = new Set();  // of one run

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

// The fields of a standalone file. The model gets a row only from them.
const fromColumns = () => {
  const { inputs: columns, window: length = 1 } = standalone;
  const hasRealRows = trial.examples[columns[0].name]?.length >= length;
  const examples = hasRealRows ? trial.examples : standalone.test.inputs;
  const form = formOf(standalone);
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
  return { element: form.element, feeds: () => feedsOf(form.read()), refusal };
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

const fromText = (name, type, count) => {
  const area = make("textarea", { rows: 3, cols: 60, ariaLabel: "Values" });
  if (type !== "string") area.value = Array(count).fill(0).join(", ");
  const texts = () => (count === 1 ? [area.value] : area.value.split(",").map((value) => value.trim()));
  const typedNumbers = () => area.value.trim().split(/[,;]\s*|\s+/).map((cell, at) => readNumber(`Value ${at + 1}`, cell));
  return { element: make("label", {}, `${name} `, area), values: type === "string" ? texts : typedNumbers };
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
  return roundedFor(type, isDrawing ? drawingPad(image, 1, () => run()) : fromImage(image));
};

// The way to enter an input, and its shape with a batch of one.
const choose = ({ name, type, shape = [] }) => {
  const known = fixed(shape);
  const image = imageOf(known);
  if (image) return { ...entryForImage(type, image), shape: [1, ...known.slice(1)] };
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

const textOf = (type, value) => {
  if (type === "bool") return String(Boolean(value));
  const isPositionOfClass = !standalone && type.includes("int") && classes.every((label) => Number.isNaN(Number(label)));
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
  const answers = await session.run(await entry.feeds());
  if (standalone && answers[standalone.refused].data[0]) throw new Error(await entry.refusal());
  if (Object.values(answers).some(({ data }) => data.some(Number.isNaN))) throw new Error("The model answers with NaN: a value is missing or too large.");
  return session.outputNames.filter((name) => name !== standalone?.refused).map((name) => show(name, answers[name]));
};

const declared = make("input", { type: "checkbox" });

const run = async () => {
  try {
    if (preprocessing.refusal && !declared.checked) throw new Error(preprocessing.refusal);
    notices.clear();
    const started = performance.now();
    const shown = await answer();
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
  entry = standalone ? fromColumns() : fromTensors(session.inputMetadata);
  root.append(entry.element);
  if (preprocessing.refusal) root.append(make("label", {}, declared, " These values are prepared as in the training"));
  root.append(make("p", {}, make("button", { type: "button", className: "primary", textContent: "Run", onclick: run })), status, make("div", { id: "answers", ariaLive: "polite" }));
  say("Ready");
} catch (error) { say(`This model can't run here: ${error.message}`, "bad"); }
