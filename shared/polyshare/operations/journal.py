"""The journal: objects in the store from which the catalogue can be rebuilt, together with the ledger.

`<asset>/registration` is written once, before a registration is acknowledged. Each later change is written to
`<asset>/change-<number>-<random>` before it is committed. If the commit fails, the caller gets an error, but a rebuild
may still apply the change, as a retry would.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any

import msgspec
import sqlalchemy as sa

from polyshare.catalogue.assets import Asset, get_asset
from polyshare.catalogue.tables import assets
from polyshare.context import Ports
from polyshare.domain import decoding
from polyshare.operations.documents import erased_document
from polyshare.ports import Bucket

SCHEMA = "polyshare/journal/1"
REPAIR = "repair"  # a change: the blob `damaged` is replaced by `intact`
REGISTRATION = "registration"


def register(ports: Ports, asset: str, document: Mapping[str, Any]) -> None:
    """Write an asset's registration. Idempotent."""
    ports.store().put(Bucket.JOURNAL, f"{asset}/{REGISTRATION}", _encode(document), if_absent=True)
    ports.store().flush(Bucket.JOURNAL)


def write(ports: Ports, asset: str, document: Mapping[str, Any], changes: Iterable[Mapping[str, Any]]) -> None:
    """Write the whole journal of an asset that is not in the catalogue yet, as `replay` returns it."""
    for number, change in enumerate(changes):
        ports.store().put(
            Bucket.JOURNAL, _change_key(ports, asset, number), _encode({"at": ports.clock.now(), **change})
        )
    register(ports, asset, document)


def append(connection: sa.Connection, ports: Ports, asset: str, change: str, document: Mapping[str, Any]) -> None:
    """Write a change of an asset, in the transaction of the change, so that the numbers are in order.

    Numbers of changes that were written but not committed are skipped.
    """
    mine = assets.c.id == asset
    connection.execute(assets.update().where(mine).values(journalled=assets.c.journalled + 1))  # locks the row
    number = (connection.scalar(sa.select(assets.c.journalled).where(mine)) or 1) - 1
    prefix = f"{asset}/change-"
    for item in ports.store().list(Bucket.JOURNAL, prefix, after=f"{prefix}{number:06}"):
        number = max(number, int(item.key.removeprefix(prefix)[:6]) + 1)
    connection.execute(assets.update().where(mine).values(journalled=number + 1))
    key = _change_key(ports, asset, number)
    body = {"change": change, "at": ports.clock.now(), **document}
    ports.store().put(Bucket.JOURNAL, key, _encode(body), if_absent=True)
    ports.store().flush(Bucket.JOURNAL)


def record(connection: sa.Connection, ports: Ports, asset: Asset, change: str, document: Mapping[str, Any]) -> None:
    """As `append`, for a locked asset that may be erased. Apply the change to the catalogue first.

    An erased asset has a single document, which is written again.
    """
    if asset.erased is None:
        append(connection, ports, asset.id, change, document)
    else:
        bury(ports, asset.id, erased_document(connection, get_asset(connection, asset.id)))


def bury(ports: Ports, asset: str, document: Mapping[str, Any]) -> None:
    """Replace the journal of an erased asset by the document that remains."""
    store = ports.store()
    changes = [item.key for item in store.list(Bucket.JOURNAL, f"{asset}/change-")]
    store.put(Bucket.JOURNAL, f"{asset}/{REGISTRATION}", _encode(document))
    store.flush(Bucket.JOURNAL)
    store.delete(Bucket.JOURNAL, changes)
    store.delete(Bucket.JOURNAL, [f"{asset}/{REGISTRATION}"], older=True)


def replay(ports: Ports) -> Iterator[tuple[dict[str, Any], list[dict[str, Any]]]]:
    """Each asset's registration and its changes in order."""
    store = ports.store()
    keys: list[str] = []
    for item in store.list(Bucket.JOURNAL):
        if keys and item.key.split("/")[0] != keys[0].split("/")[0]:
            yield from _read(ports, keys)
            keys = []
        keys.append(item.key)
    if keys:
        yield from _read(ports, keys)


def read(ports: Ports, asset: str) -> tuple[dict[str, Any], list[dict[str, Any]]] | None:
    """One asset's registration and changes; None if it has no registration. Raises msgspec's errors."""
    keys = [item.key for item in ports.store().list(Bucket.JOURNAL, f"{asset}/")]
    return next(_read(ports, keys), None) if keys else None


def live_files(registration: Mapping[str, Any], changes: Sequence[Mapping[str, Any]]) -> list[dict[str, Any]]:
    """The files that an asset has after these changes, as rows of `files`; none if it is erased."""
    if is_erased(registration, changes):
        return []
    results = [change for change in changes if change["change"] == "result"]
    found = list(registration["files"])
    if results:
        found += results[-1]["files"]
    for repair in (change for change in changes if change["change"] == REPAIR):
        found = [{**file, "key": repair["intact"]} if file["key"] == repair["damaged"] else file for file in found]
    return found


def is_erased(registration: Mapping[str, Any], changes: Sequence[Mapping[str, Any]]) -> bool:
    return bool(registration.get("erased")) or any(change["change"] == "erase" for change in changes)


def _read(ports: Ports, keys: list[str]) -> Iterator[tuple[dict[str, Any], list[dict[str, Any]]]]:
    if not keys[-1].endswith(f"/{REGISTRATION}"):  # sorts after every change
        return
    documents = [decoding.decode(ports.store().get(Bucket.JOURNAL, key), dict[str, Any]) for key in keys]
    yield documents[-1], documents[:-1]


def _change_key(ports: Ports, asset: str, number: int) -> str:
    return f"{asset}/change-{number:06}-{ports.random.bytes(4).hex()}"


def _encode(document: Mapping[str, Any]) -> bytes:
    return msgspec.json.encode({"schema": SCHEMA, **document})
