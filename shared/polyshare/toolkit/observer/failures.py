"""Collects the observer's own errors, so that they never reach the user's training program.

An error's *public sentence* has only its step, its type and its line, so all readers of the model may see it. Its
message can quote the data, so only the readers of the data get the message.
"""

from __future__ import annotations

import os
import traceback
from collections.abc import Iterator
from contextlib import contextmanager

found: dict[str, str] = {}  # in this process: the message for each public sentence
_MAX_MESSAGE = 500  # characters
_IN_BLUEPRINT = "/opt/ml/code"  # the folder of the program's code, in any sandbox


@contextmanager
def noted(step: str) -> Iterator[None]:
    """End the block at an error, and remember it."""
    try:
        yield
    except Exception as error:
        note(step, error)


def note(step: str, error: BaseException) -> str:
    """Remember an error, and return its public sentence."""
    sentence = f"{step} failed with {summary(error)}"
    if sentence not in found:
        found[sentence] = " ".join(str(error).split())[:_MAX_MESSAGE]
    return sentence


def summary(error: BaseException) -> str:
    """The type and the line of an error, such as `KeyError in train.py, line 12`."""
    return f"{type(error).__name__}{_place(error)}"


def _place(error: BaseException) -> str:
    """The innermost line of the user's program in the error's traceback, or else the line that raised the error."""
    lines = [(frame.f_code.co_filename, line) for frame, line in traceback.walk_tb(error.__traceback__)]
    source = (os.environ.get("SM_MODULE_DIR", _IN_BLUEPRINT), _IN_BLUEPRINT)
    own = [(file, line) for file, line in lines if file.endswith(".py") and os.path.abspath(file).startswith(source)]
    return next((f" in {os.path.basename(file)}, line {line}" for file, line in reversed(own or lines)), "")
