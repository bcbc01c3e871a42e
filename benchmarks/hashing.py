"""Hashing and verifying a folder, against Sigstore's model_signing: one file of 4 GiB, and 10,000 small files.

*Verifying* times two whole commands on the same fetched folder: `polyshare verify --offline` and
`model_signing verify key`. *Hashing* times one call of each library, after its imports: it lists and hashes the files,
and makes a manifest. All files are in the page cache, and the runs are interleaved.

Hashing a large file takes more CPU time, because polyshare hashes it twice, whole and by part, so that a client can
verify a single part. The two hashes run at the same time, so the wall time doubles only if no second core is free.
Verifying hashes the file once. Much of the peer's time for verifying is the start of its command.
"""

from __future__ import annotations

import json
import os
import shutil
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from benchmarks.measure import Row, cost, median, python, reported, row
from benchmarks.stack import stack

GIB = 1024**3
LARGE = 4 * GIB  # bytes
SMALL = 10_000  # files, of 1 to 8 KiB
ROUNDS = 5
_POLYSHARE = Path(sys.executable).with_name("polyshare")
_MODEL_SIGNING = Path(sys.executable).with_name("model_signing")


class Seconds(NamedTuple):
    wall: float
    cpu: float


def run() -> list[Row]:
    return [*_compare("one file of 4 GiB", make_large), *_compare(f"{SMALL:,} small files", _make_small)]


def _compare(what: str, make: Callable[[Path], None]) -> list[Row]:
    with tempfile.TemporaryDirectory(prefix="polyshare-bench-") as name:
        work = Path(name)
        files = work / "files"
        make(files)
        return [*_hashing(what, files), *_verifying(what, files, work)]


def _hashing(what: str, files: Path) -> list[Row]:
    def hash_with(library: str) -> Seconds:
        return Seconds(**reported(cost(python("-m", "benchmarks.hash_tree", library, files))))

    return _rows(f"hashing {what}", lambda: hash_with("polyshare"), lambda: hash_with("model_signing"))


def _verifying(what: str, files: Path, work: Path) -> list[Row]:
    trust = work / "trust.json"
    _replace_with_fetched(files, trust)
    key = work / "key.pem"
    _make_key(key)
    signature = ["--signature", work / "files.sig"]
    cost([_MODEL_SIGNING, "sign", "key", "--private_key", key, *signature, files])
    os.sync()  # so that no round pays for writing the files

    def verify(*command: str | Path) -> Seconds:
        found = cost([*command, files], {"XDG_STATE_HOME": str(work / "state")})
        return Seconds(found.wall, found.cpu)

    return _rows(
        f"verifying {what}",
        lambda: verify(_POLYSHARE, "verify", "--offline", "--trust", trust),
        lambda: verify(_MODEL_SIGNING, "verify", "key", "--public_key", key.with_suffix(".pub"), *signature),
    )


def _replace_with_fetched(files: Path, trust: Path) -> None:
    """Register the files, and fetch them with their proof. The registry's trust root is written to `trust`."""
    with stack() as running, running.client() as client:
        dataset = client.add_dataset(files, name="files")
        shutil.rmtree(files)
        client.fetch(dataset.id, files)
        trust.write_text(json.dumps(running.profile.ledger))


def _rows(what: str, ours: Callable[[], Seconds], peer: Callable[[], Seconds]) -> list[Row]:
    rounds = [(ours(), peer()) for _ in range(ROUNDS + 1)]
    sides = list(zip(*rounds[1:], strict=True))  # the first round warms the page cache and compiles modules
    walls = [median(one.wall for one in side) for side in sides]
    cpus = [median(one.cpu for one in side) for side in sides]
    return [
        row(f"{what}, wall s (peer: model_signing 1.1.1)", *walls),
        row(f"{what}, CPU s (peer: model_signing 1.1.1)", *cpus),
    ]


def _make_key(path: Path) -> None:
    from cryptography.hazmat.primitives.asymmetric import ec
    from cryptography.hazmat.primitives.serialization import (
        Encoding,
        NoEncryption,
        PrivateFormat,
        PublicFormat,
    )

    key = ec.generate_private_key(ec.SECP256R1())
    path.write_bytes(key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()))
    path.with_suffix(".pub").write_bytes(key.public_key().public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo))


def make_large(folder: Path) -> None:
    folder.mkdir()
    block = os.urandom(16 * 1024 * 1024)
    with (folder / "weights.bin").open("wb") as file:
        for number in range(LARGE // len(block)):
            file.write(number.to_bytes(8, "big") + block[8:])


def _make_small(folder: Path) -> None:
    for number in range(SMALL):
        inside = folder / f"{number // 100:03d}"
        inside.mkdir(parents=True, exist_ok=True)
        (inside / f"{number:05d}.bin").write_bytes(os.urandom(1024 + 7 * number % 7168))
