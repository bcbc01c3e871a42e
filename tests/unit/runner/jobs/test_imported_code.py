"""Without namespaces, only imported models without code are translated."""

import pytest

from harness.samples.folders import write
from polyshare.runner.jobs import imported_code
from polyshare.runner.translation.options import ConversionOptions

BOOSTER = {"model.json": '{"learner": {}}'}
WEIGHTS = b"\x02\0\0\0\0\0\0\0{}"
PRETRAINED = {"config.json": '{"transformers_version": "5"}', "model.safetensors": WEIGHTS, "vocab.txt": "a"}


@pytest.mark.parametrize(
    ("files", "signature", "has_code"),
    [
        (BOOSTER, None, False),
        ({"model.onnx": b"\x08\x08\x3a\x00"}, None, False),
        (PRETRAINED, None, False),
        (BOOSTER, {"steps": [{"file": "scaler.txt"}]}, True),
        ({"model.json": b"\x80\x04xgboost.sklearn"}, None, True),
        ({**PRETRAINED, "modeling.py": ""}, None, True),
        ({**PRETRAINED, "pytorch_model.bin": WEIGHTS}, None, True),
        ({"net.safetensors": WEIGHTS}, {"skeleton": "module.json"}, True),
    ],
)
def test_only_listed_formats_have_no_code(tmp_path, files, signature, has_code):
    write(tmp_path, files)
    assert imported_code.in_translation(tmp_path, ConversionOptions(signature=signature)) == has_code
