"""The inputs, results and errors of the check of a translation's answers.

The check uses *examples*, which are inputs with their expected answers. It also uses the answers of the *live model*:
the model object in the training program, which the observer called during the training.
"""

from __future__ import annotations

import shutil
from pathlib import Path

import msgspec

from polyshare.core.domain.channels import EXAMPLES
from polyshare.errors import Invalid
from polyshare.runner.translation import untrusted_files
from polyshare.runner.translation.certificate import Rounding
from polyshare.runner.translation.runs import MAX_JSON, Runs, TranslationFailed
from polyshare.toolkit.model_files import content

LIVE = f"{EXAMPLES}-live"  # a folder among a training's work files: see polyshare.toolkit.observer.check.live
_ADVICE = "docs/answers.md shows the form of examples, and how to add a missing step"
_MAX_MESSAGE = 2000  # characters; a job adds to it


class CheckedExamples(msgspec.Struct, frozen=True):
    """The comparison with examples. `differences`, `refusal` and `scores` quote them."""

    examples: int = 0
    compared: str = ""
    differences: list[str] = []
    is_whole_answer: bool = False
    has_numbers: bool = False
    labels: int = 0  # the number of different labels that were compared
    scores: list[float] = []  # of the examples with such a label: the probability of the second of two classes
    columns: list[str] = []  # the examples' header, if the model took their columns by position
    refusal: str = ""

    @property
    def problem(self) -> str:
        """A clause for all readers of the model; empty if the answers are the expected ones."""
        if self.refusal:
            return "the translation can't answer the examples"
        if not self.examples:
            return "the examples have no readable table or .npz file with the column polyshare_answer"
        if self.differences:
            return f"the translation gives other answers than {len(self.differences)} of {self.examples} examples"
        return ""


class Live(msgspec.Struct, frozen=True):
    """The comparison with the live model. It has no rows if it failed."""

    rows: int = 0
    differing: int = 0
    call: str = ""
    rounding: Rounding | None = None


class AnswerResults(msgspec.Struct, frozen=True):
    """The result of the program polyshare.toolkit.programs.gate.check_answers."""

    checked: CheckedExamples | None = None
    live: Live | None = None


class MissingStep(TranslationFailed):
    def __init__(self, findings: list[str], way_out: str) -> None:
        seen = ". Also, ".join(findings)[:_MAX_MESSAGE]
        super().__init__(f"the translation would not give the program's answers, because {seen}. {way_out}")


class OtherAnswers(TranslationFailed):
    """Only the readers of the examples may see the `details`. `refuted` is the digest of the ONNX file, or empty."""

    def __init__(self, checked: CheckedExamples, likely_causes: list[str], refuted: str) -> None:
        super().__init__("; ".join([checked.problem, *(likely_causes or [_ADVICE])])[:_MAX_MESSAGE])
        self.details = [checked.refusal] if checked.refusal else checked.differences
        self.refuted = refuted

    def write_details(self, folder: Path) -> None:
        (folder / "differences.txt").write_text("".join(f"{line}\n" for line in self.details), "utf-8")


def of_program(runs: Runs, work_files: Path | None) -> Path | None:
    """Copy the examples that the training left to a new folder, and return it; None if there are none.

    They come from the training's work files, or else from the model's own files.
    """
    for folder in filter(None, (work_files, runs.model)):
        tops = (top for top in folder.rglob(f"{EXAMPLES}*") if top.name != LIVE)
        paths = [path for top in tops for path in (top, *top.rglob("*")) if path.is_file()]
        for path in paths:
            copy = runs.work / "examples" / path.relative_to(folder)
            copy.parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(path, copy)
        if paths:
            return runs.work / "examples"
    return None


def of_live_model(runs: Runs, work_files: Path | None) -> Path | None:
    """The file with the answers that the observer got from this model."""
    if work_files is None or runs.native.observed is None:
        return None
    path = work_files / LIVE / f"{runs.native.observed.live}.npz"
    return path if content.is_file(path) else None


def observers_messages(failure: str, work_files: Path | None) -> list[str]:
    """The messages of the observer's errors that a failure names. They can quote the data."""
    if work_files is None:
        return []
    try:
        messages = untrusted_files.decode(work_files / LIVE / "errors.json", MAX_JSON, dict[str, str])
    except Invalid:
        return []
    return [message[:_MAX_MESSAGE] for error, message in messages.items() if error in failure]
