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
