"""Previews the first rows of an asset's table. A child process parses them, so that no file can harm the function."""

from __future__ import annotations

import importlib.util
import os
import select
import subprocess
import sys
import tempfile
import threading
from collections.abc import Mapping
from contextlib import suppress
from functools import cache
from hashlib import sha256
from pathlib import Path
from typing import Any

import msgspec

from polyshare.core.api import AssetDocument
from polyshare.core.domain import decoding
from polyshare.core.domain.assets import Caller
from polyshare.registry.context import Ports
from polyshare.registry.operations.reading.fetch_asset import read_file
from polyshare.toolkit.reports import ReadingReport
from polyshare.toolkit.tables import BEGINNING, Source, find_tables, is_clutter, rank_table

# The size limit in bytes for the formats in `_WHOLE`, which can't be parsed from their beginning alone.
LARGEST_WHOLE = 16 * 1024 * 1024
_WHOLE = (".parquet", ".pq", ".xlsx", ".xlsm", ".json", ".zip")
_SECONDS, _KEPT = 20, 256  # the time limit of a preview; the number of cached previews
_ENVIRON = {"OMP_NUM_THREADS": "1", "OPENBLAS_NUM_THREADS": "1", "ARROW_DEFAULT_MEMORY_POOL": "system"}
Columns = dict[str, list[float | str | None]]


class Excerpt(msgspec.Struct, frozen=True):
    """The beginning of a table: its header and first rows as `cells`, or those rows as `columns`.

    `columns` are inputs for standalone.onnx, the ONNX file that includes the model's preprocessing.
    """

    file: str
    cells: list[list[str]] = []
    notices: list[str] = []
    pandas: str = ""  # a call that reads the file at URL, if it is a simple one
    needs_charset: bool = False  # whether the file is in another character set than it was read with
    columns: Columns = {}


_reading = threading.Lock()  # a function has memory for one child
# A cache by the asset's address and the request's hash; an address's files never change.
_known: dict[tuple[str, bytes], Excerpt] = {}


def excerpt(
    ports: Ports,
    caller: Caller,
    document: AssetDocument,
    sizes: Mapping[str, int],
    rules: Mapping[str, Any] | None = None,
    charset: str = "",
) -> Excerpt | None:
    """Return the beginning of the first training table among the files in `sizes`, or None if there is no table.

    With the preprocessing `rules` of a model, the excerpt has the rows as that model's input columns.
    """
    source = _first(sizes, is_dataset=document.kind == "dataset")
    if source is None:
        return None
    path, limit = source.name, LARGEST_WHOLE if source.suffix in _WHOLE else BEGINNING
    if source.suffix in _WHOLE and sizes[path] > limit:
        return Excerpt(path, notices=[f"notice: {source.suffix} files over {limit >> 20} MiB have no preview"])
    request = {"name": path, "partial": sizes[path] > limit, "rules": rules, "charset": charset}
    key = document.address, sha256(msgspec.json.encode(request)).digest()
    found = _known.get(key)
    if found is None and _reading.acquire(timeout=_SECONDS):
        try:
            found = _known.get(key) or _read(path, read_file(ports, caller, document.id, path, limit=limit), request)
            _known[key] = found
            if len(_known) > _KEPT:
                del _known[next(iter(_known))]
        except TimeoutError:
            pass
        finally:
            _reading.release()
    found = found or Excerpt(path, notices=["notice: the registry is too busy for a preview"])
    return found if found.file else None


def _first(sizes: Mapping[str, int], *, is_dataset: bool) -> Source | None:
    files = [Source(path, Path()) for path in sizes if not is_clutter(path)]
    splits = find_tables([one for one in files if rank_table(one) < (3 if is_dataset else 1)], ReadingReport())
    archives = [one for one in files if one.suffix == ".zip" and is_dataset]
    return min(splits.get("train") or splits.get("test") or archives, key=rank_table, default=None)


def _read(path: str, data: bytes, request: Mapping[str, Any]) -> Excerpt:
    if importlib.util.find_spec("pyarrow") is None:
        return Excerpt(
            path, notices=["notice: for previews, install polyshare with its extra 'tables' (docs/install.md)"]
        )
    if _child().poll() is not None:
        _child.cache_clear()
    child, is_late = _child(), False
    assert child.stdin is not None
    assert child.stdout is not None
    with tempfile.NamedTemporaryFile(prefix="polyshare-preview-") as file, suppress(BrokenPipeError):
        file.write(data)
        file.flush()
        child.stdin.write(msgspec.json.encode({**request, "path": file.name}) + b"\n")
        child.stdin.flush()
        answered = select.poll()
        answered.register(child.stdout, select.POLLIN)
        is_late = not answered.poll(_SECONDS * 1000)
        if not is_late and (answer := child.stdout.readline()):
            return decoding.decode(answer, Excerpt)
    child.kill()
    child.communicate()
    if is_late:
        raise TimeoutError
    return Excerpt(path, notices=["notice: this file can't be read within the time and memory of a preview"])


@cache
def _child() -> subprocess.Popen[bytes]:
    """Start the process that parses tables. It is reused, because its start takes far longer than a preview.

    The process ends when its standard input is closed.
    """
    environ = {name: value for name, value in os.environ.items() if name.startswith(("PYTHON", "LD_"))} | _ENVIRON
    command, pipe = [sys.executable, "-P", "-m", "polyshare.toolkit.data.preview"], subprocess.PIPE
    return subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=subprocess.DEVNULL, env=environ)
