"""Implements `polyshare trust accept`: continues with a single machine's ledger that lost entries, as in a restore."""

from __future__ import annotations

import os
from contextlib import suppress
from dataclasses import dataclass, replace

from polyshare.client import Client
from polyshare.client.profile import profile_path, read_profile, save_profile
from polyshare.client.proofs.memory import CheckpointMemory, Remembered
from polyshare.core.api import TrustRootDocument
from polyshare.core.domain.trust_root import Log, TrustRoot
from polyshare.errors import Forbidden, Misconfigured, Mismatch, Unauthenticated
from polyshare.verify.checks import Rewritten, accept_log
from polyshare.verify.ledger import VerifierKey


@dataclass(frozen=True, slots=True)
class Rewrite:
    """A ledger that does not continue what this user saw, or whose log was replaced."""

    pinned: TrustRoot
    log: str  # the verifier key of the registry's log now
    last_seen: int  # the time of the newest block that the user saw, in Unix seconds; 0 for none


def find_rewrite(client: Client) -> Rewrite | None:
    """The rewrite of the registry's ledger, or None if there is none.

    Raises Misconfigured, or Mismatch if the ledger's log has another key than the trusted one.
    """
    pinned = client.profile.trust_root()
    if pinned is None:
        raise Misconfigured("your profile trusts no ledger: run polyshare trust accept --trust FILE")
    trusted = _log_of(pinned)
    offered = _offered(client).log
    if offered is None or trusted.log_since(VerifierKey(offered.key).since).text != offered.key:
        raise Mismatch(
            "this is not the registry that you trust, as its key is another: check its address."
            " If its operator confirms a new registry, get the new trust root from the operator"
        )
    try:
        client.prove(f"0x{pinned.registry.hex()}")
    except Rewritten:
        return Rewrite(pinned, offered.key, CheckpointMemory(trusted.text).seen.time)
    return None


def accept_rewrite(rewrite: Rewrite) -> None:
    """Set aside what was seen before, and trust the registry's log, with the same witnesses. Raises OSError.

    The rewrite is reported until the last needed step is done, so an interrupted call can be repeated.
    """
    for remembered in (Remembered.of_audits(rewrite.pinned), *Remembered.of_all_aliases(rewrite.pinned)):
        remembered.set_aside()
    CheckpointMemory(rewrite.log).set_aside()
    trusted, offered = _log_of(rewrite.pinned), VerifierKey(rewrite.log)
    if offered != trusted:
        accept_log(trusted, offered)
        _update_profile(trusted, offered)


def _log_of(pinned: TrustRoot) -> VerifierKey:
    if not isinstance(pinned.finality, Log):
        raise Misconfigured("you trust no embedded ledger, and only its rewrite can be accepted")
    return VerifierKey(pinned.finality.key)


def _offered(client: Client) -> TrustRootDocument:
    """Get the registry's trust root, without a token if the token is refused.

    The trust root is public, and a restore loses the tokens that were created after the backup.
    """
    with suppress(Unauthenticated, Forbidden):
        return client.trust_root()
    with Client(replace(client.profile, token="", renewal={})) as anonymous:
        return anonymous.trust_root()


def _update_profile(trusted: VerifierKey, offered: VerifierKey) -> None:
    """If the profile pins the replaced log, pin the new one, so that copies of the profile have it too."""
    path = profile_path(os.environ)
    saved = read_profile(path)
    log = (saved.get("ledger") or {}).get("log") or {}
    if log.get("key") == trusted.text:
        log["key"] = offered.text
        with suppress(OSError):  # a read-only profile works with the accepted log
            save_profile(path, saved)
