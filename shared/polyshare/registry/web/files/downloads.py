"""Builds the answers that download an asset's files: one file, a range of a file, or an archive with its proof."""

from __future__ import annotations

import asyncio
import re
import time
from collections.abc import Callable, Iterator, Mapping
from typing import Annotated, TypeVar
from urllib.parse import quote

from polyshare.core.api import AssetDocument
from polyshare.core.http.threads import in_thread
from polyshare.errors import Unavailable
from polyshare.registry.operations.reading.archive import proven_archive
from polyshare.registry.operations.reading.content import open_file, read
from polyshare.registry.web.query import Query, Wait, documented
from polyshare.registry.web.route import Answer, Call, Content

_BYTES = "application/octet-stream"
_POLL_SECONDS = 0.5
_T = TypeVar("_T")


class FileQuery(Query, frozen=True):
    part: Annotated[
        str,
        documented(
            "the asset's files, its training code, its job's logs and saved files, or the rest of its working folder",
            enum=["main", "source", "report", "work"],
        ),
    ] = "main"
    allow_revoked: Annotated[bool, documented("accept an asset that is revoked, or made from a revoked asset")] = False


class ArchiveQuery(Query, frozen=True):
    wait: Wait = 10.0


def file(call: Call[None, FileQuery]) -> Answer:
    """One file, or a range of it. The ETag is its SHA-256."""
    ref, path = call.path["ref"], call.path["path"]
    key, found = open_file(call.ports, call.caller, ref, path, call.query.part, allow_revoked=call.query.allow_revoked)
    headers = {**attachment(path.rpartition("/")[2]), "etag": f'"{found.sha256}"'}
    return ranged(call, found.size, lambda start, size: read(call.ports, key, size, found.offset + start), headers)


def archive_name(found: AssetDocument) -> str:
    return f"{found.name}@{found.version}" if found.name else found.id


async def proven(
    call: Call[None, ArchiveQuery], ref: Callable[[], str], name_of: Callable[[AssetDocument], str] = archive_name
) -> Answer:
    """Answer with a tar archive of an asset's files and its proof. `ref` returns the asset's reference."""
    found, size, pieces = await when_on_ledger(call, lambda: proven_archive(call.ports, call.caller, ref()))
    return Answer(200, Content(pieces, size, "application/x-tar", attachment(f"{name_of(found)}.tar")))


async def when_on_ledger(call: Call[None, ArchiveQuery], work: Callable[[], _T]) -> _T:
    """Repeat `work` while it raises Unavailable, for up to the query's `wait` seconds.

    A script often downloads an asset just before the ledger has its record.
    """
    end = time.monotonic() + call.query.wait
    while True:
        try:
            done: _T = await in_thread(work)
            return done
        except Unavailable:
            if time.monotonic() >= end or call.ports.ending():
                raise
        await asyncio.sleep(_POLL_SECONDS)


def attachment(name: str) -> dict[str, str]:
    """Headers that make a browser save a file, and never show it. curl reads only the plain name."""
    plain = re.sub(r"[^A-Za-z0-9@._-]", "_", name)
    disposition = f"attachment; filename=\"{plain}\"; filename*=UTF-8''{quote(name, safe='')}"
    return {"content-disposition": disposition, "x-content-type-options": "nosniff"}


def ranged(call: Call, size: int, read: Callable[[int, int], Iterator[bytes]], headers: Mapping[str, str]) -> Answer:
    """A file, or the one range that the request names (RFC 9110). `read` takes a start and a length."""
    headers = {**headers, "accept-ranges": "bytes"}
    wanted = re.fullmatch(r"bytes=([0-9]{0,18})-([0-9]{0,18})", call.headers.get("range", ""))
    if not wanted or not any(wanted.groups()) or call.headers.get("if-range") not in (None, headers["etag"]):
        return Answer(200, Content(read(0, size), size, _BYTES, headers))
    first, last = wanted.groups()
    start, end = (int(first), min(int(last or size) + 1, size)) if first else (max(0, size - int(last)), size)
    if start >= end:
        return Answer(416, Content(iter(()), 0, _BYTES, {**headers, "content-range": f"bytes */{size}"}))
    headers["content-range"] = f"bytes {start}-{end - 1}/{size}"
    return Answer(206, Content(read(start, end - start), end - start, _BYTES, headers))
