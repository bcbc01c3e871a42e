"""The requests that read the registry's information about assets. The answers are not checked against the ledger."""

from __future__ import annotations

import time
from collections.abc import Iterator

from polyshare.client.calls.connection import Connection
from polyshare.client.calls.endpoint import read, segment
from polyshare.core import api
from polyshare.core.domain.assets import Reference
from polyshare.core.domain.metadata import Metadata
from polyshare.core.earlier.format_1 import FORMER_ADDRESS, is_address
from polyshare.errors import Conflict, Erased, Forbidden, Mismatch, NotFound, Unavailable
from polyshare.toolkit.reports import MESSAGES

_LONG_POLL = 25.0  # seconds


def status(
    connection: Connection, ref: str, *, wait: float = 0, since: int | None = None, patience: float = 2
) -> api.Status:
    query = {"wait": wait or None, "since": since}
    return connection.endpoint.call("GET", "query_status", segment(ref), api.Status, query=query, patience=patience)


def follow(connection: Connection, ref: str, seconds: float | None) -> Iterator[api.Status]:
    """Yield each new status until the asset is finished. Raises Unavailable after `seconds`."""
    end = None if seconds is None else time.monotonic() + seconds
    last = status(connection, ref)
    yield last
    while not last.finished:
        left = _LONG_POLL if end is None else end - time.monotonic()
        if left <= 0:
            raise Unavailable(f"{ref} is still {last.state} after {seconds:g} seconds: polyshare status {ref}")
        last = status(connection, last.id, wait=min(_LONG_POLL, left), since=last.cursor, patience=60)
        yield last


def hint(connection: Connection, ref: str, contract: str | None, since: str | None, wait: float) -> api.Hint | None:
    """Wait up to `wait` seconds for a hint: the registry's unproven notice that `ref` has changed, or is revoked.

    `polyshare serve` and `fetch --watch` call this to keep a downloaded version current. `contract` is the ledger
    address of the version that they use, if any, and `since` is the cursor of the previous hint. Returns None if
    nothing changed in that time.
    """
    query = {"ref": ref, "contract": contract, "since": since, "wait": wait or None}
    reply = connection.endpoint.reply("GET", "prove", "/changes", query=query, patience=0)
    return read(reply, api.Hint) if reply.body else None


def document(connection: Connection, ref: str) -> api.AssetDocument:
    """An asset's document. Raises Mismatch if the registry sends that of another asset."""
    found = connection.endpoint.call("GET", "fetch_asset", segment(ref), api.AssetDocument)
    if not _is_about(found, ref):
        raise Mismatch(f"the registry answered with another asset than {ref}: {found.id}")
    return found


def log_piece(connection: Connection, ref: str, start: int) -> api.LogPiece:
    path = segment(ref) + "/log"
    return connection.endpoint.call("GET", "fetch_asset", path, api.LogPiece, query={"start": start}, patience=120)


def reader_messages(connection: Connection, asset: str) -> str:
    """The data loader's messages about a job's data. Empty if there are none, or the caller can't read the data."""
    path = f"{segment(asset)}/files/{MESSAGES}"
    try:
        reply = connection.endpoint.reply("GET", "fetch_asset", path, query={"part": "work", "allow_revoked": "true"})
    except (Conflict, Erased, Forbidden, NotFound):  # the job has no such file, or the caller can't read it
        return ""
    return reply.body.decode(errors="replace")


def assets(connection: Connection, **query: object) -> api.Listing:
    """One page of the catalogue."""
    return connection.endpoint.call("GET", "catalogue", "/", api.Listing, query=query)


def by_content(connection: Connection, root: bytes) -> api.Listing:
    """The newest assets with this content root."""
    return connection.endpoint.call("GET", "catalogue", f"/content/{root.hex()}", api.Listing)


def lineage(connection: Connection, ref: str) -> api.Lineage:
    return connection.endpoint.call("GET", "catalogue", segment(ref) + "/lineage", api.Lineage)


def chain(connection: Connection) -> api.Chain:
    return connection.endpoint.call("GET", "prove", "/trust-root", api.Chain)


def environment(connection: Connection, image: str) -> api.Environment:
    """The Python version, the platform and the packages of a job environment."""
    return connection.endpoint.call("GET", "register_model", "/environment", api.Environment, query={"image": image})


def _is_about(found: api.AssetDocument, ref: str) -> bool:
    if found.alias is not None and found.alias.move.reference != ref:
        return False
    if is_address(ref):
        former = Metadata.from_json(found.metadata).values().get(FORMER_ADDRESS)
        return ref.lower() in (found.address.lower(), former)
    wanted = Reference.parse(ref)
    fields = "id", "organisation", "name", "version"
    return all(getattr(wanted, field) in (None, getattr(found, field)) for field in fields)
