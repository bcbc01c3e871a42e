"""Verification with a trust root from an earlier release, which lacks newer kinds of assets."""

from __future__ import annotations

from typing import Any

from polyshare.core.domain.trust_root import TrustRoot


def test_kind_without_a_pinned_definition_is_undecided(world: Any) -> None:
    root = world.ledger.trust_root()
    report = world.verify(world.fetch(world.dataset), pinned=TrustRoot(root.chain_id, root.registry, {}))
    assert report.exit_code == 2
    assert "no definition for kind" in report.checks[-1].detail
