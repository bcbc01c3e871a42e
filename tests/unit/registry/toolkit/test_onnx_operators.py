"""The check of a delivered translation. The gate's tests compare its rules with those of the ONNX library."""

import random

import pytest

from harness.samples.onnx_wire import field, model_with, node, varint
from harness.worlds.scored_models import translation
from polyshare.toolkit.model_files.onnx_operators import OperatorRefused, check_translation


def check(data):
    """Returns the number of bytes that were read."""
    pieces = []

    def read(at, length):
        pieces.append(data[at : at + length])
        return pieces[-1]

    check_translation(read, len(data))
    return sum(map(len, pieces))


def tensor_in(file):
    return field(13, field(1, "location"), field(2, file))


def nested(inner, depth):
    return nested(node("If", "", field(5, field(6, inner))), depth - 1) if depth else inner


REFUSED = {
    "of the domain 'com.evil'": model_with("Shell", "com.evil"),
    "draws random numbers": field(7, nested(node("Bernoulli"), 3)),
    "of the domain 'second'": field(7, node("Add", "", field(7, "second"))),
    "of the domain 'merged'": model_with("Add") + model_with("Add", "merged"),
    "local functions": model_with("Add") + field(25),
    "more than 8 deep": field(7, nested(node("Add"), 9)),
    "no graph": b"",
    "cut short": model_with("Add")[:-1],
}
EXTERNAL = {
    "initializer": field(5, tensor_in("../key")),
    "sparse initializer": field(15, field(2, tensor_in("../key"))),
    "constant": node("Constant", "", field(5, field(5, tensor_in("../key")))),
}


@pytest.mark.parametrize("cause", REFUSED)
def test_a_file_that_the_gate_would_refuse_is_refused(cause):
    with pytest.raises(OperatorRefused, match=cause):
        check(REFUSED[cause])


@pytest.mark.parametrize("place", EXTERNAL)
def test_no_tensor_reads_another_file(place):
    with pytest.raises(OperatorRefused, match="another file"):
        check(field(7, EXTERNAL[place]))


def test_a_translation_passes_and_its_weights_are_not_read():
    check(translation()["model.onnx"])
    weights = field(5, varint(2 << 3), varint(1), field(9, bytes(20_000_000))), field(5, tensor_in("model.onnx.data"))
    assert check(field(7, *weights, node("Tokenizer", "com.microsoft"), nested(node("Add"), 8))) < 1_000_000


def test_a_damaged_file_is_refused_or_passes():
    chance, original = random.Random(0), translation()["model.onnx"][:4000]
    refused = 0
    for _ in range(300):
        data = bytearray(original[: chance.randrange(1, len(original))])
        data[chance.randrange(len(data))] = chance.randrange(256)
        try:
            check(field(7, bytes(data)))
        except OperatorRefused:
            refused += 1
    assert refused > 200
