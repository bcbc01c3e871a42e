"""The trust root of a command: from a file, or from the profile."""

from __future__ import annotations

import json
import os
from pathlib import Path
from typing import Any

from polyshare.errors import Misconfigured
from polyshare.ledger.record import pinned_trust_root, trust_root
from polyshare.ports import TrustRoot


def read_trust(path: Path) -> TrustRoot:
    """Read a trust root's file. Raises Misconfigured."""
    try:
        document = json.loads(path.read_bytes())
        return trust_root(document)
    except (OSError, ValueError, Misconfigured) as error:
        raise Misconfigured(f"{path} is not a trust root: {error}") from error


def pinned() -> TrustRoot | None:
    """The trust root in the profile."""
    return pinned_trust_root(_ledger_of_profile())


def is_first_use() -> bool:
    """Whether the registry itself sent the trusted keys."""
    return bool(_ledger_of_profile().get("first_use"))


def _ledger_of_profile() -> dict[str, Any]:
    from polyshare.client.profile import profile_path, read_profile  # late: `verify --offline --trust` needs no client

    return read_profile(profile_path(os.environ)).get("ledger") or {}
