"""Writing and importing a delivery of 4 GiB, against `tar` and `sha256sum` on the same files.

Each side runs whole commands, and the runs are interleaved. The peer packs the folder and hashes the archive for
writing, and hashes and unpacks the archive for importing. The registries and their stores run on the same machine, so
their work counts too. The model is one large file beside a small ONNX file.
"""

from __future__ import annotations

import json
import os
import shutil
import sys
import tempfile
from pathlib import Path

from benchmarks.hashing import make_large
from benchmarks.measure import Cost, Row, cost, median, row
from benchmarks.stack import Stack, stack
from harness.paths import CACHE, VECTORS

ROUNDS = 3
_POLYSHARE = Path(sys.executable).with_name("polyshare")
_MIB = 1024**2


def run() -> list[Row]:
    with tempfile.TemporaryDirectory(prefix="polyshare-bench-") as name:
        work = Path(name)
        with stack(CACHE) as origin:
            _register(origin, work)
            writing = [(_write(work), _pack(work)) for _ in range(ROUNDS)]
        importing = [(_import(work), _unpack(work)) for _ in range(ROUNDS)]
    return [*_rows("writing", writing), *_rows("importing", importing)]


def _register(origin: Stack, work: Path) -> None:
    make_large(work / "model")
    for name in ("model.onnx", "certificate.json"):
        shutil.copy(VECTORS / "translation-format-2" / name, work / "model")
    origin.command("model", "import", work / "model", "--name", "large")
    shutil.rmtree(work / "model")
    origin.command("translate", "local/large", "--wait")
    (work / "trust.json").write_text(json.dumps(origin.profile.ledger))


def _write(work: Path) -> Cost:
    shutil.rmtree(work / "delivery", ignore_errors=True)
    return _timed(_POLYSHARE, "export", "local/large", "--as", "delivery", "-o", work / "delivery")


def _pack(work: Path) -> float:
    archive = work / "delivery.tar"
    archive.unlink(missing_ok=True)
    return _timed("tar", "-cf", archive, "-C", work, "delivery").wall + cost(["sha256sum", archive]).wall


def _import(work: Path) -> Cost:
    with stack() as receiver:
        receiver.command("trust", "origin", work / "trust.json", "local")
        return _timed(_POLYSHARE, "model", "import", work / "delivery")


def _unpack(work: Path) -> float:
    archive = work / "delivery.tar"
    with tempfile.TemporaryDirectory(dir=work) as folder:
        return _timed("sha256sum", archive).wall + cost(["tar", "-xf", archive, "-C", folder]).wall


def _timed(*command: str | Path) -> Cost:
    os.sync()  # so that no run pays for writing the files of the one before
    return cost(command)


def _rows(what: str, rounds: list[tuple[Cost, float]]) -> list[Row]:
    ours, peer = zip(*rounds, strict=True)
    seconds = median(one.wall for one in ours), median(peer)
    return [
        row(f"{what} a delivery of 4 GiB, s (peer: tar and sha256sum)", *seconds, is_noisy=True),
        row(f"{what} a delivery of 4 GiB, the client's peak MiB", max(one.peak for one in ours) / _MIB),
    ]
