import { InferenceSession, Tensor } from "onnxruntime-node";
import sharp from "sharp";
import described from "./current/standalone.json" with { type: "json" };

const { upright } = described.inputs[0];
const photo = sharp(process.argv[2], { autoOrient: upright, ignoreIcc: true });
const picture = photo.flatten(upright && { background: "white" });
const { data, info } = await picture.removeAlpha().toColourspace("srgb").raw().toBuffer({ resolveWithObject: true });

const session = await InferenceSession.create("current/standalone.onnx");
const frame = new Tensor("uint8", data, [info.height, info.width, 3]);
const { boxes, labels, scores, refused } = await session.run({ frame });
if (refused.data[0]) throw new Error("the model refuses this frame");
for (const [at, score] of scores.data.entries()) {
  const corners = boxes.data.slice(4 * at, 4 * at + 4).map(Math.round);
  if (score > 0.5) console.log(labels.data[at], score.toFixed(2), ...corners);
}
