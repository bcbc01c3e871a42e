"""`polyshare conform`: reruns the certified inputs of a real translation, on the CPU and on OpenVINO."""

from __future__ import annotations

import json
import platform
import shutil
from collections.abc import Callable
from hashlib import sha256
from pathlib import Path

import msgspec
import pytest

from harness.paths import CACHE
from harness.translation.workshop import Workshop, handmade_translator, prepare
from polyshare.errors import Invalid, Mismatch
from polyshare.runner.hardware.conform import HardwareComparison, check_conformance
from polyshare.runner.hardware.providers import PROVIDERS, Target
from polyshare.runner.hardware.workbench import NotRun
from polyshare.runner.sandbox.run import Prepared
from polyshare.runner.translation import certificate
from polyshare.runner.translation.description import ParsedDescription
from polyshare.runner.translation.model_search import NativeModel
from polyshare.runner.translation.translators import Translator

pytestmark = pytest.mark.slow

CPU, OPENVINO = Target(PROVIDERS["cpu"]), Target(PROVIDERS["openvino"])
on_x86 = pytest.mark.skipif(platform.machine() != "x86_64", reason="OpenVINO's wheels are for x86-64")


@pytest.fixture(scope="module")
def translate(tmp_path_factory: pytest.TempPathFactory) -> Callable[[str], Path]:
    """Translates each model of translation_handmade.py once, with `<case>.csv` as test data if it exists."""
    root = tmp_path_factory.mktemp("handmade")
    handmade = handmade_translator(root / "programs")

    def prepared(reference: str) -> Prepared:
        return handmade if reference == "uv:handmade" else prepare(reference)

    def found(*_: object) -> NativeModel:
        translator = Translator("handmade", "uv:handmade", ("handmade",), lambda _path: True, "case.json", 21)
        return NativeModel(translator, "case.json", ParsedDescription())

    def once(case: str) -> Path:
        folder = root / case
        if not folder.exists():
            (folder / "model").mkdir(parents=True)
            (folder / "model" / "case.json").write_text(json.dumps({"case": case}))
            if case == "straight":
                (folder / "test").mkdir()
                rows = (",".join(str((row * column) % 7 / 2) for column in range(8)) for row in range(60))
                (folder / "test" / "rows.csv").write_text("\n".join(rows))
            made = Workshop(folder / "work", find=found, prepare=prepared).translate(folder)
            made.model.parent.rename(folder / "translation")
        return folder

    return once


@pytest.fixture
def straight(translate: Callable[[str], Path]) -> Path:
    """A model with one float32 matrix as input, which OpenVINO supports completely."""
    return translate("straight") / "translation"


@pytest.fixture
def rows(translate: Callable[[str], Path]) -> Path:
    """The test data used for the certificate."""
    return translate("straight") / "test"


def conformed(folder: Path, target: Target, test: Path | None) -> HardwareComparison:
    return check_conformance(folder, target, data=test, cache=CACHE)


def known(folder: Path) -> certificate.Certificate:
    return certificate.decode_certificate((folder / "certificate.json").read_bytes())


def copied(translation: Path, folder: Path, changed: certificate.Certificate) -> Path:
    """A copy of the translation with another certificate."""
    shutil.copytree(translation, folder)
    (folder / "certificate.json").write_bytes(changed.encode())
    return folder


def test_cpu_conforms_on_the_certified_inputs(straight: Path, rows: Path) -> None:
    found = conformed(straight, CPU, rows)
    assert (found.outcome, found.reasons) == ("MATCH", [])
    assert found.as_certified
    assert found.rows["test"] == 60
    assert found.machine["provider"] == "CPUExecutionProvider"
    assert found.detail.startswith("the certificate's inputs; outputs differ by at most 0")
    assert all(one.rows_outside == 0 and one.rows > 1000 for one in found.outputs)


def test_missing_test_data_is_reported_as_different_inputs(straight: Path) -> None:
    found = conformed(straight, CPU, None)
    assert found.outcome == "MATCH"
    assert not found.as_certified
    assert "test" not in found.rows


@pytest.mark.exhaustive
@on_x86
def test_openvino_runs_the_certified_inputs(straight: Path, rows: Path) -> None:
    found = conformed(straight, OPENVINO, rows)
    assert (found.outcome, found.reasons) == ("MATCH", [])
    assert found.as_certified
    assert found.nodes_elsewhere == []
    assert "openvino" in found.machine["runtime"]


@on_x86
def test_outputs_match_only_within_the_tolerance(translate: Callable[[str], Path], tmp_path: Path) -> None:
    images = translate("images") / "translation"
    found = conformed(images, OPENVINO, None)
    assert (found.outcome, found.reasons) == ("MATCH", [])
    assert found.outputs[0].max_absolute > 0
    assert found.outputs[0].labels_differ == 0
    exact = {
        name: msgspec.structs.replace(one, absolute=0.0, relative=0.0) for name, one in known(images).tolerances.items()
    }
    strict = copied(images, tmp_path / "strict", msgspec.structs.replace(known(images), tolerances=exact))
    refused = conformed(strict, OPENVINO, None)
    assert refused.outcome == "MISMATCH"
    assert "outside the tolerance" in refused.reasons[-1]
    assert refused.outputs[0].rows_outside > 0


@on_x86
def test_unsupported_model_is_not_a_mismatch(translate: Callable[[str], Path]) -> None:
    of_many_types = translate("types") / "translation"
    with pytest.raises(NotRun, match=r"does not support .* of the nodes"):
        conformed(of_many_types, OPENVINO, None)
    allowed = conformed(of_many_types, Target(PROVIDERS["openvino"], allow_cpu=True), None)
    assert allowed.outcome == "MATCH", allowed.reasons
    assert allowed.nodes_elsewhere


def test_wrong_or_missing_certificate_is_rejected(straight: Path, tmp_path: Path) -> None:
    shutil.copytree(straight, tmp_path / "other")
    with (tmp_path / "other" / "model.onnx").open("ab") as file:
        file.write(b"\0")
    with pytest.raises(Mismatch, match="not the file of its certificate"):
        conformed(tmp_path / "other", CPU, None)
    loose = {name: msgspec.structs.replace(one, absolute=1.0) for name, one in known(straight).tolerances.items()}
    changed = msgspec.structs.replace(known(straight), tolerances=loose)
    with pytest.raises(Invalid, match="looser than the default"):
        conformed(copied(straight, tmp_path / "loose", changed), CPU, None)
    (tmp_path / "other" / "certificate.json").unlink()
    with pytest.raises(Invalid, match=r"no certificate\.json"):
        conformed(tmp_path / "other", CPU, None)


def test_certificate_of_format_1_names_a_large_model_by_its_parts(straight: Path, tmp_path: Path) -> None:
    part = 2**24
    model = (straight / "model.onnx").read_bytes() + b"\x32\x80\x80\x80\x08" + b" " * part  # a long doc_string
    known = json.loads((straight / "certificate.json").read_bytes()) | {"schema": "polyshare/agreement/2"}
    del known["inputs"]["basis"]
    parts = sha256(model[:part]).digest() + sha256(model[part:]).digest()
    known["onnx"]["digest"] = f"sha256-2:{sha256(parts).hexdigest()}"
    (tmp_path / "model.onnx").write_bytes(model)
    (tmp_path / "certificate.json").write_text(json.dumps(known))
    assert check_conformance(tmp_path, CPU, data=None, cache=CACHE).outcome == "MATCH"
