"""The package keeps the compiled contracts of each release since format 2, because ledgers still run them."""

from __future__ import annotations

import hashlib
from pathlib import Path

import pytest

from harness.machines import releases
from harness.paths import ROOT

CONTRACTS = "shared/polyshare/verify/ledger/contracts"
DIGESTS = {  # by the first format that had these contracts
    2: "0be88b8897569cb597b1dc434cbd1f2abc363272eb419502c41e7e601ec15d7f",
}


def digest(folder: Path) -> str:
    return hashlib.sha256(b"".join(path.read_bytes() for path in sorted(folder.glob("*.json")))).hexdigest()


@pytest.mark.parametrize("number", DIGESTS)
def test_released_contracts_are_kept(number: int) -> None:
    folders = [ROOT / CONTRACTS, *(ROOT / CONTRACTS).glob("format-*")]
    advice = f"the contracts have changed: copy the released files to {CONTRACTS}/format-{number}"
    assert DIGESTS[number] in map(digest, folders), advice


@pytest.mark.slow
@pytest.mark.parametrize("number", releases.SINCE_FORMAT_2)
def test_the_contracts_of_each_release_are_pinned(number: int) -> None:
    (contracts,) = releases.checkout(releases.RELEASES[number]).glob("shared/polyshare/**/ledger/contracts")
    assert digest(contracts) in DIGESTS.values()
