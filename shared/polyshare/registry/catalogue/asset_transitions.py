"""The changes of assets. Only this module and `registry.format_1` write to the table `assets`.

`_BEFORE` lists the allowed changes of the state:

    uploading → registering → registered                       datasets and imported models
                            → translated                       the translations of deliveries
                            → queued → running → publishing → trained | translated | evaluated | failed

Revocation, erasure and anchoring are separate from the state. The functions change only this table, except that
`fail_asset` and `forget_kept_scores` also change the asset's stages. The caller must take the locks and write the
journal.

A *reservation* is an id for an asset whose files come later. A *drop* is a dataset that was found in the inbox bucket.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import Any, Literal, NotRequired, TypedDict

import sqlalchemy as sa

from polyshare.core.domain.assets import Access, Kind, State, Visibility
from polyshare.core.domain.delivery import OriginContracts
from polyshare.core.domain.row_values import Reveal
from polyshare.core.domain.scores import KEPT_SCORES
from polyshare.registry.catalogue.assets import ERASED_COLUMNS, Asset, JobResult, OriginProofs
from polyshare.registry.catalogue.stages import ERASURE_COMPLETE, PURGED, add_stage, remove_stage
from polyshare.registry.catalogue.statements import in_list
from polyshare.registry.catalogue.tables import assets

_BEFORE: Mapping[State, tuple[State, ...]] = {
    State.UPLOADING: (),
    State.REGISTERING: (State.UPLOADING,),
    State.REGISTERED: (State.REGISTERING,),
    State.QUEUED: (State.REGISTERING, State.QUEUED, State.RUNNING, State.PUBLISHING),  # again after a lost attempt
    State.RUNNING: (State.QUEUED, State.RUNNING, State.PUBLISHING),
    State.PUBLISHING: (State.QUEUED, State.RUNNING, State.PUBLISHING),
    State.TRAINED: (State.PUBLISHING,),
    State.TRANSLATED: (State.PUBLISHING, State.REGISTERING),
    State.EVALUATED: (State.PUBLISHING,),
    State.FAILED: (State.UPLOADING, State.PUBLISHING),  # an expired upload; a failed job
}
_MOVE = assets.update().where(assets.c.id == sa.bindparam("asset"), in_list(assets.c.state, "before"))

AnchorColumn = Literal["anchored", "result_anchored", "revocation_anchored"]


class NewAsset(TypedDict):
    """The columns that an asset has before its files arrive."""

    id: str
    kind: Kind
    organisation: str
    owner: str
    name: str | None
    visibility: Visibility
    created: float
    fields: Mapping[str, object]
    request: NotRequired[Mapping[str, object] | None]
    supersedes: NotRequired[str | None]
    access: NotRequired[Access | None]
    revealed: NotRequired[Sequence[Reveal] | None]
    retrained_for: NotRequired[str | None]
    is_linked_by_weights: NotRequired[bool]
    origin_contracts: NotRequired[OriginContracts]
    origin_proofs: NotRequired[OriginProofs]


class FrozenColumns(TypedDict):
    """An asset's record, and the other columns that are fixed with it."""

    version: int | None
    supersedes: str | None
    salt: bytes
    content_root: bytes
    metadata: Mapping[str, object]
    request: Mapping[str, object] | None
    record: bytes
    address: str
    source_copies: NotRequired[list[str] | None]


def add_asset(connection: sa.Connection, asset: NewAsset) -> None:
    """Insert an asset in the state uploading. Even a reservation or a refused drop begins in this state."""
    connection.execute(assets.insert(), {**asset, "state": State.UPLOADING})


def restore_asset(connection: sa.Connection, row: Mapping[str, Any]) -> None:
    """Insert a row in any state. Only a rebuild may do so, because the journal proves the earlier transitions."""
    connection.execute(assets.insert().values(**row))


def mark_retrained(connection: sa.Connection, model: str, alias: str) -> None:
    """Note that the retraining rule of an alias registered this model.

    A rebuild needs this if the journal states the fact only in the entry of the retraining round.
    """
    connection.execute(assets.update().where(assets.c.id == model).values(retrained_for=alias))


def delete_unregistered(connection: sa.Connection, asset: str) -> None:
    """Delete a reservation or a repeated drop.

    The caller ensures that the asset has no record: records stay for ever.
    """
    connection.execute(assets.delete().where(assets.c.id == asset))


def move_asset(
    connection: sa.Connection, asset: str, to: State, *, only_from: State | None = None, reason: str | None = None
) -> bool:
    """Change an asset's state. Returns False, without a change, if `_BEFORE` does not allow it."""
    columns = {} if reason is None else {"reason": reason}  # a failed job's result has already set the reason
    return _move(connection, asset, to, columns, only_from)


def freeze_asset(connection: sa.Connection, asset: Asset, frozen: FrozenColumns) -> None:
    """Store an asset's record and its final fields. The asset is then registering, until it is in the journal."""
    _move(connection, asset.id, State.REGISTERING, {"fields": asset.fields, **frozen})


def fail_asset(connection: sa.Connection, asset: str, reason: str, now: float) -> None:
    """Move an asset without a job result to the state failed, and add a stage with the reason."""
    move_asset(connection, asset, State.FAILED, reason=reason)
    add_stage(connection, asset, State.FAILED, now, reason)


def mark_cancelled(connection: sa.Connection, asset: str) -> None:
    _update(connection, asset, is_cancelled=True)


def store_result(connection: sa.Connection, asset: str, result: JobResult, reason: str | None) -> None:
    """Store the result of an asset's job. The state changes only after the journal has the result."""
    _update(
        connection,
        asset,
        outcome=result.outcome,
        reason=reason,
        result_salt=result.salt,
        result_root=result.root,
        result_metadata=result.metadata,
        run=result.run,
        provenance=result.provenance,
    )


def mark_anchored(connection: sa.Connection, ids: Collection[str], column: AnchorColumn, at: float) -> None:
    """Note when the ledger got the records, the results or the revocations of these assets."""
    anchored = assets.update().where(assets.c.id == sa.bindparam("a")).values({column: at})
    connection.execute(anchored, [{"a": asset} for asset in ids])


def change_visibility(connection: sa.Connection, asset: Asset, visibility: Visibility, access: Access | None) -> None:
    """Set an asset's visibility, and `access`, which says where its readers come from.

    A visibility that somebody chose for a dataset or model is marked as set, so that the inbox doesn't undo it.
    """
    _update(connection, asset.id, visibility=visibility)
    if asset.kind == Kind.TRANSLATION or access == Access.INPUTS:
        _update(connection, asset.id, access=access)
    else:
        _update(connection, asset.id, access=None, is_visibility_set=True)


def confirm_row_values(connection: sa.Connection, asset: str, kinds: Sequence[Reveal]) -> None:
    _update(connection, asset, revealed=list(kinds))


def store_origin_proofs(connection: sa.Connection, asset: str, proofs: OriginProofs) -> None:
    _update(connection, asset, origin_proofs=proofs)


def limit_visibility(connection: sa.Connection, asset: str, visibility: Visibility) -> None:
    """Narrow the visibility of a drop or a reservation before its registration.

    This doesn't count as a user's choice.
    """
    _update(connection, asset, visibility=visibility)


def inherit_visibility(connection: sa.Connection, visibility: Visibility, model_has_it: sa.ColumnElement[bool]) -> None:
    """Give a visibility to the translations that inherit their model's readers and that match `model_has_it`.

    `model_has_it` is the SQL condition that a translation's model has this visibility.
    """
    outdated = assets.c.access == Access.MODEL, model_has_it, assets.c.visibility != visibility
    connection.execute(assets.update().where(*outdated).values(visibility=visibility))


def clear_refused(connection: sa.Connection, asset: str) -> None:
    """Reset the fields and the visibility of a refused drop, because they may come from an erased version."""
    _update(connection, asset, fields={}, visibility=Visibility.ORGANISATION)


def revoke_asset(connection: sa.Connection, asset: str, reason: str, at: float) -> None:
    _update(connection, asset, revoked=at, revocation_reason=reason)


def erase_asset(connection: sa.Connection, asset: Asset, lasting_fields: Mapping[str, object], at: float) -> None:
    """Delete an asset's metadata and salts, except for `lasting_fields`.

    `sweep` continues the erasure until `schedule_erasure` is called with None.
    """
    request = {"erased": True} if asset.kind.is_made_by_job else None  # shows that the asset had a job request
    columns = {**ERASED_COLUMNS, "fields": lasting_fields}
    _update(connection, asset.id, erased=at, erase_again=at, request=request, **columns)


def forget_kept_scores(connection: sa.Connection, evaluation: Asset, now: float) -> None:
    """Remove the scores that an erased evaluation has kept. Its erasure then runs again, for the journal."""
    fields = {name: value for name, value in evaluation.fields.items() if name != KEPT_SCORES}
    _update(connection, evaluation.id, fields=fields, erase_again=now)
    remove_stage(connection, evaluation.id, PURGED)
    remove_stage(connection, evaluation.id, ERASURE_COMPLETE)


def extend_erasure(connection: sa.Connection, asset: str, now: float) -> None:
    """Extend an asset's erasure to the reports of the trainings that read the asset, and schedule it again."""
    _update(connection, asset, erases_reports=True, erase_again=now)


def schedule_erasure(connection: sa.Connection, asset: str, at: float | None) -> None:
    """Set the time at which `sweep` repeats an asset's erasure. None means never."""
    _update(connection, asset, erase_again=at)


def forget_reasons(connection: sa.Connection, ids: Collection[str]) -> None:
    """Delete the reasons of these assets' failures, which can quote erased data."""
    connection.execute(assets.update().where(assets.c.id.in_(ids)).values(reason=None))


def claim_change_number(connection: sa.Connection, asset: str) -> int:
    """Reserve and return the number of an asset's next change in the journal.

    The update locks the row, so concurrent changes get their numbers in order.
    """
    _update(connection, asset, journalled=assets.c.journalled + 1)
    count = connection.scalar(sa.select(assets.c.journalled).where(assets.c.id == asset))
    return (count or 1) - 1


def mark_journalled(connection: sa.Connection, asset: str, number: int) -> None:
    """Note the number under which the journal stored a change.

    This number exceeds the reserved one if an earlier change reached the journal, but was not committed.
    """
    _update(connection, asset, journalled=number + 1)


def _move(
    connection: sa.Connection, asset: str, to: State, columns: Mapping[str, object], only_from: State | None = None
) -> bool:
    before = [state for state in _BEFORE[to] if only_from in (None, state)]
    return bool(connection.execute(_MOVE, {"asset": asset, "before": before, "state": to, **columns}).rowcount)


def _update(connection: sa.Connection, asset: str, **columns: object) -> None:
    connection.execute(assets.update().where(assets.c.id == asset).values(**columns))
