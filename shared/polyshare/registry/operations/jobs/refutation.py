"""Withdraws the translations of a model that its owner's examples *refute*, because their answers differ.

Finished translations are revoked, so the registry and all clients refuse them. Equal later translations fail until they
agree with examples.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import sqlalchemy as sa

from polyshare.core.domain.assets import Caller, State
from polyshare.core.domain.metadata import Metadata
from polyshare.core.domain.translations import CHECKED_EXAMPLES, REFUTED, REFUTES
from polyshare.core.earlier.reports import says_checked
from polyshare.registry.catalogue.assets import Asset, find_assets
from polyshare.registry.catalogue.files import file_rows
from polyshare.registry.catalogue.jobs import job_of
from polyshare.registry.catalogue.stages import REVOKED_EARLIER, add_stage_once
from polyshare.registry.catalogue.tables import assets
from polyshare.registry.context import Ports
from polyshare.registry.operations.access import requester
from polyshare.registry.operations.revocation import lock_and_revoke
from polyshare.registry.operations.rule import GOVERNABLE, caller_values, models_of, translates

_ONNX = "model.onnx"
_STILL_REFUTED = (
    "examples of the model's owner have refuted this translation. Add the missing step with --signature, send "
    "examples that agree with --example, or translate with --own-outputs"
)


def revoke_refuted(connection: sa.Connection, ports: Ports, failed: Asset) -> None:
    """Revoke the finished translations that equal a failed one, if the owner's examples refuted it.

    Call this whenever a translation has failed.
    """
    if owner := _refuting_owner(connection, failed, ports.clock.now()):
        digest = _result(failed)[REFUTES]
        for other in _of_same_model(connection, failed):
            is_in_use = other.state == State.TRANSLATED and other.revoked is None
            if is_in_use and _is_alike(connection, other, failed, digest):
                lock_and_revoke(connection, ports, owner, [other.id], REFUTED)
                add_stage_once(connection, failed.id, REVOKED_EARLIER, ports.clock.now())


def why_refuted(connection: sa.Connection, new: Asset, digest: str, result: Mapping[str, Any], now: float) -> str:
    """The reason to fail a translation that ends with this ONNX file and this result; empty if there is none."""
    if _is_checked(result):
        return ""
    for other in _of_same_model(connection, new):
        is_passed = other.state == State.TRANSLATED and other.revoked is None and _is_checked(_result(other))
        if (is_passed or _refuting_owner(connection, other, now)) and _is_alike(connection, other, new, digest):
            return "" if is_passed else _STILL_REFUTED
    return ""


def _of_same_model(connection: sa.Connection, translation: Asset) -> list[Asset]:
    """The translations of the same model whose jobs have ended, the newest first."""
    models = [model.id for model in models_of(connection, [translation]).values()]
    ended = sa.select(assets).where(translates(models), assets.c.outcome.is_not(None), assets.c.erased.is_(None))
    return find_assets(connection, ended.order_by(assets.c.created.desc()))


def _refuting_owner(connection: sa.Connection, translation: Asset, now: float) -> Caller | None:
    """The requester of a translation that its examples have refuted, if that user governs the model."""
    job = job_of(connection, translation.id)
    if job is None or REFUTES not in _result(translation):
        return None
    caller = requester(job, translation)
    model = models_of(connection, [translation])[translation.id]
    governed = sa.select(assets.c.id).where(assets.c.id == model.id, GOVERNABLE)
    return caller if connection.scalar(governed, caller_values(caller, now)) else None


def _is_alike(connection: sa.Connection, ended: Asset, other: Asset, digest: object) -> bool:
    """Whether two translations have the same description and the same file. `digest` is that of `other`."""
    first, second = ended.request or {}, other.request or {}
    if any(first.get(name) != second.get(name) for name in ("signature", "own_outputs")):
        return False
    digests = {row.digest for row in file_rows(connection, ended.id, ["result"]) if row.path == _ONNX}
    return first.get("file") == second.get("file") or digest in {*digests, _result(ended).get(REFUTES)}


def _is_checked(result: Mapping[str, Any]) -> bool:
    return CHECKED_EXAMPLES in result or says_checked(result)


def _result(translation: Asset) -> Mapping[str, Any]:
    return Metadata.from_json(translation.result_metadata).values() if translation.result_metadata else {}
