"""Writes a delivery: a folder with a model, its translation and their proofs, for another registry.

The delivery's document is written last, so a folder that has one is complete. The delivery of a revoked model has only
the recall, which is the proof of the revocation.
"""

from __future__ import annotations

import os
from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path

from polyshare.client.calls.connection import Connection
from polyshare.client.calls.endpoint import segment
from polyshare.client.deliveries import oci
from polyshare.client.files.download import Download, StoredPart, open_listing, staged
from polyshare.client.files.lock import locked
from polyshare.client.files.survey import survey
from polyshare.client.files.update import Occupied, Update
from polyshare.client.proofs.ledger import trusted
from polyshare.core import api
from polyshare.core.disk.progress import Progress
from polyshare.core.domain import listing
from polyshare.core.domain.assets import reference_of
from polyshare.core.domain.delivery import DELIVERY, MODEL_FOLDER, ONNX_FOLDER
from polyshare.core.domain.manifest import LIST
from polyshare.core.domain.row_values import Reveal
from polyshare.core.domain.selection import few
from polyshare.errors import Conflict, Mismatch
from polyshare.verify.checks import check_delivered, documents_of, encode_delivery, problem_of, read_delivery
from polyshare.verify.document import files_of, manifest_of

_PATIENCE = 30.0  # seconds to wait for the ledger
_DRAFT = ".polyshare-delivery-draft"  # the document, until it is complete


@dataclass(frozen=True, slots=True)
class WrittenDelivery:
    """`model` is None if it is recalled, and the delivery has only recalls. `digest` is that of an OCI image."""

    folder: Path
    model: str | None
    alias: str | None
    scores: int  # the number of evaluations
    recalls: int
    bytes: int
    digest: str | None = None

    @classmethod
    def of(cls, folder: Path, delivery: api.Delivery) -> WrittenDelivery:
        delivered = delivery.delivered
        if delivered is None:
            return cls(folder, None, None, 0, len(delivery.recalls), 0)
        size = sum(file.size for document in documents_of(delivered).values() for file in files_of(document))
        alias = delivered.move.move.reference if delivered.move else None
        return cls(folder, reference_of(delivered.model), alias, len(delivered.scores), len(delivery.recalls), size)


def write_folder(
    connection: Connection,
    ref: str,
    folder: Path,
    reveal: Sequence[Reveal],
    progress: Progress,
    *,
    same_proofs: bool = False,
) -> WrittenDelivery:
    """See `Client.deliver`."""
    earlier = _earlier_delivery(folder)
    body = api.Deliver(reveal=list(reveal), same_proofs=same_proofs)
    path = segment(ref) + "/delivery"
    delivery = connection.endpoint.call("POST", "fetch_asset", path, api.Delivery, body, patience=_PATIENCE)
    if earlier is not None and not _replaces(delivery, earlier):
        raise Conflict(f"{folder} has another delivery: choose a new folder")
    folder.mkdir(parents=True, exist_ok=True)
    if delivery.delivered is not None:
        _check(connection, delivery.delivered)
        for name, document in documents_of(delivery.delivered).items():
            _download(connection, document, folder / name, progress)
    with (folder / _DRAFT).open("wb") as draft:
        draft.write(encode_delivery(delivery))
        draft.flush()
        os.fsync(draft.fileno())  # a USB stick can be pulled out at any time
    (folder / _DRAFT).replace(folder / DELIVERY)
    return WrittenDelivery.of(folder, delivery)


def write_image(
    connection: Connection, ref: str, layout: Path, reveal: Sequence[Reveal], progress: Progress
) -> WrittenDelivery:
    """As `write_folder`, in the form of an OCI image layout. Raises Conflict if the model is recalled."""
    with oci.scratch_beside(layout) as folder:
        write_folder(connection, ref, folder, reveal, progress, same_proofs=True)
        return image_of(folder, layout)


def image_of(folder: Path, layout: Path) -> WrittenDelivery:
    """Write a delivery's folder as an OCI image layout. Raises Mismatch if it has other files than its document."""
    delivery = read_delivery(folder)
    if delivery.delivered is None:
        raise Conflict("the model is recalled, so it gets no image: --as delivery writes its recall")
    return replace(WrittenDelivery.of(layout, delivery), digest=oci.write_layout(folder, delivery.delivered, layout))


def _earlier_delivery(folder: Path) -> api.Delivery | None:
    """The delivery that is already in the folder, or None. Raises Conflict if the folder has unrelated files."""
    if folder.exists() and not folder.is_dir():
        raise Conflict(f"{folder} is a file: a delivery needs a folder")
    names = {entry.name for entry in folder.iterdir()} if folder.exists() else set()
    visible = {name for name in names if not name.startswith(".")}  # a .DS_Store must not hold up a recall
    if others := sorted(visible - {DELIVERY, MODEL_FOLDER, ONNX_FOLDER}):
        raise Conflict(f"{folder} has other files ({few(others)}): choose a new folder")
    return read_delivery(folder) if DELIVERY in names else None


def _replaces(later: api.Delivery, earlier: api.Delivery) -> bool:
    """Whether `later` may overwrite `earlier`: it must keep all recalls, and keep or recall the same translation."""
    recalled = {recall.address for recall in later.recalls}
    if not {recall.address for recall in earlier.recalls} <= recalled:
        return False
    if earlier.delivered is None:
        return later.delivered is None  # the files of a recalled model may still be there
    translation = earlier.delivered.translation.address
    return translation in recalled if later.delivered is None else translation == later.delivered.translation.address


def _check(connection: Connection, delivered: api.Delivered) -> None:
    root = trusted(connection).trust_root()
    if root is None:
        return
    report = check_delivered(delivered, root)
    if report.verdict != "verified":
        raise Mismatch(f"nothing was written, because the delivery is not verified: {problem_of(report)}")


def _download(connection: Connection, document: api.AssetDocument, folder: Path, progress: Progress) -> None:
    """Download the files of a model or a translation. Files that the folder already has are kept."""
    listed = open_listing(connection.endpoint, document)
    wanted = list(listed)
    with locked(folder, progress) as incomplete:
        try:
            update = Update.plan(folder, survey(folder, wanted, progress), wanted, {}, force=False)
        except Occupied as error:
            raise Conflict(f"{folder} has other files at {few(error.paths)}: choose a new folder") from error
        Download(StoredPart(connection.endpoint, document.id), folder, incomplete, progress).run(update.written)
        update.apply(partial(staged, incomplete))
    if manifest_of(files_of(document)).is_packed:
        with (folder / LIST).open("wb") as target:
            listing.write(listed, target)
