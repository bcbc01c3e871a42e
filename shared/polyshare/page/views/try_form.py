"""Prepares the form with which a visitor runs an ONNX model in the browser.

The form needs the model's file, and example rows from a table that the model was made from. A translation's
*standalone* file, standalone.onnx, includes the preprocessing, and so takes the raw columns of a table.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any

import msgspec

from polyshare.core.api import AssetDocument
from polyshare.core.domain import decoding
from polyshare.core.domain.assets import Caller, reference_of
from polyshare.core.domain.sizes import show_bytes
from polyshare.core.domain.translations import STANDALONE
from polyshare.errors import Conflict, NotFound, PolyshareError
from polyshare.page.views import sections, tables
from polyshare.page.views.usual_values import UsualValues, usual_values
from polyshare.registry.context import Ports
from polyshare.registry.operations.reading.fetch_asset import document as document_of
from polyshare.registry.operations.reading.fetch_asset import note_read, read_file
from polyshare.runner.translation import Certificate, decode_certificate
from polyshare.toolkit.reports import Refused
from polyshare.toolkit.rules import Rules, preprocessing, takes_images
from polyshare.verify.document import files_of

LARGEST_MODEL = 64 * 1024 * 1024  # bytes
_LARGEST_JSON = 16 * 1024 * 1024
_MOST_FIELDS = 20_000  # of a form
_STANDALONE_MODEL, _STANDALONE_DESCRIPTION = STANDALONE


@dataclass(frozen=True, slots=True)
class BrowserPreprocessing:
    """The parts of a certificate that static/try.js acts on."""

    notices: Sequence[str]
    refusal: str = ""  # the error to show unless the visitor declares that the values are already preprocessed


@dataclass(frozen=True, slots=True)
class TryForm:
    standalone: Mapping[str, Any] | None  # the content of standalone.json, if the browser runs that file
    # Example values for each input, from a table that the caller can read.
    examples: Mapping[str, Sequence[float | str | None]]
    classes: Sequence[str | float | bool]
    preprocessing: BrowserPreprocessing
    usual: Mapping[str, UsualValues] = field(default_factory=dict)  # by input of the standalone file


class _Stated(msgspec.Struct):
    classes: list[str | float] = []
    id2label: dict[int, str] = {}  # of transformers


def model_of(document: AssetDocument) -> str | None:
    """The path of an ONNX file that a browser can run."""
    small = [file.path for file in files_of(document) if file.path.endswith(".onnx") and file.size <= LARGEST_MODEL]
    paths = {file.path for file in files_of(document)}
    small = [path for path in small if not {f"{path}.data", f"{path}_data"} & paths]
    if paths.issuperset(STANDALONE):
        return _STANDALONE_MODEL if _STANDALONE_MODEL in small else None
    return "model.onnx" if "model.onnx" in small else next(iter(small), None)


def form_of(ports: Ports, caller: Caller, document: AssetDocument) -> TryForm:
    """Collect the values of the form for an asset.

    Raises NotFound if the asset has no ONNX file that a browser can run. Raises Conflict if a browser can't use the
    file, for example because the translation lacks a step of its training program.
    """
    model = model_of(document)
    if model is None:
        raise NotFound(f"it has no ONNX file of up to {show_bytes(LARGEST_MODEL)}: use polyshare run")
    certificate = _certificate(ports, caller, document)
    rules = certificate.rules() if certificate else {}
    try:
        preprocessing.check_stored(rules)
    except Refused as error:
        raise Conflict(str(error)) from error
    classes = rules.get("classes") or _stated_classes(ports, caller, document)
    if certificate is None:
        return TryForm(None, {}, classes, _preprocessing(rules))
    if model != _STANDALONE_MODEL:
        _refuse_raw_inputs(certificate, document)
        return TryForm(None, {}, classes, _preprocessing(rules))
    if _window_values(certificate) > _MOST_FIELDS:
        raise Conflict(f"its form would have over {_MOST_FIELDS:,} fields: use polyshare run")
    described = read_file(ports, caller, document.id, _STANDALONE_DESCRIPTION, limit=_LARGEST_JSON)
    try:
        standalone = decoding.decode(described, dict[str, Any])
    except (ValueError, RecursionError) as error:
        raise Conflict(f"its {_STANDALONE_DESCRIPTION} can't be read: {error}") from error
    examples = {} if _takes_images(certificate) else _examples(ports, caller, document, certificate)
    return TryForm(standalone, examples, classes, _preprocessing(rules), usual_values(rules))


def _certificate(ports: Ports, caller: Caller, document: AssetDocument) -> Certificate | None:
    if "certificate.json" in {file.path for file in files_of(document)}:
        with suppress(msgspec.MsgspecError, UnicodeError, RecursionError):  # it can be any file with this name
            return decode_certificate(read_file(ports, caller, document.id, "certificate.json", limit=_LARGEST_JSON))
    return None


def _window_values(certificate: Certificate) -> int:
    inputs = certificate.inputs
    return inputs.window.rows * len(inputs.encoding) if inputs.window else 0


def _takes_images(certificate: Certificate) -> bool:
    return takes_images(msgspec.to_builtins(certificate.inputs.signature)) and not certificate.inputs.window


def _refuse_raw_inputs(certificate: Certificate, document: AssetDocument) -> None:
    """Raise Conflict if the model needs preprocessing of tables or images, which only standalone.onnx includes."""
    inputs = certificate.inputs
    has_rules = (inputs.encoding or inputs.texts) and not preprocessing.needs_declaration(certificate.rules())
    if not (has_rules or _takes_images(certificate)):
        return
    if certificate.standalone:
        raise Conflict(f"it has no {_STANDALONE_MODEL}, because {certificate.standalone.reason}: use polyshare run")
    model = document.lineage[1] if document.kind == "translation" and document.lineage[1:] else document
    raise Conflict(
        f"this translation has no {_STANDALONE_MODEL} for a browser. "
        f"Get a new one with: polyshare translate {reference_of(model)}"
    )


def _preprocessing(rules: Rules) -> BrowserPreprocessing:
    notices = preprocessing.notices(rules)
    if preprocessing.needs_declaration(rules):
        return BrowserPreprocessing(notices, f"{preprocessing.refusal(rules)} tick the box")
    return BrowserPreprocessing(notices)


def _stated_classes(ports: Ports, caller: Caller, document: AssetDocument) -> Sequence[str | float]:
    """Return the class labels that signature.json or config.json states beside an imported ONNX file."""
    for path in ("signature.json", "config.json"):
        with suppress(NotFound, msgspec.MsgspecError, ValueError, RecursionError):
            stated = decoding.decode(read_file(ports, caller, document.id, path, limit=_LARGEST_JSON), _Stated)
            if found := stated.classes or [stated.id2label[index] for index in sorted(stated.id2label)]:
                return found
    return ()


def _examples(ports: Ports, caller: Caller, document: AssetDocument, certificate: Certificate) -> tables.Columns:
    """The first rows of a dataset in the lineage that has a table for the model."""
    rules = {**certificate.rules(), "inputs": msgspec.to_builtins(certificate.inputs.signature)}
    for relative in document.lineage:
        if relative.kind == "dataset" and relative.id is not None and not relative.withheld:
            with suppress(PolyshareError):  # such as an erased dataset
                dataset = document_of(ports, caller, relative.id)
                found = tables.excerpt(ports, caller, dataset, sections.sizes(ports, caller, dataset), rules)
                if found and found.columns:
                    note_read(ports, caller, relative.id)
                    return found.columns
    return {}
