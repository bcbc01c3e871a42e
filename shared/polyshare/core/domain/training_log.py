"""Reads the metrics that a training prints as it goes.

The documented way is one JSON object a line, {"epoch": 3, "loss": 0.41}. The lines that Keras, Lightning, transformers,
XGBoost, LightGBM and CatBoost print by default are recognised too.
"""

from __future__ import annotations

import ast
import json
import re
from collections.abc import Iterator, Mapping
from contextlib import suppress

from polyshare.core.domain.log_tail import END_BYTES
from polyshare.core.domain.metrics import NUMBER, flatten
from polyshare.core.domain.progress_bars import OBJECT_START, split_bar

LOG_FILE = "run.log"  # in a training's report
LOG_BYTES = 128 * 1024**2  # of a training, in all its attempts
PIECE_BYTES = 2 * 1024**2  # in one request
LOG_END = 2**52  # a position after the end of any log
_OMISSION = re.compile(r"… \d+ bytes omitted …\n")
_MAY_HAVE_METRICS = re.compile(r"\s*(?:Epoch |\d+[:/])")
_LONGEST = 2000  # characters of a line that are read
STEPS = ("epoch", "step", "iteration")
# It begins only where a word does, because a search from each letter of a long word would take minutes for a log.
_PAIR = re.compile(rf"(?<![\w@./'-])[\d_@./'-]*([A-Za-z][\w@./'-]*(?: [a-z]\w*)?)\"?\s*[:=]\s*({NUMBER})(?![\w%/:.])")
# Values in a printed dict that are no literals: nan, np.float64(0.5), tensor(0.5, device='cuda:0').
_PRINTED = re.compile(rf"(?<=': )(?:(-?nan|-?inf)\b|[a-zA-Z][\w.]*\(({NUMBER})(?:,[^()]*)?\))")
_CODES = re.compile(r"\x1b\[[\d;?]*[A-Za-z]|\x08")  # a terminal's colours and backspaces, which a stored log can have
_BAR = re.compile(r"[━█]|\[[=>.#\- ]{5,}\]|\d(?:%|/\d+)$")  # text that an object can follow on its line
_COUNTED = re.compile(r"^\s*(?:\[(\d{1,15})\]|(\d{1,15}):)\s")  # XGBoost, LightGBM, CatBoost
_EPOCH = re.compile(r"^\s*Epoch (\d{1,15})")  # Keras, on the line before its values; Lightning, on the same line
_KERAS = re.compile(r"^\s*(\d+)/\1\b.* - ")  # the line of a finished epoch
_SCORE = re.compile(
    r"(?:(?:train|training|val|valid|validation|eval|test)(?:_\d)?[-_/ ])?"
    r"(?:loss|m?logloss|acc|accuracy|auc|f1|precision|recall|mae|mse|rmse|r2)",
    re.IGNORECASE,
)
_IGNORED = ("v_num", "total", "remaining", "best")


def lacks_lines(text: str, size: int) -> bool:
    """Whether a log of this size, which contains this text, has reached its limit."""
    return size >= LOG_BYTES - END_BYTES or bool(_OMISSION.search(text))


def read_metrics(log: str) -> Iterator[dict[str, float]]:
    """The metrics of each step, in order, with its number as `epoch`, `step` or `iteration` if that is known."""
    return MetricsReader().read(log)


def progress_in(step: Mapping[str, float]) -> dict[str, float]:
    """Returns the metrics of a step that reveal no data: the step's number, its losses and its scores.

    A printed row of the data looks like metrics too, but it lacks a step's number, or has other names.
    """
    if step.keys().isdisjoint(STEPS):
        return {}
    return {name: value for name, value in step.items() if name in STEPS or _SCORE.fullmatch(name)}


class MetricsReader:
    """Like `read_metrics`, for a log that arrives in groups of lines."""

    def __init__(self) -> None:
        self._epoch: float | None = None

    def read(self, lines: str) -> Iterator[dict[str, float]]:
        for text in _texts(lines):
            if found := _EPOCH.match(text):
                self._epoch = float(found[1])
            number = _COUNTED.match(text)
            of_epoch = found or _KERAS.match(text)
            if number or of_epoch:
                pairs = ((name.strip("'"), float(value)) for name, value in _PAIR.findall(text))
                values = {name: value for name, value in pairs if name not in _IGNORED}
            else:
                values = _members(text)
            if not values.keys() - set(STEPS):
                continue
            if number:
                values = {"iteration": float(number[1] or number[2]), **values}
            elif of_epoch and self._epoch is not None:
                values = {"epoch": self._epoch, **values}
            yield values


def _texts(log: str) -> Iterator[str]:
    """The lines of a log. A progress bar and the text that was printed after it count as two."""
    for line in _CODES.sub("", log).replace("\r", "\n").split("\n"):
        if "{" not in line and "[" not in line and not _MAY_HAVE_METRICS.match(line):
            continue  # most lines of a long log
        bar, text = split_bar(line[:_LONGEST])
        if bar:
            yield bar
        start = OBJECT_START.search(text)
        if start and _BAR.search(text, 0, start.start()):
            text = text[start.start() :]
        yield text


def _members(text: str) -> dict[str, float]:
    """The numbers of an object in JSON or, as transformers prints them, in Python, where they can be strings."""
    if not text.lstrip().startswith("{"):
        return {}
    for parse, source in ((json.loads, text), (ast.literal_eval, _PRINTED.sub(r"'\1\2'", text))):
        with suppress(ValueError, SyntaxError, TypeError, OverflowError, RecursionError, MemoryError):
            found, numbers = parse(source.strip()), dict[str, float]()
            if not isinstance(found, dict):
                return numbers
            for name, value in flatten(found):
                if value is not None:
                    numbers.setdefault(name, float(value))
            return numbers
    return {}
