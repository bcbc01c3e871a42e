// Draws the boxes or the mask of a standalone file on its frame. toolkit/inference/pictures.py uses the same colours.
import { make } from "./fields.js";

const GOLDEN_ANGLE = 137;
const LINES_ACROSS = 300;
const TEXT_LINES = 6;
const LEAST_TEXT = 10;
const MASK_OPACITY = 0.5;
const LISTED = 10;
const colourOf = (number) => `hsl(${(number * GOLDEN_ANGLE) % 360} 100% 60%)`;

const canvasOf = ({ data, dims: [height, width] }) => {
  const canvas = make("canvas", {
    width,
    height,
    className: "picture",
    role: "img",
    ariaLabel: "The image with the model's answer",
  });
  const rgba = Uint8ClampedArray.from({ length: 4 * height * width }, (_, at) =>
    at % 4 === 3 ? 255 : data[at - (at >> 2)],
  );
  canvas.getContext("2d").putImageData(new ImageData(rgba, width), 0, 0);
  return canvas;
};

const tableOf = (caption, rows) => {
  const line = ([name, ...cells]) =>
    make(
      "tr",
      {},
      make("th", { scope: "row", textContent: name }),
      ...cells.map((textContent) => make("td", { textContent })),
    );
  return make(
    "table",
    { className: "scores" },
    make("caption", { textContent: caption }),
    make("tbody", {}, ...rows.slice(0, LISTED).map(line)),
  );
};

// A box is as opaque as its score is high.
const drawBoxes = (canvas, { boxes, labels, scores }, classes) => {
  const boxAt = (score, at) => ({
    score,
    label: String(labels.data[at]),
    corners: [...boxes.data.slice(4 * at, 4 * at + 4)],
  });
  const found = Array.from(scores.data, boxAt).sort((first, second) => second.score - first.score);
  if (!found.length) return make("p", { textContent: "The model finds no object." });
  const context = canvas.getContext("2d");
  const lineWidth = Math.max(1, Math.floor(Math.max(canvas.width, canvas.height) / LINES_ACROSS));
  const textHeight = Math.max(LEAST_TEXT, TEXT_LINES * lineWidth);
  Object.assign(context, { lineWidth, font: `${textHeight}px sans-serif`, textBaseline: "top" });
  for (const {
    score,
    label,
    corners: [x1, y1, x2, y2],
  } of found.toReversed()) {
    const colour = colourOf(classes.length ? classes.map(String).indexOf(label) : Number(label));
    Object.assign(context, { globalAlpha: score, strokeStyle: colour, fillStyle: colour });
    context.strokeRect(x1, y1, x2 - x1, y2 - y1);
    const text = `${label} ${score.toFixed(2)}`,
      top = Math.max(0, y1 - textHeight);
    context.fillRect(x1, top, context.measureText(text).width, textHeight);
    context.fillStyle = "#000";
    context.fillText(text, x1, top);
  }
  const rows = found.map(({ score, label, corners }) => [label, score.toFixed(3), corners.map(Math.round).join(", ")]);
  return tableOf(`boxes: ${found.length}`, rows);
};

// The first class is the background. Each run of equal pixels in a row is one rectangle.
const drawMask = (canvas, { mask: { data } }, classes) => {
  const context = Object.assign(canvas.getContext("2d"), { globalAlpha: MASK_OPACITY });
  const counts = new Map();
  for (let start = 0, end = 1; start < data.length; end++) {
    if (end % canvas.width && data[end] === data[start]) continue;
    counts.set(data[start], (counts.get(data[start]) ?? 0) + end - start);
    if (data[start] > 0)
      Object.assign(context, { fillStyle: colourOf(data[start]) }).fillRect(
        start % canvas.width,
        Math.floor(start / canvas.width),
        end - start,
        1,
      );
    start = end;
  }
  const nameOf = (number) => (number < 0 ? "cut off" : String(classes[number] ?? `class ${number}`));
  const largest = [...counts].sort((first, second) => second[1] - first[1]);
  return tableOf(
    "mask",
    largest.map(([number, count]) => [nameOf(number), `${((100 * count) / data.length).toFixed(1)}%`]),
  );
};

export const showObjects = (frame, answers, { finds, classes }) => {
  const canvas = canvasOf(frame);
  return [canvas, (finds === "mask" ? drawMask : drawBoxes)(canvas, answers, classes)];
};
