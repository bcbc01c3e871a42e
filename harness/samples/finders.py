"""ONNX files that find red and blue things, in the layouts of YOLO and as segmenters. They need no training."""

import json

from harness.translation import workshop

SIDE, CELL = 64, 8
LETTERBOX = [{"letterbox": [SIDE, SIDE]}, {"divide": 255}]
_CENTRES = [(x + CELL / 2, y + CELL / 2) for y in range(0, SIDE, CELL) for x in range(0, SIDE, CELL)]
_BOXES = ", ".join(map(str, [*(x for x, _ in _CENTRES), *(y for _, y in _CENTRES), *[3 * CELL] * 2 * len(_CENTRES)]))
_SAVE = "import onnx, sys; onnx.save(onnx.parser.parse_model(sys.argv[1]), sys.argv[2])"
_HEADER = '<ir_version: 8, opset_import: ["": 17], metadata_props: ["names": "{0: \'red\', 1: \'blue\'}"]>'
# Each cell has a box of 3 × 3 cells. Its scores say how much redder or bluer than green that box is.
_YOLO = f"""
    finder (float[1, 3, {SIDE}, {SIDE}] images) => (float[SHAPE] output0)
    <float[1, 4, 64] places = {{{_BOXES}}}, float[2, 3, 1, 1] colours = {{1, -1, 0, 0, -1, 1}},
     int64[3] flat = {{1, 2, 64}}, float[1, 1, 64] half = {{{", ".join(["0.5"] * 64)}}}, float two = {{2}}>
    {{
        means = AveragePool<kernel_shape = [24, 24], strides = [8, 8], pads = [8, 8, 8, 8],
                            count_include_pad = 1>(images)
        planes = Conv(means, colours)
        scores = Reshape(planes, flat)
        END
    }}"""
_TO_YOLOV5 = """doubled = Mul(scores, two)
    columns = Concat<axis = 1>(places, half, doubled)
    output0 = Transpose<perm = [0, 2, 1]>(columns)"""
_TO_YOLOV10 = """best = ReduceMax<axes = [1]>(scores)
    number = ArgMax<axis = 1>(scores)
    label = Cast<to = 1>(number)
    mixing = Constant<value = float[4, 4] {1, 0, -0.5, 0, 0, 1, 0, -0.5, 1, 0, 0.5, 0, 0, 1, 0, 0.5}>()
    corners = MatMul(mixing, places)
    columns = Concat<axis = 1>(corners, best, label)
    output0 = Transpose<perm = [0, 2, 1]>(columns)"""
_GRAPHS = {
    "yolov8": _YOLO.replace("SHAPE", "1, 6, 64").replace("END", "output0 = Concat<axis = 1>(places, scores)"),
    "yolov5": _YOLO.replace("SHAPE", "1, 64, 7").replace("END", _TO_YOLOV5),
    "yolov10": _YOLO.replace("SHAPE", "1, 64, 6").replace("END", _TO_YOLOV10),
    # A pixel's class is its brightest channel.
    "first": """finder (float[n, 3, h, w] x) => (float[n, 3, a, b] y) {
        y = Relu(x)
    }""",
    "halved": f"""finder (float[n, 3, {SIDE}, {SIDE}] x) => (float[n, 3, 32, 32] y) {{
        y = AveragePool<kernel_shape = [2, 2], strides = [2, 2]>(x)
    }}""",
    "last": "finder (float[n, h, w, 3] x) => (float[n, h, w, 3] y) { y = Relu(x) }",
    "values": "finder (float[n, 3, h, w] x) => (int64[n, h, w] y) { y = ArgMax<axis = 1, keepdims = 0>(x) }",
}


def save(folder, kind, description):
    folder.mkdir(parents=True)
    workshop.run("uv:gate", "-c", _SAVE, _HEADER + _GRAPHS[kind], str(folder / "model.onnx"))
    (folder / "signature.json").write_text(json.dumps(description))
    return folder
