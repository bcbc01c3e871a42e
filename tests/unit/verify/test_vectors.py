"""Proofs that real ledgers made: an anvil with its log, and QBFT networks of GoQuorum."""

from __future__ import annotations

from pathlib import Path

import msgspec
import pytest

from harness.proofs.vectors import FOLDER, Vector
from polyshare.verify import Report, verify

VECTORS = {path.stem: Vector.read(path) for path in sorted(FOLDER.glob("*.json"))}
VOUCHED = {
    "log": "the operator's key alone",
    "log-with-witness": "the operator's key and 1 of 1 witnesses",
    "qbft": "of 4 validators",
    "qbft-other-validators": "of 4 validators",
}


def check(vector: Vector, index: int, folder: Path) -> Report:
    for path, text in vector.files[index].items():
        (folder / path).parent.mkdir(parents=True, exist_ok=True)
        (folder / path).write_bytes(text.encode())
    (folder / "polyshare.json").write_bytes(msgspec.json.encode(vector.documents[index]))
    return verify(folder, vector.trust_root)


@pytest.mark.parametrize("name", VECTORS)
def test_all_claims_are_proven_offline(name: str, tmp_path: Path) -> None:
    vector = VECTORS[name]
    for index, document in enumerate(vector.documents):
        report = check(vector, index, tmp_path / document.id)
        assert {claim.outcome for claim in report.claims if claim.needed} == {"proven"}, report.claims
        assert report.vouched is not None
        assert report.vouched.endswith(VOUCHED[name])


def test_other_trust_roots_prove_nothing(tmp_path: Path) -> None:
    for name, vector in VECTORS.items():
        for other, root in VECTORS.items():
            if name.split("-")[0] == other.split("-")[0]:
                continue
            stranger = Vector(root.trust_root, vector.documents, vector.files)
            assert check(stranger, 0, tmp_path / name / other).exit_code == 1
