"""Imports a delivery. Every request verifies its document, applies its recalls, and renews the stored proofs.

The model becomes an imported model, and its translation a translation without a job. Each is registered like any
upload, so an interrupted import continues with the folder that is missing.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Any, Literal

import msgspec
import sqlalchemy as sa

from polyshare.core.api import (
    AssetDocument,
    Delivered,
    Delivery,
    ImportDelivery,
    Imported,
    Registered,
    Registration,
    Uploading,
)
from polyshare.core.domain import row_values, signature
from polyshare.core.domain.assets import UNACKNOWLEDGED, Caller, Kind, Role, Visibility, reference_of
from polyshare.core.domain.delivery import (
    DELIVERY,
    ORIGIN_CONTRACT,
    ORIGIN_NAME,
    ORIGIN_ROW_VALUES,
    ORIGIN_TRUST,
    OriginContracts,
    ledger_name,
)
from polyshare.core.domain.job_request import TRANSLATION_SCHEMA, TranslationRequest
from polyshare.core.domain.manifest import Manifest
from polyshare.core.domain.metadata import Metadata
from polyshare.core.domain.trust_root import TrustRoot
from polyshare.errors import Conflict, Forbidden, Invalid, Mismatch
from polyshare.registry.catalogue.assets import Asset, OriginProofs, find_assets
from polyshare.registry.catalogue.locks import lock_asset
from polyshare.registry.catalogue.tables import assets
from polyshare.registry.context import Ports
from polyshare.registry.operations import journal
from polyshare.registry.operations.access import organisation_of, readable_among
from polyshare.registry.operations.deliveries.origins import remember_recalls, trusted_roots
from polyshare.registry.operations.journal.changes import OriginProven
from polyshare.registry.operations.registration.declare import (
    Declaration,
    commitment_of,
    declare,
    inline_files,
    manifest_of,
)
from polyshare.registry.operations.registration.received import check_not_recalled, copy_of, imports_from, lock_origins
from polyshare.registry.operations.registration.register import acknowledge, registered
from polyshare.registry.operations.revocation import lock_and_revoke
from polyshare.registry.operations.rule import translates
from polyshare.registry.operations.same_files import twins_of
from polyshare.registry.operations.usable import check_usable
from polyshare.verify.checks import (
    check_delivered,
    check_manifest,
    check_recall,
    family_of,
    inherited_metadata,
    naming_recalls,
    problem_of,
    proven_state,
)
from polyshare.verify.ledger import Record, read_trust_root, trust_root_document

_LONGEST_REASON = 1000  # characters, as of any revocation
_OF_REQUEST = "dtype", "max_loss", "own_outputs"  # the fields that decide whether a translation stands for its model


@dataclass(frozen=True, slots=True)
class _Verified:
    """A model and its translation that a trusted origin proves."""

    delivered: Delivered
    root: TrustRoot
    proven_at: int
    model: OriginContracts
    translation: OriginContracts

    @property
    def proofs(self) -> OriginProofs:
        return OriginProofs(proven_at=self.proven_at, delivered=msgspec.to_builtins(self.delivered))

    def fields(self, contracts: OriginContracts) -> dict[str, str]:
        """The metadata fields with which the record of an import names its origin."""
        return {
            ORIGIN_NAME: reference_of(self.delivered.model),
            ORIGIN_CONTRACT: contracts["own"],
            ORIGIN_TRUST: json.dumps(trust_root_document(self.root), sort_keys=True),
        }


def import_delivery(
    ports: Ports,
    caller: Caller,
    body: ImportDelivery,
    key: str | None,
    *,
    reserved: str | None = None,
    stored: Mapping[str, str] = {},
) -> Imported | Registered | Uploading:
    """Import one folder of a delivery, unless the registry has it. Without `body.folder`, report which are missing.

    Raises Forbidden for an untrusted origin, Mismatch if the delivery is not verified, and Conflict if its model is
    recalled and was never imported.
    """
    organisation = organisation_of(caller, body.organisation)
    if body.delivery is None:
        raise Invalid(f"the request has no {DELIVERY}")
    ledger = ledger_name(body.delivery.chain.chain_id, body.delivery.chain.registry)
    root = _trusted_root(ports, organisation, ledger, body.delivery)
    recalled = _apply_recalls(ports, caller, organisation, ledger, body.delivery, root)
    found = _with_recalled(ports, caller, recalled)
    if body.delivery.delivered is None:
        return found

    with naming_recalls(found):
        verified = _verify(body.delivery.delivered, root, ledger)
    with ports.catalogue.reading() as connection:
        model, translation = (copy_of(connection, organisation, one) for one in (verified.model, verified.translation))
        if translation is None or translation.id not in recalled:
            check_not_recalled(connection, organisation, verified.translation)
        elif body.folder is None:
            return found
    model, translation = (one and _renewed(ports, caller, one, verified) for one in (model, translation))
    if body.folder is None:
        with naming_recalls(found):
            _check_same_import(model, body)
        return _with_imports(found, verified, model, translation)
    if existing := model if body.folder == "model" else translation:
        return registered(existing)
    declaration = _declaration(body, organisation, verified, model)
    declaration = replace(declaration, reserved=reserved, stored=stored, allow_revoked=body.allow_revoked)
    return declare(ports, caller, declaration, key)


def _trusted_root(ports: Ports, organisation: str, ledger: str, delivery: Delivery) -> TrustRoot:
    """The trust root of a delivery's origin. Raises Forbidden if the organisation doesn't trust the origin.

    A delivery that has only recalls names no organisation, so the newest trust root of its ledger counts.
    """
    with ports.catalogue.reading() as connection:
        roots = trusted_roots(connection, organisation, ledger)
    newest_origin = next(reversed(roots), "ORGANISATION")  # a placeholder in the advice, if there is none
    origin = delivery.delivered.model.organisation if delivery.delivered else newest_origin
    if origin not in roots:
        raise Forbidden(
            f"{organisation} doesn't trust the origin of this delivery, {origin} on the ledger {ledger}. An admin"
            f" can get its trust root through a trusted channel, and run polyshare trust origin FILE {origin}"
        )
    return roots[origin]


def _apply_recalls(
    ports: Ports, caller: Caller, organisation: str, ledger: str, delivery: Delivery, root: TrustRoot
) -> list[str]:
    """Revoke the imports that the delivery recalls, and return their ids. The origin's proof is the authority."""
    reasons: dict[str, str] = {}
    for recall in delivery.recalls:
        proven, own = check_recall(recall, root), recall.address.lower()
        reasons = proven | reasons
        if own in proven:  # a recall states the reason of its own contract, but may lack those of its sources
            reasons[own] = proven[own]
    if not reasons:
        return []
    recalled = []
    with ports.catalogue.transaction() as connection:
        lock_origins(connection, organisation)
        remember_recalls(connection, ports, organisation, ledger, reasons)
        for asset, contracts in imports_from(connection, organisation, ledger).items():
            revoked = [address for address in (contracts["own"], *contracts["sources"]) if address in reasons]
            if revoked:
                _revoke(connection, ports, caller, asset, f"recalled by its origin, where {reasons[revoked[0]]}")
                recalled.append(asset)
    if not recalled and delivery.delivered is None:
        raise Conflict(f"nothing was imported: the origin has recalled this model ({next(iter(reasons.values()))})")
    return recalled


def _revoke(connection: sa.Connection, ports: Ports, caller: Caller, asset_id: str, reason: str) -> None:
    """Revoke an import. Like any revocation, this includes the versions with the same files, and their translations."""
    asset = lock_asset(connection, asset_id)
    assert asset is not None
    admin = Caller(caller.subject, {asset.organisation: Role.ADMIN})
    twins = twins_of(connection, admin, asset, ports.clock.now())
    roots = [asset.id, *(twin.id for twin in twins if twin.origin_contracts is None)]  # an origin recalls its own twins
    translations = sa.select(assets).where(translates(roots), assets.c.record.is_not(None))
    revoked = [*roots, *(one.id for one in find_assets(connection, translations))]
    lock_and_revoke(connection, ports, caller, revoked, reason[:_LONGEST_REASON])


def _with_recalled(ports: Ports, caller: Caller, recalled: list[str]) -> Imported:
    with ports.catalogue.reading() as connection:
        readable = readable_among(connection, caller, recalled, ports.clock.now())
        shown = find_assets(connection, sa.select(assets).where(assets.c.id.in_(readable)).order_by(assets.c.created))
    return Imported(recalled=[asset.reference for asset in shown], recalled_unlisted=len(recalled) - len(shown))


def _verify(delivered: Delivered, root: TrustRoot, ledger: str) -> _Verified:
    report = check_delivered(delivered, root)
    if report.verdict == "revoked":
        raise Conflict(f"nothing was imported: the origin has recalled this model ({problem_of(report)})")
    if report.verdict != "verified" or report.time is None:
        raise Mismatch(f"nothing was imported: the delivery is not verified: {problem_of(report)}")

    def contracts_of(document: AssetDocument) -> OriginContracts:
        assert document.proof is not None
        own, *sources = family_of(document.address, proven_state(document.proof, root).asset, root)
        return OriginContracts(
            ledger=ledger, own=f"0x{own.address.hex()}", sources=[f"0x{one.address.hex()}" for one in sources]
        )

    return _Verified(delivered, root, report.time, contracts_of(delivered.model), contracts_of(delivered.translation))


def _renewed(ports: Ports, caller: Caller, asset: Asset, verified: _Verified) -> Asset:
    """Give an earlier import the newer proofs. Raises Conflict if the caller can't use that import."""
    if asset.state in UNACKNOWLEDGED:
        acknowledge(ports, asset)
    with ports.catalogue.transaction() as connection:
        locked = lock_asset(connection, asset.id)
        assert locked is not None
        if locked.origin_proofs is not None and locked.origin_proofs["proven_at"] < verified.proven_at:
            proofs = OriginProofs(proven_at=verified.proven_at, delivered=_newest_evidence(locked, verified.delivered))
            journal.record(connection, ports, locked, OriginProven(at=ports.clock.now(), proofs=proofs))
    with ports.catalogue.reading() as connection:
        if not readable_among(connection, caller, [asset.id], ports.clock.now()):
            raise Conflict(f"{asset.owner} has imported this model, and you can't read it: ask for access")
        check_usable(connection, locked, locked.reference, "import another version")
    return locked


def _check_same_import(model: Asset | None, body: ImportDelivery) -> None:
    """Raises Conflict if a repeated import asks for a name or for metadata that the first one didn't set."""
    if model is None:
        return
    sealed = Metadata.from_json(model.metadata).values()
    has_other_metadata = any(sealed.get(name) != value for name, value in body.metadata.items())
    if has_other_metadata or body.name not in (None, model.name):
        raise Conflict(
            f"this model was imported as {model.reference}, whose name and metadata can't change: leave these options"
            " out, or erase that import first"
        )


def _newest_evidence(asset: Asset, newer: Delivered) -> dict[str, Any]:
    """The evidence of a newer delivery, completed with the alias's move and the scores that only the earlier one has.

    The earlier evidence stays if the origin has changed its keys: the asset's record commits to the former ones.
    """
    earlier = asset.delivered
    assert earlier is not None
    assert asset.origin_proofs is not None
    if earlier.translation.address == newer.translation.address:
        scores = {one.address: one for one in (*earlier.scores, *newer.scores)}
        newer = msgspec.structs.replace(newer, move=newer.move or earlier.move, scores=list(scores.values()))
    sealed_root = read_trust_root(json.loads(str(Metadata.from_json(asset.metadata)[ORIGIN_TRUST])))
    is_verified = check_delivered(newer, sealed_root).verdict == "verified"
    evidence: dict[str, Any] = msgspec.to_builtins(newer if is_verified else earlier)
    return evidence


def _with_imports(found: Imported, verified: _Verified, model: Asset | None, translation: Asset | None) -> Imported:
    imports: dict[Literal["model", "onnx"], Asset | None] = {"model": model, "onnx": translation}
    proven_at = verified.proven_at
    if translation and translation.origin_proofs:  # an earlier import may have had a newer proof
        proven_at = max(proven_at, translation.origin_proofs["proven_at"])
    return msgspec.structs.replace(
        found,
        model=model and registered(model),
        translation=translation and translation.id,
        missing=[folder for folder, asset in imports.items() if asset is None],
        origin=reference_of(verified.delivered.model),
        proven_at=proven_at,
    )


def _declaration(body: ImportDelivery, organisation: str, verified: _Verified, model: Asset | None) -> Declaration:
    manifest = manifest_of(body.files)
    if body.folder == "model":
        check_manifest(verified.delivered.model, manifest, "model")
        return _of_model(body, organisation, verified, manifest)
    check_manifest(verified.delivered.translation, manifest, "onnx")
    if model is None:
        raise Conflict("register the files of the folder model first")
    return _of_translation(body, verified, manifest, model)


def _of_model(body: ImportDelivery, organisation: str, verified: _Verified, manifest: Manifest) -> Declaration:
    original = verified.delivered.model
    metadata = body.metadata
    if signature.FIELD not in metadata:  # a signature covers all metadata
        metadata = inherited_metadata(original, metadata)
    name, visibility = body.name or original.name, body.visibility or Visibility.PRIVATE
    fields: dict[str, Any] = {"trained_by_platform": False, **verified.fields(verified.model)}
    if findings := _row_values(verified.delivered):
        fields[ORIGIN_ROW_VALUES] = findings
    return Declaration(
        Kind.IMPORTED_MODEL,
        Registration(organisation=organisation, name=name, metadata=metadata, visibility=visibility),
        manifest,
        fields=fields,
        inline=inline_files(body.files),
        origin=(verified.model, verified.proofs),
    )


def _row_values(delivered: Delivered) -> str:
    """Anybody could remove findings from the delivery's own list, but not from the sealed metadata."""
    model = delivered.model
    stated = [delivered.row_values, Metadata.from_json(model.metadata).values().get(ORIGIN_ROW_VALUES)]
    if model.result is not None:
        stated.append(Metadata.from_json(model.result.metadata).values().get(row_values.FIELD))
    return row_values.as_field(finding for text in stated if text for finding in row_values.from_field(str(text)))


def _of_translation(body: ImportDelivery, verified: _Verified, manifest: Manifest, model: Asset) -> Declaration:
    original = verified.delivered.translation
    assert original.request is not None
    asked = original.request.request
    opset = Record.decode(Kind.TRANSLATION, bytes.fromhex(original.record)).opset or 0
    options: Any = {name: asked[name] for name in _OF_REQUEST if name in asked}
    request: TranslationRequest = {
        "schema": TRANSLATION_SCHEMA,
        "environment": str(asked["environment"]),
        "gate": "",
        "opset": opset,
        "inputs": {"model": commitment_of(model)},
        "limits": {},
        "allow_revoked": False,
    }
    request.update(options)
    sealed = Metadata.from_json(original.metadata).values()
    fields = {name: sealed[name] for name in ("format", "opset", "environment", "reduced_to") if name in sealed}
    return Declaration(
        Kind.TRANSLATION,
        Registration(organisation=model.organisation),
        manifest,
        [(model.id, "model")],
        request,
        fields=fields | verified.fields(verified.translation),
        inline=inline_files(body.files),
        origin=(verified.translation, verified.proofs),
    )
