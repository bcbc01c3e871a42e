"""Prepares the files of a model or a dataset for the built-in trainers' data loader, which the search uses."""

from __future__ import annotations

import mimetypes
from contextlib import suppress
from pathlib import PurePosixPath

from polyshare.toolkit.model_files import content
from polyshare.toolkit.reports import Unreadable
from polyshare.toolkit.tables import Source, find_sources

_OTHER_COMPRESSIONS = (".bz2", ".xz")  # pandas reads and writes these too
_LARGEST_UNPACKED = 128 * 1024**2  # bytes of such a file
_MEDIA = ("image/", "audio/", "video/")


def members_or_itself(source: Source) -> list[Source]:
    """The members of a zip archive. An archive that can't be opened stays one file, which can't be read either."""
    if source.name.lower().endswith(".zip"):
        with suppress(Unreadable):
            return find_sources(source.path, source.name)
    return [source]


def has_cells(source: Source) -> bool:
    """Whether a file can be a table. Images, sounds, videos and empty files can't."""
    is_media = (mimetypes.guess_type(source.name)[0] or "").startswith(_MEDIA)
    return not is_media and size_of(source) > 0


def size_of(source: Source) -> int:
    return source.member[1].file_size if source.member else source.path.stat().st_size


def unpacked(source: Source) -> Source:
    """Decompress a file if the data loader doesn't support its compression. Raises any of `content.BROKEN`."""
    if source.suffix not in _OTHER_COMPRESSIONS:
        return source
    with source.open() as file:
        data = content.unpacked(file).read(_LARGEST_UNPACKED + 1)
    if len(data) > _LARGEST_UNPACKED:
        raise ValueError(f"{source.name} is too large")
    return Source.in_memory(str(PurePosixPath(source.name).with_suffix("")), data)
