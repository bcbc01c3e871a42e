"""Small ONNX networks in the layout of the Hugging Face Hub, and wrong conversions of them. Runs in uv:gate.
`repositories.py FUNCTION FOLDER`
"""

import json
import sys
from pathlib import Path

import numpy as np
import onnx
from onnx import numpy_helper, parser

WORDS = ["[PAD]", "[UNK]", "[CLS]", "[SEP]", "[MASK]", "a", "good", "bad", "film", *(f"w{n}" for n in range(1991))]
HEAD = '<ir_version: 8, opset_import: ["" : 18]> net '


def _save(folder, text, weights):
    model = parser.parse_model(HEAD + text)
    model.graph.initializer.extend(numpy_helper.from_array(np.float32(one), name) for name, one in weights.items())
    (folder / "model/onnx").mkdir(parents=True)
    (folder / "test").mkdir()
    onnx.save(model, folder / "model/onnx/model.onnx")


def sentiment(folder):
    """Counts the words good and bad, in texts of up to 300 tokens."""
    random = np.random.default_rng(0)
    words, places, head = (random.normal(0, 0.02, shape) for shape in ((2000, 64), (300, 64), (64, 2)))
    words[6, 0], words[7, 0], head[0] = 1, -1, (-3, 3)
    text = """(int64[n, t] input_ids, int64[n, t] attention_mask) => (float[n, 2] logits)
    <int64 zero = {0}, int64 one = {1}, int64[1] axis = {1}> {
        size = Shape(input_ids)  length = Gather(size, one)  numbers = Range(zero, length, one)
        a = Gather(words, input_ids)  b = Gather(places, numbers)  c = Add(a, b)
        tokens = LayerNormalization(c, scale)
        mask = Cast<to = 1>(attention_mask)  row = Unsqueeze(mask, axis)
        sums = MatMul(row, tokens)  pooled = Squeeze(sums, axis)  logits = MatMul(pooled, head)
    }"""
    _save(folder, text, {"words": words, "places": places, "head": head, "scale": np.ones(64)})
    config = {"model_type": "bert", "architectures": ["BertForSequenceClassification"], "vocab_size": 2000}
    config |= {"max_position_embeddings": 300, "id2label": {0: "NEGATIVE", 1: "POSITIVE"}}
    (folder / "model/config.json").write_text(json.dumps(config))
    (folder / "model/vocab.txt").write_text("\n".join(WORDS))
    rows = [f"{n},{WORDS[6 + n % 2]} {WORDS[6 + n % 2]} w{n}" for n in range(20)]
    (folder / "test/reviews.csv").write_text("\n".join(["id,review", *rows]))


def convolution(folder):
    random = np.random.default_rng(0)
    text = """(float[n, 3, 8, 8] x) => (float[n, 10] y) {
        a = Conv(x, kernel)  b = Relu(a)  c = Flatten(b)  y = MatMul(c, head)
    }"""
    _save(folder, text, {"kernel": random.normal(size=(64, 3, 3, 3)), "head": random.normal(size=(2304, 10))})
    np.save(folder / "test/x.npy", random.random((60, 3, 8, 8), np.float32))


def wide(folder):
    """Answers with 50,000 numbers for each token, as a language model does."""
    text = "(int64[n, t] tokens) => (float[n, t, 50000] y) { y = Gather(table, tokens) }"
    _save(folder, text, {"table": np.random.default_rng(0).random((10, 50_000))})


def huge(folder):
    """A table of 2.2 GiB whose rows have their numbers, as external data."""
    _save(folder, "(int64[n] row) => (float[n, 1024] y) { y = Gather(table, row) }", {})
    model = onnx.load(path := folder / "model/onnx/model.onnx")
    table = model.graph.initializer.add(name="table", dims=(570_000, 1024), data_type=1, data_location=1)
    table.external_data.add(key="location", value="model.onnx_data")
    np.repeat(np.arange(570_000, dtype=np.float32), 1024).tofile(f"{path}_data")
    path.write_bytes(model.SerializeToString())


def _changed(out, name, row):
    model = onnx.load(out / "candidate.onnx")
    tensor = next(one for one in model.graph.initializer if one.name == name)
    array = numpy_helper.to_array(tensor).copy()
    array[row, 0] += 1
    tensor.CopyFrom(numpy_helper.from_array(array, name))
    onnx.save(model, out / "candidate.onnx")


def last_position(out):
    _changed(out, "places", 299)


def one_word(out):
    _changed(out, "words", WORDS.index("w7"))


def right_padding_only(out):
    """Takes the mask for ones followed by zeros."""
    model = onnx.load(out / "candidate.onnx")
    at = next(at for at, node in enumerate(model.graph.node) if node.output == ["mask"])
    model.graph.node[at].input[0] = "early"
    for text in ("early = Less(numbers, count)", "count = ReduceSum(attention_mask, axis)"):
        model.graph.node.insert(at, parser.parse_node(text))
    onnx.save(model, out / "candidate.onnx")


if __name__ == "__main__":
    globals()[sys.argv[1]](Path(sys.argv[2]))
