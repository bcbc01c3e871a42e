"""The scores of a user's scoring program.

Such a score is labelled with the beginning of its program's hash, as in `map@3fa9c1d2e4b5`. So the label identifies the
program, and never equals the name of a built-in metric or the label of another program's score.
"""

from __future__ import annotations

import re
from collections.abc import Mapping

SCORE_NAME = re.compile(r"[A-Za-z][A-Za-z0-9_.-]{0,63}")
NAME_RULE = "a letter, and then up to 63 letters, digits, or _ . -"
MOST_SCORES = 128
# Fields of an evaluation's result.
SCORE = "score_"  # the prefix of each score's field, followed by the score's label
SCORER_HASH, SCORER_PROGRAM = "scorer_hash", "scorer_program"
INPUT_FILES = "input_files"  # the number of files that the model has answered
SEEN_FILES = "seen_files"  # how many of those files the model was trained on; any makes the scores void
_HASH_DIGITS = 12
_LABEL = re.compile(rf"({SCORE_NAME.pattern})@[0-9a-f]{{{_HASH_DIGITS}}}")


def label_of(name: str, scorer_hash: str) -> str:
    return f"{name}@{scorer_hash[:_HASH_DIGITS]}"


def is_label(metric: str) -> bool:
    """Whether this is the label of a program's score."""
    return _LABEL.fullmatch(metric) is not None


def name_of(metric: str) -> str:
    """The name that a program wrote for a label. A built-in metric is its own name."""
    match = _LABEL.fullmatch(metric)
    return match[1] if match else metric


def read_program_scores(fields: Mapping[str, object]) -> dict[str, float]:
    """A program's scores in a result's metadata, by their sorted labels."""
    stored = {name.removeprefix(SCORE): value for name, value in fields.items() if name.startswith(SCORE)}
    return {label: value for label, value in sorted(stored.items()) if isinstance(value, int | float)}
