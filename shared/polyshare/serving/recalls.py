"""What a cache knows about revocations. This knowledge only grows, and all processes that use the cache share it."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path

import msgspec

from polyshare.api import AssetDocument
from polyshare.client.copies import Policy, Revocation, identify
from polyshare.disk.private_files import sync, write_private
from polyshare.domain import decoding


class Recalls:
    """A folder with a file for each revoked contract. The file's name decides; its content only explains."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self._known: dict[str, Revocation] = {}  # also those that the disk had no room for

    def add(self, revocations: Mapping[str, Revocation]) -> None:
        """Raises OSError if another process would not learn of them."""
        new = {contract.lower(): found for contract, found in revocations.items() if not self._find(contract)}
        self._known |= new
        for contract, revocation in new.items():
            self.folder.mkdir(exist_ok=True)
            (self.folder / contract).touch()
            with suppress(OSError):
                write_private(self.folder / contract, msgspec.json.encode(revocation))
            sync(self.folder)
            sync(self.folder.parent)

    def check(self, document: AssetDocument, policy: Policy) -> None:
        """Raises Revoked if the policy refuses this checked document, by what is known."""
        version, contract = identify(document)
        own = self._find(document.address) or self._find(contract)
        sources = {relative.address: found for relative in document.lineage if (found := self._find(relative.address))}
        policy.refuse(version, {document.address: own} if own else {}, sources)

    def _find(self, contract: str) -> Revocation | None:
        contract = contract.lower()
        if contract not in self._known and (path := self.folder / contract).exists():
            self._known[contract] = Revocation(contract)
            with suppress(OSError, msgspec.MsgspecError):
                self._known[contract] = decoding.decode(path.read_bytes(), Revocation)
        return self._known.get(contract)
