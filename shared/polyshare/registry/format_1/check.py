"""Checks an asset of format 1 against its record, so that no damage gets a new record."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from functools import partial
from hashlib import sha256
from typing import Any

import rfc8785

from polyshare.core.domain.hashing import Hashed, part_count, part_range
from polyshare.core.domain.manifest import check_path, commitment
from polyshare.core.domain.metadata import Metadata
from polyshare.core.domain.trust_root import AssetState, TrustRoot
from polyshare.core.earlier.format_1 import former_digest
from polyshare.errors import Mismatch, NotFound
from polyshare.registry.catalogue.assets import Asset
from polyshare.registry.format_1.former import Former, Row
from polyshare.registry.ports import Bucket, Store
from polyshare.verify.ledger import Record, asset_address, result_digest, revocation_digest

_THREADS = 4


def check_record(former: Former, asset: Asset, root: TrustRoot, state: AssetState) -> None:
    """Compare an asset in the old catalogue with its record, and the record with the old ledger. Raises Mismatch."""
    packed, address = asset.on_ledger
    record = Record.decode(asset.kind, packed)
    linked = [asset.supersedes, *(row["parent"] for row in former.rows("parents", asset=asset.id))]
    revocation = revocation_digest(asset.revocation_reason or "", int(asset.revoked or 0))
    agrees = {
        "id": record.id.hex() == asset.id.replace("-", ""),
        "address": asset_address(root, asset.kind, packed).hex() == address[2:],
        "contract": state.code.endswith(packed) or asset.anchored is None,
        "lineage": [record.supersedes, *record.parents]
        == [bytes.fromhex(former.asset(id).on_ledger[1][2:]) if id else None for id in linked],
        "revocation": _fits(state.revocation, revocation, asset.revocation_anchored),
    }
    if asset.erased is None:
        files, metadata = former.rows("files", asset=asset.id), Metadata.from_json(asset.metadata)
        content = _root(files, "content") if asset.request is None else _digest(asset.request)
        names = [metadata.values().get(name) for name in ("organisation", "registrant", "name", "version")]
        source = _root(files, "source").hex() if any(file["part"] == "source" for file in files) else None
        agrees |= {
            "metadata": metadata.root == record.metadata_root,
            "name": names == [asset.organisation, asset.owner, asset.name, asset.version],
            "content": commitment(asset.sealed.salt, content) == record.commitment,
            "source": (asset.request or {}).get("source") == source,
            "result": _fits(state.result, _result(asset, files), asset.result_anchored),
        }
    if wrong := [name for name, is_same in agrees.items() if not is_same]:
        raise Mismatch(f"the old catalogue and the old ledger differ in its {', '.join(wrong)}")


def checked_files(store: Store, files: list[Row]) -> list[Row]:
    """Read the files, and return their rows with today's digests. Raises Mismatch, or Invalid for a reserved path."""
    with ThreadPoolExecutor(_THREADS) as pool:
        return list(pool.map(partial(_checked, store), files))


def _checked(store: Store, file: Row) -> Row:
    size, whole, parts = file["size"], sha256(), []
    check_path(file["path"])
    for number in range(1, part_count(size) + 1):
        try:
            data = store.get_range(Bucket.BLOBS, file["key"], *part_range(size, number)) if size else b""
        except NotFound as error:
            raise Mismatch(f"its file {file['path']} is missing in the store ({file['key']})") from error
        whole.update(data)
        parts.append(sha256(data).digest())
    if former_digest(parts) != file["digest"]:
        raise Mismatch(f"its file {file['path']} has changed in the store ({file['key']})")
    digest = Hashed.of(size, whole.digest(), parts).digest
    return {**file, "digest": str(digest), "parts_root": digest.parts_root.hex()}


def _fits(slot: bytes, expected: bytes | None, anchored: float | None) -> bool:
    """Whether a contract's slot has this value, or is empty because the write is pending."""
    return slot == expected if any(slot) else anchored is None


def _result(asset: Asset, files: list[Row]) -> bytes | None:
    if (result := asset.result) is None:
        return None
    content = commitment(result.salt, _root(files, "result"))
    return result_digest(result.outcome, content, Metadata.from_json(result.metadata).root, _digest(result.run))


def _root(files: list[Row], part: str) -> bytes:
    """The content root of format 1."""
    chosen = sorted((file for file in files if file["part"] == part), key=lambda file: file["path"].encode())
    return _digest([{name: file[name] for name in ("path", "size", "digest")} for file in chosen])


def _digest(document: Any) -> bytes:
    return sha256(rfc8785.dumps(document)).digest()
