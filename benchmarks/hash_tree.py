"""`python -m benchmarks.hash_tree LIBRARY PATH` hashes a folder with polyshare or with model_signing.

It prints the wall time and the CPU time of the hashing as JSON, without those of the start and the imports.
"""

from __future__ import annotations

import json
import sys
import time
from collections.abc import Callable
from pathlib import Path

Hasher = Callable[[Path], object]


def main(library: str, folder: Path) -> None:
    load = {"polyshare": _polyshare, "model_signing": _model_signing}[library]
    hash_folder = load()
    wall = time.perf_counter()
    cpu = time.process_time()
    hash_folder(folder)
    print(json.dumps({"wall": time.perf_counter() - wall, "cpu": time.process_time() - cpu}))


def _polyshare() -> Hasher:
    from polyshare.core.disk.folder import hash_sources, manifest_of
    from polyshare.core.disk.progress import Silent

    return lambda folder: manifest_of(hash_sources(folder, Silent())).content_root


def _model_signing() -> Hasher:
    from model_signing import hashing

    return hashing.hash


if __name__ == "__main__":
    main(sys.argv[1], Path(sys.argv[2]))
