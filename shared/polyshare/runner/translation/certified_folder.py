"""Describes an imported translation by its own certificate, so that the copy reads rows as the original does."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import msgspec

from polyshare.core.disk.hashing import hash_file
from polyshare.errors import Invalid
from polyshare.runner.translation import certificate
from polyshare.runner.translation.certificate import Certificate
from polyshare.toolkit.model_files import content

MODEL, CERTIFICATE = "model.onnx", "certificate.json"
_LARGEST = 16 * 1024 * 1024  # bytes


def read(folder: Path) -> Certificate | None:
    """The certificate of the folder's model.onnx. Raises Invalid if it is that of another file."""
    if not (content.is_file(folder / MODEL) and content.is_file(folder / CERTIFICATE)):
        return None
    with (folder / CERTIFICATE).open("rb") as file:
        try:
            found = certificate.decode_certificate(file.read(_LARGEST))
        except (ValueError, RecursionError):  # it can be any file with this name
            return None
    if found.processing:  # the files of its tokenizer describe it
        return None
    if found.onnx.digest != str(hash_file(folder / MODEL).digest):
        raise Invalid(
            f"{CERTIFICATE} says how rows become the inputs of a model, but not of this {MODEL}: "
            "import the unchanged folder, or describe the inputs of this file with --signature"
        )
    return found


def description_of(document: Certificate) -> dict[str, Any]:
    inputs = document.inputs
    stated: dict[str, Any] = {
        "model": MODEL,
        "inputs": [{"name": tensor.name, **tensor.hints} for tensor in inputs.signature],
        "target": inputs.targets or inputs.target,
        "positive_class": document.positive_class,
        "reading": inputs.reading,
        "series": inputs.series,
        "image": inputs.image,
        "sound": inputs.sound,
        "mask": document.mask,
    }
    if inputs.window:
        stated |= {"window": inputs.window, "columns": [feature.column for feature in inputs.encoding]}
    return {name: msgspec.to_builtins(value) for name, value in stated.items() if value or value == 0}
