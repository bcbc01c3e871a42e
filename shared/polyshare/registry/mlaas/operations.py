"""The operations of the original platform's REST API (docs/mlaas.md), built on the registry's own operations.

In this API, one call reserves an id, and a later call registers the asset with that id.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from hashlib import sha256
from typing import Any

import msgspec
import sqlalchemy as sa

from polyshare.core.api import AssetDocument, RegisterImportedModel, RegisterModel
from polyshare.core.domain.assets import Caller, Kind, State
from polyshare.core.domain.hashing import Digest
from polyshare.core.domain.manifest import Entry, check_path
from polyshare.errors import Conflict, Invalid, Mismatch, NotFound
from polyshare.registry.catalogue.assets import Asset, find_assets
from polyshare.registry.catalogue.tables import assets
from polyshare.registry.context import Ports
from polyshare.registry.mlaas import bodies
from polyshare.registry.operations.access import find, find_at_address, organisation_of
from polyshare.registry.operations.reading import fetch_asset as fetch
from polyshare.registry.operations.reading.prove import contract
from polyshare.registry.operations.registration.caveats import gpu_warnings
from polyshare.registry.operations.registration.environments import pin_current
from polyshare.registry.operations.registration.files import register_imported
from polyshare.registry.operations.registration.models import register_model
from polyshare.registry.operations.registration.register import confirm, uploading
from polyshare.registry.operations.registration.reserve import details_of, is_reserved, reserve
from polyshare.registry.operations.registration.staging import Staging
from polyshare.registry.operations.storage.room import check_room
from polyshare.registry.operations.tallies import counting_refusal
from polyshare.registry.operations.usable import is_usable
from polyshare.verify import Report
from polyshare.verify.checks import Steps
from polyshare.verify.ledger import read_trust_root

KINDS: dict[bodies.Type, Kind] = {
    "dataset": Kind.DATASET,
    "model": Kind.MODEL,
    "model_unverified": Kind.IMPORTED_MODEL,
}
_NEWEST = 200  # how many of the caller's newest assets are compared with the body of a registration
_HASH = re.compile(r"(?:sha256:)?([0-9a-fA-F]{64})")


def reserve_dataset(ports: Ports, caller: Caller, body: bodies.ReserveDataset) -> bodies.DatasetReserved:
    """Reserve an id for a dataset that will be uploaded to the inbox. Raises Invalid, Forbidden, TooLarge."""
    organisation = str(body.organization_id)
    details: dict[str, Any] = {}
    if body.size_bytes is not None:
        details["size_bytes"] = body.size_bytes
    if body.hash is not None:
        details["hash"] = hash_of(body.hash)
    fields = {"samples_dimension": _flat(body.samples_dimension)}
    with counting_refusal(ports):
        check_room(ports, organisation_of(caller, organisation), body.size_bytes or 0)
    asset = reserve(ports, caller, Kind.DATASET, organisation, details, fields)
    return bodies.DatasetReserved(asset, f"{organisation}/{asset}/")


def reserve_model(ports: Ports, caller: Caller, body: bodies.ReserveModel) -> bodies.ModelReserved:
    """Reserve an id for a model that will be trained here.

    Raises NotFound for its dataset, Invalid for an image that can't be pinned to a digest, and Forbidden.
    """
    parameters, dataset = body.model_params, body.data_params.dataset_id
    organisation_of(caller, str(parameters.organization_id))  # check the role before anything else
    with ports.catalogue.reading() as connection:
        found = find(connection, caller, dataset, ports.clock.now())
    if found.kind != Kind.DATASET:
        raise Invalid(f"{dataset} is {found.kind.with_article}, not a dataset")
    details = {"dataset": found.id, "image": _image(ports, parameters.train_image)}
    fields: dict[str, Any] = {"developer_id": parameters.developer_id}
    if parameters.res_hash is not None:
        fields["res_hash"] = hash_of(parameters.res_hash)
    return bodies.ModelReserved(reserve(ports, caller, Kind.MODEL, str(parameters.organization_id), details, fields))


def _image(ports: Ports, text: str) -> str:
    """The pinned environment of an image's name."""
    return pin_current(ports, text if text.startswith(("uv:", "oci:")) else f"oci:{text}")


def reserve_unverified(ports: Ports, caller: Caller, body: bodies.ReserveUnverified) -> bodies.ModelReserved:
    """Reserve an id for a model that was trained elsewhere. Raises Invalid, Forbidden."""
    details = {} if body.hash is None else {"hash": hash_of(body.hash)}
    fields = {"developer_id": body.developer_id}
    return bodies.ModelReserved(reserve(ports, caller, Kind.IMPORTED_MODEL, str(body.organization_id), details, fields))


def train(ports: Ports, caller: Caller, model: str, parameters: dict[str, Any]) -> bodies.ModelAccepted:
    """Register a reserved model with these parameters and start its training. Idempotent.

    Raises NotFound, Invalid, and Conflict if it was started with other parameters or its dataset is not registered.
    """
    row = own(ports, caller, model, Kind.MODEL)
    if not is_reserved(row):
        training = row.training_request
        if training is None or training["parameters"] != parameters:
            raise Conflict(f"{model} was started with other parameters: reserve another model for these")
        confirm(ports, model)
    else:
        details = details_of(row)
        body = RegisterModel(
            organisation=row.organisation,
            metadata=row.fields,
            dataset=details["dataset"],
            image=details["image"],
            parameters=parameters,
        )
        register_model(ports, caller, body, None, reserved=model)
    return _accepted(ports, caller, model)


def put_model(
    ports: Ports, caller: Caller, model: str, name: str, content: Iterator[bytes], length: int = 0
) -> bodies.ModelAccepted:
    """Store the file of a reserved unverified model and register it. Idempotent.

    `length` is that of the request, if it is known. Raises NotFound, TooLarge, Mismatch if the file differs from the
    announced hash, Conflict if the model has another file.
    """
    row = own(ports, caller, model, Kind.IMPORTED_MODEL)
    path = _file_name(name)
    if is_reserved(row):
        with Staging(ports, caller, row.kind, row.organisation, model, announced=length) as staging:
            file, announced = staging.add(path, content), details_of(row).get("hash")
            if not file.size:
                raise Invalid("the file is empty")
            if announced not in (None, file.digest):
                raise Mismatch(f"the file has digest {file.digest}, but {announced} was announced")
            body = RegisterImportedModel(organisation=row.organisation, metadata=row.fields, files=[file])
            register_imported(ports, caller, body, None, reserved=model, stored=staging.stored)
    else:
        digest = sha256()
        for piece in content:
            digest.update(piece)
        confirm(ports, model)
        registered = _content(fetch.document(ports, caller, model))
        if [(entry.path, entry.digest.sha256) for entry in registered] != [(path, digest.digest())]:
            raise Conflict(f"{model} already has another file: reserve another id for this one")
    return _accepted(ports, caller, model)


def describe(ports: Ports, caller: Caller, model: str) -> bodies.ModelDescription:
    """Describe a model. Raises NotFound, Erased."""
    row = _readable(ports, caller, model, Kind.MODEL, Kind.IMPORTED_MODEL)
    document = _document(ports, caller, row)
    listed = _content(document) if document is not None else []
    registration = _registration(row, document)
    return bodies.ModelDescription(
        **registration,
        dataset_id=registration["data_params"].dataset_id or None,
        train_image=registration["model_params"].train_image or None,
        model_id=row.id,
        type=type_of(row),
        state=row.state,
        params=dict(row.parameters),
        contract=row.address,
        anchored=row.anchored is not None,
        reason=row.reason,
        revoked=row.revoked is not None,
        files=[{"path": e.path, "size": e.size, "digest": str(e.digest)} for e in listed],
        metadata=dict(row.fields),
    )


def _document(ports: Ports, caller: Caller, row: Asset) -> AssetDocument | None:
    return fetch.document(ports, caller, row.id) if row.record is not None else None


def _registration(row: Asset, document: AssetDocument | None) -> dict[str, Any]:
    """The fields of `bodies.Registration`."""
    details = details_of(row) if is_reserved(row) else {}
    parents = document.lineage if document is not None else []
    dataset = next((parent.id for parent in parents if parent.kind == "dataset" and parent.id), None)
    request = row.job_request
    image = request["environment"] if request else details.get("image")
    entries = _content(document) if document is not None else []
    hash = str(entries[0].digest) if len(entries) == 1 else details.get("hash")
    developer = row.fields.get("developer_id", row.owner)
    announced = row.fields.get("res_hash", hash)
    return {
        "organization_id": row.organisation,
        "developer_id": developer,
        "samples_dimension": row.fields.get("samples_dimension", ""),
        "size_bytes": sum(entry.size for entry in entries) or details.get("size_bytes"),
        "hash": hash,
        "model_params": bodies.ModelParameters(developer, row.organisation, image or "", announced),
        "data_params": bodies.DataParameters(details.get("dataset") or dataset or ""),
    }


def contract_of(ports: Ports, caller: Caller, type: str, body: bodies.FindContract) -> bodies.ContractFound:
    """The contract of an asset. Raises NotFound, and Conflict if it is not registered yet."""
    named = [value for value in (body.id, body.model_id, body.dataset_id) if value]
    if len(named) > 1 or not (named or body.organization_id or body.model_params):
        raise Invalid("name one asset, with model_id, dataset_id or id, or send the body that registered it")
    row = _readable(ports, caller, named[0], kind_of(type)) if named else _registered_with(ports, caller, type, body)
    if row.address is None:
        raise Conflict(f"{row.id} has no contract yet: upload its files or start its training first")
    return bodies.ContractFound(type_of(row), row.id, row.address, row.address, row.anchored is not None)


def _registered_with(ports: Ports, caller: Caller, type: str, body: bodies.FindContract) -> Asset:
    """The caller's newest asset that was registered with this body. Raises NotFound."""
    wanted = {name: value for name, value in _flat_fields(body).items() if value not in ("", None)}
    if "train_image" in wanted:
        wanted["train_image"] = _image(ports, wanted["train_image"])
    mine = sa.select(assets).where(
        assets.c.kind == kind_of(type),
        assets.c.organisation == str(wanted.get("organization_id")),
        assets.c.owner == caller.subject,
        assets.c.organisation.in_(caller.organisations),
    )
    with ports.catalogue.reading() as connection:
        rows = find_assets(connection, mine.order_by(assets.c.created.desc()).limit(_NEWEST))
    for row in rows:
        if row.erased is None:
            found = _flat_fields(_registration(row, _document(ports, caller, row)))
            if all(str(found[name]) == str(value) for name, value in wanted.items()):
                return row
    raise NotFound(f"you have no {type} that was registered with this body: register it first")


def _flat_fields(registration: Any) -> dict[str, Any]:
    """The fields of a registration that are set, in one comparable form."""
    fields: dict[str, Any] = msgspec.to_builtins(registration)
    fields |= (fields.pop("model_params", None) or {}) | (fields.pop("data_params", None) or {})
    for name in ("hash", "res_hash"):
        if fields.get(name):
            fields[name] = hash_of(fields[name])
    if "samples_dimension" in fields:
        fields["samples_dimension"] = _flat(fields["samples_dimension"])
    return fields


def read_contract(ports: Ports, caller: Caller, type: str, address: str) -> bodies.ContractDescription:
    """Describe the contract at an address. Raises NotFound, Erased, and Unavailable if the node does not answer."""
    row = at_address(ports, caller, address, type)
    registration = _registration(row, _document(ports, caller, row))
    state = contract(ports, caller, row.id)
    return bodies.ContractDescription(**registration, **msgspec.structs.asdict(state), contract=state)


def at_address(ports: Ports, caller: Caller, address: str, type: str | None = None) -> Asset:
    """The asset whose contract has this address. Raises NotFound, also without read access."""
    kinds = [kind_of(type)] if type else list(KINDS.values())
    with ports.catalogue.reading() as connection:
        row = find_at_address(connection, caller, address, kinds, ports.clock.now())
    if row is None:
        raise NotFound(f"there is no contract {address[:100]!r} of a {type or 'dataset or model'} that you can read")
    return row


def verify(ports: Ports, caller: Caller, address: str, res_hash: str, type: str | None) -> bodies.ContractVerified:
    """Check that the asset at an address has this hash, agrees with the ledger, and is usable.

    The hash must be that of the asset's only file, or its content root. Raises NotFound, Erased, Invalid.
    """
    wanted = hash_of(res_hash)
    row = at_address(ports, caller, address, type)
    document = fetch.document(ports, caller, row.id)
    entries, content = _content(document), document.result.content if document.result else document.content
    hashes = {f"sha256:{content.root}"} if content is not None else set()
    if len(entries) == 1:
        hashes.add(str(entries[0].digest))
    is_equal = wanted in hashes
    steps = Steps(document, [], read_trust_root(ports.settings.trust_root), allow_revoked=True)
    if steps.check_document():
        steps.check_ledger(ports.ledger().asset)
    report = Report(address, tuple(steps.checks))
    with ports.catalogue.reading() as connection:
        is_recalled = not is_usable(connection, row)
    return bodies.ContractVerified(
        address=address.lower(),
        id=row.id,
        type=type_of(row),
        res_hash=wanted,
        verified=is_equal and report.verdict == "verified" and not is_recalled,
        revoked=is_recalled,
        checks=[
            bodies.Checked("res_hash", "proven" if is_equal else "refuted", _explain(wanted, hashes, entries)),
            *(bodies.Checked(check.name, check.outcome, check.detail) for check in steps.checks),
        ],
    )


def hash_of(text: str) -> str:
    """Normalise a hash of 64 hex digits, with or without a prefix, to `sha256:<hex>`. Raises Invalid."""
    form = _HASH.fullmatch(text)
    if form is None:
        raise Invalid(f"{text[:100]!r} is not a hash: use the 64 hex digits of a SHA-256")
    return f"sha256:{form[1].lower()}"


def kind_of(type: str) -> Kind:
    for known, kind in KINDS.items():
        if known == type:
            return kind
    raise NotFound(f"unknown contract type {type[:50]!r}; supported: {', '.join(KINDS)}")


def type_of(row: Asset) -> bodies.Type:
    return next(name for name, kind in KINDS.items() if kind == row.kind)


def _readable(ports: Ports, caller: Caller, asset: str, *kinds: Kind) -> Asset:
    with ports.catalogue.reading() as connection:
        row = find(connection, caller, asset, ports.clock.now())
    if row.kind not in kinds:
        raise NotFound(f"{asset} is {row.kind.with_article}")
    return row


def own(ports: Ports, caller: Caller, model: str, kind: Kind) -> Asset:
    """The caller's own model. Raises NotFound, Erased, Conflict if it failed, Invalid if it is of another kind."""
    with ports.catalogue.reading() as connection:
        row = uploading(connection, caller, model)
    if row.kind != kind:
        raise Invalid(f"{model} is {row.kind.with_article}, not a {kind.noun}")
    if row.state == State.FAILED and row.record is None:
        raise Conflict(f"{model} failed ({row.reason}): reserve another id")
    return row


def _accepted(ports: Ports, caller: Caller, model: str) -> bodies.ModelAccepted:
    with ports.catalogue.reading() as connection:
        row = uploading(connection, caller, model)
    return bodies.ModelAccepted(row.id, row.state, row.on_ledger[1], gpu_warnings(ports, row.id))


def _content(document: AssetDocument) -> list[Entry]:
    content = document.result.content if document.result is not None else document.content
    listed = content.files if content is not None else []
    return [Entry(file.path, Digest.parse(file.digest, file.size, file.parts_root)) for file in listed]


def _explain(wanted: str, hashes: set[str], entries: list[Entry]) -> str:
    if wanted in hashes:
        return f"{wanted} is the hash of the registered content"
    if len(entries) != 1:
        return f"the asset has {len(entries)} files: compare its content root instead of a file's hash"
    return f"the registered file has digest {entries[0].digest}, not {wanted}"


def _flat(value: Any) -> Any:
    """A value for metadata, which can't be nested: lists are encoded as JSON text."""
    return value if isinstance(value, str | int | float | bool) or value is None else json.dumps(value)


def _file_name(name: str) -> str:
    """The client's file name, or "model" if it is not valid here."""
    try:
        return check_path(name.replace("\\", "/").rpartition("/")[2])
    except Invalid:
        return "model"
