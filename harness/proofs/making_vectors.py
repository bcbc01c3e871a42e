"""Makes the shared test vectors of proofs."""

from __future__ import annotations

import json
from typing import Any

import msgspec

from harness.proofs.vectors import FOLDER
from harness.worlds.proven_world import ProvenWorld, attestation
from polyshare.core.api import AssetDocument
from polyshare.core.domain.trust_root import TrustRoot
from polyshare.verify.ledger.record import trust_root_document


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
