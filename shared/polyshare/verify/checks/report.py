"""The report of a verification: its claims, the checks behind them, and who vouches for the ledger."""

from __future__ import annotations

import enum
import re
import time
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from functools import cached_property
from typing import Any

import msgspec

from polyshare.core.api import AssetDocument, ResultDocument, RevokedDocument
from polyshare.core.domain.assets import Kind, reference_of
from polyshare.core.domain.job import PLAIN_PROCESS
from polyshare.core.domain.metadata import Metadata, Scalar
from polyshare.core.domain.notebook_tables import table
from polyshare.core.domain.program_scores import SCORER_HASH, SCORER_PROGRAM, SEEN_FILES, read_program_scores
from polyshare.core.domain.scores import METRICS, OVERLAP, SEEN_ROWS
from polyshare.core.domain.selection import few
from polyshare.errors import Invalid
from polyshare.verify.document import arguments_of
from polyshare.verify.earlier.format_1 import migration
from polyshare.verify.ledger.record import FAILED

_IGNORED = re.compile(r"seems to ignore parameters;.* SM_HPS: (.*)")  # in the launcher's warning


class Outcome(enum.StrEnum):
    PROVEN = "proven"
    REFUTED = "refuted"
    OPEN = "open"


class CheckName(enum.StrEnum):
    """The checks of a verification. Their values are part of a report's JSON, so they never change."""

    FILES = "files"
    CONTENT = "content"
    DOCUMENT = "document"
    RECORD = "record"
    SIGNATURE = "signature"
    CONTRACT = "contract"
    BLOCK = "block"
    NEWER_PROOF = "newer proof"
    LEDGER = "ledger"
    RESULT = "result"
    REVOCATION = "revocation"
    LINEAGE = "lineage"
    SOURCES = "sources not revoked"
    NEWEST = "newest"
    REPRODUCED = "reproduced"
    ALIAS = "alias"
    ALIAS_SIGNED = "alias signed"
    FRESH = "fresh"
    SAME_CONTENT = "same content"
    ASSET = "asset"  # of a disclosure
    ORIGIN = "origin"  # of an asset that was imported from a delivery
    SCORES = "scores"  # this and the next two are of a delivery
    LICENCES = "licences"
    RECALL = "recall"


@dataclass(frozen=True, slots=True)
class Check:
    """The outcome of one check, or of a claim. A verification can succeed without those that are not `needed`."""

    name: str
    outcome: Outcome
    detail: str
    needed: bool = True

    @property
    def label(self) -> str:
        """The name for display."""
        return self.name

    def is_named(self, *names: CheckName) -> bool:
        """Whether this is one of these checks of the verifier."""
        return self.name in names


class FieldCheck(Check):
    """The check of a disclosed field. A registrant chose its name, so the name must not be mistaken for a claim."""

    @property
    def label(self) -> str:
        return f"field {self.name}"

    def is_named(self, *names: CheckName) -> bool:
        return False


class OriginCheck(Check):
    """A claim that the origin of an imported delivery proves on its own ledger."""


USED = "; the job used its content"  # in the details of the checks of a model's inputs
DECLARED = " (declared at import, not proven)"  # in those of an imported model's sources
_JOB_CLAIMS = {Kind.MODEL.label: "training", Kind.TRANSLATION.label: "agreement", Kind.EVALUATION.label: "scores"}
_REGISTERED = (CheckName.DOCUMENT, CheckName.RECORD, CheckName.CONTRACT, CheckName.BLOCK, CheckName.LEDGER)
_RESULT = (CheckName.RECORD, CheckName.BLOCK, CheckName.LEDGER, CheckName.RESULT)
_IDENTITY = (CheckName.FILES, CheckName.CONTENT, *_REGISTERED)
_SHOWN_AS_CLAIMS = (
    CheckName.SOURCES,
    CheckName.NEWEST,
    CheckName.REPRODUCED,
    CheckName.ALIAS,
    CheckName.ALIAS_SIGNED,
    CheckName.FRESH,
    CheckName.SAME_CONTENT,
    CheckName.NEWER_PROOF,
    CheckName.ORIGIN,
)


@dataclass(frozen=True)
class Report:
    """The claims about the files at `path`."""

    path: str
    checks: tuple[Check, ...]
    document: AssetDocument | None = None
    revoked: RevokedDocument | None = None  # from the ledger; the reason is "" if unknown
    block: int | None = None  # of the ledger's state that was checked
    time: int | None = None  # at which that block was the ledger's newest, in Unix seconds
    vouched: str | None = None  # who vouches for the block
    revoked_sources: tuple[str, ...] = ()  # such as "dataset acme/digits@1"
    partial: bool = False  # whether the asset has files that were not checked
    pickles: tuple[str, ...] = ()  # the asset's files that can run code when they are loaded
    revoked_contracts: tuple[str, ...] = ()  # the address of each of the `revoked_sources`

    @cached_property
    def claims(self) -> tuple[Check, ...]:
        """What is claimed of the files, each proven, refuted or open."""
        return tuple(_claims(self))

    @property
    def verdict(self) -> str:
        """verified, revoked (the asset or a source), mismatch, or undecided."""
        if refuted := [check for check in self.checks if check.outcome == Outcome.REFUTED and check.needed]:
            are_revocations = all(check.is_named(CheckName.REVOCATION, CheckName.SOURCES) for check in refuted)
            return "revoked" if are_revocations else "mismatch"
        if not self.checks or any(check.outcome == Outcome.OPEN and check.needed for check in self.checks):
            return "undecided"
        return "verified"

    @property
    def summary(self) -> str:
        """The verdict in one line."""
        match self.verdict:
            case "mismatch":
                return "NOT VERIFIED: a claim is refuted"
            case "undecided":
                return "NOT VERIFIED: a claim could not be checked"
            case "revoked":
                return "REVOKED" if _is_refuted(self, CheckName.REVOCATION) else "SOURCE REVOKED"
        return f"VERIFIED: {'; '.join(self.reservations)}" if self.reservations else "VERIFIED"

    @property
    def reservations(self) -> list[str]:
        """The limits of the verdict "verified", which the summary names."""
        limits = {
            "only the disclosed fields, as their registrant stated them": self.document is None,
            "only some of the asset's files": self.partial,
            "a source is revoked, which you allowed": bool(self.revoked_sources),
            "a repetition contradicts it": _is_refuted(self, CheckName.REPRODUCED),
            "no newer proof was available": bool(_checks(self, CheckName.NEWER_PROOF)),
        }
        return [text for text, applies in limits.items() if applies]

    @property
    def notice(self) -> str:
        """A caution about the asset's pickles; empty if it has none. It is no claim, and no part of the verdict."""
        if not self.pickles or self.document is None:
            return ""
        caution = f"Loading a pickle can run code, which verification does not examine: {few(self.pickles)}."
        if self.document.kind not in (Kind.MODEL.label, Kind.IMPORTED_MODEL.label):
            return caution
        return f"{caution} For the model's ONNX form, which runs no Python, use: polyshare translate {self.document.id}"

    @property
    def subject(self) -> str:
        """The asset's kind and name, marked unless the ledger proves them; empty without a document."""
        document = self.document
        if document is None:
            return ""
        name = reference_of(document)
        is_proven = _claim(self, "", _REGISTERED, "").outcome == Outcome.PROVEN
        return f"{document.kind.replace('_', ' ')} {name}" + ("" if is_proven else " (name not proven)")

    def _repr_html_(self) -> str:
        rows = [("verdict", self.verdict, self.summary)]
        if self.notice:
            rows.append(("notice", "", self.notice))
        rows += [(one.label, one.outcome, one.detail) for one in self.claims]
        return table([{"claim": name, "outcome": outcome, "detail": detail} for name, outcome, detail in rows])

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
            "summary": self.summary,
            "notice": self.notice,
            "pickles": list(self.pickles),
            "partial": self.partial,
            "asset": asset,
            "revoked": msgspec.to_builtins(self.revoked),
            "revoked_sources": list(self.revoked_sources),
            "block": self.block,
            "time": self.time,
            "vouched": self.vouched,
            "claims": [msgspec.to_builtins(claim) for claim in self.claims],
            "checks": [msgspec.to_builtins(check) for check in self.checks],
        }


def minute(seconds: int) -> str:
    """A Unix time as reports show it."""
    return time.strftime("%Y-%m-%d %H:%M UTC", time.gmtime(seconds))


def _claims(report: Report) -> Iterator[Check]:
    document = report.document
    if document is None:
        yield from report.checks
        return
    is_job = document.kind in _JOB_CLAIMS
    files = _detail(report, CheckName.FILES) or "the files were not checked"
    yield _claim(report, "identity", (*_IDENTITY, CheckName.RESULT) if is_job else _IDENTITY, files)
    at = minute(report.time or 0)
    yield _claim(report, "registered", _REGISTERED, f"by {at}")
    if migrated := migration(document):
        yield _claim(report, "migrated", _REGISTERED, migrated)
    yield from _origin(report, document)
    yield from _job_claims(report, document)
    yield from _weak_isolation(document)
    if _checks(report, CheckName.SIGNATURE):
        yield _claim(report, "signed", (CheckName.RECORD, CheckName.SIGNATURE), _detail(report, CheckName.SIGNATURE))
    yield _claim(report, "not revoked", (CheckName.BLOCK, CheckName.LEDGER, CheckName.REVOCATION), f"as of {at}")
    for name in _SHOWN_AS_CLAIMS:
        yield from _checks(report, name)
    yield from (check for check in report.checks if isinstance(check, OriginCheck))


def _job_claims(report: Report, document: AssetDocument) -> Iterator[Check]:
    """The claim about a training, a translation's agreement or an evaluation's scores. A dataset has none."""
    if document.result is not None and document.result.outcome == FAILED:
        yield _unproven(_claim(report, _JOB_CLAIMS.get(document.kind, "agreement"), _RESULT, "the job failed"))
    elif document.kind == Kind.MODEL.label:
        yield _claim(report, "training", _RESULT, "the platform ran it")
    elif document.kind == Kind.IMPORTED_MODEL.label:
        yield Check("training", Outcome.OPEN, "imported: the platform did not train it", needed=False)
    elif document.kind == Kind.TRANSLATION.label:
        if not _checks(report, CheckName.ORIGIN):  # else the origin has compared it, and claims that itself
            yield _agreement(report, document)
    elif document.kind == Kind.EVALUATION.label:
        scores = describe_scores(_sealed(document.result), _sealed(document).get(OVERLAP))
        yield _claim(report, "scores", _RESULT, scores)


def _weak_isolation(document: AssetDocument) -> Iterator[Check]:
    match document.result and document.result.run:
        case {"predicate": {"buildDefinition": {"internalParameters": {"sandbox": {"name": name, "gaps": [*gaps]}}}}}:
            if name == PLAIN_PROCESS:
                yield Check("isolation", Outcome.OPEN, "; ".join(map(str, gaps)), needed=False)


def _checks(report: Report, *names: CheckName) -> list[Check]:
    return [check for check in report.checks if check.is_named(*names)]


def _is_refuted(report: Report, name: CheckName) -> bool:
    return any(check.outcome == Outcome.REFUTED for check in _checks(report, name))


def _detail(report: Report, name: CheckName) -> str:
    return next((check.detail for check in _checks(report, name)), "")


def _claim(report: Report, name: str, needs: tuple[CheckName, ...], detail: str) -> Check:
    """A claim that is proven if all checks with these names are."""
    checks = [check for check in _checks(report, *needs) if check.needed]
    for outcome in (Outcome.REFUTED, Outcome.OPEN):
        if found := next((check for check in checks if check.outcome == outcome), None):
            return Check(name, outcome, found.detail)
    if missing := [need for need in needs if not _checks(report, need)]:
        return Check(name, Outcome.OPEN, f"not checked: {', '.join(sorted(missing))}")
    return Check(name, Outcome.PROVEN, detail)


def _unproven(claim: Check) -> Check:
    """A claim that stays open although its checks succeed."""
    return Check(claim.name, Outcome.OPEN, claim.detail, needed=False) if claim.outcome == Outcome.PROVEN else claim


def _origin(report: Report, document: AssetDocument) -> Iterator[Check]:
    needs = CheckName.RECORD, CheckName.BLOCK, CheckName.LEDGER, CheckName.LINEAGE
    sources = [check.detail.removesuffix(USED) for check in _checks(report, CheckName.LINEAGE)]
    if document.kind == Kind.IMPORTED_MODEL.label:
        yield _unproven(_claim(report, "made from", needs, "; ".join(sources)))
        return
    warning = _IGNORED.search(str(_sealed(document.result).get("warnings")))
    ignored = warning[1].split(", ") if warning else []
    proven = [one for one in sources if not one.endswith(DECLARED)]
    if document.request is not None and not _checks(report, CheckName.ORIGIN):  # else no job of this registry made it
        request = document.request.request
        parameters = request.get("parameters")
        stated = parameters.items() if isinstance(parameters, dict) else ()
        chosen = [(name, value) for name, value in stated if name not in ignored]
        proven += [f"by {str(request.get('environment'))[:40]}…", *(f"{name}={value}" for name, value in chosen)]
    if ignored:
        proven.append(f"without the parameters that the program seems to ignore ({', '.join(ignored)})")
    if arguments := arguments_of(document):
        proven.append(f"with the arguments {arguments}")
    yield _claim(report, "made from", needs, "; ".join(proven))
    if declared := [one for one in sources if one.endswith(DECLARED)]:
        yield Check("declared sources", Outcome.OPEN, "; ".join(declared), needed=False)


def _agreement(report: Report, document: AssetDocument) -> Check:
    """The platform's comparison of a translation with its model. It is proven only without reservations."""
    measured = _sealed(document.result)
    verdict = str(measured.get("agreement")).replace("_", " ")  # a migrated translation has underscores
    verdict = verdict.replace("agrees except", "agrees with exceptions (see certificate.json)")
    has_real_rows = measured.get("test_data") != "generated inputs only"
    if not has_real_rows:
        verdict = verdict.removesuffix(" on generated inputs") + " on generated inputs; no real row was compared"
    detail = f"{verdict}; the compared outputs differ by at most {measured.get('max_absolute_difference')}"
    if measured.get("preprocessing") == "prepared":
        detail += "; it takes prepared values, not raw data"
    if "answers" in measured:
        detail += f"; its answers are {measured['answers']}"
    claim = _claim(report, "agreement", _RESULT, detail if "agreement" in measured else "unknown")
    return claim if measured.get("agreement") == "agrees" and has_real_rows else _unproven(claim)


def describe_scores(measured: Mapping[str, Scalar], overlap: Scalar) -> str:
    """`measured` are the fields of an evaluation's result, and `overlap` is that field of its record."""
    if SCORER_HASH in measured:
        return _program_scores(measured, overlap)
    values = {metric: measured.get(f"metric_{metric}") for metric in METRICS}
    scores = [f"{metric} {value:.4f}" for metric, value in values.items() if isinstance(value, int | float)]
    detail = f"{', '.join(scores)} on {measured.get('rows')} rows; the platform measured them"
    if seen := measured.get(SEEN_ROWS):
        detail += f"; the model was trained on {seen} of the rows"
    elif overlap:
        detail += f"; the model was trained on {overlap}"
    return detail


def _program_scores(measured: Mapping[str, Scalar], overlap: Scalar) -> str:
    scores = ", ".join(f"{label} {value:.4f}" for label, value in read_program_scores(measured).items())
    program = f"the scoring program {measured.get(SCORER_PROGRAM)} with the hash {measured[SCORER_HASH]}"
    detail = f"{scores} on {measured.get('rows')} rows; the platform ran {program}"
    if seen := measured.get(SEEN_FILES):
        overlap = f"{seen} of its input files"
    return f"void, because the model was trained on {overlap}: {detail}" if overlap else detail


def _sealed(with_metadata: AssetDocument | ResultDocument | None) -> Mapping[str, Scalar]:
    """The values of sealed metadata; none if they are malformed, which a check reports."""
    try:
        return Metadata.from_json(with_metadata.metadata).values() if with_metadata else {}
    except Invalid:
        return {}
