"""The notes of this process, and their completion when the program has ended."""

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
at_end: list[Callable[[], None]] = []  # steps that complete the notes, and that a running program would notice


class _TooSlow(BaseException):
    """Passes the handlers that ignore a failed step."""


def finish(folder: Path) -> None:
    """Complete the notes, and write them to a new file in `folder`."""
    has_failed = hasattr(sys, "last_value")
    if has_failed or not at_end:
        return
    import json  # late: most processes have no notes
    import pickle

    with suppress(Exception), warnings.catch_warnings(action="ignore"):  # the notes can't be written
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
        notes.models.clear()  # the default one may be missing
        failures.note("completing the notes", TimeoutError())
    finally:
        signal.alarm(0)


@contextmanager
def asking_live_model() -> Iterator[None]:
    """End the block at an error. If a model then has no live answers, its certificate names the error."""
    try:
        yield
    except Exception as error:
        failures.note("asking the live model", error)
        notes.live_errors.append(failures.summary(error))


def watch_pandas(pandas: ModuleType) -> None:
    """The program's call states the character set in which the observer reads the data too."""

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
    """The program's files of Python, which the model's readers can fetch anyway."""
    files = Path(os.environ["SM_MODULE_DIR"]).rglob("*.py")
    return "\n".join(file.read_text(errors="replace") for file in files if file.is_file())


def _give_up(*_: object) -> None:
    raise _TooSlow
