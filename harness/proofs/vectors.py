"""Test vectors for verifiers in any language: real documents with their proofs, and the trust root that they need."""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import msgspec

from harness.paths import ROOT
from harness.worlds.proven_world import ProvenWorld, attestation
from polyshare.core.api import AssetDocument
from polyshare.core.domain.trust_root import TrustRoot
from polyshare.verify.ledger.record import read_trust_root, trust_root_document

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


def with_history(world: ProvenWorld) -> list[AssetDocument]:
    """Its assets, after others repeated the training and there is a newer dataset."""
    world.supersede(world.dataset)
    made = attestation("globex"), attestation("initech", "DIFFERENT-ENVIRONMENT", detail="other bytes: model.skops")
    world.model = world.attested(world.model, *made)
    return [world.proven(one) for one in (world.dataset, world.model, world.translation)]


def write_vector(name: str, world: ProvenWorld, root: TrustRoot, documents: list[AssetDocument]) -> None:
    content: dict[str, Any] = {
        "trust": trust_root_document(root),
        "documents": msgspec.to_builtins(documents),
        "files": [{path: data.decode() for path, data in world.files[one.id].items()} for one in documents],
    }
    FOLDER.mkdir(parents=True, exist_ok=True)
    (FOLDER / f"{name}.json").write_text(json.dumps(content, indent=1) + "\n")
