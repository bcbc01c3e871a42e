"""Takes a case the whole way: training, translation, and predictions for fresh rows."""

from __future__ import annotations

import json
import re
from dataclasses import dataclass
from pathlib import Path
from typing import Literal

from polyshare.core.domain.reader_messages import explained
from polyshare.runner.translation.pipeline import TranslationFailed
from polyshare.toolkit.data.report import MESSAGES
from tests.translation.tables import comparison
from tests.translation.tables.cases import Case
from tests.translation.tables.generator import TARGET
from tests.translation.tables.residents import Residents

_ORACLE = Path(__file__).with_name("native_answers.py")
# The causes for which a trainer may refuse a generated table, each with a pattern of its message.
CAUSES = {
    "no usable column": r"no column of .* can be used as a feature; left out: column",
    "only constant columns": r"every feature has the same value in all rows",
    "a number too large": r"(column .*|the target) has a number of the size",
    "one class": r"all rows have the same label",
}


@dataclass(frozen=True)
class Outcome:
    """`detail` is the cause of a refusal, or the description of a fault."""

    kind: Literal["agrees", "refused", "fault"]
    detail: str = ""


def travel(case: Case, residents: Residents, folder: Path) -> Outcome:
    """`folder` is an empty folder, which plays the part of the training's /opt/ml."""
    _write_inputs(case, folder)
    trainer = residents.prepare(f"uv:{case.trainer}")
    log = folder / "training.log"
    if not residents.run(trainer, [str(trainer.programs / "train.py")], log, root=folder):
        return _failed_training(folder / "output/failure", log.read_text())

    channel = folder / "input/data" / ("test" if case.has_test_file else "train")
    try:
        made = residents.translate(folder / "model", channel, folder / "translation")
    except TranslationFailed as error:
        return Outcome("fault", f"not translated: {error}")

    log = folder / "native.log"
    if not residents.run(trainer, [str(_ORACLE), str(folder)], log):
        return Outcome("fault", f"the native model gave no answers: {_last_line(log.read_text())}")
    difference = comparison.difference(made, folder / "fresh/test/fresh.csv", folder / "native.npz")
    return Outcome("fault", difference) if difference else Outcome("agrees")


def _write_inputs(case: Case, folder: Path) -> None:
    parameters = {"target": TARGET, **case.parameters}
    as_texts = {name: value if isinstance(value, str) else json.dumps(value) for name, value in parameters.items()}
    files = {
        "input/config/hyperparameters.json": json.dumps(as_texts),
        "input/data/train/rows.csv": case.table.train,
        "fresh/train/rows.csv": case.table.train,
        "fresh/test/fresh.csv": case.table.fresh,
    }
    if case.has_test_file:
        files["input/data/test/later.csv"] = case.table.test
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text, "utf-8")
    (folder / "model").mkdir()
    (folder / "output").mkdir()


def _failed_training(failure: Path, log: str) -> Outcome:
    if not failure.exists():
        return Outcome("fault", f"the trainer crashed: {_last_line(log)}")
    message = failure.read_text("utf-8")
    if (messages := failure.with_name(MESSAGES)).exists():
        message = explained(message, messages.read_text("utf-8"))
    if re.search(r"^training .*rows of", log, re.MULTILINE):
        return Outcome("fault", f"refused after the training began: {message}")
    for cause, pattern in CAUSES.items():
        if re.search(pattern, message):
            return Outcome("refused", cause)
    return Outcome("fault", f"refused for an unexpected cause: {message}")


def _last_line(log: str) -> str:
    return log.strip().rpartition("\n")[2]
