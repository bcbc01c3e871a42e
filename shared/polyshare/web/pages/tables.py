"""The first rows of an asset's table. A child process reads them, so that no file can harm the function."""

from __future__ import annotations

import os
import subprocess
import sys
import tempfile
import threading
from collections.abc import Mapping
from hashlib import sha256
from pathlib import Path
from typing import Any

import msgspec

from polyshare.api import AssetDocument
from polyshare.context import Ports
from polyshare.data import layout
from polyshare.data.files.sources import BEGINNING, Source, is_clutter
from polyshare.data.report import Report
from polyshare.domain import decoding
from polyshare.domain.assets import Caller
from polyshare.operations.fetch_asset import read_file
from polyshare.translation.certificate import Feature

LARGEST_WHOLE = 16 * 1024 * 1024  # bytes, of formats that can't be read from their beginning alone
_WHOLE = (".parquet", ".pq", ".xlsx", ".xlsm", ".json", ".zip")
_SECONDS, _KEPT = 20, 256
_ENVIRON = {"OMP_NUM_THREADS": "1", "OPENBLAS_NUM_THREADS": "1", "ARROW_DEFAULT_MEMORY_POOL": "system"}


class Excerpt(msgspec.Struct, frozen=True):
    """The `cells` of a table's header and first rows, or those rows as the input `x` of a model."""

    file: str
    cells: list[list[str]] = []
    notices: list[str] = []
    pandas: str = ""  # a call that reads the file at URL, if it is a simple one
    encoding: list[Feature] = []
    x: list[list[float | None]] = []


_reading = threading.Lock()  # a function has memory for one child
_known: dict[tuple[str, bytes], Excerpt] = {}  # the files at an address never change


def excerpt(
    ports: Ports,
    caller: Caller,
    document: AssetDocument,
    sizes: Mapping[str, int],
    rules: Mapping[str, Any] | None = None,
) -> Excerpt | None:
    """Of the first training table among the files in `sizes`, if there is one; with `rules`, as a model's input."""
    source = _first(sizes, is_dataset=document.kind == "dataset")
    if source is None:
        return None
    path, limit = source.name, LARGEST_WHOLE if source.suffix in _WHOLE else BEGINNING
    if source.suffix in _WHOLE and sizes[path] > limit:
        return Excerpt(path, notices=[f"notice: {source.suffix} files over {limit >> 20} MiB have no preview"])
    request = msgspec.json.encode({"name": path, "partial": sizes[path] > limit, "rules": rules})
    key = document.address, sha256(request).digest()
    found = _known.get(key)
    if found is None and _reading.acquire(timeout=_SECONDS):
        try:
            found = _known.get(key) or _read(path, read_file(ports, caller, document.id, path, limit=limit), request)
            _known[key] = found
            if len(_known) > _KEPT:
                del _known[next(iter(_known))]
        except subprocess.TimeoutExpired:
            pass
        finally:
            _reading.release()
    found = found or Excerpt(path, notices=["notice: the registry is too busy for a preview"])
    return found if found.file else None


def _first(sizes: Mapping[str, int], *, is_dataset: bool) -> Source | None:
    files = [Source(path, Path()) for path in sizes if not is_clutter(path)]
    splits = layout.tables([one for one in files if layout.rank(one) < (3 if is_dataset else 1)], Report())
    archives = [one for one in files if one.suffix == ".zip" and is_dataset]
    return min(splits.get("train") or splits.get("test") or archives, key=layout.rank, default=None)


def _read(path: str, data: bytes, request: bytes) -> Excerpt:
    environ = {name: value for name, value in os.environ.items() if name.startswith(("PYTHON", "LD_"))} | _ENVIRON
    with tempfile.NamedTemporaryFile(prefix="polyshare-preview-") as file:
        file.write(data)
        file.flush()
        command = [sys.executable, "-P", "-m", "polyshare.data.preview", file.name]
        done = subprocess.run(command, input=request, env=environ, capture_output=True, timeout=_SECONDS, check=False)
    if b"ModuleNotFoundError" in done.stderr:
        return Excerpt(path, notices=["notice: for previews, install polyshare with its extra 'tables'"])
    if done.returncode:
        return Excerpt(path, notices=["notice: this file can't be read within the time and memory of a preview"])
    return decoding.decode(done.stdout, Excerpt)
