"""Hostile files given to translation are contained and reported, and nothing outside is changed."""

from __future__ import annotations

import json
import pickle
import socket
import zipfile
from pathlib import Path

import pytest

from harness.paths import TRANSLATION
from harness.translation.workshop import Workshop, run
from polyshare.errors import Invalid
from polyshare.runner.sandbox.limits import Limits
from polyshare.runner.translation.pipeline import TranslationFailed

pytestmark = pytest.mark.slow

HOSTILE = TRANSLATION / "hostile.py"


class _Runs:
    """A pickle that, when loaded, writes outside the sandbox and looks for secrets and the network."""

    def __init__(self, code: str) -> None:
        self.code = code

    def __reduce__(self) -> tuple[object, tuple[str]]:
        return exec, (self.code,)


def _pickled(tmp_path: Path, code: str) -> Path:
    folder = tmp_path / "model"
    folder.mkdir()
    # Named like a scikit-learn module, so that it is recognised as a model.
    (folder / "model.pkl").write_bytes(pickle.dumps([_Runs(code), "sklearn.linear_model"]))
    return tmp_path


def test_pickle_code_cannot_access_files_or_network(tmp_path) -> None:
    secret = tmp_path / "secret"
    secret.write_text("ledger key")
    with socket.create_server(("127.0.0.1", 0)) as server:
        code = f"""
import socket
found = []
try: found.append(open({str(secret)!r}).read())
except OSError: pass
try: open({str(tmp_path / "written")!r}, 'w').write('x')
except OSError: pass
try: socket.create_connection(('127.0.0.1', {server.getsockname()[1]}), timeout=2); found.append('network')
except OSError: pass
raise SystemExit('found: %r' % found)
"""
        with pytest.raises(TranslationFailed, match=r"found: \[\]"):
            Workshop(tmp_path / "w").translate(_pickled(tmp_path, code))
    assert not (tmp_path / "written").exists()


@pytest.mark.exhaustive
def test_endless_pickle_is_stopped_and_reported(tmp_path) -> None:
    workshop = Workshop(tmp_path / "w", limits=Limits(wall_seconds=5))
    with pytest.raises(TranslationFailed, match=r"converter was stopped \(time\)"):
        workshop.translate(_pickled(tmp_path, "import time; time.sleep(600)"))


@pytest.mark.exhaustive
def test_pickle_exceeding_memory_is_stopped_and_reported(tmp_path) -> None:
    workshop = Workshop(tmp_path / "w", limits=Limits(memory_bytes=600 * 1024**2, wall_seconds=60))
    with pytest.raises(TranslationFailed, match=r"memory|MemoryError"):
        workshop.translate(_pickled(tmp_path, "import time\nx = bytearray(3 * 1024**3)\ntime.sleep(60)"))


@pytest.mark.exhaustive
def test_symlink_in_converter_output_is_rejected(tmp_path) -> None:
    code = """
import os
os.symlink('/etc/hostname', '/opt/ml/output/candidate.onnx')
os._exit(0)
"""
    with pytest.raises(TranslationFailed, match="no usable ONNX file"):
        Workshop(tmp_path / "w").translate(_pickled(tmp_path, code))


def test_fifo_in_converter_output_does_not_block_the_runner(tmp_path) -> None:
    code = "import os; os.mkfifo('/opt/ml/output/candidate.onnx'); os._exit(0)"
    with pytest.raises(TranslationFailed, match="no usable ONNX file"):
        Workshop(tmp_path / "w").translate(_pickled(tmp_path, code))


@pytest.mark.exhaustive
def test_skops_file_with_untrusted_types_is_reported(tmp_path) -> None:
    folder = tmp_path / "model"
    folder.mkdir()
    run("uv:translator-sklearn", str(HOSTILE), "untrusted_skops", str(folder / "model.skops"))
    with pytest.raises(TranslationFailed, match="converter"):
        Workshop(tmp_path / "w").translate(tmp_path)


@pytest.mark.exhaustive
def test_a_zip_bomb_is_stopped(tmp_path) -> None:
    folder = tmp_path / "model"
    folder.mkdir()
    with (
        zipfile.ZipFile(folder / "model.skops", "w", zipfile.ZIP_DEFLATED) as archive,
        archive.open("schema.json", "w", force_zip64=True) as member,
    ):
        for _ in range(64):
            member.write(b" " * 16 * 1024**2)
    workshop = Workshop(tmp_path / "w", limits=Limits(memory_bytes=500 * 1024**2, wall_seconds=60))
    with pytest.raises(TranslationFailed, match=r"converter was stopped \(memory\)"):
        workshop.translate(tmp_path)


@pytest.mark.exhaustive
@pytest.mark.parametrize("kind", ["cut short", "noise"])
def test_a_corrupt_model_is_reported(kind, tmp_path) -> None:
    folder = tmp_path / "model"
    folder.mkdir()
    data = pickle.dumps(["sklearn.linear_model"] * 100)
    (folder / "model.pkl").write_bytes(data[:60] if kind == "cut short" else data[:60] + b"\xff" * 500)
    with pytest.raises(TranslationFailed, match="converter: "):
        Workshop(tmp_path / "w").translate(tmp_path)


def test_pickle_of_unsupported_framework_is_rejected(tmp_path) -> None:
    folder = tmp_path / "model"
    folder.mkdir()
    (folder / "weights.pkl").write_bytes(pickle.dumps({"weights": [1.0, 2.0]}))
    with pytest.raises(Invalid, match=r"no supported model among weights\.pkl.*signature\.json"):
        Workshop(tmp_path / "w").translate(tmp_path)


SAID = {
    "external_data": "keeps its data in another file",
    "custom_domain": "only ai.onnx and ai.onnx.ml run everywhere",
    "random_operator": "draws random numbers",
    "newer_ir": "IR version 14",
    "newer_opset": "uses opset 28",
    "deep_subgraphs": "more than 8 deep",
    "deep_protobuf": "more than 8 deep",
    "training": "training information",
    "garbage": "not ONNX",
    "cut_short": "not ONNX",
    "lying_dimensions": "has 16 bytes; its shape needs",
    "wrong_types": "ONNX checker refuses",
    "other_inputs": "signature says",
}


def test_the_gate_refuses_each_hostile_onnx_file_with_its_reason(tmp_path) -> None:
    run("uv:gate", str(HOSTILE), "all", str(tmp_path), json.dumps(SAID))


@pytest.mark.parametrize("kind", ["external_data", "deep_protobuf"])
def test_a_hostile_onnx_file_from_the_converter_fails_the_translation(kind, tmp_path) -> None:
    converted = tmp_path / "converted"
    converted.mkdir()
    run("uv:gate", str(HOSTILE), kind, str(converted))
    workshop = Workshop(tmp_path / "w", converted=converted, beside=False)
    with pytest.raises(TranslationFailed, match=SAID[kind]) as raised:
        workshop.translate(_pickled(tmp_path, "pass"))
    assert str(raised.value).startswith("the gate refused the model")
