"""`polyshare trust accept`: going on with an embedded ledger that has lost entries."""

from __future__ import annotations

import os
from dataclasses import dataclass
from typing import TYPE_CHECKING

from polyshare.client.profile import profile_path, read_profile, save_profile
from polyshare.client.proofs.memory import CheckpointMemory, Remembered
from polyshare.errors import Misconfigured, Mismatch
from polyshare.ledger.proofs.notes import VerifierKey
from polyshare.ports import Log, TrustRoot
from polyshare.verify.proof import Rewritten

if TYPE_CHECKING:
    from polyshare.client import Client


@dataclass(frozen=True, slots=True)
class Rewrite:
    """A ledger that does not continue what this user saw, or whose log was replaced."""

    pinned: TrustRoot
    log: str  # the verifier key of the registry's log now
    last_seen: int  # the time of the newest block that the user saw, in Unix seconds; 0 for none


def find_rewrite(client: Client) -> Rewrite | None:
    """None if the ledger is in order. Raises Misconfigured, or Mismatch if the log has another key."""
    pinned = client.profile.trust_root()
    if pinned is None or not isinstance(pinned.finality, Log):
        raise Misconfigured("your profile trusts no embedded ledger: see polyshare trust show")
    trusted = VerifierKey(pinned.finality.key)
    offered = client.trust_root().log
    if offered is None or trusted.log_since(VerifierKey(offered.key).since).text != offered.key:
        raise Mismatch("this is not the registry that you trust, as its key is another: see polyshare trust diff")
    try:
        client.prove(f"0x{pinned.registry.hex()}")
    except Rewritten:
        return Rewrite(pinned, offered.key, CheckpointMemory(trusted.text).seen.time)
    return None


def accept_rewrite(rewrite: Rewrite) -> None:
    """Pin the registry's log in the profile, with the same witnesses, and set aside what was seen before."""
    path = profile_path(os.environ)
    saved = read_profile(path)
    saved["ledger"]["log"]["key"] = rewrite.log
    save_profile(path, saved)
    CheckpointMemory(rewrite.log).set_aside()
    for remembered in (Remembered.of_audits(rewrite.pinned), *Remembered.of_all_aliases(rewrite.pinned)):
        remembered.set_aside()
