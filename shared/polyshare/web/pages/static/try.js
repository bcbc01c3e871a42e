// Runs an ONNX model in the browser, on a row of a table, a drawing, an image, or values that somebody types.
import * as ort from "./onnxruntime.mjs";

const root = document.getElementById("trial");
const { encoding, rows, classes, refuses_nan: refusesNaN } = JSON.parse(root.dataset.trial);
const say = (text) => { root.querySelector("[role=status]").textContent = text; };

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
  const one = type.includes("64") && type !== "float64" ? (value) => BigInt(Math.trunc(value)) : Number;
  return new ort.Tensor(type, ARRAYS[type].from(values, one), shape);
};

// The field of a column: a list of categories, a date or a number. The browser checks what is typed, so no text is parsed here.
const field = (column, features) => {
  const [{ at, equals, part, unit }] = features;
  const label = (input) => make("label", {}, unit ? `${column} (${unit === "%" ? "1 is 100%" : unit})` : column, input);
  if (equals !== undefined) {
    const list = make("select", { ariaLabel: column }, new Option("(another)"), ...features.map((one) => new Option(one.equals)));
    const fill = (row) => { list.selectedIndex = features.findIndex((one) => row[one.at]) + 1; };
    return { element: label(list), fill, value: (one) => Number(one === features[list.selectedIndex - 1]) };
  }
  const input = make("input", { ariaLabel: column, type: part ? "date" : "number", step: "any" });
  if (features[0].missing !== undefined) input.placeholder = `median: ${Number(features[0].missing.toPrecision(6))}`;
  const value = (one) => {
    if (input.validity.badInput) throw new Error(`${column} is not a ${input.type}.`);
    if (!input.value && one.missing === undefined && (refusesNaN || part)) throw new Error(`${column} needs a value.`);
    if (!input.value) return one.missing ?? NaN;
    const day = input.valueAsDate;
    return part ? { days: day / 864e5, month: day.getUTCMonth() + 1, weekday: (day.getUTCDay() + 6) % 7 }[one.part] : input.valueAsNumber;
  };
  return { element: label(input), fill: (row) => { input.valueAsNumber = (row[at] ?? NaN) * (part ? 864e5 : 1); }, value };
};

// Each of these returns an element, and a function for the values.
const fromRow = () => {
  let next = 0;
  const features = encoding.map((one, at) => ({ ...one, at }));
  const fields = new Map([...Map.groupBy(features, (one) => one.column)].map(([column, own]) => [column, field(column, own)]));
  const element = make("div", {}, make("div", { className: "cells" }, ...[...fields.values()].map((one) => one.element)));
  if (rows.length) {
    const fill = () => { const row = rows[next++ % rows.length]; fields.forEach((one) => one.fill(row)); };
    fill();
    element.append(make("button", { type: "button", textContent: "Another row", onclick: () => { fill(); run(); } }));
  }
  return [element, () => features.map((one) => fields.get(one.column).value(one))];
};

const fromDrawing = (height, width, highest) => {
  const scale = Math.ceil(280 / width);
  const canvas = make("canvas", { width: width * scale, height: height * scale, ariaLabel: "Draw here" });
  const context = canvas.getContext("2d", { willReadFrequently: true });
  const clear = () => { context.fillStyle = "#000"; context.fillRect(0, 0, canvas.width, canvas.height); };
  Object.assign(context, { lineWidth: canvas.width / 9, lineCap: "round", lineJoin: "round", strokeStyle: "#fff" });
  clear();
  canvas.onpointerdown = (event) => { canvas.setPointerCapture(event.pointerId); context.beginPath(); canvas.onpointermove(event); };
  canvas.onpointermove = (event) => {
    if (!event.buttons) return;
    context.lineTo(event.offsetX, event.offsetY);
    context.stroke();
  };
  canvas.onpointerup = () => run();
  const buttons = [make("button", { type: "button", textContent: "Clear", onclick: clear })];
  let next = 0;
  const example = () => {
    for (const [place, cell] of rows[next++ % rows.length].entries()) {
      const light = cell / highest * 255;
      context.fillStyle = `rgb(${light} ${light} ${light})`;
      context.fillRect(place % width * scale, Math.floor(place / width) * scale, scale, scale);
    }
    run();
  };
  if (rows.length) buttons.push(" ", make("button", { type: "button", textContent: "An example of the data", onclick: example }));
  return [make("div", {}, canvas, make("br"), ...buttons), () => {
    const pixels = context.getImageData(0, 0, canvas.width, canvas.height).data, sums = new Float64Array(height * width);
    for (let y = 0; y < canvas.height; y++) for (let x = 0; x < canvas.width; x++) {
      sums[Math.floor(y / scale) * width + Math.floor(x / scale)] += pixels[(y * canvas.width + x) * 4];
    }
    return [...sums].map((sum) => sum / scale ** 2 / 255 * highest);
  }];
};

const fromImage = (height, width, channels, first) => {
  const file = make("input", { type: "file", accept: "image/*", ariaLabel: "Image", onchange: () => run() });
  const range = make("select", { ariaLabel: "Values" }, make("option", { value: 1, textContent: "values from 0 to 1" }), make("option", { value: 255, textContent: "values from 0 to 255" }));
  return [make("div", {}, file, " ", range), async () => {
    if (!file.files.length) throw new Error("Choose an image.");
    const canvas = new OffscreenCanvas(width, height), context = canvas.getContext("2d");
    Object.assign(context, { fillStyle: "#fff", imageSmoothingQuality: "high" }).fillRect(0, 0, width, height);
    context.drawImage(await createImageBitmap(file.files[0]), 0, 0, width, height);
    const pixels = context.getImageData(0, 0, width, height).data, values = [];
    const value = (place, channel) => (channels === 1 ? (pixels[place * 4] + pixels[place * 4 + 1] + pixels[place * 4 + 2]) / 3 : pixels[place * 4 + channel]) / 255 * range.value;
    const places = height * width;
    if (first) for (let c = 0; c < channels; c++) for (let place = 0; place < places; place++) values.push(value(place, c));
    else for (let place = 0; place < places; place++) for (let c = 0; c < channels; c++) values.push(value(place, c));
    return values;
  }];
};

const fromText = (type, count) => {
  const area = make("textarea", { rows: 3, cols: 60, value: type === "string" ? "" : Array(count).fill(0).join(", "), ariaLabel: "Values" });
  return [area, () => {
    const values = type === "string" && count === 1 ? [area.value] : area.value.split(",").map((value) => value.trim());
    const wrong = values.findIndex((value) => type !== "string" && (!value || Number.isNaN(Number(value))));
    if (wrong >= 0) throw new Error(`Value ${wrong + 1} is not a number.`);
    return values;
  }];
};

// The way to enter an input, and its shape with a batch of one.
const choose = ({ name, type, shape = [] }, alone) => {
  const free = (size) => typeof size !== "number" || size < 1 || size === 2 ** 32 - 1;
  const known = shape.map((size, index) => (free(size) ? (index && shape.length === 4 ? 224 : 1) : size));
  const features = encoding.length, side = Math.sqrt(features);
  if (alone && features && shape.length === 2 && (free(shape[1]) || shape[1] === features)) {
    const highest = rows.flat().reduce((one, other) => Math.max(one, other), 0);
    const isDrawing = encoding.every((one) => one.equals === undefined && !one.part) && side >= 8 && Number.isInteger(side) && highest > 0;
    return [...(isDrawing ? fromDrawing(side, side, highest) : fromRow()), [1, features]];
  }
  if (known.length === 4 && [1, 3].some((channels) => [known[1], known[3]].includes(channels))) {
    const first = [1, 3].includes(known[1]), [channels, height, width] = first ? known.slice(1) : [known[3], known[1], known[2]];
    const isDrawing = channels === 1 && height <= 64 && width <= 64;
    const [element, values] = isDrawing ? fromDrawing(height, width, 1) : fromImage(height, width, channels, first);
    return [element, values, first ? [1, channels, height, width] : [1, height, width, channels]];
  }
  const [element, values] = fromText(type, known.reduce((product, size) => product * size, 1));
  return [make("label", {}, `${name} `, element), values, known];
};

const show = (name, { type, data, dims }) => {
  const values = [...data].slice(0, 1000).map((value) => (typeof value === "number" ? value : String(value)));
  const isScore = type.startsWith("float") && values.length > 1 && values.every((value) => value >= 0 && value <= 1.0001);
  if (!isScore) return make("p", {}, make("b", { textContent: `${name}: ` }), values.slice(0, 20).map((value) => (typeof value === "number" ? Number(value.toPrecision(6)) : value)).join(", ") + (data.length > 20 ? ` … (${dims.join(" × ")})` : ""));
  const best = values.map((value, index) => ({ value, index: classes.length === data.length ? classes[index] : index })).sort((one, other) => other.value - one.value).slice(0, 10);
  const line = ({ value, index }) => make("tr", {}, make("th", { scope: "row", textContent: index }), make("td", {}, make("meter", { value, max: 1, ariaLabel: `${index}` })), make("td", { textContent: value.toFixed(3) }));
  return make("table", { className: "scores" }, make("caption", { textContent: name }), make("tbody", {}, ...best.map(line)));
};

let session, entries;
const run = async () => {
  try {
    const feeds = {};
    for (const [{ name, type }, values, shape] of entries) {
      const found = await values();
      const wanted = shape.reduce((product, size) => product * size, 1);
      if (found.length !== wanted) throw new Error(`${name} takes ${wanted} values, not ${found.length}.`);
      feeds[name] = tensor(type, found, shape);
    }
    const started = performance.now(), answers = await session.run(feeds);
    if (Object.values(answers).some(({ data }) => data.some(Number.isNaN))) throw new Error("The model answers with NaN: a value is missing or too large.");
    say(`answered in ${(performance.now() - started).toFixed(1)} ms`);
    document.getElementById("answers").replaceChildren(...session.outputNames.map((name) => show(name, answers[name])));
  } catch (error) {
    say(error.message);
    document.getElementById("answers").replaceChildren();
  }
};

root.replaceChildren(make("p", { role: "status", className: "quiet", textContent: "Loading the model …" }));
try {
  ort.env.wasm.numThreads = 1;
  const [runtime, model] = await Promise.all([bytes(root.dataset.runtime), bytes(root.dataset.model)]);
  ort.env.wasm.wasmBinary = runtime.buffer;
  session = await ort.InferenceSession.create(model);
  const inputs = session.inputMetadata;
  entries = inputs.map((input) => { const [element, ...rest] = choose(input, inputs.length === 1); root.append(element); return [input, ...rest]; });
  root.append(make("p", {}, make("button", { type: "button", textContent: "Run", onclick: run })), make("div", { id: "answers", ariaLive: "polite" }));
  say("Ready");
} catch (error) { say(`This model can't run here: ${error.message}`); }
