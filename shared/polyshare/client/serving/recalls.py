"""Remembers the revocations (recalls) that `serve` and `fetch --watch` have seen, in files that are never removed.

All such processes of one user, or with one cache folder, share these files.
"""

from __future__ import annotations

import os
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path

import msgspec

from polyshare.client.fetching.copies import Policy, Revocation, identify
from polyshare.core.api import AssetDocument
from polyshare.core.disk.private_files import sync, write_private
from polyshare.core.disk.state_folder import state_folder
from polyshare.core.domain import decoding


class Recalls:
    """Two folders with a file for each revoked contract. The file's name marks the revocation; its content explains.

    One folder is in the cache, which may outlast the user's state folder, as in a container. The other is in the state
    folder.
    """

    def __init__(self, cache: Path) -> None:
        self._of_cache, self._of_user = cache / "recalls", state_folder() / "serve" / "recalls"
        self._known: dict[str, Revocation] = {}  # also those that the disk had no room for

    def add(self, revocations: Mapping[str, Revocation]) -> None:
        """Save revocations, by contract. Raises OSError if another process with this cache would not learn of them."""
        new = {contract.lower(): self._find(contract) or found for contract, found in revocations.items()}
        self._known |= new
        for contract, revocation in new.items():
            with suppress(OSError):  # a device need not have a writable state
                _save(self._of_user / contract, revocation)
            _save(self._of_cache / contract, revocation)

    def check(self, document: AssetDocument, policy: Policy) -> None:
        """Raises CopyRevoked if the policy refuses this checked document because of a remembered revocation."""
        version, contract = identify(document)
        own = self._find(document.address) or self._find(contract)
        sources = {relative.address: found for relative in document.lineage if (found := self._find(relative.address))}
        policy.refuse(version, {document.address: own} if own else {}, sources)

    def _find(self, contract: str) -> Revocation | None:
        contract = contract.lower()
        for path in (self._of_cache / contract, self._of_user / contract):
            if contract not in self._known and os.path.exists(path):  # False without permission too
                self._known[contract] = _read(path)
        return self._known.get(contract)


def _save(path: Path, revocation: Revocation) -> None:
    if path.exists():
        return
    path.parent.mkdir(parents=True, exist_ok=True)
    path.touch()
    with suppress(OSError):
        write_private(path, msgspec.json.encode(revocation))
    sync(path.parent)
    sync(path.parent.parent)


def _read(path: Path) -> Revocation:
    try:
        return decoding.decode(path.read_bytes(), Revocation)
    except (OSError, msgspec.MsgspecError):
        return Revocation(path.name)
