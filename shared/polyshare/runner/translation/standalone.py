"""Adds standalone.onnx to a translation: an ONNX file that includes the preprocessing, and so takes raw data.

The *gate*, the sandboxed program that checks a translation, builds it (polyshare.toolkit.programs.gate.standalone).
"""

from __future__ import annotations

import shutil
from pathlib import Path

import msgspec

from polyshare.core.domain.translations import STANDALONE
from polyshare.errors import Invalid
from polyshare.runner.translation import certify, untrusted_files
from polyshare.runner.translation.certificate import Certificate, Standalone
from polyshare.runner.translation.dialogue import Dialogue
from polyshare.runner.translation.runs import MAX_JSON, Runs, TranslationFailed

_LARGEST_MODEL = 512 * 1024**2  # bytes; the gate holds it several times
_MOST_COLUMNS = 1024  # the time that ONNX Runtime needs to open a file grows with the square of its inputs


def can_have(document: Certificate) -> bool:
    """Whether a translation may get the file. Of the pretrained models, only the classifiers of images do."""
    processing = document.processing
    return processing is None or (processing.takes, processing.task) == (["image"], "classification")


def add(runs: Runs, gate: Dialogue, document: Certificate, result: Path, charset: str | None) -> Standalone:
    """Put the file and its test into the folder `result`, beside model.onnx. A failure leaves the translation valid."""
    if not can_have(document):
        return Standalone(reason="the model takes neither a table nor one image that it classifies")
    if document.onnx.data or document.onnx.size > _LARGEST_MODEL:
        return Standalone(reason=f"the model has over {_LARGEST_MODEL >> 20} MiB")
    columns = {feature.column for feature in document.inputs.encoding} or document.inputs.signature
    if len(columns) > _MOST_COLUMNS:
        return Standalone(reason=f"the model has over {_MOST_COLUMNS:,} columns")
    reading = {"charset": charset} if charset else {}
    (runs.work / "certified").mkdir()
    names = ["model.onnx", *(document.processing.files if document.processing else ())]
    files = {
        # `ask` hard-links these.
        **{name: shutil.copyfile(result / name, runs.work / "certified" / name) for name in names},
        "rules.json": runs.write("standalone-rules.json", document.rules()),
        "json": runs.write("standalone-request.json", {"do": "standalone", "reading": reading}),
    }
    try:
        answer = gate.ask(files, ["json"], optional=STANDALONE, alone=True)
        found = untrusted_files.decode(answer["json"], MAX_JSON, Standalone)
    except (TranslationFailed, Invalid) as error:
        return Standalone(reason=f"it could not be built: {error.message}"[:1000])
    if not answer.keys() >= set(STANDALONE):
        return Standalone(reason=found.reason)
    model, _ = (answer[name].rename(result / name) for name in STANDALONE)
    return msgspec.structs.replace(found, file=certify.file_of(model, result))
