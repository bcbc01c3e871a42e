"""ONNX files that users import."""

import shutil

import pytest

from harness.paths import VECTORS
from harness.translation.workshop import Workshop
from polyshare.runner.translation.pipeline import TranslationFailed

pytestmark = pytest.mark.slow


def test_a_refused_file_in_float64_keeps_the_gates_reason(tmp_path):
    """Its types can't be changed, so the second attempt, in float32, fails for a reason of its own."""

    def damage(program, out):
        if program == "translate.py" and (out / "candidate.onnx").exists():
            (out / "candidate.onnx").write_bytes(b"damaged")

    (tmp_path / "model").mkdir()
    shutil.copy(VECTORS / "translation-format-2/model.onnx", tmp_path / "model")
    with pytest.raises(TranslationFailed, match="the gate"):
        Workshop(tmp_path / "work", tamper=damage).translate(tmp_path)
