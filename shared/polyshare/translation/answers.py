"""Checks a translation's answers on examples, if there are any."""

from __future__ import annotations

import shutil
from pathlib import Path

import msgspec

from polyshare.domain.channels import EXAMPLES
from polyshare.translation.options import ConversionOptions
from polyshare.translation.runs import Runs, TranslationFailed

_ADVICE = "docs/answers.md shows the form of examples, and how to add a missing step"
_MAX_MESSAGE = 2000  # characters; a job adds to it


class Checked(msgspec.Struct, frozen=True):
    """The result of polyshare.toolkit.programs.gate.check_answers. `differences` and `refusal` quote the examples."""

    examples: int = 0
    compared: str = ""
    differences: list[str] = []
    is_whole_answer: bool = False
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


class OtherAnswers(TranslationFailed):
    """Only the readers of the examples may see the `details`."""

    def __init__(self, checked: Checked, likely_causes: list[str]) -> None:
        super().__init__("; ".join([checked.problem, *(likely_causes or [_ADVICE])])[:_MAX_MESSAGE])
        self.details = [checked.refusal] if checked.refusal else checked.differences

    def write_details(self, folder: Path) -> None:
        (folder / "differences.txt").write_text("".join(f"{line}\n" for line in self.details), "utf-8")


def of_program(runs: Runs, work_files: Path | None) -> Path | None:
    """A new folder with only the examples, from the training's work files or else from the model's own."""
    for folder in filter(None, (work_files, runs.model)):
        paths = [path for top in folder.rglob(f"{EXAMPLES}*") for path in (top, *top.rglob("*")) if path.is_file()]
        for path in paths:
            copy = runs.work / "examples" / path.relative_to(folder)
            copy.parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(path, copy)
        if paths:
            return runs.work / "examples"
    return None


def may_differ(options: ConversionOptions, *, are_of_user: bool) -> bool:
    """A smaller model, a chosen checkpoint and a model without its windows need not answer as the program did."""
    is_bare = ("window", None) in (options.signature or {}).items()
    return bool(options.reduced or ((options.file or is_bare) and not are_of_user))
