"""Test vectors for verifiers in any language: real documents with their proofs, and the trust root that they need."""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

import msgspec

from harness.paths import ROOT
from polyshare.core.api import AssetDocument
from polyshare.core.domain.trust_root import TrustRoot
from polyshare.verify.ledger.record import read_trust_root

FOLDER = ROOT / "tests" / "vectors" / "proofs"


@dataclass(frozen=True)
class Vector:
    """Assets of one ledger, with the text of their files by path."""

    trust_root: TrustRoot
    documents: list[AssetDocument]
    files: list[Mapping[str, str]]

    @classmethod
    def read(cls, path: Path) -> Vector:
        found = json.loads(path.read_bytes())
        documents = [msgspec.convert(one, AssetDocument) for one in found["documents"]]
        return cls(read_trust_root(found["trust"]), documents, found["files"])
