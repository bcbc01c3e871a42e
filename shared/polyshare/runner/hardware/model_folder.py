"""The files beside an ONNX file that belong to it: its certificate, its external data and its preprocessor."""

from __future__ import annotations

from pathlib import Path

import msgspec

from polyshare.core.domain.translations import STANDALONE
from polyshare.errors import Invalid
from polyshare.runner.translation import certificate, untrusted_files
from polyshare.runner.translation.runs import DATA, MAX_JSON
from polyshare.toolkit.model_files.formats import PRETRAINED_PROCESSOR
from polyshare.toolkit.rules import Rules


def companions(model: Path) -> list[Path]:
    """The files beside a model that belong to it. The model itself can't name others."""
    processing = rules_of(model).get("processing")
    listed = processing.get("files", []) if processing else []
    names = {DATA, f"{model.name}.data", f"{model.name}_data", *filter(PRETRAINED_PROCESSOR.fullmatch, listed)}
    return [path for path in map(model.with_name, sorted(names)) if path.is_file()]


def rules_of(model: Path) -> Rules:
    """How files become the model's inputs, if its certificate is beside it."""
    path = model.with_name("certificate.json")
    if not path.is_file() or model.name in STANDALONE:  # that file applies the rules itself
        return {}
    return read_certificate(path).rules()


def read_certificate(path: Path) -> certificate.Certificate:
    """Read an untrusted certificate of any schema. Raises Invalid."""
    try:
        return certificate.decode_certificate(bytes(untrusted_files.decode(path, MAX_JSON, msgspec.Raw)))
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise Invalid(f"{path.name} is malformed: {error}") from error
