"""Every declared model is translated, agrees with its translation, and gives the same bytes when translated again.

The measurements are saved in .make/translation; `make generate` updates the matrix in the documentation.
"""

from __future__ import annotations

import json
import os
from pathlib import Path

import jsonschema
import pytest

from harness.paths import TRANSLATION
from harness.translation import declared, from_gpu
from harness.translation.measurement import measuring
from harness.translation.workshop import Workshop, run, train
from polyshare.runner.translation import certificate
from polyshare.runner.translation.pipeline import Translated, TranslationFailed

AGAIN = TRANSLATION / "again.py"
MODELS = declared.models()
# One model for each translator. In CI, test_observed_programs.py also trains and translates LightGBM and CatBoost.
IN_CI = (
    "scaled_logistic_regression",
    "xgboost_digits",
    "keras_dense",
    "pt2_dense",
    "jax_dense",
    "onnx_dense_with_a_map",
)


def test_ci_covers_every_translator() -> None:
    assert {MODELS[name].environment for name in IN_CI} == {model.environment for model in MODELS.values()}


@pytest.mark.slow
@pytest.mark.parametrize("name", IN_CI)
def test_translation_agrees(name: str, tmp_path: Path) -> None:
    """In CI, only test_sklearn.py translates a model twice."""
    trained = train(name, tmp_path / "trained")
    if name == "pt2_dense":
        from_gpu.retag(trained / "model" / "model.pt2")
    _check(trained, Workshop(tmp_path / "w").translate(trained))


@pytest.mark.exhaustive
@pytest.mark.parametrize("name", MODELS)
def test_translation_agrees_and_is_reproducible(name: str, tmp_path: Path) -> None:
    with measuring(name) as measured:
        trained = train(name, tmp_path / "trained")
        workshop = Workshop(tmp_path / "w", prepare=measured.prepare)
        if refusal := MODELS[name].refused:
            with pytest.raises(TranslationFailed, match=refusal) as raised:
                workshop.translate(trained)
            measured.values["refused"] = str(raised.value)
            return
        made = workshop.translate(trained)
        document = _check(trained, made)
        measured.values["verdict"] = document.verdict
        measured.values["max_difference"] = made.metadata["max_absolute_difference"]
        measured.values["dtypes"] = sorted({tensor.dtype for tensor in document.inputs.signature})
        measured.values |= _measure_again(workshop, made, tmp_path / "again")
        assert measured.values["deterministic"], "another conversion gives other bytes"
        states_free_batch = all(tensor.shape[0] is None for tensor in document.inputs.signature)
        assert measured.values["dynamic_batch"] == states_free_batch, "the certificate is wrong about the batch size"


def _check(folder: Path, made: Translated) -> certificate.Certificate:
    document = certificate.decode_certificate(made.certificate.read_bytes())
    unknown = document.inputs.basis == "none"
    assert document.verdict in (("agrees_on_generated_inputs",) if unknown else ("agrees", "agrees_except"))
    assert made.metadata["rows_compared"] >= 1000
    has_data = (folder / "test").is_dir()
    assert (document.inputs.test_rows > 0, document.inputs.basis == "data") == (has_data, has_data)
    assert any(limit.startswith(certificate.GENERATED_ONLY) for limit in document.limits) == (not has_data)
    assert document.onnx.size == made.model.stat().st_size
    jsonschema.validate(json.loads(made.certificate.read_bytes()), certificate.schema())
    return document


def _measure_again(workshop: Workshop, made: Translated, folder: Path) -> dict[str, bool]:
    """Whether a second conversion gives the same bytes, and whether the translation answers batches of any size."""
    folder.mkdir()
    _convert_again(workshop, folder)
    inputs = max(workshop.folder.glob("gate*/0-answer/inputs.npz"), key=os.path.getmtime)  # of the last attempt
    arguments = AGAIN, folder / "candidate.onnx", made.model, inputs
    return json.loads(run("uv:gate", *map(str, arguments)))


def _convert_again(workshop: Workshop, out: Path) -> None:
    """Repeat the converter's step in another process, with another hash seed and other paths."""
    step = [run for run in workshop.runs if run.command[1].endswith("/translate.py")][-1]
    inside = {mount.inside: str(mount.host) for mount in step.mounts if not mount.writable}
    command = [inside.get(word, word) for word in step.command[2:]]
    command[command.index("--out") + 1] = str(out)
    programs = step.environment.programs
    assert programs is not None
    run(step.environment.reference.partition("@")[0], str(programs / "translate.py"), *command, hash_seed="1")
