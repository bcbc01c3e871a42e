"""Hostile model files of TensorFlow and PyTorch are contained and reported, and nothing outside is changed."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from harness.paths import TRANSLATION
from harness.translation.workshop import Workshop, run
from polyshare.errors import Invalid
from polyshare.runner.sandbox.limits import Limits
from polyshare.runner.translation.pipeline import TranslationFailed

pytestmark = pytest.mark.exhaustive

MAKES = TRANSLATION / "hostile_networks.py"
SMALL = Limits(memory_bytes=1536 * 1024**2, wall_seconds=120)
X = {"inputs": [{"name": "x", "dtype": "float32", "shape": [None, 2]}]}


def refused(tmp_path: Path, sentence: str, limits: Limits | None = None) -> None:
    workshop = Workshop(tmp_path / "w", **({"limits": limits} if limits else {}))
    with pytest.raises(TranslationFailed, match=sentence):
        workshop.translate(tmp_path)


def make(framework: str, tmp_path: Path, kind: str, *arguments: str, **stated: object) -> None:
    run(f"uv:translator-{framework}", str(MAKES), kind, str(tmp_path / "model"), *arguments)
    if stated:
        (tmp_path / "model" / "signature.json").write_text(json.dumps(stated))


def probing_code(tmp_path: Path) -> str:
    """Code that probes the host's files and raises an error that lists those it could read."""
    secret = tmp_path / "secret"
    secret.write_text("ledger key")
    return f"""
found = []
try: found.append(open({str(secret)!r}).read())
except OSError: pass
try: open({str(tmp_path / "written")!r}, 'w').write('x'); found.append('written')
except OSError: pass
raise SystemExit('found: %r' % found)
"""


@pytest.mark.parametrize("ending", [".keras", ".h5"])
def test_code_in_a_keras_file_is_not_run(ending, tmp_path) -> None:
    make("tensorflow", tmp_path, "keras_lambda", ending)
    refused(tmp_path, "Lambda layer .* with Python code, which is not run: use only Keras's own layers")


def test_code_in_a_keras_file_is_not_run_with_pytorch_backend(tmp_path) -> None:
    make("tensorflow", tmp_path, "keras_lambda", ".keras")
    (tmp_path / "model" / "signature.json").write_text('{"framework": "keras-torch", "model": "model.keras"}')
    refused(tmp_path, "Lambda layer .* with Python code, which is not run")


def test_saved_model_initialiser_cannot_access_host_files(tmp_path) -> None:
    (tmp_path / "secret").write_text("ledger key")
    written = tmp_path / "written"
    make("tensorflow", tmp_path, "saved_model", str(tmp_path / "secret"), str(written))
    refused(tmp_path, "converter: FileNotFoundError: .*No such file or directory")
    assert not written.exists()


@pytest.mark.parametrize(
    ("how", "sentence"), [("cut", "TFLite can't open"), ("dies", "converter was stopped|converter: ")]
)
def test_corrupt_tflite_file_is_reported_even_if_tflite_crashes(how, sentence, tmp_path) -> None:
    make("tensorflow", tmp_path, "lite", how)
    refused(tmp_path, sentence)


def test_deeply_nested_keras_archive_is_reported(tmp_path) -> None:
    make("tensorflow", tmp_path, "keras_archive", "deep")
    refused(tmp_path, "converter: RecursionError")


def test_keras_zip_bomb_is_stopped(tmp_path) -> None:
    make("tensorflow", tmp_path, "keras_archive", "bomb")
    refused(tmp_path, r"converter was stopped \(memory\)", SMALL)


def test_code_in_a_state_dict_pickle_is_not_run(tmp_path) -> None:
    make("torch", tmp_path, "pickled", probing_code(tmp_path))
    refused(tmp_path, "is not a state dict, and a pickle's code is not run")
    assert not (tmp_path / "written").exists()


def test_torchscript_cannot_write_outside_the_sandbox_on_load(tmp_path) -> None:
    written = tmp_path / "written"
    make("torch", tmp_path, "script", str(written), **X)
    Workshop(tmp_path / "w").translate(tmp_path)  # TorchScript does not notice that its file was not written
    assert not written.exists()


def test_pickle_in_exported_program_cannot_access_files(tmp_path) -> None:
    make("torch", tmp_path, "exported", probing_code(tmp_path))
    refused(tmp_path, r"found: \[\]")
    assert not (tmp_path / "written").exists()


def test_state_dict_source_cannot_access_files(tmp_path) -> None:
    make("torch", tmp_path, "weights", **X, **{"source": "model.py", "class": "Net", "model": "model.safetensors"})
    (tmp_path / "model" / "model.py").write_text(probing_code(tmp_path))
    refused(tmp_path, r"found: \[\]")
    assert not (tmp_path / "written").exists()


@pytest.mark.parametrize(
    ("stated", "sentence"),
    [
        ({}, 'describe the model in signature.json, or with --signature. State "source": "model.py"'),
        ({"source": "model.py", "class": "Net"}, 'the inputs of a Net are unknown: add "inputs" to signature.json'),
        ({"source": "../model.py", "class": "Net"} | X, "names the \"source\" '../model.py', which is not there"),
        ({"source": "model.py", "class": "Nat"} | X, "model.py has no torch.nn.Module 'Nat'"),
        ({"source": "model.py", "class": "Wide"} | X, "the state dict does not fit Wide"),
        ({"source": "model.py", "class": "Net", "arguments": {"n": 1}} | X, 'Net can\'t be made with "arguments"'),
    ],
)
def test_incomplete_state_dict_signature_is_reported(stated, sentence, tmp_path) -> None:
    make("torch", tmp_path, "weights", **{"model": "model.safetensors", **stated})
    (tmp_path / "model" / "model.py").write_text(
        "import torch\n"
        "class Net(torch.nn.Linear):\n    def __init__(self): super().__init__(2, 2)\n"
        "class Wide(torch.nn.Linear):\n    def __init__(self): super().__init__(3, 3)\n"
    )
    refused(tmp_path, sentence)


def test_safetensors_header_with_wrong_length_is_rejected(tmp_path) -> None:
    (tmp_path / "model").mkdir()
    (tmp_path / "model" / "model.safetensors").write_bytes((2**62).to_bytes(8, "little") + b"{}")
    with pytest.raises(Invalid, match="no supported model"):
        Workshop(tmp_path / "w").translate(tmp_path)
