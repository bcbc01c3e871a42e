"""Makes the document of a delivery, and its archive. Only somebody who could share the model can do that."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from hashlib import sha256
from typing import Any

import msgspec
import sqlalchemy as sa

from polyshare.core.api import MOST_RECALLS, Deliver, Delivery, LedgerProof, Recall
from polyshare.core.disk import tar
from polyshare.core.domain import decoding, row_values
from polyshare.core.domain.assets import Caller, Kind, alias_in
from polyshare.core.domain.delivery import DELIVERY
from polyshare.core.domain.manifest import LIST
from polyshare.errors import Conflict, Invalid, Unavailable
from polyshare.registry.catalogue.assets import Asset, find_assets
from polyshare.registry.catalogue.tables import assets, made_deliveries
from polyshare.registry.context import Ports
from polyshare.registry.operations import journal
from polyshare.registry.operations.access import find_content, find_to_govern
from polyshare.registry.operations.audit import note
from polyshare.registry.operations.deliveries.evidence import delivered, prove
from polyshare.registry.operations.evaluations.pins import served_translation
from polyshare.registry.operations.governance.confirmation import confirm, findings_about
from polyshare.registry.operations.governance.govern import check_registered, governed
from polyshare.registry.operations.journal.changes import DeliveryMade
from polyshare.registry.operations.readers import RECEIVERS
from polyshare.registry.operations.reading import content
from polyshare.registry.operations.reading.fetch_asset import chain, revocation_of
from polyshare.registry.operations.reading.prove import trust
from polyshare.registry.operations.rule import GOVERNABLE, caller_values, models_of, translates
from polyshare.registry.operations.uploads.stored_files import main_files
from polyshare.registry.operations.usable import check_answers, check_usable, is_usable
from polyshare.verify.checks import ProvenState, documents_of, encode_delivery, revocations_in
from polyshare.verify.ledger import Header, read_trust_root


def deliver(ports: Ports, caller: Caller, reference: str, body: Deliver) -> Delivery:
    """The delivery of a model with the translation that it serves, or of one translation.

    The delivery of a recalled model contains only recalls. Raises Conflict if there is no translation, or as `confirm`
    does, and Unavailable until the ledger has everything.
    """
    now = ports.clock.now()
    with ports.catalogue.reading() as connection:
        model, translation = _named(connection, caller, reference, now)
        named = translation or model
        is_recalled = not is_usable(connection, named)
        recalled = _recalled_deliveries(connection, caller, model, now)
    if is_recalled:
        recalled = [named, *(other for other in recalled if other.id != named.id)]
    recalls = [_recall(ports, asset) for asset in recalled[:MOST_RECALLS]]
    delivery = Delivery(schema="polyshare/delivery/1", chain=chain(ports), delivered=None, recalls=recalls)
    delivery.chain.rpc = None  # an internal address
    if is_recalled:
        with ports.catalogue.transaction() as connection:
            note(connection, caller, "deliver recall", model, now)
        return delivery

    if translation is None:
        raise Conflict(
            f"{reference} has no finished ONNX translation: run polyshare translate {model.reference} --wait"
        )
    check_answers(translation, reference)
    findings = findings_about(ports, caller, model.id)
    delivery.delivered = delivered(ports, caller, model, translation, alias_in(reference))
    delivery.delivered.row_values = row_values.as_field(findings)
    made = _with_same_proofs(ports, translation, delivery) if body.same_proofs else DeliveryMade(at=now)
    with ports.catalogue.transaction() as connection:
        translation = governed(connection, caller, translation.id, now)
        check_usable(connection, translation, reference)
        confirm(connection, ports, caller, translation, RECEIVERS, findings, body.reveal, name=model.reference)
        note(connection, caller, "deliver", model, now, detail={"translation": translation.id})
        journal.record(connection, ports, translation, made)
    return delivery


def archive(ports: Ports, caller: Caller, delivery: Delivery) -> tuple[int, Iterator[bytes]]:
    """The size and the pieces of a tar archive of the delivery's folder."""
    text = encode_delivery(delivery)
    files = [(DELIVERY, len(text), iter([text]))]
    for folder, document in documents_of(delivery.delivered).items() if delivery.delivered else ():
        content.open_content(ports, caller, document.id, *Kind)
        stored = main_files(ports, document.id)
        listing = [stored.blobs[LIST]] if LIST in stored.blobs else []
        for file in (*listing, *stored.each(ports)):
            pieces = content.read(ports, stored.key(file), file.size, file.offset)
            files.append((f"{folder}/{file.path}", file.size, pieces))
    return tar.size_of([file[:2] for file in files]), tar.pieces(files)


def _named(connection: sa.Connection, caller: Caller, reference: str, now: float) -> tuple[Asset, Asset | None]:
    """The model and the translation that a reference means. They can be erased."""
    asset = find_to_govern(connection, caller, reference, now)
    check_registered(asset, reference)
    if is_usable(connection, asset):  # a recall needs no access to the files
        find_content(connection, caller, asset.id, now, allow_revoked=False)
    if asset.kind == Kind.TRANSLATION:
        return find_to_govern(connection, caller, models_of(connection, [asset])[asset.id].id, now), asset
    if asset.kind.noun != "model":
        raise Invalid(f"{reference} is {asset.kind.with_article}: only models are delivered")
    return asset, served_translation(connection, asset, now) if is_usable(connection, asset) else None


def _recalled_deliveries(connection: sa.Connection, caller: Caller, model: Asset, now: float) -> list[Asset]:
    """The delivered translations of the model's versions that are recalled by now, the newest first."""
    versions = assets.alias()
    is_version = versions.c.name == model.name if model.name else versions.c.id == model.id
    of_name = sa.select(versions.c.id).where(versions.c.organisation == model.organisation, is_version)
    query = sa.select(assets).where(
        translates(of_name), assets.c.id.in_(sa.select(made_deliveries.c.asset)), GOVERNABLE
    )
    found = find_assets(connection, query.order_by(assets.c.created.desc()), caller_values(caller, now))
    return [translation for translation in found if not is_usable(connection, translation)]


def _recall(ports: Ports, asset: Asset) -> Recall:
    address = asset.on_ledger[1]
    recall = Recall(address=address, revoked=revocation_of(asset), proof=prove(ports, address))
    state = ProvenState(recall.proof, Header(recall.proof.block.header))
    if not revocations_in(recall, state.asset, read_trust_root(ports.settings.trust_root)):
        raise Unavailable(f"the recall of {asset.reference} is not on the ledger yet: try again")
    return recall


def _with_same_proofs(ports: Ports, translation: Asset, delivery: Delivery) -> DeliveryMade:
    """Give a delivery the proofs of the first delivery that had the same contents. Returns the change to record.

    Proofs have only what is public on the ledger, so an erasure can leave them.
    """
    assert delivery.delivered is not None
    parts = delivery.delivered
    proven: Sequence[Any] = [
        parts.model,
        parts.translation,
        *filter(None, [parts.move]),
        *parts.scores,
        *delivery.recalls,
    ]
    vouching = trust(ports)
    signers = vouching.validators.addresses if vouching.validators else vouching.log
    contents = sha256(msgspec.json.encode([_without_proofs(delivery), signers], order="sorted")).hexdigest()
    first = sa.select(made_deliveries.c.proofs).filter_by(asset=translation.id, contents=contents)
    with ports.catalogue.reading() as connection:
        stored = connection.scalar(first.order_by(made_deliveries.c.row).limit(1))
    if stored is None:
        proofs = msgspec.to_builtins([part.proof for part in proven])
        return DeliveryMade(at=ports.clock.now(), contents=contents, proofs=proofs)
    for part, proof in zip(proven, decoding.convert(stored, list[LedgerProof]), strict=True):
        part.proof = proof
    return DeliveryMade(at=ports.clock.now())


def _without_proofs(value: object) -> object:
    if isinstance(value, msgspec.Struct):
        return _without_proofs(msgspec.to_builtins(value))
    if isinstance(value, dict):
        return {name: _without_proofs(inner) for name, inner in value.items() if name != "proof"}
    return list(map(_without_proofs, value)) if isinstance(value, list) else value
