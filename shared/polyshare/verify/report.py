"""The report of a verification: its claims, the checks behind them, and who vouches for the ledger."""

from __future__ import annotations

import enum
import time
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cached_property
from typing import Any

import msgspec

from polyshare.api import AssetDocument, RevokedDocument
from polyshare.domain.assets import Kind
from polyshare.domain.metadata import Metadata
from polyshare.domain.tables import table
from polyshare.errors import Invalid
from polyshare.verify.migrated import migration


class Outcome(enum.StrEnum):
    PROVEN = "proven"
    REFUTED = "refuted"
    OPEN = "open"
    ESTABLISHED = PROVEN  # the names in 298dfcf
    FAILED = REFUTED


@dataclass(frozen=True, slots=True)
class Check:
    """The outcome of one check, or of a claim. A verification can succeed without those that are not `needed`."""

    name: str
    outcome: Outcome
    detail: str
    needed: bool = True


USED = "; the job used its content"  # in the details of the checks of a model's inputs
_IDENTITY = ("files", "content", "document", "record", "contract", "block", "ledger", "result")


@dataclass(frozen=True)
class Report:
    """The claims about the files at `path`."""

    path: str
    checks: tuple[Check, ...]
    document: AssetDocument | None = None
    revoked: RevokedDocument | None = None  # from the ledger; the reason is "" if unknown
    block: int | None = None  # of the ledger's state that was checked
    time: int | None = None  # of that block, in Unix seconds
    vouched: str | None = None  # who vouches for the block

    @cached_property
    def claims(self) -> tuple[Check, ...]:
        """What is claimed of the files, each proven, refuted or open."""
        return tuple(_claims(self))

    @property
    def verdict(self) -> str:
        """verified, revoked, mismatch, or undecided."""
        if refuted := {check.name for check in self.checks if check.outcome == Outcome.REFUTED and check.needed}:
            return "revoked" if refuted == {"revocation"} else "mismatch"
        if not self.checks or any(check.outcome == Outcome.OPEN and check.needed for check in self.checks):
            return "undecided"
        return "verified"

    def _repr_html_(self) -> str:
        return table([{"claim": one.name, "outcome": one.outcome, "detail": one.detail} for one in self.claims])

    @property
    def exit_code(self) -> int:
        return {"verified": 0, "undecided": 2}.get(self.verdict, 1)

    def to_json(self) -> dict[str, Any]:
        document = self.document
        asset = document and {
            "id": document.id,
            "kind": document.kind,
            "organisation": document.organisation,
            "name": document.name,
            "version": document.version,
            "address": document.address,
        }
        return {
            "path": self.path,
            "verdict": self.verdict,
            "asset": asset,
            "revoked": msgspec.to_builtins(self.revoked),
            "block": self.block,
            "time": self.time,
            "vouched": self.vouched,
            "claims": [msgspec.to_builtins(claim) for claim in self.claims],
            "checks": [msgspec.to_builtins(check) for check in self.checks],
        }


def _claims(report: Report) -> Iterator[Check]:
    document = report.document
    if document is None:
        yield from report.checks
        return
    is_job = document.kind in (Kind.MODEL.label, Kind.TRANSLATION.label)
    files = _detail(report, "files") or "the files were not checked"
    yield _claim(report, "identity", _IDENTITY if is_job else _IDENTITY[:-1], files)
    at = time.strftime("%Y-%m-%d %H:%M UTC", time.gmtime(report.time or 0))
    yield _claim(report, "registered", ("record", "contract", "block", "ledger"), f"by {at}")
    if migrated := migration(document):
        yield _claim(report, "migrated", ("record", "contract", "block", "ledger"), migrated)
    yield _claim(report, "made from", ("record", "block", "ledger", "lineage"), _origin(report, document))
    if document.kind == Kind.MODEL.label:
        yield _claim(report, "training", ("record", "block", "ledger", "result"), "the platform ran it")
    elif document.kind == Kind.IMPORTED_MODEL.label:
        yield Check("training", Outcome.OPEN, "imported: the platform did not train it", needed=False)
    elif document.kind == Kind.TRANSLATION.label:
        yield _claim(report, "agreement", ("record", "block", "ledger", "result"), _agreement(document))
    if any(check.name == "signature" for check in report.checks):
        yield _claim(report, "signed", ("record", "signature"), _detail(report, "signature"))
    yield _claim(report, "not revoked", ("block", "ledger", "revocation"), f"as of {at}")
    for name in ("newest", "reproduced", "newer proof"):
        yield from (check for check in report.checks if check.name == name)


def _detail(report: Report, name: str) -> str:
    return next((check.detail for check in report.checks if check.name == name), "")


def _claim(report: Report, name: str, needs: tuple[str, ...], detail: str) -> Check:
    """A claim that is proven if all checks with these names are."""
    checks = [check for check in report.checks if check.name in needs and check.needed]
    for outcome in (Outcome.REFUTED, Outcome.OPEN):
        if found := next((check for check in checks if check.outcome == outcome), None):
            return Check(name, outcome, found.detail)
    if missing := set(needs) - {check.name for check in report.checks}:
        return Check(name, Outcome.OPEN, f"not checked: {', '.join(sorted(missing))}")
    return Check(name, Outcome.PROVEN, detail)


def _origin(report: Report, document: AssetDocument) -> str:
    parents = [check.detail.removesuffix(USED) for check in report.checks if check.name == "lineage"]
    if document.request is None:
        return "; ".join(parents)
    request = document.request.request
    parameters = request.get("parameters")
    chosen = parameters.items() if isinstance(parameters, dict) else ()
    environment = str(request.get("environment"))[:40] + "…"
    return "; ".join([*parents, f"by {environment}", *(f"{name}={value}" for name, value in chosen)])


def _agreement(document: AssetDocument) -> str:
    """What the platform measured when it compared a translation with its model."""
    try:
        measured = Metadata.from_json(document.result.metadata).values() if document.result else {}
    except Invalid:
        return "unknown"
    return f"{measured.get('agreement')}; the outputs differ by at most {measured.get('max_absolute_difference')}"
