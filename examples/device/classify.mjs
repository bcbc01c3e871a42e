import { InferenceSession, Tensor } from "onnxruntime-node";
import sharp from "sharp";
import described from "./current/standalone.json" with { type: "json" };

const { upright } = described.inputs[0];
const photo = sharp(process.argv[2], { autoOrient: upright, ignoreIcc: true });
const picture = photo.flatten(upright && { background: "white" });
const { data, info } = await picture.removeAlpha().toColourspace("srgb").raw().toBuffer({ resolveWithObject: true });

const session = await InferenceSession.create("current/standalone.onnx");
const answer = await session.run({ frame: new Tensor("uint8", data, [info.height, info.width, 3]) });
if (answer.refused.data[0]) throw new Error("the model refuses this frame");
console.log(answer.label.data[0], ...answer.probabilities.data);
