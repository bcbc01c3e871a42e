"""Answers of the function query_status: the state of an asset, and the queue of jobs."""

from __future__ import annotations

from typing import Any

from msgspec import Struct

from polyshare.core.api.common import Address, Id, Name, Shown, Size, Skipped, Time, Version


class Stage(Struct):
    stage: str
    at: Time
    detail: str | None = None


class Status(Shown, kw_only=True):
    _shown = "organisation name version kind state reason position revoked stages metrics log_tail translation id"

    id: Id
    kind: str
    organisation: Name
    name: Name | None
    version: Version | None
    state: str
    address: Address | None
    anchored: bool
    result_anchored: bool
    finished: bool
    """Whether the status only changes after another request."""
    reason: str | None
    """Why it failed. For a reader of a training's log, it quotes the program's error."""
    report: bool
    """Whether the job has report files that the caller can read: logs, or the certificate of a failed translation."""
    position: Size | None
    """Place in the queue; 1 is next."""
    attempt: int | None
    revoked: bool
    erased: bool
    cancelled: bool = False
    """Whether it has failed because somebody cancelled it."""
    erasure_complete: bool = False
    """Whether its bytes, and those of its translations, have left the store."""
    sources_revoked: bool = False
    """Whether an asset that it was made from is revoked."""
    visibility: str | None = None
    stages: list[Stage]
    log_tail: str
    """That of a training is empty unless the caller can read all its inputs."""
    metrics: dict[str, float] = {}
    """The newest values that the job printed. Without access to the log, only a step's number, losses and scores."""
    non_finite_metrics: dict[str, str] = {}
    """Those of them that are nan, inf or -inf."""
    translation: Id | None
    """The translation that stands for a model: the pinned one, or else the newest."""
    translation_pinned: bool = False
    """Whether an alias with a requirement has pinned `translation`, so that a newer one doesn't simply replace it."""
    translation_failure: str | None = None
    """Why `translation` failed, or why the automatic translation could not be requested."""
    inbox_failure: str | None = None
    """Why the newest upload of this name to the inbox gave no version. Only its organisation sees this."""
    withheld: str | None = None
    """Why the model has fewer readers than its owner chose, and how to confirm the others."""
    skipped: Skipped | None = None
    """Why the plain name skips this model of a retraining rule."""
    cursor: int
    """Pass it as `since` to wait for the next change."""

    def to_row(self) -> dict[str, Any]:
        return super().to_row() | {"log_tail": self.log_tail[-300:], "metrics": self.metrics | self.non_finite_metrics}


class QueuedJob(Struct):
    """A job that waits or runs. Only callers who can read its asset get the asset's id and name."""

    organisation: Name
    action: str
    state: str
    since: Time
    position: Size | None = None
    asset: Id | None = None
    name: str | None = None
    waits_for: str | None = None
    """Why it waits, if the runner has given a reason."""


class Queue(Struct):
    jobs: list[QueuedJob]
    truncated: bool = False
    """More jobs wait behind these."""
