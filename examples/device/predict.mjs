import { InferenceSession, Tensor } from "onnxruntime-node";

const session = await InferenceSession.create("current/standalone.onnx");
const row = Object.entries(JSON.parse(process.argv[2]));
const tensor = (cell) => new Tensor(typeof cell === "string" ? "string" : "float64", [cell ?? Number.NaN]);
const answer = await session.run(Object.fromEntries(row.map(([name, cell]) => [name, tensor(cell)])));
if (answer.refused.data[0]) throw new Error("the model refuses this row");
console.log(answer.label.data[0], ...answer.probabilities.data);
