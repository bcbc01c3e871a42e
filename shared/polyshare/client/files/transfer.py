"""Transfer files to and from presigned URLs, one part per request, with verification and retries.

Parts are streamed, so memory use does not depend on the size. A transfer
fails if it stalls for a minute or is slower than 8 KiB/s overall.
"""

from __future__ import annotations

import errno
import hashlib
import os
import re
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import IO

import httpx

from polyshare.core.disk.hashing import OnBytes
from polyshare.core.domain.hashing import Digest, part_range
from polyshare.core.transport.connections import Connections, body_of
from polyshare.core.transport.retry import Backoff, Expired, Temporary, retry
from polyshare.errors import Mismatch, Unavailable

ATTEMPTS = 7  # with half a minute of pauses in all: the embedded store is down while it purges erased data
SLOWEST = 8 * 1024  # bytes a second
_BLOCK = 1024 * 1024  # bytes per read
_LONGEST_PAUSE = 32  # times the first pause
_DISK_FULL = (errno.ENOSPC, errno.EDQUOT, errno.EFBIG)
_LATER = frozenset({400, 408, 429, 500, 502, 503, 504})


def expected_parts(digest: Digest, parts: Sequence[bytes]) -> Sequence[bytes]:
    """The digest of each part of a file; raises Mismatch unless they hash to the file's digest."""
    parts = parts if digest.parts > 1 else (digest.sha256,)
    digest.check_parts(parts)
    return parts


def put_part(
    connections: Connections,
    url: str,
    headers: Mapping[str, str],
    path: Path,
    size: int,
    part: int,
    on_bytes: OnBytes = lambda n: None,
) -> None:
    """Send part `part` of a file of `size` bytes with exactly these headers. The store checks the digest.

    Raises Mismatch if the file changed since it was hashed, Expired or Unavailable.
    """
    start, length = part_range(size, part)
    what, meter = f"part {part} of {path}", _Meter(length, on_bytes)
    sent = {name.lower(): value for name, value in headers.items() if name.lower() != "host"}

    def blocks() -> Iterator[bytes]:
        with path.open("rb", buffering=0) as file:
            file.seek(start)
            while meter.moved < length:
                if not (block := file.read(min(_BLOCK, length - meter.moved))):
                    raise Mismatch(f"{path} became shorter after it was hashed: try again when no program writes to it")
                yield block
                meter.add(len(block))

    def send() -> None:
        meter.restart()
        with connections.stream("PUT", url, {**sent, "content-length": str(length)}, blocks()) as response:
            status, code = response.status_code, _code(response)
        if status in (200, 201, 204):
            return
        if status == 400 and code not in ("RequestTimeout", "ExpiredToken"):
            raise Mismatch(f"the store rejected {what} ({code}): the file may have changed, try again")
        raise _failure(status, code, what)

    _with_retries(connections, send, f"sending {what}")


def get_part(
    connections: Connections,
    url: str,
    headers: Mapping[str, str],
    target: IO[bytes],
    size: int,
    part: int,
    sha256: bytes | None,
    what: str,
    on_bytes: OnBytes = lambda n: None,
    *,
    offset: int = 0,
) -> None:
    """Download part `part` of a file of `size` bytes to its position in `target`, an unbuffered file.

    `offset` is where the file begins in its object. Without `sha256`, the caller checks the bytes. Raises Mismatch if
    the digest is wrong twice, Expired or Unavailable.
    """
    start, length = part_range(size, part)
    whole = length == size and not offset
    what, meter = f"part {part} of {what}", _Meter(length, on_bytes)
    ranged = {} if whole else {"Range": f"bytes={offset + start}-{offset + start + length - 1}"}
    was_wrong = False

    def receive() -> None:
        nonlocal was_wrong
        meter.restart()
        with connections.stream("GET", url, {"Accept-Encoding": "identity", **headers, **ranged}) as response:
            status = response.status_code
            if status in (404, 416):
                raise Mismatch(f"the store does not have {what} (HTTP {status})")
            if status not in (200, 206):
                raise _failure(status, _code(response), what)
            if status != (200 if whole else 206):
                raise httpx.ProtocolError(f"the store answered {status} to a range request")
            target.seek(start)
            if sha256 in (None, _receive(response, target, meter)):
                return
        wrong = Mismatch(f"the store sent wrong bytes for {what}")
        if was_wrong:
            raise wrong
        was_wrong = True
        raise Temporary(wrong, delay=0)

    _with_retries(connections, receive, f"receiving {what}")


class _Meter:
    """Counts the bytes of one part, and ends an attempt that is too slow."""

    def __init__(self, length: int, on_bytes: OnBytes) -> None:
        self.length, self.moved, self._on_bytes = length, 0, on_bytes

    def restart(self) -> None:
        self._on_bytes(-self.moved)
        self.moved, self._deadline = 0, time.monotonic() + 60 + self.length / SLOWEST

    def add(self, count: int) -> None:
        self.moved += count
        self._on_bytes(count)
        if time.monotonic() > self._deadline:
            raise TimeoutError(f"the transfer is slower than {SLOWEST} bytes a second")


def _receive(response: httpx.Response, target: IO[bytes], meter: _Meter) -> bytes:
    """Write a part, and return its SHA-256."""
    state = hashlib.sha256()
    for block in response.iter_raw():
        if meter.moved + len(block) > meter.length:
            raise httpx.ProtocolError("the store sent too many bytes")
        state.update(block)
        if target.write(block) != len(block):
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
        meter.add(len(block))
    if meter.moved < meter.length:
        raise httpx.ProtocolError("the store sent too few bytes")
    return state.digest()


def _failure(status: int, code: str, what: str) -> Exception:
    """The error for a failed response of the store. It is an httpx error if a retry can help."""
    # 404: meanwhile the upload was cancelled or the file erased. ExpiredToken: the URL's signing role expired.
    if status in (401, 403, 404) or code == "ExpiredToken":
        return Expired(f"the store's URL for {what} is no longer valid")
    problem = f"the store answered HTTP {status} {code}".rstrip()
    return httpx.ProtocolError(problem) if status in _LATER else Unavailable(f"transfer of {what} failed: {problem}")


def _code(response: httpx.Response) -> str:
    """The error code in S3's XML."""
    found = re.search(rb"<Code>(\w+)</Code>", body_of(response, 1024 * 1024))
    return found[1].decode() if found else ""


def _with_retries(connections: Connections, transfer: Callable[[], None], what: str) -> None:
    """Repeat a transfer after failures of the network, but not after those of a local file."""

    def attempt() -> None:
        try:
            transfer()
        except (OSError, httpx.TransportError) as error:
            if isinstance(error, OSError) and error.errno in _DISK_FULL:
                advice = "make room and run the same command to resume"
                raise Unavailable(f"{what} failed: {error.strerror}; {advice}") from error
            if isinstance(error, OSError) and error.filename is not None:
                raise
            reason = str(error) or type(error).__name__
            final = Unavailable(f"{what} failed {ATTEMPTS} times: {reason}. Run the same command to resume")
            raise Temporary(final) from error

    backoff = Backoff(connections.first_pause, connections.first_pause * _LONGEST_PAUSE, factor=4)
    retry(attempt, backoff, continues=lambda outage: outage.failures < ATTEMPTS, sleep=connections.pause)
