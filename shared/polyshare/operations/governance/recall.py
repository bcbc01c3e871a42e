"""Revocation and erasure. Each is in the audit log and the journal."""

from __future__ import annotations

import sqlalchemy as sa

from polyshare import events
from polyshare.api import Erase, Governed, Revoke
from polyshare.catalogue import outbox
from polyshare.catalogue.asset_transitions import extend_erasure
from polyshare.catalogue.assets import Asset, get_asset
from polyshare.catalogue.jobs import job_of
from polyshare.catalogue.locks import lock_asset
from polyshare.catalogue.tables import assets
from polyshare.context import Ports
from polyshare.domain.assets import UNACKNOWLEDGED, Access, Caller, Kind, Reference
from polyshare.domain.migrated import is_address
from polyshare.errors import Conflict, Invalid, Unavailable
from polyshare.operations import journal
from polyshare.operations.audit import REGISTRY, note
from polyshare.operations.evaluation_rule import GOVERNABLE_WITH_EVALUATIONS
from polyshare.operations.evaluations.pins import pin_before_change
from polyshare.operations.governance.erasure import finish_erasing, require_purge
from polyshare.operations.governance.following import follow, translations_of
from polyshare.operations.governance.govern import check_registered, locked
from polyshare.operations.governance.impact import family, impact
from polyshare.operations.inbox import receipts
from polyshare.operations.jobs.results import fail
from polyshare.operations.journal.changes import ErasureBegun
from polyshare.operations.revocation import lock_and_revoke, revoke_locked
from polyshare.operations.rule import caller_values, models, models_of, translates

# Translations that a crash or their job kept from being erased with their model.
LEFT_BEHIND = sa.select(assets.c.id).where(
    translates(sa.select(models.c.id).where(models.c.erased.is_not(None))),
    assets.c.access == Access.MODEL,
    assets.c.erased.is_(None),
)


def revoke(ports: Ports, caller: Caller, reference: str, body: Revoke) -> Governed:
    """Mark an asset on the ledger, permanently, as not to be used.

    Raises Conflict if it was revoked for another reason, except with `descendants`. A repeated request continues with
    the remaining ones. An erased asset can be revoked, since copies of it exist.

    The asset and its translations are revoked together or not at all. An error after that says that they are revoked.
    """
    now = ports.clock.now()
    with ports.catalogue.transaction() as connection:
        asset = locked(connection, caller, reference, now)
        check_registered(asset, reference)
        named = Reference.parse(asset.id if is_address(reference) else reference)
        if named.name and not (named.version or named.alias):  # a retry would revoke the previous version
            raise Invalid(f"{reference} means its newest usable version: name the version, {reference}@{asset.version}")
        with_model = any(model.revoked for model in models_of(connection, [asset]).values())
        if asset.revocation_reason not in (None, body.reason) and not body.descendants and not with_model:
            raise Conflict(f"{reference} was already revoked: {asset.revocation_reason}")
        revoke_locked(connection, ports, caller, asset, body.reason)
        unrevoked = sa.select(assets.c.id).order_by(assets.c.id)
        unrevoked = unrevoked.where(family(asset.id), GOVERNABLE_WITH_EVALUATIONS, assets.c.revoked.is_(None))
        values = caller_values(caller, now)
        # A translation's own revocation announces it to webhooks, and to programs that read only its contract.
        for translation in connection.scalars(unrevoked.where(translates([asset.id])), values).all():
            lock_and_revoke(connection, ports, caller, translation, body.reason)
        descendants = connection.scalars(unrevoked, values).all() if body.descendants else []
    try:
        for descendant in descendants:
            with ports.catalogue.transaction() as connection:
                lock_and_revoke(connection, ports, caller, descendant, body.reason)
        return impact(ports, caller, asset.id)
    except Unavailable as error:
        remaining = "revoke the rest of its descendants" if descendants else "list the assets that this affects"
        raise Unavailable(f"{reference} is revoked. Repeat the request to {remaining}: {error.message}") from error


def erase(ports: Ports, caller: Caller, reference: str, body: Erase) -> Governed:
    """Permanently delete the metadata, salts and files of an asset and of its translations.

    Its record remains on the ledger, but reveals nothing without the salts. Blobs used by other assets are kept. The
    trainings that read the asset lose their logs, reports and work files. Raises Conflict while its own job runs.

    With `descendants`, all are marked as erased before any file is deleted. A repeated request continues the work.
    """
    with ports.catalogue.transaction() as connection:
        asset = locked(connection, caller, reference, ports.clock.now())
        if body.confirm != asset.id:
            raise Invalid(f"erasing can't be undone: set confirm to the asset's UUID, {asset.id}")
        translations = begin_erasure(connection, ports, caller, asset)
        require_purge(connection, asset.id, ports.clock.now())
    descendants = _begin_with_descendants(ports, caller, asset.id) if body.descendants else {}
    for erased, its_translations in {asset.id: translations, **descendants}.items():
        end_erasure(ports, caller, erased, its_translations)
    return impact(ports, caller, asset.id)


def _begin_with_descendants(ports: Ports, caller: Caller, source: str) -> dict[str, list[Asset]]:
    """`begin_erasure` for the descendants that the caller can govern. Returns the translations of each."""
    governed = sa.select(assets.c.id).where(family(source), assets.c.id != source, GOVERNABLE_WITH_EVALUATIONS)
    begun: dict[str, list[Asset]] = {}
    while True:  # until it is erased, a descendant can get descendants of its own
        with ports.catalogue.reading() as connection:
            found = set(connection.scalars(governed, caller_values(caller, ports.clock.now())))
        if found <= begun.keys():
            return begun
        for descendant in sorted(found - begun.keys()):
            _end_job(ports, descendant, "it was erased with its source")
            with ports.catalogue.transaction() as connection:
                row = locked(connection, caller, descendant, ports.clock.now())
                begun[descendant] = begin_erasure(connection, ports, caller, row)
                require_purge(connection, descendant, ports.clock.now())


def begin_erasure(connection: sa.Connection, ports: Ports, caller: Caller, asset: Asset) -> list[Asset]:
    """Mark a locked asset as erased, and return its translations. Raises Conflict if it is not finished."""
    if not _erase(connection, ports, caller, asset):
        raise Conflict(f"{asset.id} is {asset.state}: erase it when it is finished")
    translations = translations_of(connection, asset.id)
    for translation in translations:
        follow(connection, ports, translation, asset)
    return translations


def end_erasure(ports: Ports, caller: Caller, asset: str, translations: list[Asset]) -> None:
    """Delete the files of an asset, and erase its translations, after `begin_erasure` was committed."""
    finish_erasing(ports, asset)
    for translation in translations:
        erase_translation(ports, translation.id, caller)


def erase_translation(ports: Ports, translation: str, caller: Caller = REGISTRY) -> None:
    """End the job of an erased model's translation, and erase it. If that is too early, `sweep` repeats it."""
    _end_job(ports, translation, "its model was erased")
    with ports.catalogue.transaction() as connection:
        row = lock_asset(connection, translation)
        is_erased = row is not None and _erase(connection, ports, caller, row)
    if is_erased:
        finish_erasing(ports, translation)


def _end_job(ports: Ports, asset: str, reason: str) -> None:
    """Fail the job of a registered asset, unless it has ended. It saves nothing."""
    with ports.catalogue.transaction() as connection:
        job = job_of(connection, asset)
        if job is None or job.is_over or get_asset(connection, asset).state in UNACKNOWLEDGED:
            return
        outbox.append(connection, events.JOB_CANCELLED, subject=asset, ports=ports)
    fail(ports, job.id, reason)


def _erase(connection: sa.Connection, ports: Ports, caller: Caller, asset: Asset) -> bool:
    """Returns False if the asset is not finished."""
    job, now = job_of(connection, asset.id), ports.clock.now()
    if asset.erased is not None:
        if not asset.erases_reports:
            note(connection, caller, "erase", asset, now)
            extend_erasure(connection, asset.id, now)  # `finish_erasing` writes it to the journal
        return True
    if asset.state in UNACKNOWLEDGED or (job is not None and not job.is_over):
        return False
    if asset.kind == Kind.TRANSLATION:
        pin_before_change(connection, ports, asset)
    receipts.save_before_erasure(connection, ports, asset)
    note(connection, caller, "erase", asset, now)
    change = ErasureBegun(at=now, time=now, with_reports=True)
    if asset.record is None:  # a failed upload is not in the journal
        change.apply(connection, asset)
    else:
        journal.record(connection, ports, asset, change)
    return True
