"""Finds data that are hidden in a training's source folder: in archives, with other line ends, or in notebooks."""

from __future__ import annotations

import hashlib
import json
import zipfile
from collections.abc import Iterator
from contextlib import suppress
from pathlib import PurePosixPath
from typing import IO

from polyshare.core.disk.folder import LocalSource
from polyshare.errors import Invalid
from polyshare.toolkit.model_files import content

_COMPRESSED = (".gz", ".bz2", ".xz")
_TABLES = (".csv", ".tsv", ".txt", ".dat", ".data", ".json", ".jsonl", ".arff")


def digests_of(file: LocalSource) -> set[str]:
    """The SHA-256 digests of a file, of its unpacked content or members, and of these with either line end."""
    digests = {file.hashed.digest.sha256.hex()}
    suffix = PurePosixPath(file.path).suffix.lower()
    with suppress(*content.BROKEN):  # then it is no readable copy
        if suffix == ".zip":
            with zipfile.ZipFile(file.file) as archive:
                for member in archive.infolist():
                    digests.update(_with_each_line_end(archive.open(member)))
        elif suffix in _COMPRESSED or suffix in _TABLES:
            with open(file.file, "rb") as opened:
                digests.update(_with_each_line_end(content.unpacked(opened)))
    return digests - {hashlib.sha256().hexdigest()}


def without_outputs(notebook: LocalSource) -> LocalSource:
    """The notebook without its outputs, which often show data; the same object if it has none. Raises Invalid."""
    try:
        document = json.loads(notebook.read())
        cells = [cell for cell in document["cells"] if cell.get("outputs")]
        widgets = document.get("metadata", {}).pop("widgets", None)  # their state is an output too
    except (ValueError, LookupError, TypeError, AttributeError) as error:
        advice = "add it with --include, or leave it out with --exclude"
        raise Invalid(f"{notebook.path} is not a valid notebook, so its outputs can't be removed: {advice}") from error
    for cell in cells:
        cell["outputs"] = []
    return notebook.with_content(json.dumps(document, indent=1).encode()) if cells or widgets else notebook


def _with_each_line_end(file: IO[bytes]) -> Iterator[str]:
    unchanged, unix, windows = (hashlib.sha256() for _ in range(3))
    while block := file.read(content.HEAD):
        lines = block.replace(b"\r", b"")
        unchanged.update(block)
        unix.update(lines)
        windows.update(lines.replace(b"\n", b"\r\n"))
    return (digest.hexdigest() for digest in (unchanged, unix, windows))
