"""The differences between the files of two assets, with the changed lines of texts."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import closing
from dataclasses import dataclass
from difflib import unified_diff
from itertools import islice

from polyshare.core.domain.assets import Caller
from polyshare.core.domain.changes import Changes
from polyshare.core.domain.listing import ListedFile
from polyshare.registry.context import Ports
from polyshare.registry.operations.reading import content
from polyshare.registry.operations.reading.fetch_asset import note_read

MOST_FILES, MOST_TEXTS = 20_000, 10
# The most bytes and lines of a compared text, because comparing takes more than quadratic time.
_LARGEST, _MOST_LINES = 128 * 1024, 2000
_Files = Mapping[str, tuple[ListedFile, str]]


@dataclass(frozen=True, slots=True)
class FileDifferences:
    """`changes` is None if there are too many files. `texts` has a unified diff for some of the paths."""

    changes: Changes | None
    texts: Mapping[str, list[str]]


def difference(ports: Ports, caller: Caller, old: str, new: str, part: str) -> FileDifferences:
    """Compare one group of files (`part`) of two assets. Only the part "source" gets diffs of its texts."""
    sides = _files(ports, caller, old, part), _files(ports, caller, new, part)
    if max(map(len, sides)) > MOST_FILES:
        return FileDifferences(None, {})
    changes = Changes.between(*({path: file.sha256 for path, (file, _) in side.items()} for side in sides))
    paths = [*changes.changed, *changes.added, *changes.removed] if part == "source" else []
    texts = {}
    for path in sorted(paths, key=lambda path: not path.endswith(".py"))[:MOST_TEXTS]:
        before, after = (_lines(ports, side, path) for side in sides)
        if before is not None and after is not None:
            texts[path] = list(unified_diff(before, after, lineterm=""))[2:]
    if texts:
        note_read(ports, caller, old)
        note_read(ports, caller, new)
    return FileDifferences(changes, texts)


def _files(ports: Ports, caller: Caller, asset: str, part: str) -> _Files:
    with closing(content.each_file(ports, caller, asset, part)) as files:
        return {file.path: (file, key) for file, key in islice(files, MOST_FILES + 1)}


def _lines(ports: Ports, files: _Files, path: str) -> list[str] | None:
    """Return the lines of a file; an empty list if the file is missing, and None if it is binary or too long."""
    if path not in files:
        return []
    file, key = files[path]
    if file.size > _LARGEST:
        return None
    data = b"".join(content.read(ports, key, file.size, file.offset))
    lines = data.decode(errors="backslashreplace").splitlines()
    return None if b"\0" in data or len(lines) > _MOST_LINES else lines
