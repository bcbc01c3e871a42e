"""Remembers the logs that the user accepted in place of pinned ones, with `polyshare trust accept`.

A *log* is the operator's signed list of the ledger's blocks. The trust root pins its *verifier key*, a text with the
log's name and public key. After a restore from a backup, a new log replaces the old one. The public key stays the same,
but the new name includes the time at which the new log began, so the verifier key differs.

Accepted logs are part of the user's state, so they also apply to a read-only trust root, and to running programs.
"""

from __future__ import annotations

from contextlib import suppress
from dataclasses import replace
from pathlib import Path

import msgspec

from polyshare.core.disk.private_files import write_private
from polyshare.core.disk.state_folder import state_folder
from polyshare.core.domain import decoding
from polyshare.core.domain.trust_root import Log, TrustRoot
from polyshare.verify.ledger.notes import VerifierKey


def with_accepted_log(root: TrustRoot) -> TrustRoot:
    """The trust root with the log that the user accepted in place of its own, if any. The witnesses stay."""
    if not isinstance(root.finality, Log):
        return root
    since = _read().get(root.finality.key)
    if since is None:
        return root
    accepted = VerifierKey(root.finality.key).log_since(since)
    return replace(root, finality=replace(root.finality, key=accepted.text))


def accept_log(trusted: VerifierKey, successor: VerifierKey) -> None:
    """Trust `successor` in place of `trusted`, and of the logs that `trusted` stood for. Raises OSError."""
    accepted = _read()
    replaced = [text for text in accepted if VerifierKey(text).key == trusted.key]
    accepted |= dict.fromkeys([*replaced, trusted.text], successor.since)
    accepted.pop(successor.text, None)
    _path().parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    write_private(_path(), msgspec.json.encode(accepted))


def _read() -> dict[str, int]:
    """For the verifier key of each replaced log, the time at which its successor began."""
    with suppress(OSError, RuntimeError, ValueError, msgspec.MsgspecError):  # RuntimeError: the user has no home
        return decoding.decode(_path().read_bytes(), dict[str, int])
    return {}


def _path() -> Path:
    return state_folder() / "accepted-logs.json"
