"""Warns if third-party software in a cluster, such as Kubernetes, no longer gets security fixes.

`parts.toml` lists these parts, with their versions and the ends of their support.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from datetime import date
from pathlib import Path

import msgspec

from polyshare.core.advice.finding import Finding

_LEDGER_CLIENTS = {
    "GoQuorum": re.compile(r"\(quorum-v(?P<version>[\d.]+)"),
    "Besu": re.compile(r"^besu/([^/]+/)?v(?P<version>\d+\.[\d.]+)"),  # an operator can give the node a name
}


class ClusterPart(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """An entry of `parts.toml`.

    `installed` is the version that this release installs. `ends` has the last day of security fixes for each series of
    versions.
    """

    installed: str = ""
    image: str = ""
    remedy: str = ""
    ends: dict[str, date] = {}


def read_parts() -> dict[str, ClusterPart]:
    """The parts by name."""
    return msgspec.toml.decode(Path(__file__).with_name("parts.toml").read_bytes(), type=dict[str, ClusterPart])


def check_support(name: str, version: str, today: date | None = None) -> Iterator[Finding]:
    """A warning if the support of this version has ended; nothing for a version that is supported or unknown."""
    part, running = read_parts()[name], _numbers(version)
    if not running:
        return
    for series, end in part.ends.items():  # the oldest first, whose end also holds for still older ones
        numbers = _numbers(series)
        if running[: len(numbers)] <= numbers:
            if end < (today or date.today()):
                found = f"{version} has had no security fixes since {end} at the latest"
                yield Finding(f"support of {name}", True, found, part.remedy, warning=True)
            return


def check_ledger_client(client: str, today: date | None = None) -> Iterator[Finding]:
    """As `check_support`, for a node's answer to web3_clientVersion."""
    for name, pattern in _LEDGER_CLIENTS.items():
        if found := pattern.search(client):
            yield from check_support(name, found["version"], today)


def _numbers(version: str) -> tuple[int, ...]:
    return tuple(int(number) for number in re.findall(r"\d+", version))
