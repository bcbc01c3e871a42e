"""The tests of client/files/test_fetch.py on the command line."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from typing import Any

import msgspec
import pytest

from harness.fakes.ledger import FakeLedger
from harness.worlds.proven_world import ProvenWorld
from polyshare import errors
from polyshare.cli.use.run import _runnable
from polyshare.client import Client
from polyshare.client.integrations.exports import kserve_manifest
from polyshare.verify.ledger.record import trust_root_document


def test_translation_of_another_model_is_refused(registry: Any, client: Client, tmp_path: Path) -> None:
    ledger = FakeLedger()
    world, other = ProvenWorld(tmp_path / "a", ledger), ProvenWorld(tmp_path / "b", ledger)
    for made in (world.model, world.translation, other.model):
        registry.documents[made.id] = msgspec.to_builtins(world.proven(made))

    registry.translation = world.translation.id
    pinned = trust_root_document(replace(ledger.trust_root(), finality=ledger.finality()))
    with Client(replace(client.profile, ledger=pinned)) as wary:
        assert _runnable(wary, world.model.id).id == world.translation.id
        for use in (_runnable, kserve_manifest, Client.certificate):
            with pytest.raises(errors.Mismatch, match="made from another model"):
                use(wary, other.model.id)
