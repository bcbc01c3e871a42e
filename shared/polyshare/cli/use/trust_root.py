"""Chooses the trust root with which a command verifies the ledger: the file of --trust, or the one in the profile.

A trust root can name the key of the log in which the operator signs the ledger's blocks. After a restore, the operator
may replace that log, and the user accepts the new log with `polyshare trust accept`. `with_accepted_log` then puts the
new log's key into the trust root.
"""

from __future__ import annotations

import json
import os
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

from polyshare.core.domain.trust_root import TrustRoot
from polyshare.errors import Misconfigured
from polyshare.verify.checks import with_accepted_log
from polyshare.verify.ledger import pinned_trust_root, read_trust_root, trust_root_document

if TYPE_CHECKING:
    from polyshare.client.profile import Profile


def read_trust(path: Path) -> TrustRoot:
    """Read a trust root's file. Raises Misconfigured."""
    try:
        document = json.loads(path.read_bytes())
        return read_trust_root(document)
    except (OSError, ValueError, Misconfigured) as error:
        raise Misconfigured(f"{path} is not a trust root: {error}") from error


def pinned() -> TrustRoot | None:
    """The trust root in the profile, or None if the profile has none."""
    root = pinned_trust_root(_ledger_of_profile())
    return with_accepted_log(root) if root else None


def chosen(trust: Path | None) -> TrustRoot | None:
    """The trust root in the file of --trust, or else the one in the profile."""
    return with_accepted_log(read_trust(trust)) if trust else pinned()


def profile_with(trust: Path | None) -> Profile:
    """The user's profile, with the trust root of --trust if that is set. `Profile.trust_root` adds an accepted log."""
    from polyshare.client.profile import Profile

    profile = Profile.read()
    if trust is None:
        return profile
    return replace(profile, ledger=trust_root_document(read_trust(trust)), trust_file=trust.absolute())


def is_first_use() -> bool:
    """Whether the registry itself sent the trusted keys."""
    return bool(_ledger_of_profile().get("first_use"))


def _ledger_of_profile() -> dict[str, Any]:
    from polyshare.client.profile import profile_path, read_profile  # late: `verify --offline --trust` needs no client

    return read_profile(profile_path(os.environ)).get("ledger") or {}
