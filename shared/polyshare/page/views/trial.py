"""What a browser needs to run an ONNX model: its file, and rows of a table that the model was made from."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass

import msgspec

from polyshare.api import AssetDocument
from polyshare.context import Ports
from polyshare.domain import decoding
from polyshare.domain.assets import Caller
from polyshare.domain.sizes import show_bytes
from polyshare.errors import Conflict, NotFound, PolyshareError
from polyshare.operations.reading.fetch_asset import document as document_of
from polyshare.operations.reading.fetch_asset import note_read, read_file
from polyshare.page.views import sections, tables
from polyshare.toolkit.reports import Refused, Unreadable
from polyshare.toolkit.rules import (
    BY_MARK,
    TIME_UNITS,
    Decisions,
    Options,
    Rules,
    SeriesRules,
    WindowRules,
    bounds,
    preprocessing,
)
from polyshare.translation.certificate import Feature, decode
from polyshare.verify.document import files_of

LARGEST_MODEL = 64 * 1024 * 1024  # bytes
_CERTIFICATE = 16 * 1024 * 1024


@dataclass(frozen=True, slots=True)
class BrowserPreprocessing:
    """The parts of a certificate that static/preprocessing.js acts on."""

    notices: Sequence[str]
    image: Sequence[Mapping[str, object]]  # steps
    refusal: str = ""  # of values that are not declared as prepared


@dataclass(frozen=True, slots=True)
class BrowserTrial:
    """`rows` are examples of the model's input, from a table that the caller can read."""

    encoding: Sequence[Feature]  # empty if the model takes no table
    rows: Sequence[Sequence[float | None]]
    classes: Sequence[str | float | bool]
    refuses_nan: bool
    numbers: Mapping[str, str]  # the patterns of polyshare.toolkit.data, by decimal mark
    missing: Mapping[str, Sequence[str]]  # by column, the training's further words and numbers for a missing value
    limits: Sequence[tuple[float, float] | None]  # by feature; a value beyond them is far outside its bounds
    error_codes: Sequence[float]  # such a value is refused if it is far
    time_units: Sequence[str | None]  # by feature, such as "duration in seconds"
    preprocessing: BrowserPreprocessing
    window: WindowRules | None
    series: SeriesRules
    numbered_columns: Sequence[str]  # of the training's table, if it had no header


class _Stated(msgspec.Struct):
    classes: list[str | float] = []
    id2label: dict[int, str] = {}  # of transformers


def model_of(document: AssetDocument) -> str | None:
    """The path of an ONNX file that a browser can run."""
    small = [file.path for file in files_of(document) if file.path.endswith(".onnx") and file.size <= LARGEST_MODEL]
    paths = {file.path for file in files_of(document)}
    small = [path for path in small if not {f"{path}.data", f"{path}_data"} & paths]
    return "model.onnx" if "model.onnx" in small else next(iter(small), None)


def trial(ports: Ports, caller: Caller, document: AssetDocument) -> BrowserTrial:
    """Raises NotFound if the asset has no ONNX file that a browser can run, and Conflict if that lacks a step."""
    if model_of(document) is None:
        raise NotFound(f"it has no ONNX file of up to {show_bytes(LARGEST_MODEL)}: use polyshare run")
    rules: Rules = {}
    encoding: Sequence[Feature] = ()
    if "certificate.json" in {file.path for file in files_of(document)}:
        with suppress(msgspec.MsgspecError, UnicodeError, RecursionError):  # it can be any file with this name
            certificate = decode(read_file(ports, caller, document.id, "certificate.json", limit=_CERTIFICATE))
            rules, encoding = certificate.rules(), certificate.inputs.encoding
    try:
        preprocessing.check_stored(rules)
    except Refused as error:
        raise Conflict(str(error)) from error
    window = rules.get("window")
    takes_rows = not (window or preprocessing.is_prepared(rules))
    examples = _examples(ports, caller, document, rules) if takes_rows else tables.Excerpt("")
    classes = rules.get("classes") or _stated_classes(ports, caller, document)
    refuses_nan = not window.get("takes_missing") if window else rules.get("refuses_nan", False)
    encoding = encoding or examples.encoding
    limits = [_limits(feature) for feature in encoding]
    options = _options(rules)
    missing = {feature.column: options.for_column(feature.column).missing or () for feature in encoding}
    reading = rules.get("reading") or {}
    decisions = Decisions.of(reading)
    time_units = [_time_unit(decisions, feature.column) for feature in encoding]
    return BrowserTrial(
        encoding,
        examples.x,
        classes,
        refuses_nan,
        BY_MARK,
        missing,
        limits,
        [code for code in bounds.CODES if not options.is_valid(code)],
        time_units,
        _preprocessing(rules),
        window,
        series=rules.get("series") or {},
        numbered_columns=[] if reading.get("header", True) else reading["columns"],
    )


def _preprocessing(rules: Rules) -> BrowserPreprocessing:
    notices = preprocessing.notices(rules)
    checked = rules.get("preprocessing")
    if checked and checked.get("tied") and not notices:
        notices.append(f"warning: {preprocessing.tie(checked['tied'])}")
    if preprocessing.needs_declaration(rules):
        return BrowserPreprocessing(notices, [], f"{preprocessing.refusal(rules)} tick the box")
    return BrowserPreprocessing(notices, rules.get("image", []))


def _limits(feature: Feature) -> tuple[float, float] | None:
    """JSON has no infinity."""
    stated = {"bounds": feature.bounds, "clock": feature.clock, "years": feature.years}
    found = bounds.limits_of_days(stated) if feature.years else bounds.limits(stated)
    return found if all(map(math.isfinite, found)) else None


def _time_unit(decisions: Decisions, column: str) -> str | None:
    if unit := decisions.duration_unit(column):
        return f"duration in {TIME_UNITS[unit]}"
    if unit := decisions.unix_unit(column):
        return f"Unix time in {TIME_UNITS[unit]}"
    return None


def _options(rules: Rules) -> Options:
    with suppress(Unreadable):
        return Options.of((rules.get("reading") or {}).get("parameters", {}))
    return Options()


def _stated_classes(ports: Ports, caller: Caller, document: AssetDocument) -> Sequence[str | float]:
    """The classes beside an imported ONNX file."""
    for path in ("signature.json", "config.json"):
        with suppress(NotFound, msgspec.MsgspecError, ValueError, RecursionError):
            stated = decoding.decode(read_file(ports, caller, document.id, path, limit=_CERTIFICATE), _Stated)
            if found := stated.classes or [stated.id2label[index] for index in sorted(stated.id2label)]:
                return found
    return ()


def _examples(ports: Ports, caller: Caller, document: AssetDocument, rules: Rules) -> tables.Excerpt:
    """The first rows of a dataset in the lineage that has a table for the model."""
    for relative in document.lineage:
        if relative.kind == "dataset" and relative.id is not None and not relative.withheld:
            with suppress(PolyshareError):  # such as an erased dataset
                dataset = document_of(ports, caller, relative.id)
                found = tables.excerpt(ports, caller, dataset, sections.sizes(ports, caller, dataset), rules)
                if found and found.x:
                    note_read(ports, caller, relative.id)
                    return found
    return tables.Excerpt("")
