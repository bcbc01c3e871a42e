"""The rows of uploads. Only this module and `registry.format_1` change their table.

An upload is open until it is closed. `sweep` deletes the files of an open upload that has expired.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

import sqlalchemy as sa

from polyshare.registry.catalogue.tables import uploads

_CLOSE = uploads.update().where(uploads.c.id == sa.bindparam("upload")).values(closed=True)


def open_upload(
    connection: sa.Connection,
    upload: str,
    organisation: str,
    files: Sequence[Mapping[str, object]],
    reused: Mapping[str, str],
    expires: float,
) -> None:
    """Store the declared files, and the existing blobs that some of them reuse. A reserved id has neither yet."""
    values = {"id": upload, "organisation": organisation, "files": files, "reused": reused, "expires": expires}
    connection.execute(uploads.insert(), values)


def extend_upload(connection: sa.Connection, upload: str, expires: float, *, only_from: float) -> None:
    """Postpone the expiry, unless another request has changed it since the caller read it as `only_from`."""
    unchanged = uploads.c.id == upload, uploads.c.expires == only_from
    connection.execute(uploads.update().where(*unchanged).values(expires=expires))


def reuse_only(connection: sa.Connection, upload: str, reused: Mapping[str, str]) -> None:
    """Keep only these of the reused blobs, so that the client sends the other files."""
    connection.execute(uploads.update().where(uploads.c.id == upload).values(reused=reused))


def close_upload(connection: sa.Connection, upload: str) -> None:
    """Close an upload to further files."""
    connection.execute(_CLOSE, {"upload": upload})


def abandon_upload(connection: sa.Connection, upload: str, settled: float) -> None:
    """Let an upload expire at the time `settled`, after which no more files can arrive.

    The upload is not closed, so `sweep` then deletes the files that arrived late.
    """
    connection.execute(uploads.update().where(uploads.c.id == upload).values(expires=settled))


def delete_upload(connection: sa.Connection, upload: str) -> None:
    connection.execute(uploads.delete().where(uploads.c.id == upload))


def delete_upload_if_expired(connection: sa.Connection, upload: str, now: float) -> None:
    connection.execute(uploads.delete().where(uploads.c.id == upload, uploads.c.expires < now))
