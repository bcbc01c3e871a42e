"""Infers which values from the rows of its data a model of release 0.7.0 or an earlier one contains.

These releases did not search a model's files. So the findings come from the catalogue and a few small files, and a
doubtful file counts as a finding. The names and texts here are those that these releases wrote, so they must not follow
later changes of the launcher.

`revision` is the revision of the training contract: 3 in release 0.6.0, and 4 in release 0.7.0.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import PurePosixPath
from typing import Any

import msgspec
import sqlalchemy as sa

from polyshare.core.domain import decoding, row_values
from polyshare.core.domain.job_request import trained_by
from polyshare.core.domain.metadata import Metadata
from polyshare.core.domain.row_values import Reveal, RowValueFinding, in_files
from polyshare.core.domain.saved import (
    spare_checkpoints,
    unrecognised_files,
)
from polyshare.errors import Invalid, NotFound, Unavailable
from polyshare.registry.catalogue.assets import Asset
from polyshare.registry.catalogue.files import file_rows
from polyshare.registry.context import Ports
from polyshare.registry.ports import Bucket

_OBSERVED = "polyshare-observed/"
_LOG = "run.log"
_WARNING_BYTES = 500  # the launcher's warnings were cut to this size
_READ_BYTES = 1024 * 1024
_CERTIFICATE = "certificate.json"
_CERTIFICATE_BYTES = 16 * 1024 * 1024
_QUOTING_CERTIFICATE = re.compile(rb'"test_data": ?"(unreadable: |[^"]* files not used, first )')
_NAMED_IN_WARNING = re.compile(r"(?:^|; |\n)([^;\n]+) has (?:a \w+ beside its model|an unknown content)")
_WHOLE_TENSOR = re.compile(r"(?:^|; |\n)([^;\n]+) contains the whole tensor")
_COMPANION = re.compile(r"\.(json|txt|ya?ml|toml|cfg|md|jinja|py|npy|npz)$", re.IGNORECASE)
_EXCEPTION = re.compile(r"\w+: ")  # the observer's own texts don't start like this
_KEPT_BY_ESTIMATOR = {  # of the built-in trainers
    "k_neighbors": (Reveal.ROWS, "the training rows"),
    "svc": (Reveal.ROWS, "the support vectors, which are training rows,"),
    "svr": (Reveal.ROWS, "the support vectors, which are training rows,"),
    "lightgbm": (Reveal.EXTREMES, "the lowest and highest value of each column"),
}

Files = Mapping[str, sa.Row[Any]]  # by path


def inferred_findings(ports: Ports, model: Asset, translations: Sequence[Asset]) -> Iterator[RowValueFinding]:
    """The findings about a trained model and its translations. This reads the store, so the caller holds no lock."""
    revision = model.training_request.get("contract") if model.training_request else None
    with ports.catalogue.reading() as connection:
        files = {row.path: row for row in file_rows(connection, model.id, ["result"])}
    own = [path for path in files if _OBSERVED not in path]
    unrecognised = _unrecognised_by_0_7_0(model, own) if revision == 4 else unrecognised_files(model.run)
    yield from row_values.shown_by_paths(own, unrecognised)
    yield from _of_built_in_trainer(model, own)
    yield from in_files(Reveal.ROWS, "the example input", [path for path in own if path.endswith(".pt2")])
    sliced = _WHOLE_TENSOR.findall(field_of(model, "warnings"))
    yield from in_files(Reveal.ROWS, "the whole tensor that a weight was sliced from", sliced)
    yield from _of_descriptions(ports, model, files, revision)
    if revision == 3:
        yield from _of_release_0_6_0(ports, model, files, own)
    yield from _quoted_messages(ports, translations)


def _of_built_in_trainer(model: Asset, paths: list[str]) -> list[RowValueFinding]:
    is_built_in = model.training_request is not None and trained_by(model.training_request) == "trainer"
    estimator = str(model.parameters.get("estimator", "")).strip("\"'").removesuffix("_regressor")
    if not is_built_in or estimator not in _KEPT_BY_ESTIMATOR:
        return []
    return in_files(*_KEPT_BY_ESTIMATOR[estimator], [path for path in paths if path != "signature.json"])


def _quoted_messages(ports: Ports, translations: Sequence[Asset]) -> Iterator[RowValueFinding]:
    """Yield a finding for each certificate that quotes an error of the data parser, as releases up to 0.7.0 did."""
    with ports.catalogue.reading() as connection:
        certificates = [
            (translation.id, row)
            for translation in translations
            for row in file_rows(connection, translation.id, ["result", "report"], [_CERTIFICATE])
        ]
    for translation, row in certificates:
        if _QUOTING_CERTIFICATE.search(read_end(ports, row, _CERTIFICATE_BYTES)):
            place = f"{_CERTIFICATE} of the translation {translation}"
            yield RowValueFinding(Reveal.ROWS, f"a quoted error about a file of the data in {place}")


def _unrecognised_by_0_7_0(model: Asset, paths: list[str]) -> list[str]:
    """The files that release 0.7.0 may have taken from the working folder without knowing their content.

    That release recorded no such list, so the files' names and the training's warnings decide.
    """
    if spare_checkpoints(model.run) is None:  # nothing was taken from the working folder
        return []
    doubted = _NAMED_IN_WARNING.findall(field_of(model, "warnings"))
    return [path for path in paths if path in doubted or _COMPANION.search(path)]


def _of_release_0_6_0(ports: Ports, model: Asset, files: Files, own: list[str]) -> Iterator[RowValueFinding]:
    pickles = [path for path in files if PurePosixPath(path).match(_OBSERVED + "module-*.pkl")]
    yield from in_files(Reveal.ROWS, "the program's variables, which may be rows,", pickles)
    if _may_be_of_working_folder(ports, model):
        yield from in_files(Reveal.ROWS, "the working folder's content, which may be rows,", own)


def _may_be_of_working_folder(ports: Ports, model: Asset) -> bool:
    warnings = field_of(model, "warnings")
    if "the model was taken from the working folder" in warnings:
        return True
    with ports.catalogue.reading() as connection:
        logs = file_rows(connection, model.id, ["report"], [_LOG])
    if log := b"".join(read_end(ports, row) for row in logs):
        return b"polyshare: kept from the working folder" in log
    return len(warnings.encode()) >= _WARNING_BYTES


def field_of(model: Asset, name: str) -> str:
    with suppress(Invalid):  # `check` reports malformed metadata as damage
        return str(Metadata.from_json(model.result_metadata or {}).values().get(name, ""))
    return ""


def _of_descriptions(ports: Ports, model: Asset, files: Files, revision: int | None) -> Iterator[RowValueFinding]:
    has_keras = "keras" in str(model.run)  # the run record lists the installed packages
    for path in filter(lambda path: PurePosixPath(path).match(_OBSERVED + "models.json"), files):
        try:
            entries = decoding.decode(read_end(ports, files[path]), dict[str, Any])["models"]
            found = [pair for entry in entries for pair in _of_entry(entry, revision, has_keras)]
        except (msgspec.MsgspecError, UnicodeError, RecursionError, KeyError, TypeError, AttributeError):
            found = [(Reveal.ROWS, "the unreadable content, which may be rows,")]  # a program can write anything there
        for kind, values in dict.fromkeys(found):
            yield from in_files(kind, values, [path])


def _of_entry(entry: Mapping[str, Any], revision: int | None, has_keras: bool) -> Iterator[tuple[Reveal, str]]:
    if entry.get("extremes"):
        yield Reveal.EXTREMES, "a scaler's exact extremes or medians"
    if revision != 3:
        return
    signature = entry["signature"]
    if any(column.get("categories") for column in signature.get("columns", ())):
        yield Reveal.CATEGORIES, "all categories, even rare ones,"
    if _EXCEPTION.match(entry.get("problem", "")):
        yield Reveal.ROWS, "a quoted exception, which can contain values,"
    # Any pickle can be a Keras network. Other libraries store the columns' names in the model's own file anyway.
    may_be_keras = has_keras or signature.get("model", "").endswith((".keras", ".h5", ".hdf5"))
    preprocessing = entry.get("preprocessing", {})
    has_names = any(column.get("name") for column in preprocessing.get("columns", ()))
    if may_be_keras and has_names and preprocessing["takes"] != "raw":
        yield Reveal.CATEGORIES, "the names of dummy columns, which contain categories,"


def read_end(ports: Ports, file: sa.Row[Any], most: int = _READ_BYTES) -> bytes:
    """The last bytes of a file; empty if the store fails. A damaged model's owner can then still change its readers."""
    length = min(file.size, most)
    try:
        return ports.store().get_range(Bucket.BLOBS, file.key, file.size - length, length) if length else b""
    except (NotFound, Unavailable):
        return b""
