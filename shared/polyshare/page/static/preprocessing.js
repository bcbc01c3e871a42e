// Acts on a certificate's `preprocessing`, by the rules of polyshare.toolkit.data.raw_values for a single row.
const MARGIN = 0.5, MIN_FITTING_VALUES = 0.8;

const widened = ([low, high]) => {
  const margin = high > low ? MARGIN * (high - low) : Math.max(Math.abs(high), 1);
  return [low - margin, high + margin];
};

const isOutside = (value, [low, high]) => value < low || value > high;
const looksRaw = ({ value, raw }) => !isOutside(value, widened(raw)) && !(raw[0] >= 0 && value < 0);

// Each value of the inputs with the column that describes it. `inputs` are pairs of a name and numbers.
const cellsOf = (inputs, columns) => {
  const byName = new Map(columns.map((column) => [column.name, column]));
  const named = inputs.filter(([name, values]) => byName.has(name) && values.length === 1);
  if (named.length) return named.map(([name, [value]]) => ({ ...byName.get(name), value }));
  if (columns.length === 1) return (inputs[0]?.[1] ?? []).map((value) => ({ ...columns[0], value }));
  const row = inputs.flatMap(([, values]) => values);
  return row.length === columns.length ? row.map((value, at) => ({ ...columns[at], value })) : [];
};

export const isEvidentlyRaw = (inputs, columns) => {
  const cells = cellsOf(inputs, columns);
  if (cells.some(({ filled, value }) => filled && Number.isNaN(value))) return true;
  const changed = cells.filter(({ raw, bounds }) => raw && bounds);
  const fitsRawBounds = changed.filter(looksRaw).length >= MIN_FITTING_VALUES * changed.length;
  return fitsRawBounds && changed.some(({ value, bounds }) => isOutside(value, widened(bounds)));
};

export const hasRawText = (texts, pattern) => Boolean(pattern) && texts.some((text) => new RegExp(pattern).test(text));

// The steps of polyshare.toolkit.data.image_steps. The browser resizes with its own filter.
const drawn = (image, [height, width], ...place) => {
  const context = new OffscreenCanvas(width, height).getContext("2d");
  context.imageSmoothingQuality = "high";
  context.drawImage(image, ...place);
  return context.canvas;
};

const reshapedBy = (image, { resize, crop, pad }) => {
  const { height, width } = image;
  if (crop) return drawn(image, crop, -Math.round((width - crop[1]) / 2), -Math.round((height - crop[0]) / 2));
  if (pad) return drawn(image, [pad[1] + height + pad[3], pad[0] + width + pad[2]], pad[0], pad[1]);
  if (!resize) return image;
  const size = resize.length === 2 ? resize : [height, width].map((side) => Math.floor(resize[0] * side / Math.min(height, width)));
  return drawn(image, size, 0, 0, size[1], size[0]);
};

export const reshaped = (image, steps) => steps.reduce(reshapedBy, image);

// The network's value for a pixel's light from 0 to 255.
export const normalised = (light, channel, steps) => {
  const apply = (value, { divide = 1, mean = [0], std = [1] }) => (value / divide - mean[channel % mean.length]) / std[channel % std.length];
  return steps.reduce(apply, light);
};
