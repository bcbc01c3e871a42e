"""Which files of a folder are registered. All clients use these rules.

Hidden files are often secrets or clutter, so they are left out, except those that data formats need.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase

# Zarr 2 and NCZarr; Hudi; checkpoints of torch.distributed, Ray and TensorFlow.
HIDDEN_DATA = re.compile(
    r"\.(z(array|attrs|group|metadata)|ncz(arr|array|attr|attrs|group)"
    r"|hoodie.*|.+\.log\.\d+_\d+-\d+-\d+"
    r"|metadata|metadata\.json|is_checkpoint|tune_metadata|index|data-\d{5}-of-\d{5})"
)


def is_hidden(path: str) -> bool:
    """Whether a path has a hidden file or folder that is no known part of a data format."""
    return ("/." in path or path.startswith(".")) and bool(_hidden_names(path))


@dataclass(frozen=True, slots=True)
class Selection:
    """`exclude` leaves files out, and `include` takes precedence over it and over the rule for hidden files.

    A pattern without a slash matches a name at any depth, and one with a slash a path from the top. A matching folder
    counts for all its files. As in a shell, only a pattern that has the dot includes a hidden name.
    """

    include: Sequence[str] = ()
    exclude: Sequence[str] = ()

    def takes(self, path: str) -> bool:
        """Whether a file is registered."""
        if is_hidden(path):
            return any(_matches(path, one) and _reveals(path, one) for one in self.include)
        return not self.excludes(path) or any(_matches(path, one) for one in self.include)

    def enters(self, folder: str) -> bool:
        """Whether a folder can have files to register."""
        if is_hidden(folder):
            return any(_reveals(folder, one) for one in self.include)
        return bool(self.include) or not self.excludes(folder)

    def excludes(self, path: str) -> bool:
        return any(_matches(path, one) for one in self.exclude)


def few(paths: Sequence[str]) -> str:
    """The first paths, and the number of the others."""
    return ", ".join(paths[:5]) + (f" and {len(paths) - 5:,} more" if len(paths) > 5 else "")


def _hidden_names(path: str) -> list[str]:
    hidden = []
    for name in path.split("/"):
        if name == ".hoodie":  # Hudi's folder has hidden folders of its own
            break
        if name.startswith(".") and not HIDDEN_DATA.fullmatch(name):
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
