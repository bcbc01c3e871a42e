"""The parts of large files from clients of the Hugging Face Hub, which pass through the function `hf`.

These clients get all URLs at the start, and send neither a token nor a checksum with a part. The store's own URLs
would expire with the session of a role, and a bucket with default retention refuses parts without a checksum.

So each part's URL leads to this function, and contains a *ticket*: a signed text that permits the upload of that part.
"""

from __future__ import annotations

import hmac
from collections.abc import Iterable
from io import BytesIO
from typing import Any

import sqlalchemy as sa

from polyshare.core.disk.private_files import read_secret
from polyshare.core.domain.hashing import part_count, part_range
from polyshare.errors import Forbidden, Invalid
from polyshare.registry.catalogue.tables import multiparts
from polyshare.registry.context import Ports
from polyshare.registry.ports import Bucket


def tickets(ports: Ports, key: str, size: int) -> list[str]:
    """A ticket for each part of a blob whose upload has started."""
    secret, expires = _secret(ports, key, started(ports, key)), int(ports.clock.now() + ports.settings.upload_seconds)
    parts = (f"{number}:{part_range(size, number)[1]}:{expires}" for number in range(1, part_count(size) + 1))
    return [f"{key}:{part}:{_signature(secret, part)}" for part in parts]


def admit(ports: Ports, ticket: str) -> tuple[sa.Row[Any], int, int]:
    """The upload that a ticket names, and the number and size of its part. Raises Forbidden."""
    key, _, rest = ticket.partition(":")
    part, _, signature = rest.rpartition(":")
    row = started(ports, key)
    wanted = _signature(_secret(ports, key, row), part)
    if row is not None and not row.completed and hmac.compare_digest(signature.encode(), wanted.encode()):
        number, size, expires = map(int, part.split(":"))
        if ports.clock.now() < expires:
            return row, number, size
    raise Forbidden("this URL is wrong, or its upload has ended: start the upload again")


def put(ports: Ports, ticket: str, body: Iterable[bytes]) -> None:
    """Store a part. Raises Forbidden, Invalid, NotFound."""
    (row, number, size), data = admit(ports, ticket), BytesIO()
    for piece in body:
        data.write(piece)
        if data.tell() > size:
            break
    if data.tell() != size:
        raise Invalid(f"part {number} must have {size} bytes: did the file change during the upload?")
    ports.store().put_part(Bucket.BLOBS, row.key, row.multipart, number, data.getvalue(), checked=False)


def started(ports: Ports, key: str) -> sa.Row[Any] | None:
    """Return the row of a blob's multipart upload, or None. The row is `completed` once the bytes were checked."""
    with ports.catalogue.reading() as connection:
        return connection.execute(sa.select(multiparts).where(multiparts.c.key == key)).first()


def _secret(ports: Ports, key: str, row: sa.Row[Any] | None) -> bytes:
    token = read_secret(ports.settings.event_token_file, "event_token_file")
    return hmac.digest(token.encode(), f"polyshare/hub-part/1 {key} {row and row.multipart}".encode(), "sha256")


def _signature(secret: bytes, part: str) -> str:
    return hmac.digest(secret, part.encode(), "sha256").hex()
