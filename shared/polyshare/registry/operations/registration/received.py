"""The steps of a registration that only the assets of a delivery have. `operations.deliveries` declares them.

A delivered translation has no job. Its uploaded files become its result, after a check of their operators.
"""

from __future__ import annotations

from collections.abc import Sequence
from hashlib import sha256

import rfc8785
import sqlalchemy as sa

from polyshare.core.domain.assets import Kind, State
from polyshare.core.domain.delivery import OriginContracts
from polyshare.core.domain.job_request import inputs_of
from polyshare.core.domain.listing import Contents
from polyshare.core.domain.manifest import Manifest
from polyshare.core.domain.metadata import Metadata
from polyshare.core.earlier.format_1 import FIELDS as MIGRATED
from polyshare.errors import Conflict, Invalid, Mismatch
from polyshare.registry.catalogue.assets import Asset, get_asset
from polyshare.registry.catalogue.locks import lock, lock_asset
from polyshare.registry.catalogue.stages import add_stage
from polyshare.registry.catalogue.tables import assets, origin_recalls
from polyshare.registry.context import Ports
from polyshare.registry.operations import journal
from polyshare.registry.operations.evaluations import pins
from polyshare.registry.operations.evaluations.requirements import guarded_aliases
from polyshare.registry.operations.journal.changes import JobEnded
from polyshare.registry.operations.registration.ledger_results import queue_result
from polyshare.registry.operations.rule import models_of
from polyshare.registry.operations.uploads.blobs import Stored
from polyshare.registry.operations.withholding import withhold
from polyshare.registry.ports import Bucket
from polyshare.toolkit.model_files.onnx_operators import OperatorRefused, check_translation
from polyshare.verify.ledger import COMPLETED


def lock_origins(connection: sa.Connection, organisation: str) -> None:
    """Take the lock that serialises an organisation's imports of deliveries, and their recalls."""
    lock(connection, f"origins {organisation}")


def imports_from(connection: sa.Connection, organisation: str, ledger: str) -> dict[str, OriginContracts]:
    """By id, the organisation's assets that were delivered from a ledger, even erased ones."""
    query = sa.select(assets.c.id, assets.c.origin_contracts).where(assets.c.organisation == organisation)
    query = query.where(assets.c.origin_contracts["ledger"].as_string() == ledger, assets.c.record.is_not(None))
    return {row.id: row.origin_contracts for row in connection.execute(query.order_by(assets.c.created))}


def copy_of(connection: sa.Connection, organisation: str, original: OriginContracts) -> Asset | None:
    """The organisation's import of an origin's asset, unless it is erased."""
    imports = imports_from(connection, organisation, original["ledger"])
    copies = (
        get_asset(connection, asset) for asset, contracts in imports.items() if contracts["own"] == original["own"]
    )
    return next((copy for copy in copies if copy.erased is None), None)


def check_not_recalled(connection: sa.Connection, organisation: str, original: OriginContracts) -> None:
    """Raises Conflict if the organisation knows that the origin has recalled this asset or a source."""
    query = sa.select(origin_recalls.c.reason).filter_by(organisation=organisation, ledger=original["ledger"])
    if reason := connection.scalar(query.where(origin_recalls.c.address.in_([original["own"], *original["sources"]]))):
        raise Conflict(f"nothing was imported: the origin has recalled this model ({reason})")


def check_contents(asset: Asset, contents: Contents) -> None:
    """Raises Mismatch unless these are the files that the origin proves."""
    assert asset.delivered is not None
    original = asset.delivered.translation if asset.kind == Kind.TRANSLATION else asset.delivered.model
    content = original.result.content if original.result else original.content
    if content is None or content.root != contents.root.hex():
        raise Mismatch("nothing was imported: these are not the files of the delivery")


def check_operators(ports: Ports, stored: Sequence[Stored]) -> bool:
    """Raises Invalid if an ONNX file has operators that no translation may use. Returns True, for `in_background`."""
    for file in stored:
        if not file.entry.path.endswith(".onnx"):
            continue

        def read(at: int, length: int, file: Stored = file) -> bytes:
            return ports.store().get_range(Bucket.BLOBS, file.key, at, min(length, file.entry.size - at))

        try:
            check_translation(read, file.entry.size)
        except OperatorRefused as error:
            raise Invalid(f"the delivery's {file.entry.path} is refused: {error}") from error
    return True


def admit(connection: sa.Connection, ports: Ports, asset: Asset, stored: Sequence[Stored]) -> None:
    """In the transaction that freezes the record: refuse a second copy or a recalled one, and store a result."""
    assert asset.origin_contracts is not None
    lock_origins(connection, asset.organisation)
    check_not_recalled(connection, asset.organisation, asset.origin_contracts)
    for other, contracts in imports_from(connection, asset.organisation, asset.origin_contracts["ledger"]).items():
        is_second = other != asset.id and contracts["own"] == asset.origin_contracts["own"]
        if is_second and get_asset(connection, other).erased is None:
            raise Conflict("this delivery was imported in the meantime: repeat the import")
    if asset.kind == Kind.TRANSLATION:
        journal.record(connection, ports, asset, _result(ports, asset, stored))


def lock_model(connection: sa.Connection, translation: Asset) -> Asset:
    """Lock and return a translation's model. A model must be locked before its translations."""
    model = lock_asset(connection, models_of(connection, [translation])[translation.id].id)
    assert model is not None
    return model


def publish(connection: sa.Connection, ports: Ports, model: Asset, translation: Asset) -> None:
    """Let a locked model serve its acknowledged translation as its origin does, unless a requirement decides that."""
    add_stage(connection, translation.id, State.TRANSLATED, ports.clock.now())
    queue_result(connection, ports, translation)
    if model.erased is None and not guarded_aliases(connection, model):
        pins.pin_translation(connection, ports, model, translation)
    withhold(connection, ports, get_asset(connection, translation.id))


def _result(ports: Ports, translation: Asset, stored: Sequence[Stored]) -> JobEnded:
    from polyshare.runner.jobs import RunRecord

    assert translation.delivered is not None
    original = translation.delivered.translation.result
    assert original is not None
    measured = {
        name: value for name, value in Metadata.from_json(original.metadata).values().items() if name not in MIGRATED
    }
    manifest = Manifest.of(file.entry for file in stored)
    now = ports.clock.now()
    inputs = inputs_of(translation.job_request)
    record = RunRecord(translation.id, 1, "import", "urn:polyshare:delivery", now, translation.id, inputs=inputs)
    run = record.statement(manifest.entries, now=now)
    return JobEnded(
        at=now,
        outcome=COMPLETED,
        reason=None,
        is_cancelled=False,
        salt=ports.random.bytes(32).hex(),
        content_root=manifest.content_root.hex(),
        metadata=Metadata.seal(measured, ports.random.bytes).to_json(),
        run=run,
        provenance=sha256(rfc8785.dumps(run)).hexdigest(),
        files=[file.row("result") for file in stored],
    )
