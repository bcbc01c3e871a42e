"""Revocation and erasure. Each is in the audit log and the journal."""

from __future__ import annotations

from collections.abc import Sequence

import sqlalchemy as sa

from polyshare.core import events
from polyshare.core.api import Erase, Governed, Revoke, SameFiles
from polyshare.core.domain.assets import UNACKNOWLEDGED, Access, Caller, Kind, Reference
from polyshare.core.domain.scores import KEPT_SCORES
from polyshare.core.earlier.format_1 import is_address
from polyshare.errors import Conflict, Invalid, Unavailable
from polyshare.registry.catalogue import outbox
from polyshare.registry.catalogue.asset_transitions import extend_erasure, forget_kept_scores
from polyshare.registry.catalogue.assets import Asset, get_asset
from polyshare.registry.catalogue.jobs import job_of
from polyshare.registry.catalogue.locks import lock_asset
from polyshare.registry.catalogue.tables import assets
from polyshare.registry.context import Ports
from polyshare.registry.operations import journal
from polyshare.registry.operations.access import find_to_govern
from polyshare.registry.operations.audit import REGISTRY, note
from polyshare.registry.operations.evaluation_rule import GOVERNABLE_WITH_EVALUATIONS
from polyshare.registry.operations.evaluations.pins import pin_before_change
from polyshare.registry.operations.governance.earned_scores import scores_to_keep
from polyshare.registry.operations.governance.erasure import finish_erasing, require_purge
from polyshare.registry.operations.governance.following import follow, translations_of
from polyshare.registry.operations.governance.govern import check_registered, locked
from polyshare.registry.operations.governance.impact import impact
from polyshare.registry.operations.governance.reach import Reach, chosen_twins, governed_among, versions_containing
from polyshare.registry.operations.inbox import receipts
from polyshare.registry.operations.jobs.results import fail
from polyshare.registry.operations.journal.changes import ErasureBegun
from polyshare.registry.operations.revocation import lock_and_revoke
from polyshare.registry.operations.rule import caller_values, models, models_of, translates
from polyshare.registry.operations.same_files import twins_of

# Translations that a crash or their job kept from being erased with their model.
LEFT_BEHIND = sa.select(assets.c.id).where(
    translates(sa.select(models.c.id).where(models.c.erased.is_not(None))),
    assets.c.access == Access.MODEL,
    assets.c.erased.is_(None),
)


def revoke(ports: Ports, caller: Caller, reference: str, body: Revoke) -> Governed:
    """Mark an asset on the ledger, permanently, as not to be used.

    Raises Conflict if it was revoked for another reason, except with `descendants`, and as `chosen_twins` does. A
    repeated request continues with the remaining ones. An erased asset can be revoked, since copies of it exist.

    The chosen versions and their translations are revoked together or not at all. An error after that says so.
    """
    now = ports.clock.now()
    with ports.catalogue.transaction() as connection:
        asset = find_to_govern(connection, caller, reference, now)
        check_registered(asset, reference)
        named = Reference.parse(asset.id if is_address(reference) else reference)
        if named.name and not (named.version or named.alias):  # a retry would revoke the previous version
            raise Invalid(f"{reference} means its newest usable version: name the version, {reference}@{asset.version}")
        twins = [twin for twin in twins_of(connection, caller, asset, now) if twin.revoked is None]
        others = [twin.id for twin in chosen_twins(asset, twins, _choice(body))]
        roots = _lock_roots(connection, caller, asset.id, others, now)
        asset = get_asset(connection, asset.id)
        with_model = any(model.revoked for model in models_of(connection, [asset]).values())
        if asset.revocation_reason not in (None, body.reason) and not (body.descendants or with_model or others):
            raise Conflict(f"{reference} was already revoked: {asset.revocation_reason}")
        unrevoked = sa.select(assets.c.id).order_by(assets.c.id)
        unrevoked = unrevoked.where(GOVERNABLE_WITH_EVALUATIONS, assets.c.revoked.is_(None))
        values = caller_values(caller, now)
        # A translation's own revocation announces it to webhooks, and to programs that read only its contract.
        translations = connection.scalars(unrevoked.where(translates(roots)), values).all()
        lock_and_revoke(connection, ports, caller, [*roots, *translations], body.reason)
        reach = Reach.of(connection, roots)
        descendants: Sequence[str] = []
        if body.descendants:
            reach = _with_all_descendants(connection, caller, asset, body, now)
            descendants = connection.scalars(unrevoked.where(reach.family), values).all()
    try:
        for descendant in descendants:
            with ports.catalogue.transaction() as connection:
                lock_and_revoke(connection, ports, caller, [descendant], body.reason)
        return impact(ports, caller, reach, others)
    except Unavailable as error:
        remaining = "revoke the rest of its descendants" if descendants else "list the assets that this affects"
        raise Unavailable(f"{reference} is revoked. Repeat the request to {remaining}: {error.message}") from error


def erase(ports: Ports, caller: Caller, reference: str, body: Erase) -> Governed:
    """Permanently delete the metadata, salts and files of an asset and of its translations.

    Its record remains on the ledger, but reveals nothing without the salts. Blobs used by other assets are kept. The
    trainings that read the asset lose their logs, reports and work files. Raises Conflict while its own job runs, and
    as `chosen_twins` and `versions_containing` do.

    All assets are marked as erased before any file is deleted. A repeated request continues the work.
    """
    now = ports.clock.now()
    matching = versions_containing(ports, caller, reference, body.containing) if body.containing else []
    with ports.catalogue.reading() as connection:
        asset = find_to_govern(connection, caller, matching[0].id if matching else reference, now)
        if body.confirm != asset.id:
            raise Invalid(f"erasing can't be undone: set confirm to the asset's UUID, {asset.id}")
        versions = (
            matching[1:] if matching else chosen_twins(asset, twins_of(connection, caller, asset, now), _choice(body))
        )
        others = [version.id for version in versions]
        reach = Reach.of(connection, [asset.id, *governed_among(connection, caller, others, now)])
        if body.descendants:
            reach = reach.with_twins_of_descendants(connection, caller, now)
    begun: dict[str, list[Asset]] = {}
    if body.descendants and len(reach.roots) > 1:  # after the roots' erasure, a repeated request finds only the first
        begun = _begin_with_descendants(ports, caller, reach, body)
    with ports.catalogue.transaction() as connection:
        for root in _lock_roots(connection, caller, asset.id, reach.roots[1:], now):
            begun[root] = _begin_whole(connection, ports, caller, root, body)
    if body.descendants:
        begun |= _begin_with_descendants(ports, caller, reach, body)
    for erased, translations in begun.items():
        end_erasure(ports, caller, erased, translations)
    return impact(ports, caller, reach, others)


def _choice(body: Revoke | Erase) -> SameFiles:
    return body.same_files or ("all" if body.descendants else None)


def _lock_roots(connection: sa.Connection, caller: Caller, asset: str, others: Sequence[str], now: float) -> list[str]:
    """Lock an asset, and those of the others that the caller governs. Returns their ids, the asset's first."""
    roots = [asset, *governed_among(connection, caller, others, now)]
    for root in sorted(roots):
        locked(connection, caller, root, now)
    return roots


def _with_all_descendants(connection: sa.Connection, caller: Caller, asset: Asset, body: Revoke, now: float) -> Reach:
    """The reach of a revocation with descendants, including the versions that have the asset's files (its twins).

    Revoked twins count too, because an interrupted request may have left their descendants unrevoked.
    """
    twins = chosen_twins(asset, twins_of(connection, caller, asset, now), _choice(body))
    roots = [asset.id, *governed_among(connection, caller, [twin.id for twin in twins], now)]
    return Reach.of(connection, roots).with_twins_of_descendants(connection, caller, now)


def _begin_with_descendants(ports: Ports, caller: Caller, reach: Reach, body: Erase) -> dict[str, list[Asset]]:
    """`begin_erasure` for the descendants that the caller can govern. Returns the translations of each."""
    governed = sa.select(assets.c.id).where(reach.family, assets.c.id.not_in(reach.roots), GOVERNABLE_WITH_EVALUATIONS)
    begun: dict[str, list[Asset]] = {}
    while True:  # until it is erased, a descendant can get descendants of its own
        with ports.catalogue.reading() as connection:
            found = set(connection.scalars(governed, caller_values(caller, ports.clock.now())))
        if found <= begun.keys():
            return begun
        for descendant in sorted(found - begun.keys()):
            _end_job(ports, descendant, "it was erased with its source")
            with ports.catalogue.transaction() as connection:
                locked(connection, caller, descendant, ports.clock.now())
                begun[descendant] = _begin_whole(connection, ports, caller, descendant, body)


def _begin_whole(connection: sa.Connection, ports: Ports, caller: Caller, asset: str, body: Erase) -> list[Asset]:
    """As `begin_erasure`, for an erasure that ends with a purge."""
    translations = begin_erasure(
        connection, ports, caller, get_asset(connection, asset), remove_scores=body.remove_scores
    )
    require_purge(connection, asset, ports.clock.now())
    return translations


def begin_erasure(
    connection: sa.Connection, ports: Ports, caller: Caller, asset: Asset, *, remove_scores: bool = False
) -> list[Asset]:
    """Mark a locked asset as erased, and return its translations. Raises Conflict if it is not finished."""
    if not _erase(connection, ports, caller, asset, remove_scores=remove_scores):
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


def _erase(
    connection: sa.Connection, ports: Ports, caller: Caller, asset: Asset, *, remove_scores: bool = False
) -> bool:
    """Mark a locked asset as erased, or extend its earlier erasure. Returns False if the asset is not finished."""
    job, now = job_of(connection, asset.id), ports.clock.now()
    if asset.erased is not None:
        if not asset.erases_reports:
            note(connection, caller, "erase", asset, now)
            extend_erasure(connection, asset.id, now)  # `finish_erasing` writes it to the journal
        if remove_scores and KEPT_SCORES in asset.fields:
            note(connection, caller, "erase", asset, now)
            forget_kept_scores(connection, asset, now)
        return True
    if asset.state in UNACKNOWLEDGED or (job is not None and not job.is_over):
        return False
    if asset.kind == Kind.TRANSLATION:
        pin_before_change(connection, ports, asset)
    receipts.save_before_erasure(connection, ports, asset)
    note(connection, caller, "erase", asset, now)
    kept = {} if remove_scores else scores_to_keep(connection, asset)
    change = ErasureBegun(at=now, time=now, with_reports=True, kept_scores=kept)
    if asset.record is None:  # a failed upload is not in the journal
        change.apply(connection, asset)
    else:
        journal.record(connection, ports, asset, change)
    return True
