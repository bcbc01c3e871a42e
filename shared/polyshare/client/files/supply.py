"""Finds out which local files of older versions the registry can supply again, so that a fetch may delete them.

A document proves nothing here: its version can be erased, or lost by a restore, and the store can lack or damage an
object. So the bytes that would leave the folder are read from the store, and compared with their digests.
"""

from __future__ import annotations

import hashlib
import os
import tempfile
from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import partial

from polyshare.client.calls.endpoint import Endpoint, segment
from polyshare.client.files.download import Pack, StoredPart, pack_batches
from polyshare.client.files.survey import FoundFile, has
from polyshare.client.files.transfer import expected_parts
from polyshare.core.api import AssetDocument, DownloadUrl
from polyshare.core.disk.progress import Progress
from polyshare.core.domain.hashing import part_range
from polyshare.core.domain.listing import ListedFile
from polyshare.core.transport.pool import STREAMS, Transfers
from polyshare.errors import Conflict, Erased, Forbidden, Invalid, Mismatch, NotFound, PolyshareError, Unavailable

_NOT_SUPPLIED = Conflict, Erased, Forbidden, Invalid, Mismatch, NotFound, Unavailable


class Supply:
    """The unchanged files of `earlier` versions in a folder, which the `wanted` files replace or make obsolete."""

    def __init__(
        self,
        endpoint: Endpoint,
        earlier: Sequence[tuple[str, ListedFile]],
        found: Mapping[str, FoundFile],
        wanted: Sequence[ListedFile],
    ) -> None:
        self._endpoint = endpoint
        right = {file.path for file in wanted if has(found, file)}
        known = {(file.path.casefold(), file.sha256): (asset, file) for asset, file in earlier}  # case can be ignored
        self._origins: dict[str, tuple[str, ListedFile]] = {}  # by the path in the folder
        for path, one in found.items():
            origin = known.get((path.casefold(), one.sha256))
            if origin and path not in right and not one.is_linked:
                self._origins[path] = origin
        self._staying = {file.sha256 for file in wanted if file.path not in right}  # contents that get another path
        self._large = {file.path: file for file in wanted if file.parts_root}
        self._supplied: dict[str, set[str]] = {}  # digests by asset

    def claimed(self) -> dict[str, str]:
        """The SHA-256, by path, of each local file that an earlier version lists. The store may still lack it."""
        return {path: file.sha256 for path, (_, file) in self._origins.items()}

    def confirmed(self) -> dict[str, str]:
        """The claimed files that are safe to delete or overwrite.

        Either the folder keeps their content under another path, or `read_back` got it from a version that still
        exists.
        """
        safe = set(self._staying)
        for asset, digests in self._supplied.items():
            if self._refusal(asset) is None:
                safe |= digests
        return {path: sha256 for path, sha256 in self.claimed().items() if sha256 in safe}

    def read_back(self, new: StoredPart, progress: Progress) -> None:
        """Read the files from the store, except the parts that the `new` version has too."""
        leaving: dict[str, dict[str, ListedFile]] = {}  # by asset and digest
        for asset, file in self._origins.values():
            if file.sha256 not in self._staying:
                leaving.setdefault(asset, {})[file.sha256] = file
        for asset, by_digest in leaving.items():
            files = sorted(by_digest.values(), key=lambda file: file.path)
            reading = _ReadBack(StoredPart(self._endpoint, asset), new, self._large, progress)
            progress.begin("checking the old version", sum(file.size for file in files))
            with suppress(*_NOT_SUPPLIED):  # the remaining files stay unconfirmed
                reading.run(files)
            progress.end()
            self._supplied[asset] = reading.intact

    def is_registered(self, asset: str) -> bool:
        """Whether the registry shows the caller an asset's record. An erased asset still has its record."""
        return isinstance(self._refusal(asset), Erased | None)

    def _refusal(self, asset: str) -> PolyshareError | None:
        try:
            self._endpoint.call("GET", "fetch_asset", segment(asset), AssetDocument)
        except (Erased, Forbidden, Invalid, NotFound) as error:
            return error
        return None


class _ReadBack:
    """Reads files of one asset, and keeps only the digests of the intact ones."""

    def __init__(self, old: StoredPart, new: StoredPart, large: Mapping[str, ListedFile], progress: Progress) -> None:
        self.old, self.new, self.large, self.progress = old, new, large, progress
        self.intact: set[str] = set()

    def run(self, files: Sequence[ListedFile]) -> None:
        with Transfers(self.old.endpoint.connections) as transfers:
            for some in pack_batches(files):
                transfers.submit(partial(self._read_packs, some))
                transfers.drain(2 * STREAMS)
            for batch in self.old.signed(file for file in files if file.pack is None):
                for file, signed in batch:
                    transfers.submit(partial(self._read_file, file, signed))
                transfers.drain(2 * STREAMS)

    def _read_packs(self, packs: Sequence[Pack]) -> None:
        def compare(file: ListedFile, data: bytes) -> None:
            self.progress.advance(file.size)
            if hashlib.sha256(data).hexdigest() == file.sha256:
                self.intact.add(file.sha256)

        with tempfile.TemporaryFile(prefix="polyshare-", buffering=0) as buffer:
            for pack, signed in zip(packs, self.old.ask([path for path, _ in packs]), strict=True):
                with suppress(Mismatch):
                    self.old.unpack(pack, signed, buffer, compare)

    def _read_file(self, file: ListedFile, signed: DownloadUrl) -> None:
        staying = self._parts_of_successor(file)
        with suppress(Mismatch), open(os.devnull, "wb", buffering=0) as nowhere:
            for number, sha256 in enumerate(_parts(file, signed), 1):
                if file.size and sha256 not in staying:
                    self.old.receive(file.path, signed, nowhere, file.size, number, sha256, offset=signed.offset)
                self.progress.advance(part_range(file.size, number)[1])
            self.intact.add(file.sha256)

    def _parts_of_successor(self, file: ListedFile) -> set[bytes]:
        successor = self.large.get(file.path)
        if successor is None:
            return set()
        return set(_parts(successor, self.new.ask([file.path])[0]))


def _parts(file: ListedFile, signed: DownloadUrl) -> Sequence[bytes]:
    return expected_parts(file.digest, [bytes.fromhex(part) for part in signed.parts])
