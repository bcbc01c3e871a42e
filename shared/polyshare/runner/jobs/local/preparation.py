"""Installs the environments of a translation while its training runs, so that the first translation ends sooner.

Nothing depends on the result. A translation waits for the installer's lock, and installs whatever is still missing.
"""

from __future__ import annotations

import logging
import os
import shutil
import signal
from multiprocessing.process import BaseProcess
from pathlib import Path

from polyshare.core.domain.job import Job
from polyshare.errors import PolyshareError
from polyshare.runner.sandbox import environment
from polyshare.runner.sandbox.definitions import translator_of
from polyshare.runner.sandbox.supervision.processes import Sampler, die_with, terminate
from polyshare.runner.translation.translators import GATE

_ROOM = 6 * 1024**3  # bytes: enough for the gate and the largest translator
_NICENESS = 10  # jobs get the cores first
_CLEANUP = 3.0  # seconds for an interrupted installer to remove its files
_log = logging.getLogger("polyshare.runner")


def install(training: Job, cache: Path, parent: int) -> None:
    """Install the environments that translate a training's model, if the disk keeps enough space for the training.

    Call this in a process of its own.
    """
    die_with(parent)
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    os.nice(_NICENESS)
    trainer = training.translated_trainer.removeprefix("uv:").partition("@")[0]
    translator = translator_of(trainer)
    needed = _ROOM + int(training.requires.get("volume", 0))
    try:
        if translator and shutil.disk_usage(cache).free >= needed:
            for reference in (GATE, f"uv:{translator}"):
                environment.prepare_environment(environment.resolve_environment(reference), cache)
    except (PolyshareError, OSError) as error:
        _log.warning("job %s: the translation will have to install its environments: %s", training.id, error)
    except KeyboardInterrupt:
        pass  # the runner stops


def stop(process: BaseProcess) -> None:
    """Interrupt the process of `install`, and the programs that it has started."""
    if process.pid and process.is_alive():
        terminate(Sampler().sample(process.pid).pids)
        process.join(_CLEANUP)
        process.kill()
