"""Registers files in three resumable steps: declares their hashes, uploads the missing ones, and confirms."""

from __future__ import annotations

import tempfile
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import partial
from hashlib import sha256
from pathlib import Path

import msgspec

from polyshare.client.calls.endpoint import Endpoint, read, segment
from polyshare.client.files import pending
from polyshare.client.files.patches import Patcher, Previous
from polyshare.client.files.transfer import put_part
from polyshare.core.api import AskUploadUrls, PackRange, Part, Registered, SignedUrl, Uploading, UploadUrls
from polyshare.core.disk.folder import LocalSource, check_unchanged
from polyshare.core.disk.progress import Progress
from polyshare.core.domain.hashing import part_range
from polyshare.core.transport.connections import Aborted
from polyshare.core.transport.pool import STREAMS, Transfers, batches
from polyshare.core.transport.retry import renewing
from polyshare.errors import (
    Conflict,
    Erased,
    Mismatch,
    NotFound,
    PolyshareError,
    Unauthenticated,
    Unavailable,
)

_MAX_URLS = 500  # URLs in one request
_MAX_BYTES = 256 * 1024 * 1024  # bytes for one request for URLs: most connections send this much before the URLs expire
_PACK_STREAMS = 4  # more are not faster: making and checking packs keeps the cores busy
_PACKS_AT_ONCE = 8 * 1024 * 1024  # bytes in memory, for each of these streams
_DECLARATIONS = 3  # a registration is declared again if the registry has lost its upload
_PATIENCE = 30.0  # seconds to wait for a restarting server during a registration
_FIRST_PATIENCE = 10.0  # seconds to wait for the first request: there may be no server


@dataclass(frozen=True, slots=True)
class _Piece:
    source: LocalSource
    part: int

    @property
    def length(self) -> int:
        return part_range(self.source.size, self.part)[1]

    def to_request(self) -> Part:
        return Part(path=self.source.path, part=self.part, sha256=self.source.hashed.parts[self.part - 1].hex())


def register(
    endpoint: Endpoint,
    function: str,
    path: str,
    request: object,
    sources: Sequence[LocalSource],
    progress: Progress,
    previous: Previous | None = None,
) -> Registered:
    """Declare `request`, upload the `sources` that the registry lacks, and confirm.

    After an interruption, the same request resumes the registration.
    """
    identity = f"{endpoint.profile.url}\n{function}{path}\n".encode() + msgspec.json.encode(request)
    begun = pending.begin(identity)
    endpoint = endpoint.traced()
    try:
        registered = _register(endpoint, function, path, request, sources, progress, begun.key, previous)
    except Mismatch:
        progress.end()
        check_unchanged(sources, progress)  # raises an error that names the changed file, if there is one
        raise
    except (Aborted, Unavailable, Unauthenticated):
        raise  # the same command can resume later
    except PolyshareError as error:
        begun.forget()
        if not begun.resumed or not isinstance(error, (Conflict, NotFound, Erased)):
            raise
        begun = pending.begin(identity, fresh=True)
        registered = _register(endpoint, function, path, request, sources, progress, begun.key, previous)
    begun.forget()
    return registered


def _register(
    endpoint: Endpoint,
    function: str,
    path: str,
    request: object,
    sources: Sequence[LocalSource],
    progress: Progress,
    key: str,
    previous: Previous | None,
) -> Registered:
    for attempt in range(1, _DECLARATIONS + 1):
        reply = endpoint.reply("POST", function, path, request, key=key, patience=_FIRST_PATIENCE)
        if reply.status != 202:
            return read(reply, Registered)
        uploading = read(reply, Uploading)
        try:
            _Upload(endpoint, function, uploading, progress, Patcher(previous)).send(sources)
            while reply.status == 202:  # the registry is still checking the files
                confirm = segment(uploading.id) + "/confirm"
                reply = endpoint.reply("POST", function, confirm, key=key, patience=_PATIENCE)
            return read(reply, Registered)
        except (Conflict, NotFound):  # a file is missing, or the upload expired
            if attempt == _DECLARATIONS:
                raise
    raise AssertionError("the loop returns or raises")


@dataclass(frozen=True, slots=True)
class _Upload:
    """Uploads the files that the registry lacks for one registration."""

    endpoint: Endpoint
    function: str
    uploading: Uploading
    progress: Progress
    patcher: Patcher

    def send(self, sources: Sequence[LocalSource]) -> None:
        missing = set(self.uploading.missing)
        wanted = [source for source in sources if source.path in missing]
        if len(wanted) < len(sources):
            self.progress.note(f"{len(sources) - len(wanted)} of {len(sources)} files are already uploaded")
        self.progress.begin("uploading", sum(source.size for source in wanted))
        with Transfers(self.endpoint.connections) as transfers:
            self._submit_packs(transfers, [source for source in wanted if source.files])
            self._submit_files(transfers, [source for source in wanted if not source.files])
        self.progress.end()

    def _submit_packs(self, transfers: Transfers, packs: Sequence[LocalSource]) -> None:
        for batch in batches(packs, lambda pack: pack.size, max_items=_MAX_URLS, max_weight=_PACKS_AT_ONCE):
            transfers.drain(_PACK_STREAMS - 1)
            transfers.submit(partial(self._send_packs, [(pack, self.patcher.ranges(pack)) for pack in batch]))

    def _submit_files(self, transfers: Transfers, files: Sequence[LocalSource]) -> None:
        unsigned = []
        for file in files:
            if file.path in self.uploading.urls and file.hashed.digest.parts == 1:  # its URL came with the declaration
                transfers.submit(partial(self._send_piece, _Piece(file, 1), self.uploading.urls[file.path]))
            else:
                unsigned.append(file)
        for batch in batches(_pieces(unsigned), lambda piece: piece.length, max_items=_MAX_URLS, max_weight=_MAX_BYTES):
            for piece, signed in zip(batch, self._urls([piece.to_request() for piece in batch]), strict=True):
                if signed is None:
                    self.progress.advance(piece.length)
                else:
                    transfers.submit(partial(self._send_piece, piece, signed))
            transfers.drain(2 * STREAMS)

    def _send_packs(self, packs: Sequence[tuple[LocalSource, list[PackRange]]]) -> None:
        """Build packs, the tar files of small files, in memory, and upload them."""
        contents, parts, patched = [], [], []
        for pack, ranges in packs:
            data = pack.read()
            part = Part(path=pack.path, sha256=sha256(data).hexdigest())
            contents.append(data)
            parts.append(part)
            patched.append(msgspec.structs.replace(part, patch=self.patcher.patch(data, ranges)))
        urls = self._urls(patched)
        for part, data, signed in zip(parts, contents, urls, strict=True):
            renewing(partial(self._put_pack, data), signed, partial(self._url, part))

    def _put_pack(self, data: bytes, signed: SignedUrl | None) -> None:
        if signed is None:
            self.progress.advance(len(data))
            return
        with tempfile.TemporaryDirectory(prefix="polyshare-") as folder:
            file = Path(folder, "pack.tar")
            file.write_bytes(data)
            put_part(self.endpoint.connections, signed.url, signed.headers, file, len(data), 1, self.progress.advance)

    def _send_piece(self, piece: _Piece, first: SignedUrl | None) -> None:
        connections, file, size = self.endpoint.connections, Path(piece.source.file), piece.source.size

        def put(signed: SignedUrl | None) -> None:
            if signed is not None:
                put_part(connections, signed.url, signed.headers, file, size, piece.part, self.progress.advance)

        renewing(put, first, lambda: self._url(piece.to_request()))

    def _url(self, part: Part) -> SignedUrl | None:
        return self._urls([part])[0]

    def _urls(self, parts: Sequence[Part]) -> list[SignedUrl | None]:
        """A signed URL for each part, or None if the store already has the part."""
        path, body = segment(self.uploading.id) + "/urls", AskUploadUrls(parts=list(parts))
        answer = self.endpoint.call("POST", self.function, path, UploadUrls, body, patience=_PATIENCE)
        if len(answer.urls) != len(parts):
            raise Unavailable(f"{self.function} answered {len(answer.urls)} URLs for {len(parts)} parts")
        return answer.urls


def _pieces(sources: Sequence[LocalSource]) -> Iterator[_Piece]:
    for source in sources:
        for part in range(1, source.hashed.digest.parts + 1):
            yield _Piece(source, part)
