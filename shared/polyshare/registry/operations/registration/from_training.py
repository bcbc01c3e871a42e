"""The parts of a training that its model's translation gets: the source, the packages, and an adapter's base."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field
from pathlib import PurePosixPath

import sqlalchemy as sa

from polyshare.core.api import Translate
from polyshare.core.domain.assets import Caller, Kind, Visibility
from polyshare.core.domain.channels import EXAMPLES, PACKAGES, base_role
from polyshare.core.domain.job_request import FromTraining, trained_by
from polyshare.core.domain.saved import RESUMED, spare_checkpoints
from polyshare.errors import Conflict
from polyshare.registry.catalogue.assets import Asset, read_asset
from polyshare.registry.catalogue.files import WORK, file_rows
from polyshare.registry.catalogue.tables import assets, parents
from polyshare.registry.context import Ports
from polyshare.registry.operations.access import check_work_reader, is_work_reader
from polyshare.registry.operations.rule import READABLE, caller_values
from polyshare.registry.operations.uploads.stored_files import stored_paths
from polyshare.runner.translation import Translator
from polyshare.toolkit.pickled import versions


@dataclass(frozen=True, slots=True)
class Inherited:
    fields: FromTraining  # of the translation's request
    inputs: dict[str, str] = field(default_factory=dict)  # ids by role
    visibility: Visibility | None = None  # of the translation, if it can't have the readers of its model


def inherited(ports: Ports, caller: Caller, body: Translate, model: Asset, translator: Translator) -> Inherited:
    """The parts that the translator can use and the caller can read."""
    training = model.training_request
    if training is None:
        return Inherited({})
    fields: FromTraining = {"trained_by": trained_by(training)}
    if checkpoint := spare_checkpoint(ports, caller, model, body):
        fields["checkpoint"] = checkpoint
    elif _has_readable_examples(ports, caller, model):  # they have the answers of the chosen checkpoint
        fields["examples"] = True
    readable = _readable_inputs(ports, caller, model)
    packages = {PACKAGES: readable[PACKAGES].id} if PACKAGES in readable and body.packages is None else {}
    if translator.environment in versions.TRANSLATORS:
        return Inherited(fields, packages)
    if translator.name == "onnx":
        return Inherited(fields)

    inputs = {}
    if source := training.get("source"):
        fields["code"] = source
    is_described = fields["trained_by"] == "observed program" or body.signature is not None
    if packages and is_described:
        inputs.update(packages)
        fields["packages_last"] = True
    bases = _bases(ports, caller, model, readable)
    for number, (channel, base) in enumerate(bases.items()):
        role = base_role(channel, number)
        inputs[role] = base.id
        fields.setdefault("bases", {})[role] = channel
    return Inherited(fields, inputs, _own_visibility(model, bases.values()))


def spare_checkpoint(ports: Ports, caller: Caller, model: Asset, body: Translate) -> dict[str, str]:
    """The files of the checkpoint that a request names, if the training has left it out of its model.

    Their digests are in the run record, so the ledger covers them. Raises Forbidden, or Conflict if they were pruned.
    """
    named = PurePosixPath(body.file or str((body.signature or {}).get("model") or ""))
    spare = spare_checkpoints(model.run) or {}
    place = named.parent if f"{named.parent}/config.json" in spare else named
    chosen = {path: digest for path, digest in spare.items() if f"{path}/".startswith((f"{place}/", f"{place}."))}
    if chosen:
        with ports.catalogue.reading() as connection:
            check_work_reader(connection, caller, model, ports.clock.now())
            if not chosen.keys() <= _work_paths(connection, model):
                raise Conflict(f"the checkpoint {named} of {model.reference} was pruned")
    return chosen


def _has_readable_examples(ports: Ports, caller: Caller, model: Asset) -> bool:
    with ports.catalogue.reading() as connection:
        has_examples = any(path.startswith(EXAMPLES) for path in _work_paths(connection, model))
        return has_examples and is_work_reader(connection, caller, model, ports.clock.now())


def _work_paths(connection: sa.Connection, model: Asset) -> set[str]:
    return {row.path for row in file_rows(connection, model.id, [WORK])}


def _readable_inputs(ports: Ports, caller: Caller, model: Asset) -> dict[str, Asset]:
    query = (
        sa.select(assets, parents.c.role)
        .join(parents, parents.c.parent == assets.c.id)
        .where(parents.c.asset == model.id, assets.c.erased.is_(None), READABLE)
        .order_by(parents.c.position)
    )
    with ports.catalogue.reading() as connection:
        return {
            row.role: read_asset(row) for row in connection.execute(query, caller_values(caller, ports.clock.now()))
        }


def _bases(ports: Ports, caller: Caller, model: Asset, inputs: dict[str, Asset]) -> dict[str, Asset]:
    """By channel, the inputs that can be the base of an adapter."""
    if not _has_file(ports, model, "adapter_config.json"):
        return {}
    bases = {channel: one for channel, one in inputs.items() if _can_be_base(ports, channel, one)}
    if caller.role(model.organisation):
        return bases
    # A partner's translation belongs to the model's organisation, and has the model's readers.
    return {channel: base for channel, base in bases.items() if base.visibility == Visibility.PUBLIC}


def _can_be_base(ports: Ports, channel: str, asset: Asset) -> bool:
    if channel in ("dataset", PACKAGES, RESUMED):
        return False
    if asset.kind == Kind.DATASET:
        return _has_file(ports, asset, "config.json")
    return asset.kind in (Kind.MODEL, Kind.IMPORTED_MODEL)


def _has_file(ports: Ports, asset: Asset, name: str) -> bool:
    return any(PurePosixPath(path).name == name for path in stored_paths(ports, asset.id))


def _own_visibility(model: Asset, bases: Iterable[Asset]) -> Visibility | None:
    """The visibility that an adapter's translation needs if a base model is not public; otherwise None.

    The translation contains the base's weights, so sharing the adapter must not share the translation.
    """
    restricted = [base for base in bases if base.visibility != Visibility.PUBLIC]
    if not restricted:
        return None
    for asset in (model, *restricted):
        if asset.visibility == Visibility.PRIVATE or asset.organisation != model.organisation:
            return Visibility.PRIVATE
    return Visibility.ORGANISATION
