"""A Keras model with its own classes translates with the source of its training."""

from __future__ import annotations

import json

import numpy as np
import pytest

from harness.translation import own_answers
from harness.translation.workshop import Workshop, run
from polyshare.runner.translation.pipeline import TranslationFailed

pytestmark = pytest.mark.exhaustive

PROGRAM = """
import os, sys, keras, numpy
from harness.translation.own_answers import record

class Block(keras.layers.Layer):
    def __init__(self, units):
        super().__init__()
        self.dense = keras.layers.Dense(units)

    def call(self, x):
        return self.dense(x)

class Net(keras.Model):
    def __init__(self, factor=1):
        super().__init__()
        self.block = Block(2)
        self.factor = factor

    def call(self, x):
        return self.block(x) * self.factor

os.chdir(sys.argv[1])
model = Net(3)
record({"net": model(numpy.eye(3))})
model.save("model.keras")
"""


def test_subclassed_model_needs_the_arguments_that_keras_loses(tmp_path):
    for name in ("code", "model"):
        (tmp_path / name).mkdir()
    (tmp_path / "code/train.py").write_text(PROGRAM)
    run("uv:translator-tensorflow", str(tmp_path / "code/train.py"), str(tmp_path / "model"))
    with pytest.raises(TranslationFailed, match=r"does not save the arguments of the model Net \(factor\)"):
        Workshop(tmp_path / "refused").translate(tmp_path)
    stated = {"arguments": {"factor": 3}, "inputs": [{"name": "x", "shape": [None, 3]}]}
    (tmp_path / "model/signature.json").write_text(json.dumps(stated))
    own_answers.check(Workshop(tmp_path / "work").translate(tmp_path), tmp_path, np.eye(3))
