"""Decides whether loading an imported model can run its author's code. Any unlisted format counts as code."""

from __future__ import annotations

from pathlib import Path

from polyshare.runner.translation import isolated_find
from polyshare.runner.translation.options import ConversionOptions
from polyshare.toolkit import pickled
from polyshare.toolkit.model_files.formats import BOOSTERS, Format, format_of

_WITHOUT_CODE = (*BOOSTERS, Format.ONNX, Format.TFLITE, Format.SAFETENSORS)
_TEXTS = (".json", ".txt", ".md", ".yaml", ".csv", ".model", ".gitattributes", ".data", "LICENSE")
_FIELDS_WITH_CODE = {"source", "skeleton", "steps"}  # of a description; they name further files to load


def in_translation(folder: Path, options: ConversionOptions) -> bool:
    """Whether the translator may run code from a model's folder. Raises Invalid if it has no model."""
    native = isolated_find.find_model_isolated(folder, options.file, options.signature)
    if native.signature.stated.keys() & _FIELDS_WITH_CODE:
        return True
    if native.translator.name in ("transformers", "timm", "sentence-transformers"):
        return in_folder(folder)
    saved_as = format_of(folder / native.file)
    reader = "tensorflow" if saved_as is Format.TFLITE else saved_as
    return saved_as not in _WITHOUT_CODE or native.translator.name != reader


def in_folder(folder: Path) -> bool:
    """Whether a folder has other files than plain weights, configurations and vocabularies."""
    for path in filter(Path.is_file, folder.rglob("*")):
        saved_as = format_of(path)
        is_text = saved_as is None and path.name.endswith(_TEXTS)
        is_named_as_code = path.suffix == ".py" or pickled.by_name([path.name])  # loaders go by the name
        if is_named_as_code or not (is_text or saved_as in _WITHOUT_CODE):
            return True
    return False
