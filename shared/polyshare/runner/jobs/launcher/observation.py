"""Starts the observer in a training's processes, and reads its results.

The observer (`polyshare.toolkit.observer`) watches the user's program, and afterwards describes the models that the
program saved. It gives each model an *origin*: a number that the checkpoints and copies of one model share.
"""

from __future__ import annotations

import json
import mmap
import re
import subprocess
import sys
import time
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path, PurePath

from polyshare.toolkit.model_files import content
from polyshare.toolkit.model_files.formats import BOOSTERS, format_of

from . import install, notices

FOLDER = "polyshare-observed"  # in a model, as in domain.saved
_BOOSTER_OR_PIPELINE = re.compile(rb"(xgboost|lightgbm|catboost|(sklearn|imblearn)\.pipeline)\b")
_MOST_SECONDS = 120
_SPARE_SECONDS = 5  # of the job's time limit, whose clock starts before the launcher
_MEMORY_SHARE = 0.85  # of the job's limit
_POLL_SECONDS = 0.02
_PACKAGES = ("polyshare.toolkit.observer", "polyshare.observer")  # a stored environment can have the second name
_START = """\
try:
    import {package}
    {package}.start({records!r})
except BaseException:
    pass
"""


@dataclass(frozen=True)
class Uses:
    """The files in which the program has saved its models and its fitted transformers."""

    models: set[Path] = field(default_factory=set)
    transformers: set[Path] = field(default_factory=set)


@dataclass(frozen=True)
class Observation:
    package: str
    records: Path  # the observer's own folder
    startup: Path  # sitecustomize.py
    unobserved: str  # the text of that file without the observer's start

    @classmethod
    def start(cls, library: Path, installed: Path) -> Observation | None:
        """Observe all later Python processes. Returns None if that is not possible."""
        package = next((name for name in _PACKAGES if (library.parent / name.replace(".", "/")).is_dir()), None)
        if package is None:
            return None
        if (installed / library.name).exists():
            notices.warn("the training was not observed, because its requirements install polyshare")
            return None
        for supplied in (library, library.with_name("webencodings")):
            if supplied.is_dir() and not (installed / supplied.name).exists():
                (installed / supplied.name).symlink_to(supplied)
        records = installed.with_name(".polyshare-observed")
        records.mkdir(mode=0o700)
        startup = installed / install.STARTUP
        unobserved = startup.read_text()
        install.at_startup(installed, _START.format(package=package, records=str(records)))
        return cls(package, records, startup, unobserved)

    def uses(self) -> Uses:
        """Returns the files in which the program saved models and transformers, and reports the observer's warnings."""
        found = Uses()
        for file in self.records.glob("*.uses"):
            with suppress(ValueError):  # its process was killed
                noted = json.loads(file.read_bytes())
                found.models.update(map(Path, noted["models"]))
                found.transformers.update(map(Path, noted.get("transformers", ())))  # a stored observer may omit them
                for warning in noted["warnings"]:
                    notices.warn(warning)
        return found

    def finish(self, seconds_left: float, memory_bytes: int) -> None:
        """Run the observer's final program, which describes the models.

        It is stopped before it reaches a limit of the job, because the job would then fail.
        """
        seconds = min(_MOST_SECONDS, seconds_left - _SPARE_SECONDS)
        try:
            self.startup.write_text(self.unobserved)
            with subprocess.Popen([sys.executable, "-P", "-m", self.package, self.records]) as process:
                try:
                    problem = _watch(process, time.monotonic() + seconds, memory_bytes * _MEMORY_SHARE)
                finally:
                    process.kill()
        except OSError as error:
            problem = f"could not run ({error.strerror})"
        if problem:
            notices.warn(f"the observer {problem}, so the model's translation may need --signature")


def observed_networks(model: Path) -> dict[PurePath, frozenset[int]]:
    """Like `observed_models`, but without the files in which different models can have the same origin."""
    return {path: origins for path, origins in observed_models(model).items() if not _can_share_origin(model / path)}


def _can_share_origin(file: Path) -> bool:
    """Whether a file has a booster or a pipeline.

    Different boosters have one origin if they share a dataset, and pipelines if they share their first step.
    """
    modules = content.member(file, "schema.json", content.HEAD) or content.unpacked_head(file)  # of skops, or a pickle
    return format_of(file) in BOOSTERS or bool(_BOOSTER_OR_PIPELINE.search(modules))


def observed_models(model: Path) -> dict[PurePath, frozenset[int]]:
    """The origins of the observed models in each file of the folder `model`. The chosen file comes first."""
    found: dict[PurePath, frozenset[int]] = {}
    try:
        for entry in json.loads((model / FOLDER / "models.json").read_bytes())["models"]:
            path = PurePath(entry["signature"]["model"])
            found[path] = found.get(path, frozenset()) | {entry["origin"]}
    except (OSError, ValueError, LookupError, TypeError):
        return {}
    return found


def _watch(process: subprocess.Popen[bytes], deadline: float, most_bytes: float) -> str:
    """Wait until a process ends or exceeds a limit. Returns the problem, if there is one."""
    while process.poll() is None:
        if time.monotonic() > deadline:
            return "ran out of time"
        resident_pages = int(Path(f"/proc/{process.pid}/statm").read_text().split()[1])
        if resident_pages * mmap.PAGESIZE > most_bytes:
            return "ran out of memory"
        time.sleep(_POLL_SECONDS)
    return f"ended with exit code {process.returncode}" if process.returncode else ""
