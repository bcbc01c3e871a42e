"""The differences between two lists of files."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Changes:
    """Sorted paths. `unchanged` is the number of the other files."""

    added: tuple[str, ...]
    removed: tuple[str, ...]
    changed: tuple[str, ...]
    unchanged: int

    @classmethod
    def between(cls, old: Mapping[str, str], new: Mapping[str, str]) -> Changes:
        """Compare digests by path."""
        both = old.keys() & new.keys()
        changed = tuple(sorted(path for path in both if old[path] != new[path]))
        return cls(
            tuple(sorted(new.keys() - both)), tuple(sorted(old.keys() - both)), changed, len(both) - len(changed)
        )
