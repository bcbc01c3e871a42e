from onnx.parser import parse_model

from polyshare.toolkit.programs.gate.effort import multiplications

NETWORK = """<ir_version: 9, opset_import: ["": 18]>
net (float[n, 3, h, w] x, float[8, 3, 2, 2] down, float[8, 1, 2, 2] up) => (float[n, 1, h, w] y) {
    half = Conv <strides = [2, 2]> (x, down)
    y = ConvTranspose <strides = [2, 2]> (half, up)
}"""


def test_the_work_follows_the_size_of_the_input():
    assert multiplications(parse_model(NETWORK), {"x": (1, 3, 10, 10)}) == 8 * 25 * 12 + 8 * 25 * 4
