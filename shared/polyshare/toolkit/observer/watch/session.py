"""Holds the observer's notes in a process of the training program, and writes them when the process ends."""

from __future__ import annotations

import codecs
import os
import signal
import sys
import time
import warnings
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from types import ModuleType

from polyshare.toolkit.observer import failures
from polyshare.toolkit.observer.notes import Notes
from polyshare.toolkit.observer.watch import hooks

_MAX_SECONDS = 60
_LIBRARIES = (f"{sys.prefix}/lib/", f"{sys.base_prefix}/lib/")  # resolving their thousands of paths is slow

notes = Notes()
at_end: list[Callable[[], None]] = []  # steps that complete the notes; they would disturb a running program


class _TooSlow(BaseException):
    """Completing the notes took too long. It is no Exception, so the handlers that ignore a failed step let it pass."""


def finish(folder: Path) -> None:
    """Complete the notes, and write two new files in `folder`.

    The `.notes` file is for the observer's second phase, `check`. The `.uses` file lists the paths at which the program
    saved models and transformers. The job's launcher reads it to choose the model's files.
    """
    has_failed = hasattr(sys, "last_value")
    if has_failed or not at_end:
        return
    import json  # late: most processes have no notes
    import pickle

    with suppress(Exception), warnings.catch_warnings(action="ignore"):  # it may be impossible to write the notes
        _complete()
        notes.failures += failures.found.items()
        (folder / f"{time.time_ns()}.notes").write_bytes(pickle.dumps(notes))
        (folder / f"{time.time_ns()}.uses").write_text(json.dumps(notes.uses()))


def _complete() -> None:
    signal.signal(signal.SIGALRM, _give_up)
    signal.alarm(_MAX_SECONDS)
    try:
        hooks.restore_methods()
        for step in at_end:
            with failures.noted("completing the notes"):
                step()
    except _TooSlow:
        notes.models.clear()  # the list is incomplete, and may lack the model that should be the default
        failures.note("completing the notes", TimeoutError())
    finally:
        signal.alarm(0)


@contextmanager
def asking_live_model() -> Iterator[None]:
    """Catch and note an error in a block that calls the program's in-memory model.

    The observer records that model's answers, so that they can later be compared with those of its conversion to ONNX.
    If no answers were recorded, the conversion's report (its *certificate*) names this error.
    """
    try:
        yield
    except Exception as error:
        failures.note("asking the live model", error)
        notes.live_errors.append(failures.summary(error))


def watch_pandas(pandas: ModuleType) -> None:
    """Note the character set that the program passes to pandas.

    The observer's second phase reads the data again to compare them with the model's inputs, and needs the same one.
    """

    def read(*_: object, encoding: str | None = None, **__: object) -> None:
        if encoding and not codecs.lookup(encoding).name.startswith("utf-8"):
            notes.charsets[:] = [encoding]

    for name in ("read_csv", "read_table"):
        hooks.after(pandas, name, read)


def is_source(file: str | None) -> bool:
    """Whether a file of Python belongs to the user's source."""
    if file is None or not file.endswith(".py") or file.startswith(_LIBRARIES):
        return False
    return Path(file).resolve().is_relative_to(os.environ["SM_MODULE_DIR"])


def source_text() -> str:
    """The text of the program's Python files. The model's readers can fetch these, so names in it are not secret."""
    files = Path(os.environ["SM_MODULE_DIR"]).rglob("*.py")
    return "\n".join(file.read_text(errors="replace") for file in files if file.is_file())


def _give_up(*_: object) -> None:
    raise _TooSlow
