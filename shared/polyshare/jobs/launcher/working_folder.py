"""Keeps a model that a program has saved below its working folder instead of the model folder, since revision 5.

The job keeps the program's other files there for the readers of the data. Their names can be private too.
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

from polyshare.toolkit.model_files import content
from polyshare.toolkit.model_files.formats import format_of

from . import notices
from .file_kinds import Kind, is_log_or_table, kind_of
from .listing import regular_files
from .observation import Uses, observed_networks
from .plan import TAKEN, UNRECOGNISED, WORK_LIST
from .selection import checkpoints, format_parts, input_files
from .selection.choice import Choice, File, choose
from .selection.contents import Contents, contents_of
from .selection.evidence import Evidence, words_in

_MOST_FILES = 9_900  # below jobs.outputs.MOST_FILES, because the observer adds files
_DEEPEST = 15  # as jobs.outputs.DEEPEST
_CLOCK_SKEW = 60  # seconds between this machine and a network volume
_OTHER_COLUMNS = 5  # of a table besides the inputs, such as the target and an identifier
_EXAMPLES = "polyshare-examples"  # as domain.channels.EXAMPLES
_NEVER_A_MODEL = (_EXAMPLES, ".earlier-")  # see Restored.set_aside

Written = dict[PurePath, os.stat_result]


class WorkingFolder:
    """Create it before the program starts, and call `keep_model` after the program has succeeded.

    `restored` are the files of an earlier attempt or training. `arguments` has all the words that the user passed.
    """

    def __init__(self, folder: Path, inputs: Path, restored: Collection[str] = (), arguments: str = "") -> None:
        self._folder = folder
        self._inputs = inputs
        self._started = time.time()
        earlier = set(map(PurePath, restored))
        self._source = {path: status for path, status in regular_files(folder) if path not in earlier}
        self._source_digests = {path: input_files.digest_of(folder / path) for path in self._source}
        self._words = set(words_in(arguments))
        for path in self._source:
            if b"\0" not in (head := content.head(folder / path)):
                self._words.update(words_in(head.decode(errors="replace")))
        self._choice = Choice()
        self._taken: dict[PurePath, set[int]] = {}  # with their recorded progress, the newest first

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
        self._gather_examples()
        present = [path for path, _ in regular_files(model)]
        if any(map(_is_example, present)):
            notices.warn(f"all readers of the model can fetch {_EXAMPLES} in $SM_MODEL_DIR: use the working folder")
        if any(_may_be_model(model, path) for path in present):
            return
        written = self._written()
        files = {file.path: file for file in self._candidates(written, uses)}
        evidence = self._evidence(uses)
        self._choice = choose(list(files.values()), evidence, needs_result=not present)
        for warning in self._choice.warnings:
            notices.warn(warning)
        _warn_of_set_aside(self._choice.set_aside, evidence)
        chosen = [path for path in files if path in self._choice.taken and not (model / path).exists()]
        chosen.sort(key=lambda path: written[path].st_mtime_ns, reverse=True)
        room = max(0, _MOST_FILES - len(present))
        for path in chosen[:room]:
            _move(self._folder / path, model / path)
            self._taken[path] = files[path].contents.progress
        if len(chosen) > room:
            notices.warn(f"only the newest {room} of {len(chosen)} files fit in the model; the others are work files")

    def finish_model(self, model: Path) -> None:
        """Move the spare checkpoints back, after the observer has described them. Raises OSError."""
        if not self._taken:
            return
        is_described = any(model.rglob("signature.json"))  # it can name any of the checkpoints
        spare = [] if is_described else checkpoints.spare(self._taken, observed_networks(model))
        for path in spare:
            (self._folder / path).unlink()
            shutil.move(model / path, self._folder / path)
        kept = self._taken.keys() - spare
        notices.say(f"kept from the working folder as the model: {_summary(kept)}")
        if spare:
            notices.warn(f"`translate --file` can choose a checkpoint that was left out: {_summary(spare, 3)}")
        _answer(TAKEN, spare)
        _answer(UNRECOGNISED, sorted(kept & self._choice.unrecognised))

    def note_rest(self) -> None:
        """List the files that the program has written, apart from the model and from copies of its inputs."""
        _answer(WORK_LIST, (path for path in self._written() if path not in self._copies))

    def _gather_examples(self) -> None:
        """Only work files whose paths start like examples are checked, and no example may join the model."""
        for path in self._written():
            if _is_example(path) and not str(path).startswith(_NEVER_A_MODEL):
                target = self._folder / f"{_EXAMPLES}-of-folders" / path
                target.parent.mkdir(parents=True, exist_ok=True)
                (self._folder / path).rename(target)

    def _written(self) -> Written:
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

    def _candidates(self, written: Written, uses: Uses) -> Iterable[File]:
        """A fine-tuned model needs its configuration and its tokenizer, even if they equal those of its base."""
        paths = {path for path in written if _can_join_a_model(path)}
        own = paths - self._copies
        own_folders = {path.parent for path in own}
        for path in sorted(paths):
            is_needed = path.parent in own_folders and _describes_pretrained(self._folder / path)
            if path in own or is_needed:
                with suppress(OSError):
                    yield self._read(path, written[path], own, uses)

    def _read(self, path: PurePath, status: os.stat_result, own: set[PurePath], uses: Uses) -> File:
        file = self._folder / path
        kind = kind_of(self._folder, path)
        if "__pycache__" in path.parts or "wandb" in path.parts:  # `wandb sync` needs its files
            kind = Kind.LOG
        # A program can leave gigabytes of texts that are named as data. Parsing them would not change the choice.
        is_skipped = kind in (Kind.DATA, Kind.LOG) and format_of(file) is None
        is_code = path.suffix == ".py"
        return File(
            path,
            kind,
            Contents(is_complete=False) if is_skipped else contents_of(file),
            is_observed=file in uses.models,
            is_in_model_folder=not is_log_or_table(path) and format_parts.is_in_model_folder(self._folder, path, own),
            is_of_transformers=format_parts.is_of_transformers(file),
            is_of_source=is_code and input_files.digest_of(file) in self._source_digests.values(),
            is_backdated=status.st_mtime < self._started - _CLOCK_SKEW,
            names=frozenset() if is_skipped else frozenset(format_parts.named_by(self._folder, path)),
        )

    def _evidence(self, uses: Uses) -> Evidence:
        headers = input_files.headers(self._inputs)
        widths = {width for header in headers for width in range(len(header) - _OTHER_COLUMNS, len(header) + 1)}
        return Evidence(
            words=self._words.union(*map(words_in, uses.classes)),
            columns=uses.columns.union(*headers),
            widths=widths | uses.widths,
            sizes=uses.widths,
        )


def _stamp(status: os.stat_result) -> tuple[int, int]:
    """As in jobs.working_state."""
    return status.st_size, status.st_mtime_ns


def _may_be_model(folder: Path, path: PurePath) -> bool:
    if kind_of(folder, path) in (Kind.MODEL, Kind.UNKNOWN):
        return True
    return format_of(folder / path) is not None and bool(contents_of(folder / path).models)


def _is_example(path: PurePath) -> bool:
    return any(part.startswith(_EXAMPLES) for part in path.parts)


def _can_join_a_model(path: PurePath) -> bool:
    return len(path.parts) <= _DEEPEST + 1 and not str(path).startswith(_NEVER_A_MODEL)


def _describes_pretrained(file: Path) -> bool:
    return format_parts.is_of_transformers(file) and format_of(file) is None


def _warn_of_set_aside(paths: set[PurePath], evidence: Evidence) -> None:
    """The model's readers see this, so it names only the files that the source names."""
    if not paths:
        return
    public = [path for path in paths if evidence.knows(str(path))]
    names = f" ({_summary(public, 3)})" if public else ""
    notices.warn(
        f"{len(paths)} of the working folder's files may contain data, and so became work files{names}:"
        " to keep such a file in the model, save it and the model in $SM_MODEL_DIR"
    )


def _answer(name: str, paths: Iterable[PurePath]) -> None:
    Path(os.environ["SM_OUTPUT_DIR"], name).write_text(json.dumps(list(map(str, paths))))


def _move(source: Path, target: Path) -> None:
    """A copy would count towards the disk limit twice. The link keeps the program's path valid for the observer."""
    target.parent.mkdir(parents=True, exist_ok=True)
    target.unlink(missing_ok=True)  # a broken link
    if source.stat().st_nlink > 1:  # the job publishes no file that has a name in another folder
        shutil.copy2(source, target)
        source.unlink()
    else:
        shutil.move(source, target)
    source.symlink_to(target)


def _summary(paths: Iterable[PurePath], most: int = 40) -> str:
    """A few paths by name, and more by their top folders."""
    ordered = sorted(paths)
    if len(ordered) <= most:
        return ", ".join(map(str, ordered))
    counts = Counter(path.parts[0] for path in ordered)
    names = [top if count == 1 else f"{top}/ ({count} files)" for top, count in counts.items()]
    more = f" and {len(names) - most} more" if len(names) > most else ""
    return ", ".join(names[:most]) + more
