"""Keeps a model that a program has saved below its working folder instead of the model folder."""

from __future__ import annotations

import filecmp
import os
import shutil
import stat
import time
import zipfile
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator
from contextlib import suppress
from pathlib import Path, PurePath

from . import notices
from .file_kinds import Kind, kind_of

_MOST_FILES = 9_900  # below jobs.outputs.MOST_FILES, because the observer adds files
_DEEPEST = 15  # as jobs.outputs.DEEPEST
_CLOCK_SKEW = 60  # seconds between this machine and a network volume
_PRETRAINED_MARKS = ("tokenizer_config.json", "adapter_config.json", "model.safetensors")


class WorkingFolder:
    """Create it before the program starts, and call `keep_model` after the program has succeeded."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._started = time.time()
        self._before = {path: _version(status) for path, status in _files(folder)}

    def keep_model(self, model: Path, inputs: Path) -> None:
        """Move the program's model to the folder `model`, unless that folder may have one. Raises OSError."""
        written = {path: status for path, status in _files(self._folder) if self._before.get(path) != _version(status)}
        if not written:
            return
        present = [kind_of(model, path) for path, _ in _files(model)]
        if Kind.MODEL in present or Kind.UNKNOWN in present:
            return
        kinds = self._kinds(written, _Inputs(inputs))
        wanted = _wanted_kinds(set(kinds.values()), is_model_folder_empty=not present)
        chosen = [path for path in written if kinds[path] in wanted and not (model / path).exists()]
        chosen.sort(key=lambda path: written[path].st_mtime_ns, reverse=True)
        kept = chosen[: max(0, _MOST_FILES - len(present))]
        for path in kept:
            _move(self._folder / path, model / path)
        if kept:
            _report(kept, written.keys() - kept, model)
        if surplus := chosen[len(kept) :]:
            notices.say(f"left out (only the newest {len(kept)} files fit in a model): {_summary(surplus)}")
        for kind in Kind:
            if kind not in wanted and (paths := [path for path in kinds if kinds[path] is kind]):
                notices.say(f"left out of the model ({kind.value}): {_summary(paths)}")

    def _kinds(self, written: dict[PurePath, os.stat_result], inputs: _Inputs) -> dict[PurePath, Kind]:
        kinds = {path: kind_of(self._folder, path) for path in written}
        for path, status in written.items():
            file = self._folder / path
            if kinds[path] in (Kind.DATA, Kind.LOG) or _describes_pretrained(file, kinds[path]):
                continue
            is_unpacked = status.st_mtime < self._started - _CLOCK_SKEW  # tar restores the times of its files
            if is_unpacked or inputs.contain(file, status.st_size):
                kinds[path] = Kind.DATA
        return kinds


class _Inputs:
    """The files of the training's inputs, and of the zip archives among them."""

    def __init__(self, folder: Path) -> None:
        self._by_size: dict[int, list[Path]] = defaultdict(list)
        self._zipped: set[tuple[str, int]] = set()
        for path, status in _files(folder):
            self._by_size[status.st_size].append(folder / path)
            if path.suffix.lower() == ".zip":
                with suppress(zipfile.BadZipFile, ValueError), zipfile.ZipFile(folder / path) as archive:
                    self._zipped.update((PurePath(one.filename).name, one.file_size) for one in archive.infolist())

    def contain(self, file: Path, size: int) -> bool:
        if (file.name, size) in self._zipped:
            return True
        candidates = self._by_size[size]
        namesakes = [other for other in candidates if other.name == file.name]
        return any(filecmp.cmp(file, other, shallow=False) for other in namesakes or candidates)


def _describes_pretrained(file: Path, kind: Kind) -> bool:
    """A fine-tuned model needs its configuration and its tokenizer, which can equal those of its base."""
    is_description = kind is Kind.DESCRIPTION or file.suffix == ".model"  # of SentencePiece
    return is_description and any(file.with_name(mark).is_file() for mark in _PRETRAINED_MARKS)


def _wanted_kinds(found: set[Kind], *, is_model_folder_empty: bool) -> set[Kind]:
    """Unknown files may be data, so they are kept only if nothing else can be the training's result."""
    if Kind.MODEL in found:
        return {Kind.MODEL, Kind.DESCRIPTION}
    if Kind.UNKNOWN in found and is_model_folder_empty:
        return {Kind.UNKNOWN, Kind.DESCRIPTION}
    return set()


def _files(root: Path) -> Iterator[tuple[PurePath, os.stat_result]]:
    """The regular files below a folder, by their relative paths."""
    for folder, subfolders, names in os.walk(root):
        relative = PurePath(folder).relative_to(root)
        subfolders[:] = sorted(set(subfolders) - {"__pycache__"}) if len(relative.parts) < _DEEPEST else []
        for name in sorted(names):
            with suppress(OSError):
                status = Path(folder, name).lstat()
                if stat.S_ISREG(status.st_mode):
                    yield relative / name, status


def _version(status: os.stat_result) -> tuple[int, int, int]:
    return status.st_ino, status.st_size, status.st_mtime_ns


def _move(source: Path, target: Path) -> None:
    """A copy would count towards the disk limit twice. The link keeps the program's path valid for the observer."""
    target.parent.mkdir(parents=True, exist_ok=True)
    target.unlink(missing_ok=True)  # a broken link
    shutil.move(source, target)
    source.symlink_to(target)


def _report(kept: Collection[PurePath], left_out: Collection[PurePath], model: Path) -> None:
    notices.say(f"kept from the working folder as the model: {_summary(kept)}")
    warning = f"the model was taken from the working folder: {_summary(kept, 3)}"
    if left_out:
        warning += f"; left out: {_summary(left_out, 3)}. To choose the files yourself, save them in {model}"
    notices.warn(warning)


def _summary(paths: Iterable[PurePath], most: int = 10) -> str:
    """A few paths by name, and more by their top folders."""
    ordered = sorted(paths)
    if len(ordered) <= most:
        return ", ".join(map(str, ordered))
    counts = Counter(path.parts[0] for path in ordered)
    names = [top if count == 1 else f"{top}/ ({count} files)" for top, count in counts.items()]
    more = f" and {len(names) - most} more" if len(names) > most else ""
    return ", ".join(names[:most]) + more
