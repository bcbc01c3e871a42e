"""Local excerpts of a stored model's files, in which `find_model` can search without a whole download."""

from __future__ import annotations

import heapq
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path, PurePosixPath
from tempfile import TemporaryDirectory

from polyshare.core.domain.manifest import check_path
from polyshare.runner.translation import mlmodel
from polyshare.toolkit.model_files.content import ZIP

ReadExcerpt = Callable[[str, int, int], bytes]  # path, offset, length

DESCRIPTIONS = ("signature.json", mlmodel.NAME)
MAX_BYTES = 16 * 1024 * 1024
_MAX_FILES = 128
_MAX_DEPTH = 16  # folders take disk space too


@contextmanager
def excerpt_folder(sizes: Mapping[str, int], read: ReadExcerpt, file: str | None = None) -> Iterator[Path]:
    """A temporary folder with small files whole, the end of large zip archives, and the beginning of other files.

    If there are too many files, it prefers the descriptions, then the files at `file`, then large files near the top.
    """

    def rank(path: str) -> tuple[bool, bool, int, int]:
        return path not in DESCRIPTIONS, not is_within(path, file), path.count("/"), -sizes[path]

    chosen = heapq.nsmallest(_MAX_FILES, (path for path in sizes if path.count("/") < _MAX_DEPTH), key=rank)
    left = MAX_BYTES
    with TemporaryDirectory(prefix="polyshare-") as place:
        for number, path in enumerate(sorted(chosen, key=sizes.__getitem__)):
            size, target = sizes[path], Path(place, check_path(path))
            length = min(size, left // (len(chosen) - number))
            left -= length
            offset = size - length if length < size and read(path, 0, len(ZIP)) == ZIP else 0
            data = read(path, offset, length) if length else b""
            with suppress(FileExistsError, IsADirectoryError, NotADirectoryError):  # a file with a folder's name
                target.parent.mkdir(parents=True, exist_ok=True)
                with target.open("wb") as copy:
                    copy.write(ZIP if offset else b"")
                    copy.seek(offset)  # the gap takes no disk space
                    copy.write(data)
        yield Path(place)


def is_within(path: str, file: str | None) -> bool:
    """Whether a path is the chosen file, or in the chosen folder. Without a choice, all are."""
    return file is None or PurePosixPath(path).is_relative_to(file)
