"""The growth of a validator's volume, with empty blocks and with records."""

from __future__ import annotations

import re
from dataclasses import dataclass

from harness.paths import ROOT
from polyshare.core.waiting import polls, wait_until
from polyshare.stack.doctor.cluster_volumes import LEDGER_BYTES_PER_DAY
from tests.infra.qbft.anchoring import Anchoring
from tests.infra.qbft.network import Network, Validator

BLOCKS_PER_DAY = 86_400
FIVE_YEARS = 5 * 365.25  # days
USABLE = 0.9  # of a volume, after the file system's tables and reserve
IDLE_BLOCKS = 120
RECORDS = 30
_INDEX_ENTRY = 6  # bytes for each block in an index of the freezer


@dataclass(frozen=True)
class Usage:
    blocks: int
    bytes: int


def test_an_idle_ledger_lasts_five_years_on_the_default_volume(running: Network) -> None:
    before = settled_usage(running)
    running.wait_for_blocks(IDLE_BLOCKS, patience=5 * IDLE_BLOCKS)
    after = settled_usage(running)

    per_block = (after.bytes - before.bytes) / (after.blocks - before.blocks)
    per_day = per_block * BLOCKS_PER_DAY
    years = USABLE * default_volume() / per_day / 365.25
    print(f"an empty block takes {per_block:.0f} bytes: {per_day / 1e6:.0f} MB a day, {years:.1f} years on the default")
    assert 0.8 * LEDGER_BYTES_PER_DAY < per_day <= LEDGER_BYTES_PER_DAY
    assert USABLE * default_volume() > FIVE_YEARS * LEDGER_BYTES_PER_DAY


def test_a_record_takes_about_eight_kilobytes(anchoring: Anchoring) -> None:
    """Each record has a block of its own, which is the worst case, in a registry that has a thousand."""
    anchoring.want(1000)
    anchoring.anchor_with_retries()
    before = settled_usage(anchoring.network)
    for _ in range(RECORDS):
        anchoring.want(1)
        anchoring.anchor_with_retries()
    after = settled_usage(anchoring.network)

    empty_blocks = (after.blocks - before.blocks) * LEDGER_BYTES_PER_DAY / BLOCKS_PER_DAY
    per_record = (after.bytes - before.bytes - empty_blocks) / RECORDS
    print(f"a record takes {per_record:.0f} bytes")
    assert 5_000 < per_record < 11_000


def default_volume() -> int:
    """In bytes, as in the Terraform module."""
    module = (ROOT / "infra/terraform/modules/ledger/main.tf").read_text()
    (gibibytes,) = re.findall(r'default_size = .* : "(\d+)Gi"', module)
    return int(gibibytes) * 2**30


def settled_usage(network: Network) -> Usage:
    """The size of a validator's chain in its lasting form: after a day, GoQuorum moves blocks to its freezer."""
    validator = network.validators[3]
    chain = validator.folder / "geth" / "chaindata"
    network.wait_for_blocks(3, by=validator)  # so that it has all records, in blocks that it will freeze
    height = validator.height()
    validator.stop()
    validator.start("--immutabilitythreshold", "1", "--maxpeers", "0")
    assert wait_until(lambda: _frozen_blocks(validator) >= height, seconds=90, pause=0.2)
    validator.stop()
    for _ in polls(seconds=60, pause=0.1):  # a compaction can leave a replaced table behind
        validator.compact()
        tables = list(chain.glob("*.ldb"))
        if len(tables) == 1:
            break
    (table,) = tables
    files = [table, *chain.glob("ancient/*.*")]
    usage = Usage(_frozen_blocks(validator), sum(file.stat().st_size for file in files))
    network.start_all()
    return usage


def _frozen_blocks(validator: Validator) -> int:
    index = validator.folder / "geth" / "chaindata" / "ancient" / "headers.cidx"
    return index.stat().st_size // _INDEX_ENTRY - 1
