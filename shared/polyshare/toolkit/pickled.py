"""Finds the pickles among an asset's files, and the `versions` of the packages that saved them.

Loading a pickle can run any code; nothing here judges that code.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from contextlib import suppress
from pathlib import Path

from polyshare.toolkit.model_files.formats import TORCH_ARCHIVES, Format, format_of
from polyshare.toolkit.pickles import versions
from polyshare.toolkit.pickles.left_out import names_a_step

__all__ = ["by_name", "names_a_step", "on_disk", "versions"]

# verify/javascript/page.html has the same pattern.
_NAME = re.compile(
    r"(\.(pkl|pickle|joblib|dill|pt|pt2|pth|ckpt)(\.(gz|bz2|xz|lzma|z))?|(^|/)(pytorch_model[^/]*|training_args)\.bin)$",
    re.IGNORECASE,
)
_MOST_OPENED = 1000  # files whose content is examined; an asset can have millions


def by_name(paths: Iterable[str]) -> list[str]:
    """The paths whose names are usual for pickles, including the files of joblib and PyTorch."""
    return list(filter(_NAME.search, paths))


def on_disk(files: Mapping[str, str]) -> list[str]:
    """The paths of the pickles, recognised by name or by content. `files` maps each path to its location on disk."""
    opened = sorted(files, key=lambda path: path.count("/"))[:_MOST_OPENED]
    return sorted({*by_name(files), *(path for path in opened if _has_pickle(files[path]))})


def _has_pickle(place: str) -> bool:
    with suppress(OSError):
        return format_of(Path(place).resolve()) in (Format.PICKLE, *TORCH_ARCHIVES)
    return False
