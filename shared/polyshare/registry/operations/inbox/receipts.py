"""Receipts find the inbox versions that had certain files, even after an erasure has deleted their hashes.

A receipt is an object in the journal's bucket, so it survives a rebuild and is part of a backup. Its key and its
digests are HMACs whose key is the version's content root. They can confirm only a guess of all paths and bytes at once.
"""

from __future__ import annotations

import hmac
from collections.abc import Iterator

import msgspec
import rfc8785
import sqlalchemy as sa

from polyshare.core.domain import decoding
from polyshare.registry.catalogue.assets import Asset, find_assets
from polyshare.registry.catalogue.tables import assets, inbox_drops
from polyshare.registry.context import Ports
from polyshare.registry.operations.documents import own_fields
from polyshare.registry.ports import Bucket

_FOLDER = "0-inbox/"  # sorts before all ids, because `recovery.outdated` lists the keys after the newest id


class ArrivalReceipt(msgspec.Struct, frozen=True):
    """How a version's files arrived. If `marker` is empty, both the marker and the document are unknown."""

    metadata: str  # a digest of the version's own fields
    marker: str = ""  # the marker's key
    document: str = ""  # a digest of the bytes of dataset.json

    @classmethod
    def of(
        cls, version: Asset, marker: str = "", document_digest: str = "", *, keyed_by: Asset | None = None
    ) -> ArrivalReceipt:
        """The receipt of a version that is frozen and not erased.

        `keyed_by` makes it comparable with the receipt of that version, which has other files.
        """
        fields = rfc8785.dumps(own_fields(version.sealed.metadata))
        key = keyed_by or version
        return cls(_digest(key, fields), marker, _digest(key, document_digest.encode()))

    def has_same_document(self, other: ArrivalReceipt) -> bool:
        """Whether dataset.json is unchanged. If its bytes are unknown, its metadata decide."""
        if self.marker and other.marker:
            return self.document == other.document
        return self.metadata == other.metadata


def save(ports: Ports, source: str, version: Asset, receipt: ArrivalReceipt) -> None:
    """Store a version's receipt, unless it has one. The version's next write to the journal flushes it."""
    key = _prefix(source, version) + version.id
    ports.store().put(Bucket.JOURNAL, key, msgspec.json.encode(receipt), if_absent=True)


def save_before_erasure(connection: sa.Connection, ports: Ports, asset: Asset) -> None:
    """Give a version from the inbox a receipt if it has none, while its content root is still known."""
    source = connection.scalar(sa.select(inbox_drops.c.prefix).where(inbox_drops.c.asset == asset.id).limit(1))
    if source is not None and asset.version is not None:
        save(ports, source, asset, ArrivalReceipt.of(asset))


def receipt_of(ports: Ports, source: str, version: Asset) -> ArrivalReceipt:
    """The receipt of a version that is not erased."""
    return dict(_load(ports, _prefix(source, version))).get(version.id) or ArrivalReceipt.of(version)


def with_same_content(
    connection: sa.Connection, ports: Ports, source: str, version: Asset
) -> list[tuple[Asset, ArrivalReceipt]]:
    """The other versions from a source that have or had the same files as this one; the newest first."""
    of_source = assets.c.id.in_(sa.select(inbox_drops.c.asset).where(inbox_drops.c.prefix == source))
    others = sa.select(assets).where(of_source, assets.c.record.is_not(None), assets.c.id != version.id)
    # The catalogue comes first, because a concurrent erasure saves the receipt before it deletes the content root.
    not_erased = find_assets(connection, others.where(assets.c.content_root == version.sealed.content_root))
    receipts = {other.id: ArrivalReceipt.of(other) for other in not_erased}
    receipts.update(_load(ports, _prefix(source, version)))
    newest_first = others.where(assets.c.id.in_(receipts)).order_by(assets.c.created.desc())
    return [(other, receipts[other.id]) for other in find_assets(connection, newest_first)]


def _load(ports: Ports, prefix: str) -> Iterator[tuple[str, ArrivalReceipt]]:
    store = ports.store()
    for item in store.list(Bucket.JOURNAL, prefix):
        yield item.key.removeprefix(prefix), decoding.decode(store.get(Bucket.JOURNAL, item.key), ArrivalReceipt)


def _prefix(source: str, version: Asset) -> str:
    return f"{_FOLDER}{_digest(version, source.encode())}-"


def _digest(version: Asset, data: bytes) -> str:
    return hmac.digest(version.sealed.content_root, b"polyshare/receipt/1 " + data, "sha256").hex()
