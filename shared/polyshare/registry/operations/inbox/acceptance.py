"""Decides by their content whether the files of an upload to the inbox become a version.

A repeated upload adds no version, and erased or revoked files are refused. Equal ETags settle this before the ingest
job reads the files. But equal bytes get other ETags from multipart uploads and from encryption, so the same rules apply
again once the job has hashed the files. Until then, nobody can read the job's copies.

A *marker* is the object that completes an upload, such as dataset.json. A *drop* is one upload of a marker.
"""

from __future__ import annotations

from collections.abc import Sequence

import sqlalchemy as sa

from polyshare.core.domain.assets import Caller, Role, State
from polyshare.core.domain.recall import ADD_ANYWAY
from polyshare.registry.catalogue.asset_transitions import delete_unregistered, move_asset, schedule_erasure
from polyshare.registry.catalogue.assets import Asset, get_asset
from polyshare.registry.catalogue.files import MAIN, file_rows
from polyshare.registry.catalogue.jobs import IngestFiles
from polyshare.registry.catalogue.stages import remove_all_stages
from polyshare.registry.catalogue.tables import inbox_drops, jobs
from polyshare.registry.context import Ports
from polyshare.registry.operations.inbox import receipts
from polyshare.registry.operations.inbox.earlier import is_still_usable
from polyshare.registry.operations.inbox.fingerprints import Fingerprints
from polyshare.registry.operations.inbox.known import is_superseded
from polyshare.registry.operations.inbox.receipts import ArrivalReceipt
from polyshare.registry.operations.inbox.sources import MARKER, MarkerVersion
from polyshare.registry.operations.inbox.withdrawals import Withdrawn, follow_withdrawals, refusal_of_files
from polyshare.registry.operations.same_files import revoked_with_files


class RepeatedUpload(Exception):
    """An upload repeats the newest version."""

    def __init__(self, version: str) -> None:
        self.version = version


def accept_version(
    connection: sa.Connection, ports: Ports, asset: str, files: IngestFiles, revoked: Sequence[Asset]
) -> None:
    """Check an ingested dataset against the earlier versions, and store its receipt.

    Call this in the transaction that has frozen the dataset. `revoked` is the result of `revoked_within`. Raises
    RepeatedUpload or Withdrawn to undo that transaction.
    """
    dataset = get_asset(connection, asset)
    if dataset.name is None:  # a reserved dataset has no versions
        return
    drop = connection.execute(sa.select(inbox_drops).where(inbox_drops.c.asset == asset)).one()
    uploaded = MarkerVersion.parse(drop.etag).uploaded
    receipt = ArrivalReceipt.of(dataset, files.marker, files.document_digest)
    same = receipts.with_same_content(connection, ports, drop.prefix, dataset)
    if same:
        newest, its_receipt = same[0]
        is_equal = _has_same_marker(dataset, receipt, newest, its_receipt)
        if is_equal and _was_current(connection, ports, newest, dataset, uploaded):
            raise RepeatedUpload(newest.id)
    _check_not_withdrawn(drop.prefix, receipt, same)
    for version in revoked:
        _check_new_document(ports, drop.prefix, dataset, files, version)
    _check_not_revoked_elsewhere(connection, dataset, {version.id for version, _ in same}, ports.clock.now())
    follow_withdrawals(connection, dataset, {version.id for version, _ in same}, ports.clock.now())
    receipts.save(ports, drop.prefix, dataset, receipt)


def merge_repetition(connection: sa.Connection, ports: Ports, dataset: Asset, version: str) -> None:
    """Move a dataset's drop and fingerprints to the version that it repeats. `delete_if_merged` follows."""
    move_asset(connection, dataset.id, State.FAILED, reason=f"this upload repeats {version}")
    connection.execute(inbox_drops.update().where(inbox_drops.c.asset == dataset.id).values(asset=version))
    if get_asset(connection, version).erased is not None:  # its erasure must delete this upload in the inbox too
        schedule_erasure(connection, version, ports.clock.now())
    elif fingerprints := Fingerprints.load(ports, dataset.organisation, dataset.id):
        fingerprints.save(ports, dataset.organisation, version)


def delete_if_merged(connection: sa.Connection, dataset: Asset) -> None:
    """Delete the dataset and the job of a repetition. Delete the job's files first."""
    has_drop = connection.scalar(sa.select(sa.exists().where(inbox_drops.c.asset == dataset.id)))
    if dataset.state == State.FAILED and not has_drop:
        remove_all_stages(connection, dataset.id)
        connection.execute(jobs.delete().where(jobs.c.asset == dataset.id))
        delete_unregistered(connection, dataset.id)


def _has_same_marker(dataset: Asset, receipt: ArrivalReceipt, version: Asset, its_receipt: ArrivalReceipt) -> bool:
    """Whether a dataset came with the same marker as an earlier version.

    If that version's marker is unknown, the metadata and the visibility are compared.
    """
    if its_receipt.marker:
        return receipt == its_receipt
    return receipt.metadata == its_receipt.metadata and dataset.visibility == version.visibility


def _was_current(connection: sa.Connection, ports: Ports, version: Asset, dataset: Asset, uploaded: float) -> bool:
    """Whether a version was the newest one, and not withdrawn, when the marker of a dataset was uploaded."""
    withdrawals = [time for time in (version.revoked, version.erased) if time is not None]
    if is_superseded(connection, version.id, uploaded, before=dataset.created):
        return False
    if withdrawals:
        return min(withdrawals) >= uploaded
    return is_still_usable(connection, version.organisation, version.id, ports.clock.now())  # else a new one repairs it


def _check_not_withdrawn(source: str, receipt: ArrivalReceipt, same: list[tuple[Asset, ArrivalReceipt]]) -> None:
    for version, its_receipt in same:
        if version.erased is None and version.revoked is None:  # the files were registered again since
            return
        has_new_document = receipt.marker == source + MARKER and not receipt.has_same_document(its_receipt)
        if not has_new_document:
            raise refusal_of_files(is_erased=version.erased is not None)


def _check_new_document(ports: Ports, source: str, dataset: Asset, files: IngestFiles, revoked: Asset) -> None:
    """Raises Withdrawn unless a dataset that contains a revoked version comes with a changed dataset.json."""
    receipt = ArrivalReceipt.of(dataset, files.marker, files.document_digest, keyed_by=revoked)
    if files.marker == source + MARKER and not receipt.has_same_document(receipts.receipt_of(ports, source, revoked)):
        return
    raise Withdrawn(
        f"{source} still has all files of {revoked.reference}, which was revoked: delete or replace the bad files,"
        f" or upload a changed {MARKER} to register them again"
    )


def _check_not_revoked_elsewhere(connection: sa.Connection, dataset: Asset, of_source: set[str], now: float) -> None:
    """Raises Withdrawn if the same files were revoked after they came through the API or from another inbox folder.

    `of_source` has the ids of the versions with these files from this upload's own folder or file.
    """
    inbox = Caller(dataset.owner, {dataset.organisation: Role.PUBLISHER})
    blobs = file_rows(connection, dataset.id, MAIN)
    revoked = revoked_with_files(connection, inbox, dataset.organisation, dataset.name, blobs, now)
    if any(version.id not in of_source for version in revoked):
        raise Withdrawn(f"these files were revoked: delete them, or {ADD_ANYWAY}")
