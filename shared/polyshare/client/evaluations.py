"""The steps of the methods of `Client` about evaluations."""

from __future__ import annotations

import json
import tempfile
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from polyshare import api
from polyshare.domain.assets import Kind, Reference, State, reference_of
from polyshare.errors import Conflict, Invalid
from polyshare.waiting import FOREVER, polls

if TYPE_CHECKING:
    from polyshare.client import Client

_FIRST_PAUSE, _LONGEST_PAUSE = 0.1, 2.0  # seconds between two requests


def as_texts(parameters: Mapping[str, object] | None) -> dict[str, str]:
    """Parameters of the reader, as a user would type them."""
    texts = {}
    for name, value in (parameters or {}).items():
        is_list = isinstance(value, list | tuple)
        texts[name] = json.dumps(value) if is_list or isinstance(value, bool) else str(value)
    return texts


def as_list(texts: Sequence[str]) -> list[str]:
    return [texts] if isinstance(texts, str) else list(texts)


def split_alias(reference: str) -> tuple[str, str]:
    """The name and the alias of org/name@alias. Raises Invalid."""
    alias = Reference.parse(reference).alias
    if alias is None:
        raise Invalid(f"{reference} is not an alias: write org/name@alias")
    return reference.partition("@")[0], alias


def wait_for_translation(client: Client, model: str) -> str:
    """Wait until a model is trained and translated. Raises Conflict if its training fails.

    Returns a reference to this version, because its name can get a newer version meanwhile.
    """
    *_, status = client.follow(model)
    if status.state == State.FAILED:
        raise Conflict(f"{model} failed: {status.reason}")
    if status.kind in (Kind.MODEL.label, Kind.IMPORTED_MODEL.label):
        list(client.follow(status.translation or client.translate(status.id).id))
    return reference_of(status)


def wait_for_scores(client: Client, evaluation: api.Evaluation) -> api.Evaluation:
    """A partner can't read an evaluation's status, so this repeats the request instead of following the status."""
    for _ in polls(FOREVER, _FIRST_PAUSE, longest=_LONGEST_PAUSE):
        if not evaluation.finished:
            evaluation = client.evaluation(evaluation.id)
        if evaluation.finished:
            break
    return evaluation


def columns_of(client: Client, dataset: str, parameters: Mapping[str, str]) -> dict[str, str]:
    """The columns of the first table that an evaluation reads. Needs the extra `tables`. Raises Invalid."""
    from polyshare.toolkit.data import columns, layout
    from polyshare.toolkit.data.files.sources import Source, is_clutter
    from polyshare.toolkit.evaluation_options import reading_of
    from polyshare.toolkit.inference.evaluation.rows import SPLITS
    from polyshare.toolkit.reports import ReadingReport, Refused

    document = client.checked_document(dataset)
    files = [Source(file.path, Path()) for file in client.files(document) if not is_clutter(file.path)]
    try:
        splits = layout.tables(files, ReadingReport())
        scored = next((splits[name] for name in SPLITS if splits.get(name)), [])
        first = min(scored, key=layout.rank, default=None)
        if first is None:
            raise Invalid(f"{dataset} has no table, so it has no columns to show")
        # After an error, the table is still mapped into memory, and Windows can't delete it.
        with tempfile.TemporaryDirectory(prefix="polyshare-columns-", ignore_cleanup_errors=True) as folder:
            client.fetch(document, folder, paths=[first.name])
            return columns.describe(Path(folder, first.name), reading_of(parameters))
    except Refused as error:
        raise Invalid(str(error)) from error
