"""A backlog on validators with GoQuorum's default limits: 700M gas in a block, and 64 KiB in a transaction."""

import pytest

from polyshare.registry.operations.registration import anchor
from tests.infra.qbft.network import network


@pytest.fixture(scope="module")
def running():
    with network(gas_limit=700_000_000, kibibytes=64) as started:
        yield started


@pytest.mark.parametrize("is_signed_by_0_7_0", [False, True])
def test_a_backlog_of_a_thousand_models_is_anchored_once(anchoring, monkeypatch, is_signed_by_0_7_0):
    """That release has signed one transaction for all of them, and then sent it for ever."""
    entries = anchoring.want(1000)
    if is_signed_by_0_7_0:
        monkeypatch.setattr(anchor, "MOST_GAS", 10**12)
        monkeypatch.setattr(anchor, "MOST_BYTES", 10**12)
    print(f"\n1,000 models anchored in {anchoring.anchor_with_retries(400):.1f} s")
    anchoring.check(entries, before=0)
