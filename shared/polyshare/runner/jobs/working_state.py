"""Keeps the *state* of a training, so that a later attempt or training can resume from it.

The state consists of the files in the working folder that differ from the source. Trainings have one since revision 4
of the contract, the rules by which a program runs.
"""

from __future__ import annotations

import json
import os
import shutil
import sys
import time
from collections.abc import Container, Sequence
from contextlib import suppress
from pathlib import Path

from polyshare.core.disk.private_files import write_private
from polyshare.core.domain.manifest import Entry
from polyshare.core.domain.saved import OBSERVED, SAVED_CHECKPOINTS, SAVED_MODEL, SAVED_OUTPUT
from polyshare.errors import Invalid, Unavailable
from polyshare.runner.jobs import outputs
from polyshare.runner.jobs.folders import JobFolders
from polyshare.runner.jobs.launcher.arguments import WARNING
from polyshare.runner.jobs.launcher.file_kinds import is_log_or_table
from polyshare.runner.jobs.launcher.listing import regular_files
from polyshare.runner.jobs.launcher.plan import TAKEN, UNRECOGNISED, WORK_LIST
from polyshare.runner.jobs.outputs import OutputFile, Survey
from polyshare.runner.sandbox.supervision import scratch

FIRST_REVISION = 4
_INSIDE = "/opt/ml/code"
_MOST_LISTED = 500_000  # files among which the state is chosen
_MILLISECOND = 1_000_000  # ns


def begin(layout: JobFolders, staged: Path, paths: Sequence[str]) -> list[str]:
    """Make the working folder from the source, and move an earlier training's files there.

    `paths` has the oldest first. If this is interrupted, the layout still has no state. Returns the paths of the source
    whose files were replaced. Raises Invalid.
    """
    working = layout.state / "code"
    if working != layout.code:
        for name in ("code", "model", "output"):
            scratch.remove_scratch(layout.state / name)
        shutil.copytree(layout.code, working)
        for name in ("model", "output"):
            (layout.work / name).rename(layout.state / name)
    stamps = {file.original: _stamp(file) for file in _listed(working)}
    now = time.time_ns()
    for position, path in enumerate(paths):
        target, written = working / path, now - (len(paths) - position) * _MILLISECOND
        try:
            target.parent.mkdir(parents=True, exist_ok=True)
            (staged / path).replace(target)
        except (FileExistsError, IsADirectoryError, NotADirectoryError) as error:
            raise Invalid("the source has a file where the resumed training had a folder, or the reverse") from error
        os.utime(target, ns=(written, written))
    replaced = [path for path in paths if stamps.pop(path, None)]
    write_private(layout.source_stamps, json.dumps(stamps).encode())
    return replaced


def take_over(layout: JobFolders) -> bool:
    """Prepare the state that a lost attempt has left on this machine. Returns False if there is none.

    The empty folders that the program made are removed, as they are when a state is uploaded.
    """
    if not layout.has_state:
        return False
    reopen(layout)
    if not written(layout):
        layout.source_stamps.unlink()
        return False
    if any(layout.checkpoints.iterdir()):  # SageMaker's programs expect empty outputs
        scratch.remove_scratch(layout.model)
        scratch.remove_scratch(layout.output)
        layout.model.mkdir()
        (layout.output / "data").mkdir(parents=True)
    for folder, _, _ in os.walk(layout.working, topdown=False):
        if not (layout.code / os.path.relpath(folder, layout.working)).is_dir():
            with suppress(OSError):
                os.rmdir(folder)
    return True


def reopen(layout: JobFolders) -> None:
    """Move the model's files back to the working folder, and remove the launcher's other results.

    This is for a training that is not finished. The launcher may have taken it for finished, because a program can exit
    with 0 after SIGTERM.
    """
    if not layout.has_state:
        return
    for file in _listed(layout.model):
        outputs.replace_link(layout.model, file, layout.working)
    with suppress(Unavailable):  # it is no folder
        scratch.remove_scratch(layout.model / OBSERVED)
    for name in (WORK_LIST, TAKEN, UNRECOGNISED, WARNING):
        with suppress(OSError):
            (layout.output / name).unlink()


def place_saved(layout: JobFolders, staged: Path) -> None:
    """Move the downloaded checkpoints, model and output of an earlier run to the job's empty folders for them."""
    places = {SAVED_CHECKPOINTS: layout.checkpoints, SAVED_MODEL: layout.model, SAVED_OUTPUT: layout.output / "data"}
    for prefix, place in places.items():
        if (staged / prefix).is_dir():
            (staged / prefix).rename(place)


def written(layout: JobFolders) -> list[OutputFile]:
    """The files of the state, the oldest first."""
    if not layout.has_state:
        return []
    stamps = json.loads(layout.source_stamps.read_bytes())
    changed = [file for file in _listed(layout.working) if stamps.get(file.original) != _stamp(file)]
    return sorted(changed, key=lambda file: file.modified)


def changed_paths(layout: JobFolders) -> set[str]:
    """The paths of all files of the state, also of those that can't be published."""
    stamps = json.loads(layout.source_stamps.read_bytes())
    found = {str(path): [status.st_size, status.st_mtime_ns] for path, status in regular_files(layout.working)}
    return {path for path, stamp in found.items() if stamps.get(path) != stamp}


def survey(layout: JobFolders, most_bytes: int, only: Container[str] | None = None) -> Survey:
    """Returns the files of the state that can be published.

    If there are too many, whole folders are left out, the fullest first. A program can then unpack its data again, and
    won't train on a part of them.
    """
    by_folder: dict[str, set[str]] = {}
    for file in reversed(written(layout)):
        if only is None or file.original in only:
            top = file.original.partition("/")[0]
            names = file.original, file.path  # they differ for a link, which becomes a copy
            by_folder.setdefault(top, set()).update(names)
    kept: set[str] = set()
    problems = []
    for paths in sorted(by_folder.values(), key=len):
        if len(kept) + len(paths) <= outputs.MOST_FILES:
            kept |= paths
        else:
            problems.append(f"there are more than {outputs.MOST_FILES} files")
    if not kept:
        return Survey(problems=problems)
    found = outputs.survey(layout.working, _INSIDE, most_bytes=most_bytes, only=kept)
    found.problems += problems
    return found


def progress(layout: JobFolders) -> frozenset[Entry]:
    """The newest file of the checkpoints, and the newest one of the state that is no log."""
    state = [file for file in written(layout) if not is_log_or_table(Path(file.path))]
    checkpoints = sorted(_listed(layout.checkpoints), key=lambda file: file.modified)
    found: set[Entry] = set()
    for folder, files in (layout.working, state), (layout.checkpoints, checkpoints):
        with suppress(Invalid):  # a dying process still writes
            found.update(outputs.manifest(folder, files[-1:]).entries)
    return frozenset(found)


def _listed(folder: Path) -> list[OutputFile]:
    return outputs.survey(folder, _INSIDE, most_files=_MOST_LISTED, most_bytes=sys.maxsize).files


def _stamp(file: OutputFile) -> list[int]:
    return [file.size, file.modified]
