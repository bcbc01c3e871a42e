"""Keeps a model that a program has saved below its working folder instead of the model folder.

The program's other files there are its *work files*, which only the readers of the data get. Their names can be private
too, so they appear only in the log, and never in a warning. *Examples* are files in which the program has left inputs
with their expected answers.

The *observer* (polyshare.toolkit.observer) watches the program, and afterwards describes the models that it saved. The
*translation* is the model's later conversion to ONNX.
"""

from __future__ import annotations

import functools
import json
import os
import shutil
import time
from collections import Counter
from collections.abc import Collection, Iterable
from contextlib import suppress
from pathlib import Path, PurePath

from polyshare.toolkit.model_files.formats import format_of
from polyshare.toolkit.model_files.thresholds import SET_ASIDE, USUAL, thresholds_in

from . import notices, observation, pairing
from .file_kinds import is_log_or_table
from .listing import regular_files
from .observation import Uses, observed_networks
from .plan import TAKEN, UNRECOGNISED, WORK_LIST, RegisteredResult
from .selection import checkpoints, choice, format_parts, input_files

_MOST_FILES = 9_900  # below jobs.outputs.MOST_FILES, because the observer adds files
_DEEPEST = 15  # as jobs.outputs.DEEPEST
_MOST_NAMED = 40  # files in a line of the log
_CLOCK_SKEW = 60  # seconds between this machine and a network volume
_EXAMPLES = "polyshare-examples"  # as domain.channels.EXAMPLES
# RestoredFiles.set_aside moves an earlier attempt's files to .earlier-TIME/ if the program can't start among them.
_NEVER_A_MODEL = (_EXAMPLES, ".earlier-")

Statuses = dict[PurePath, os.stat_result]


class WorkingFolder:
    """Tracks the files that a program writes.

    Create it before the program starts, and call `reveal_changes` when the program has ended. On success, call
    `keep_model`, let the observer describe the models, and then call `finish_model` and `note_rest`.

    `restored` are the files of an earlier attempt or training. A repetition passes `registered`. Its model then gets
    the same files as the registered model, whichever rules chose those.
    """

    def __init__(
        self, folder: Path, inputs: Path, restored: Collection[str] = (), registered: RegisteredResult | None = None
    ) -> None:
        self._folder = folder
        self._inputs = inputs
        self._started = time.time()
        earlier = set(map(PurePath, restored))
        self._source = {path: status for path, status in regular_files(folder) if path not in earlier}
        self._source_digests = {path: input_files.digest_of(folder / path) for path in self._source}
        self._registered = registered
        self._taken: list[PurePath] = []
        self._unrecognised: set[PurePath] = set()
        self._spare: list[PurePath] = []

    def reveal_changes(self) -> None:
        """Give a new time to each file of the source that has other bytes, although its size and time are the same."""
        for path, before in self._source.items():
            with suppress(OSError):
                now = (self._folder / path).lstat()
                is_suspect = _stamp(now) == _stamp(before) and now.st_ctime_ns != before.st_ctime_ns
                if is_suspect and input_files.digest_of(self._folder / path) != self._source_digests[path]:
                    os.utime(self._folder / path)

    def keep_model(self, model: Path, uses: Uses) -> None:
        """Move the program's model to the folder `model`, unless that folder may have one. Raises OSError."""
        present = [path for path, _ in regular_files(model)]
        if self._registered is None:
            self._taken = self._choose(model, present, uses)
        else:
            self._taken = self._find_again(model, present, self._registered)
        for path in self._taken:
            _move(self._folder / path, model / path)

    def finish_model(self, model: Path) -> None:
        """Move the spare checkpoints back to the working folder, after the observer has described them. Raises OSError.

        A checkpoint is *spare* only if the observer saw that the model keeps another save of the same network. See
        `checkpoints.spare` for the rules.
        """
        if not self._taken:
            return
        is_described = any(model.rglob(format_parts.DESCRIPTION))  # it can name any of the checkpoints
        if self._registered is None and not is_described:
            self._spare = checkpoints.spare(self._taken, observed_networks(model))
        for path in self._spare:
            (self._folder / path).unlink()
            shutil.move(model / path, self._folder / path)
        kept = set(self._taken).difference(self._spare)
        notices.say(f"kept from the working folder as the model: {_summary(kept)}")
        if self._spare:
            notices.warn("spare checkpoints became work files: the log names them, and `translate --file` takes one")
        _answer(TAKEN, self._spare)
        _answer(UNRECOGNISED, sorted(kept & self._unrecognised))
        self._note_threshold(model)

    def note_rest(self) -> None:
        """List the files that the program has written, apart from the model and from copies of its inputs."""
        rest = [path for path in self._written() if path not in self._copies]
        _answer(WORK_LIST, rest)
        if set_aside := [path for path in rest if not _is_example(path)]:
            advice = "to keep a file in the model, save it in $SM_MODEL_DIR"
            notices.say(f"set aside as work files ({advice}): {_summary(set_aside)}")

    def _choose(self, model: Path, present: list[PurePath], uses: Uses) -> list[PurePath]:
        self._gather_examples()
        statuses = {path: status for path, status in self._written().items() if _can_join_a_model(path)}
        own = statuses.keys() - self._copies
        backdated = {path for path in own if statuses[path].st_mtime < self._started - _CLOCK_SKEW}
        written = choice.Written(self._folder, own, statuses.keys() - own, backdated)
        chosen = choice.choose(written, model, present, uses)
        self._unrecognised = chosen.unrecognised
        if chosen.unrecognised:
            notices.warn(
                "no file of the working folder is a known model, so all its new files form the model, "
                "and they may contain data: save only the model in $SM_MODEL_DIR"
            )
        paths = sorted(path for path in chosen.taken if not (model / path).exists())
        paths.sort(key=lambda path: statuses[path].st_mtime_ns, reverse=True)
        room = max(0, _MOST_FILES - len(present))
        if len(paths) > room:
            notices.warn(f"only the newest {room} of {len(paths)} files fit in the model; the others are work files")
        return paths[:room]

    def _find_again(self, model: Path, present: list[PurePath], registered: RegisteredResult) -> list[PurePath]:
        """The working folder's counterparts of the registered files, and of the spare checkpoints."""
        recorded = registered["spare"] | registered["model"]
        wanted = [path for path in recorded if PurePath(path).parts[0] != observation.FOLDER]
        written = {str(path): self._folder / path for path in self._written() if not (model / path).exists()}
        files = written | {str(path): model / path for path in present}

        @functools.cache
        def digest(path: str) -> str | None:
            found = input_files.digest_of(files[path])
            return f"sha256:{found.sha256.hex()}" if found else None

        theirs = pairing.Side(wanted, recorded.get)
        pairs = pairing.paired(theirs, pairing.Side(files, digest), lambda path: bool(format_of(files[path])))
        found = {their: PurePath(our) for their, our in pairs.items() if our in written}
        self._spare = [our for their, our in found.items() if their not in registered["model"]]
        return list(found.values())

    def _note_threshold(self, model: Path) -> None:
        """Leave a marker in the model if a work file has a decision threshold, which the translation would lack.

        The marker can make the translation fail until the user states a threshold. The model's readers learn neither
        the file's name nor the value.
        """
        mark = PurePath(observation.FOLDER, SET_ASIDE)
        if self._registered is not None and str(mark) not in self._registered["model"]:
            return
        rest = self._written().keys() - self._copies
        saved = {value for path in rest if not is_log_or_table(path) for value in thresholds_in(self._folder / path)}
        if saved - {USUAL}:
            (model / observation.FOLDER).mkdir(exist_ok=True)
            (model / mark).write_text("The training saved a threshold in a work file.\n")

    def _gather_examples(self) -> None:
        """Move the examples from subfolders to a top folder whose name starts with _EXAMPLES.

        The translation is checked only on work files with such paths, and no example may join the model.
        """
        for path in self._written():
            if _is_example(path) and not str(path).startswith(_NEVER_A_MODEL):
                target = self._folder / f"{_EXAMPLES}-of-folders" / path
                target.parent.mkdir(parents=True, exist_ok=True)
                (self._folder / path).rename(target)

    def _written(self) -> Statuses:
        before = {path: _stamp(status) for path, status in self._source.items()}
        return {path: status for path, status in regular_files(self._folder) if before.get(path) != _stamp(status)}

    @functools.cached_property
    def _copies(self) -> set[PurePath]:
        """The written files that have the bytes of an input, or of a member of one."""
        written = {path: status for path, status in self._written().items() if not str(path).startswith(_EXAMPLES)}
        if not written:
            return set()
        sizes = {self._folder / path: status.st_size for path, status in written.items()}
        has_old_times = any(status.st_mtime < self._started for status in written.values())  # tar restores them
        found = input_files.copies(self._inputs, sizes, with_tar=has_old_times)
        return {file.relative_to(self._folder) for file in found}


def _stamp(status: os.stat_result) -> tuple[int, int]:
    """Returns the size and the time by which a change of a file is detected, as in jobs.working_state."""
    return status.st_size, status.st_mtime_ns


def _is_example(path: PurePath) -> bool:
    return any(part.startswith(_EXAMPLES) for part in path.parts)


def _can_join_a_model(path: PurePath) -> bool:
    return len(path.parts) <= _DEEPEST + 1 and not str(path).startswith(_NEVER_A_MODEL)


def _answer(name: str, paths: Iterable[PurePath]) -> None:
    Path(os.environ["SM_OUTPUT_DIR"], name).write_text(json.dumps(list(map(str, paths))))


def _move(source: Path, target: Path) -> None:
    """Move a file, and leave a link in its place, which keeps the program's path valid for the observer.

    A copy would count towards the disk limit twice.
    """
    target.parent.mkdir(parents=True, exist_ok=True)
    target.unlink(missing_ok=True)  # a broken link
    # The job publishes no file that has a hard link outside its output folder, because it may be a file of the host.
    if source.stat().st_nlink > 1:
        shutil.copy2(source, target)
        source.unlink()
    else:
        shutil.move(source, target)
    source.symlink_to(target)


def _summary(paths: Iterable[PurePath]) -> str:
    """Lists paths for the log. If there are many, it lists only their top folders."""
    ordered = sorted(paths)
    if len(ordered) <= _MOST_NAMED:
        return ", ".join(map(str, ordered))
    counts = Counter(path.parts[0] for path in ordered)
    names = [top if count == 1 else f"{top}/ ({count} files)" for top, count in counts.items()]
    more = f" and {len(names) - _MOST_NAMED} more" if len(names) > _MOST_NAMED else ""
    return ", ".join(names[:_MOST_NAMED]) + more
