"""Describes the stages of an asset, the timed steps in its history, in the words that `polyshare status` prints."""

from __future__ import annotations

from collections.abc import Mapping

from polyshare.cli.output import warn
from polyshare.core.api import Stage, Status
from polyshare.core.domain.assets import State, shown_state

_Words = Mapping[str, str | None]  # None leaves a stage out; a stage without an entry keeps its stored name

_OF_ALL: _Words = {
    "queued": "waiting in the queue",
    "started": None,
    "waiting": "waiting for an environment or for resources",
    "anchored": "recorded on the ledger",
    "result anchored": "result recorded on the ledger",
    "revoked on ledger": "revocation recorded on the ledger",
    "translation registered": "translation to ONNX requested",
    "not translated": "not translated to ONNX",
    "revoked earlier": "the examples refute the model's earlier translation, which is now REVOKED",
    "interrupted": "interrupted; saving the checkpoints",
    "purged": "removed from the disk",
    "rebuilt": "restored by polyshare rebuild",
    "damaged": "a file is damaged",
    "repaired": "a file was repaired",
}
_OF_UPLOADS: _Words = {"preparing": None, "fetching": None, "running": "reading the files", "publishing": None}
_OF_JOBS: _Words = {
    "uploading": None,
    "registered": None,
    "preparing": "preparing the environment",
    "fetching": "downloading the inputs",
}
_OF_KIND: Mapping[str, _Words] = {
    "model": {**_OF_JOBS, "running": "training", "publishing": "storing the results"},
    "translation": {
        **_OF_JOBS,
        "running": "translating, and comparing the outputs",
        "publishing": "storing the results",
    },
    "evaluation": {**_OF_JOBS, "running": "scoring the model", "publishing": "storing the scores"},
}


def describe_stage(stage: Stage, status: Status) -> str | None:
    """The line to print for a stage. Returns None for a stage that is of no interest to a user."""
    words = {**_OF_ALL, **_OF_KIND.get(status.kind, _OF_UPLOADS)}.get(stage.stage, stage.stage)
    if stage.stage == State.FAILED:
        words = shown_state(State.FAILED, status.cancelled)
    shown_later = status.reason, status.translation, status.translation_failure, status.withheld
    is_detail_shown_later = stage.stage == State.FAILED or stage.detail in shown_later
    if words is None or not stage.detail or is_detail_shown_later:
        return words
    return f"{words}: {stage.detail}"


def print_inbox_failure(status: Status) -> None:
    if status.inbox_failure:
        warn(f"the newest upload to the inbox gave no version: {status.inbox_failure}")
