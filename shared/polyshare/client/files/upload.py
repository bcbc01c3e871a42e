"""Register files: hash and declare them, upload missing ones to the store, confirm. Can be resumed."""

from __future__ import annotations

import tempfile
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from functools import partial
from hashlib import sha256
from pathlib import Path

import msgspec

from polyshare.api import AskUploadUrls, PackRange, Part, Registered, SignedUrl, Uploading, UploadUrls
from polyshare.client.endpoint import Endpoint, read, segment
from polyshare.client.files import pending
from polyshare.client.files.patches import Patcher, Previous
from polyshare.client.files.transfers import STREAMS, Transfers, batches
from polyshare.disk.folder import Source, check_unchanged
from polyshare.disk.progress import Progress
from polyshare.domain.hashing import part_range
from polyshare.errors import (
    Conflict,
    Erased,
    Invalid,
    Mismatch,
    NotFound,
    PolyshareError,
    TooLarge,
    Unauthenticated,
    Unavailable,
)
from polyshare.transport.connections import Aborted
from polyshare.transport.transfer import Expired, put_part

_MAX_URLS = 500  # URLs in one request
_MAX_BYTES = 256 * 1024 * 1024  # bytes for one request for URLs: most connections send this much before the URLs expire
_PACK_STREAMS = 4  # more are not faster: making and checking packs keeps the cores busy
_PACKS_AT_ONCE = 8 * 1024 * 1024  # bytes in memory, for each of these streams
_PATIENCE = 30.0  # seconds to wait for a restarting server during a registration
_FIRST_PATIENCE = 10.0  # seconds to wait before it: there may be no server


@dataclass(frozen=True, slots=True)
class _Piece:
    source: Source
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
    sources: Sequence[Source],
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
        check_unchanged(sources, progress)  # says which file it is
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
    sources: Sequence[Source],
    progress: Progress,
    key: str,
    previous: Previous | None,
) -> Registered:
    for attempt in range(3):
        reply = endpoint.reply("POST", function, path, request, key=key, patience=_FIRST_PATIENCE)
        if reply.status != 202:
            return read(reply, Registered)
        uploading = read(reply, Uploading)
        try:
            _send(endpoint, function, uploading, sources, progress, Patcher(previous))
            while reply.status == 202:  # the registry is still checking the files
                confirm = segment(uploading.id) + "/confirm"
                reply = endpoint.reply("POST", function, confirm, key=key, patience=_PATIENCE)
            return read(reply, Registered)
        except (Conflict, NotFound):  # a file is missing, or the upload expired
            if attempt == 2:
                raise
    raise AssertionError("the loop returns or raises")


def _send(
    endpoint: Endpoint,
    function: str,
    uploading: Uploading,
    sources: Sequence[Source],
    progress: Progress,
    patcher: Patcher,
) -> None:
    missing = set(uploading.missing)
    wanted = [source for source in sources if source.path in missing]
    if len(wanted) < len(sources):
        progress.note(f"{len(sources) - len(wanted)} of {len(sources)} files are already uploaded")
    progress.begin("uploading", sum(source.size for source in wanted))

    def ask(parts: Sequence[Part]) -> list[SignedUrl | None]:
        body = AskUploadUrls(parts=list(parts))
        answer = endpoint.call("POST", function, segment(uploading.id) + "/urls", UploadUrls, body, patience=_PATIENCE)
        if len(answer.urls) != len(parts):
            raise Unavailable(f"{function} answered {len(answer.urls)} URLs for {len(parts)} parts")
        return answer.urls

    def send(piece: _Piece, signed: SignedUrl) -> None:
        transfers.submit(_put(endpoint, ask, piece, signed, progress))

    with Transfers(endpoint.connections) as transfers:
        packs = (source for source in wanted if source.files)
        for some in batches(packs, lambda source: source.size, max_items=_MAX_URLS, max_weight=_PACKS_AT_ONCE):
            transfers.drain(_PACK_STREAMS - 1)
            transfers.submit(
                partial(_send_packs, endpoint, ask, [(one, patcher.ranges(one)) for one in some], patcher, progress)
            )
        wanted = [source for source in wanted if not source.files]
        first = [source for source in wanted if source.path in uploading.urls and source.hashed.digest.parts == 1]
        for source in first:
            send(_Piece(source, 1), uploading.urls[source.path])
        sent = {source.path for source in first}
        left = [source for source in wanted if source.path not in sent]
        for batch in batches(_pieces(left), lambda piece: piece.length, max_items=_MAX_URLS, max_weight=_MAX_BYTES):
            for piece, signed in zip(batch, ask([piece.to_request() for piece in batch]), strict=True):
                if signed is None:
                    progress.advance(piece.length)
                else:
                    send(piece, signed)
            transfers.drain(2 * STREAMS)
    progress.end()


def _send_packs(
    endpoint: Endpoint,
    ask: Callable[[Sequence[Part]], list[SignedUrl | None]],
    packs: Sequence[tuple[Source, list[PackRange]]],
    patcher: Patcher,
    progress: Progress,
) -> None:
    """Upload packs, which are made only now."""
    contents, parts, patched = [], [], []
    for pack, ranges in packs:
        contents.append(data := pack.read())
        parts.append(Part(path=pack.path, sha256=sha256(data).hexdigest()))
        patched.append(msgspec.structs.replace(parts[-1], patch=patcher.patch(data, ranges)))
    try:
        urls = ask(patched)
    except (Invalid, TooLarge):
        patcher.is_accepted, urls = False, ask(parts)
    for part, data, signed in zip(parts, contents, urls, strict=True):
        for attempt in range(3):
            if signed is None:
                progress.advance(len(data))
                break
            try:
                with tempfile.TemporaryDirectory(prefix="polyshare-") as folder:
                    file = Path(folder, "pack.tar")
                    file.write_bytes(data)
                    put_part(endpoint.connections, signed.url, signed.headers, file, len(data), 1, progress.advance)
                break
            except Expired:
                if attempt == 2:
                    raise
                (signed,) = ask([part])


def _put(
    endpoint: Endpoint,
    ask: Callable[[Sequence[Part]], list[SignedUrl | None]],
    piece: _Piece,
    first: SignedUrl,
    progress: Progress,
) -> Callable[[], None]:
    def put() -> None:
        signed: SignedUrl | None = first
        for attempt in range(3):
            if signed is None:
                return
            source = piece.source
            try:
                put_part(
                    endpoint.connections,
                    signed.url,
                    signed.headers,
                    Path(source.file),
                    source.size,
                    piece.part,
                    progress.advance,
                )
                return
            except Expired:
                if attempt == 2:
                    raise
                signed = ask([piece.to_request()])[0]

    return put


def _pieces(sources: Sequence[Source]) -> Iterator[_Piece]:
    for source in sources:
        for part in range(1, source.hashed.digest.parts + 1):
            yield _Piece(source, part)
