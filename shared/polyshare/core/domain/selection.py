"""Decides which files of a folder are registered. All clients and the inbox use these rules.

Hidden files are often secrets or clutter, so they are left out, except those that data formats need. So are the files
that a copy tool or an editor is still writing.
"""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase

from polyshare.errors import Invalid

# Zarr 2 and NCZarr; Hudi; checkpoints of torch.distributed, Ray and TensorFlow; the mark of rootutils.
HIDDEN_DATA = re.compile(
    r"\.(z(array|attrs|group|metadata)|ncz(arr|array|attr|attrs|group)"
    r"|hoodie.*|.+\.log\.\d+_\d+-\d+-\d+"
    r"|metadata|metadata\.json|is_checkpoint|tune_metadata|index|data-\d{5}-of-\d{5}|project-root)"
)
# `.part` and `.temp` can be formats of data, unless they follow another extension.
_HALF_WRITTEN = re.compile(
    r"(\.(_copying_|partial|filepart|crdownload|tmp|swp)|\.\w+\.(part|temp)|_\.gstmp|~)\Z|\A~\$", re.IGNORECASE
)


def is_left_out(path: str) -> bool:
    """Whether a folder's file is registered only on request."""
    return is_hidden(path) or is_half_written(path)


def is_half_written(path: str) -> bool:
    """Whether a file has the name that a copy tool or an editor uses until it is done."""
    return _HALF_WRITTEN.search(path.rpartition("/")[2]) is not None


def is_hidden(path: str) -> bool:
    """Whether a path has a hidden file or folder that is no known part of a data format."""
    return ("/." in path or path.startswith(".")) and bool(_hidden_names(path))


@dataclass(frozen=True, slots=True)
class Selection:
    """The user's choice of files: the patterns of `--include` and `--exclude`, and the rules of .gitignore.

    `exclude` leaves files out, and so does `ignores`. `include` takes precedence over both, and over `is_left_out`.

    A pattern without a slash matches a name at any depth, and one with a slash a path from the top. A matching folder
    counts for all its files. As in a shell, only a pattern that has the dot includes a hidden name.
    """

    include: Sequence[str] = ()
    exclude: Sequence[str] = ()
    # Hidden or half-written files that the previous version has, and their folders: they are registered again.
    known: frozenset[str] = frozenset()
    ignores: Callable[[str], bool] = lambda path: False  # a source's .gitignore files; a folder ends with a slash

    def __post_init__(self) -> None:
        for name in ("include", "exclude"):
            given = getattr(self, name)
            if isinstance(given, str):
                given = [given]
            patterns = (unicodedata.normalize("NFC", one) for one in given)
            object.__setattr__(self, name, tuple(patterns))

    def takes(self, path: str) -> bool:
        """Whether a file is registered."""
        if is_hidden(path) and path not in self.known:
            return any(_matches(path, one) and _reveals(path, one) for one in self.include)
        is_unwanted = self.excludes(path) or self.ignores(path) or (is_half_written(path) and path not in self.known)
        return not is_unwanted or self.includes(path)

    def enters(self, folder: str) -> bool:
        """Whether a folder can have files to register."""
        if is_hidden(folder) and folder not in self.known:
            return any(_reveals(folder, one) for one in self.include)
        return bool(self.include) or not (self.excludes(folder) or self.ignores(f"{folder}/"))

    def includes(self, path: str) -> bool:
        return any(_matches(path, one) for one in self.include)

    def excludes(self, path: str) -> bool:
        return bool(self.exclude) and any(_matches(path, one) for one in self.exclude)

    def notes(self, taken: Sequence[str], left_out: Sequence[str], copies: Collection[str] = ()) -> list[str]:
        """Notes for the user about the result. Raises Invalid if `include` was meant to leave out the other files.

        `copies` are further files that are taken only on request.
        """
        notes = self._idle_includes(taken, copies) if self.include else self._idle_excludes(left_out)
        if excluded := [path for path in left_out if self.excludes(path)]:
            notes.append(f"left out by --exclude: {few(excluded)}")
        others = [path for path in left_out if not self.excludes(path)]
        if hidden := [path for path in others if is_hidden(path)]:
            notes.append(f"left out as hidden (--include keeps them): {few(hidden)}")
        if temporary := [path for path in others if not is_hidden(path)]:
            notes.append(f"left out as half-written (--include keeps them): {few(temporary)}")
        return notes

    def _idle_includes(self, taken: Sequence[str], copies: Collection[str]) -> list[str]:
        notes = []
        for pattern in self.include:
            matched = [path for path in taken if _matches(path, pattern)]
            keeps_left_out_file = any("/." in f"/{path}" or is_half_written(path) for path in matched)
            keeps_private_file = any(path in copies or self.ignores(path) for path in matched)
            adds_nothing = not (self.exclude or keeps_left_out_file or keeps_private_file)
            if not matched:
                notes.append(f"--include {pattern!r} matches no file")
            elif adds_nothing and len(matched) < len(taken):
                raise Invalid(f'--include {pattern!r} adds nothing: to register only these files, add --exclude "*"')
        return notes

    def _idle_excludes(self, left_out: Sequence[str]) -> list[str]:
        idle = [pattern for pattern in self.exclude if not any(_matches(path, pattern) for path in left_out)]
        return [f"--exclude {pattern!r} matches no file" for pattern in idle]


def is_chosen(path: str, wanted: str) -> bool:
    """Whether a file of an asset is the wanted one, is in that folder, or matches that pattern."""
    return path == wanted or path.startswith(wanted.rstrip("/") + "/") or fnmatchcase(path, wanted)


def few(paths: Sequence[str], most: int = 5) -> str:
    """The first paths, and the number of the others."""
    named = ", ".join(paths[:most])
    return f"{named} and {len(paths) - most:,} more" if len(paths) > most else named


def _hidden_names(path: str) -> list[str]:
    hidden = []
    for name in path.split("/"):
        if name == ".hoodie":  # Hudi's folder has hidden folders of its own
            break
        if name.startswith(".") and name not in (".", "..") and not HIDDEN_DATA.fullmatch(name):
            hidden.append(name)
    return hidden


def _matches(path: str, pattern: str) -> bool:
    pattern = pattern.rstrip("/")
    if "/" not in pattern:
        return any(name == pattern or fnmatchcase(name, pattern) for name in path.split("/"))
    pattern = pattern.removeprefix("./").lstrip("/")
    forms = {pattern, pattern.replace("**/", "")}  # **/ also stands for no folder
    return any(path == form or fnmatchcase(path, form) or fnmatchcase(path, f"{form}/*") for form in forms)


def _reveals(path: str, pattern: str) -> bool:
    dotted = [part for part in pattern.split("/") if part.startswith(".")]
    return all(any(fnmatchcase(name, part) for part in dotted) for name in _hidden_names(path))
