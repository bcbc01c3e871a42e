"""Finds the registered models of which an import is a copy, such as a model with a new README.md.

A copy has the same weights as its original, or it names its original and has all its files or one of its files of
weights. The recall, the erasure and the privacy of the original's data must reach it.

An import without `is_linked_by_weights` was linked to the datasets of any model that had its largest file, even if that
file was a licence. Such links stay on the ledger: see `doubtful_sources`.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import Any

import sqlalchemy as sa

from polyshare.core.domain.assets import Caller, Kind
from polyshare.core.domain.channels import PACKAGES
from polyshare.core.domain.manifest import Manifest
from polyshare.core.domain.weights import WeightDigests
from polyshare.registry.catalogue.assets import Asset, find_assets
from polyshare.registry.catalogue.files import MAIN, file_rows
from polyshare.registry.catalogue.tables import assets, files, parents
from polyshare.registry.operations.rule import NOT_ERASED, READABLE, caller_values, models_of
from polyshare.registry.operations.same_files import has_root

_IS_MODEL = assets.c.kind.in_((Kind.MODEL, Kind.IMPORTED_MODEL, Kind.TRANSLATION)) & assets.c.record.is_not(None)
EARLIER_IMPORTS = (assets.c.kind == Kind.IMPORTED_MODEL) & assets.c.is_linked_by_weights.is_(None) & NOT_ERASED


def originals_of(
    connection: sa.Connection, caller: Caller, manifest: Manifest, named: Collection[str], name: str, now: float
) -> list[Asset]:
    """The readable models of which these files are a copy.

    These are the oldest such model, the newest one with this `name`, and those whose ids the request has `named`.
    """
    weights = WeightDigests.of(manifest.entries)
    matches = find_assets(connection, _with_files(weights.digests).where(READABLE), caller_values(caller, now))
    first = next((model for model in matches if _is_copy(connection, weights, model)), None)
    versions = (model for model in reversed(matches) if f"{model.organisation}/{model.name}" == name)
    last = next((model for model in versions if _is_copy(connection, weights, model)), None)
    stated = [model for model in matches if model.id in named]
    if named and not stated:
        unchanged = sa.select(assets).where(assets.c.id.in_(named), _IS_MODEL, has_root(manifest.content_root))
        stated = find_assets(connection, unchanged.where(READABLE), caller_values(caller, now))
    return list(filter(None, (first, last, *stated)))


def datasets_of(connection: sa.Connection, originals: Sequence[Asset]) -> list[str]:
    """The ids of all datasets from which these models were made, without packages and `doubtful_sources`."""
    translated = models_of(connection, originals)
    found: list[str] = []
    for original in originals:
        model = translated.get(original.id, original)
        doubtful = doubtful_sources(connection, model)
        found += [dataset for dataset in _linked_datasets(connection, model.id) if dataset not in doubtful]
    return list(dict.fromkeys(found))


def trained_original(connection: sa.Connection, model: Asset) -> Asset:
    """The model that was trained here and from which an import was copied; `model` itself if there is none.

    A training records which values of its data's rows the model contains, and these findings apply to a copy too. A
    model counts as the original if it has the same weights, or if it shares both a file of weights and a dataset with
    the import. If the match is a translation, its model is returned.
    """
    if model.kind != Kind.IMPORTED_MODEL:
        return model
    weights = _weights_of(connection, model)
    sources = set(datasets_of(connection, [model]))
    for match in find_assets(connection, _with_files(weights.digests).where(assets.c.kind != Kind.IMPORTED_MODEL)):
        if _is_copy(connection, weights, match) or sources.intersection(datasets_of(connection, [match])):
            return models_of(connection, [match]).get(match.id, match)
    return model


def doubtful_sources(connection: sa.Connection, model: Asset) -> set[str]:
    """The datasets that an import without `is_linked_by_weights` may have got from a model with other weights.

    Its registrant may have stated them too, which the record doesn't show. If an earlier model of such a dataset is
    erased, its files are unknown, so it may have been that model.
    """
    if model.kind != Kind.IMPORTED_MODEL or model.is_linked_by_weights or model.erased is not None:
        return set()
    linked = _linked_datasets(connection, model.id)
    rows = file_rows(connection, model.id, MAIN)
    if not linked or not rows:
        return set()
    weights = WeightDigests.of(rows)
    largest = min(rows, key=lambda row: (-row.size, row.path)).digest
    is_earlier = assets.c.created < model.created
    sharing = find_assets(connection, _with_files([largest]).where(is_earlier))
    suspected = {dataset for other in sharing for dataset in _linked_datasets(connection, other.id)}
    if weights.digests != {largest}:  # otherwise the shared file was all the weights, so the link was right
        erased = sa.select(assets.c.id).where(_IS_MODEL, is_earlier, assets.c.erased.is_not(None))
        links = sa.select(parents.c.parent).where(parents.c.parent.in_(linked), parents.c.asset.in_(erased))
        suspected.update(connection.scalars(links))
    matches = find_assets(connection, _with_files(weights.digests).where(is_earlier))
    original = next((one for one in matches if _is_copy(connection, weights, one)), None)
    inherited = datasets_of(connection, [original]) if original else []
    return suspected.intersection(linked).difference(inherited)


def _is_copy(connection: sa.Connection, weights: WeightDigests, model: Asset) -> bool:
    """Whether these weights are those of a model.

    For a translation, one of its ONNX files suffices: each is a whole model.
    """
    its_weights = _weights_of(connection, model)
    if model.kind == Kind.TRANSLATION:
        return weights.digests <= its_weights.digests
    return weights.equal(its_weights)


def _weights_of(connection: sa.Connection, model: Asset) -> WeightDigests:
    return WeightDigests.of(file_rows(connection, model.id, MAIN))


def _linked_datasets(connection: sa.Connection, model: str) -> Sequence[str]:
    links = sa.select(parents.c.parent).where(parents.c.role != PACKAGES)
    above = links.where(parents.c.asset == model).cte(recursive=True)
    above = above.union(links.where(parents.c.asset == above.c.parent))
    datasets = sa.select(assets.c.id).where(assets.c.id.in_(above.select()), assets.c.kind == Kind.DATASET)
    return connection.scalars(datasets.order_by(assets.c.created)).all()


def _with_files(digests: Collection[str]) -> sa.Select[Any]:
    """A query for the models and translations that have one of these files, the oldest first."""
    has_file = sa.select(files.c.asset).where(files.c.digest.in_(digests), files.c.part.in_(MAIN))
    return sa.select(assets).where(assets.c.id.in_(has_file), _IS_MODEL, NOT_ERASED).order_by(assets.c.created)
