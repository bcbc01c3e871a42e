"""Transfer files to and from presigned URLs, one part per request, with verification and retries.

Parts are sent with sendfile and received into a small buffer, so memory use does not depend on the size. A transfer
fails if it stalls for a minute or is slower than 8 KiB/s overall.
"""

from __future__ import annotations

import errno
import hashlib
import http.client
import os
import re
import socket
import ssl
import time
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import BinaryIO

from polyshare.domain.hashing import Digest, part_range
from polyshare.errors import Mismatch, Unavailable
from polyshare.transport.connections import Connections, Reply
from polyshare.transport.hashing import OnBytes, sha256_files

ATTEMPTS = 5
SLOWEST = 8 * 1024  # bytes a second
_BLOCK = 256 * 1024  # bytes per read: small enough to stay in the CPU cache for hashing
_SENT_AT_ONCE = 1024 * 1024  # bytes between checks of the deadline
_LATER = frozenset({408, 429, 500, 502, 503, 504})


class Expired(Unavailable):
    """The signed URL has expired: request a new one."""

    slug = "url-expired"


def download(
    url: str,
    file: Path,
    digest: Digest,
    parts: Sequence[bytes] = (),
    *,
    headers: Mapping[str, str] | None = None,
    connections: Connections | None = None,
    on_bytes: OnBytes = lambda n: None,
) -> None:
    """Download one file and verify each part as it streams. On failure the file is removed.

    `parts` are the part digests of a file with more than one part. Raises Mismatch, Expired or Unavailable.
    """
    expected = expected_parts(digest, parts)
    own = connections or Connections()
    try:
        with file.open("wb", buffering=0) as target:
            for number, sha256 in enumerate(expected, 1):
                get_part(own, url, headers or {}, target, digest.size, number, sha256, str(file), on_bytes)
        if digest.parts > 1 and next(sha256_files([file])) != digest.sha256:
            raise Mismatch(f"{file} is not the file with {digest}")
    except BaseException:
        file.unlink(missing_ok=True)
        raise
    finally:
        if connections is None:
            own.close()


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
    moved = 0

    def send(connection: http.client.HTTPConnection) -> Reply:
        nonlocal moved
        on_bytes(-moved)
        moved, deadline = 0, time.monotonic() + 60 + length / SLOWEST
        with path.open("rb", buffering=0) as file:
            connection.putrequest("PUT", connections.target(url), skip_accept_encoding=True)
            for name, value in headers.items():
                if name.lower() not in ("host", "content-length"):
                    connection.putheader(name, value)
            connection.putheader("Content-Length", str(length))
            connection.endheaders()
            try:
                _send_range(connection.sock, file, start, length, deadline, sent)
            except (BrokenPipeError, ConnectionResetError):
                reply = connections.reply(connection)  # a store may reject a request before it has read the body
                connection.close()
                return reply
            return connections.reply(connection)

    def sent(count: int) -> None:
        nonlocal moved
        moved += count
        on_bytes(count)

    for attempt in range(ATTEMPTS):
        try:
            reply = connections.exchange(url, send)
            if reply.status in (200, 201, 204):
                return
            if reply.status == 400 and _code(reply) not in ("RequestTimeout", "ExpiredToken"):
                raise Mismatch(
                    f"the store rejected part {part} of {path} ({_code(reply)}): the file may have changed, try again"
                )
            _raise_for(connections, reply, f"part {part} of {path}", attempt)
        except (OSError, http.client.HTTPException) as error:
            _give_up_or_wait(connections, attempt, f"sending part {part} of {path}", error)


def get_part(
    connections: Connections,
    url: str,
    headers: Mapping[str, str],
    target: BinaryIO,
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
    moved, state = 0, hashlib.sha256()

    def receive(connection: http.client.HTTPConnection) -> Reply:
        nonlocal moved, state
        on_bytes(-moved)
        moved, state, deadline = 0, hashlib.sha256(), time.monotonic() + 60 + length / SLOWEST
        extra = {} if whole else {"Range": f"bytes={offset + start}-{offset + start + length - 1}"}
        connection.request("GET", connections.target(url), headers={**headers, **extra})
        response = connection.getresponse()
        if response.status != (200 if whole else 206):
            if response.status in (200, 206):
                raise http.client.HTTPException(f"the store answered {response.status} to a range request")
            reply = Reply(response.status, response.headers, response.read(65_536))
            connection.close()
            return reply
        _receive_range(response, target, start, length, state, deadline, received)
        return Reply(200, response.headers, b"")

    def received(count: int) -> None:
        nonlocal moved
        moved += count
        on_bytes(count)

    for attempt in range(ATTEMPTS):
        try:
            reply = connections.exchange(url, receive)
            if reply.status == 200:
                if sha256 in (None, state.digest()):
                    return
                if attempt:
                    raise Mismatch(f"the store sent wrong bytes for part {part} of {what}")
            elif reply.status in (404, 416):
                raise Mismatch(f"the store does not have part {part} of {what} (HTTP {reply.status})")
            else:
                _raise_for(connections, reply, f"part {part} of {what}", attempt)
        except (OSError, http.client.HTTPException) as error:
            _give_up_or_wait(connections, attempt, f"receiving part {part} of {what}", error)


def _send_range(
    sock: socket.socket, file: BinaryIO, start: int, length: int, deadline: float, on_bytes: OnBytes
) -> None:
    file.seek(start)
    while length:
        if isinstance(sock, ssl.SSLSocket):
            data = file.read(min(_BLOCK, length))
            sock.sendall(data)
            count = len(data)
        else:
            count = sock.sendfile(file, start, min(length, _SENT_AT_ONCE))
        if not count:
            raise Mismatch(f"{file.name} became shorter after it was hashed: try again when no program writes to it")
        start, length = start + count, length - count
        on_bytes(count)
        _check_pace(deadline)


def _receive_range(
    response: http.client.HTTPResponse,
    target: BinaryIO,
    start: int,
    length: int,
    state: hashlib._Hash,
    deadline: float,
    on_bytes: OnBytes,
) -> None:
    target.seek(start)
    while length:
        block = response.read1(min(_BLOCK, length))
        if not block:
            raise http.client.IncompleteRead(b"", length)
        state.update(block)
        if target.write(block) != len(block):
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
        length -= len(block)
        on_bytes(len(block))
        _check_pace(deadline)
    if response.read(1):
        raise http.client.HTTPException("the store sent too many bytes")


def _check_pace(deadline: float) -> None:
    if time.monotonic() > deadline:
        raise TimeoutError(f"the transfer is slower than {SLOWEST} bytes a second")


def _raise_for(connections: Connections, reply: Reply, what: str, attempt: int) -> None:
    """Pause before a retry, or raise if a retry can't help."""
    # 404: meanwhile the upload was cancelled or the file erased. ExpiredToken: that of the role that signed the URL.
    if reply.status in (401, 403, 404) or _code(reply) == "ExpiredToken":
        raise Expired(f"the store's URL for {what} is no longer valid")
    problem = http.client.HTTPException(f"the store answered HTTP {reply.status} {_code(reply)}".rstrip())
    if reply.status not in _LATER and reply.status != 400:
        raise Unavailable(f"transfer of {what} failed: {problem}")
    _give_up_or_wait(connections, attempt, what, problem)


def _code(reply: Reply) -> str:
    """The error code in S3's XML."""
    found = re.search(rb"<Code>(\w+)</Code>", reply.body)
    return found[1].decode() if found else ""


def _give_up_or_wait(connections: Connections, attempt: int, what: str, error: Exception) -> None:
    if isinstance(error, OSError) and error.errno in (errno.ENOSPC, errno.EDQUOT, errno.EFBIG):
        raise Unavailable(f"{what} failed: {error.strerror}; make room and run the same command to resume") from error
    if isinstance(error, OSError) and error.filename is not None:
        raise error  # a local file error
    if attempt + 1 >= ATTEMPTS:
        raise Unavailable(
            f"{what} failed {ATTEMPTS} times: {error or type(error).__name__}. Run the same command to resume"
        ) from error
    connections.pause(min(8.0, connections.first_pause * 4**attempt))
