"""Finds what a registry has withdrawn since a backup, so that a restore can withdraw it again.

A withdrawal takes something away: for example, an erasure, a revocation, a rollback, or the end of a grant. The module
compares the backup's catalogue (`earlier`) with a newer one (`later`), because the audit log may be incomplete. Later
assets, grants and promotions stay lost.
"""

from __future__ import annotations

import shlex
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import partial

import sqlalchemy as sa

from polyshare.core.api import EvaluationTerms, Retrain, Revoke
from polyshare.core.domain import decoding
from polyshare.core.domain.assets import Access, Caller, Role, Visibility, alias_reference
from polyshare.core.domain.saved import WORK_PRUNED
from polyshare.core.domain.scores import KEPT_SCORES
from polyshare.errors import Conflict
from polyshare.registry.catalogue import roles, tables
from polyshare.registry.catalogue.asset_transitions import mark_cancelled
from polyshare.registry.catalogue.assets import Asset, find_asset, get_asset
from polyshare.registry.catalogue.jobs import job_of
from polyshare.registry.catalogue.locks import lock_asset
from polyshare.registry.catalogue.moves import CURRENT_MOVES, Move, gains_of
from polyshare.registry.catalogue.retraining import RULES, read_rule, rules_of
from polyshare.registry.catalogue.stages import last_among
from polyshare.registry.catalogue.tables import assets, deliveries, evaluation_grants, tokens, webhooks
from polyshare.registry.context import Ports
from polyshare.registry.operations import journal
from polyshare.registry.operations.evaluations import pins
from polyshare.registry.operations.evaluations.requirements import is_guarded
from polyshare.registry.operations.governance import aliases, prune_work, recall
from polyshare.registry.operations.governance.following import pass_on
from polyshare.registry.operations.governance.moves import lock_aliases, seal
from polyshare.registry.operations.jobs.results import fail
from polyshare.registry.operations.journal.changes import Change, Shared, SharedToEvaluate, Unshared, VisibilitySet
from polyshare.registry.operations.readers import read_grants
from polyshare.registry.operations.registration import lost_versions
from polyshare.registry.operations.registration.lost_versions import PENDING, LostVersion
from polyshare.registry.operations.registration.register import last_version
from polyshare.registry.operations.retraining.rules import retrain
from polyshare.registry.operations.rule import ACKNOWLEDGED

_REGISTERED = sa.select(assets.c.id).where(ACKNOWLEDGED, assets.c.record.is_not(None)).order_by(assets.c.created)
_VERSIONS = _REGISTERED.add_columns(*assets.c["organisation", "name", "owner", "visibility"]).where(
    assets.c.name.is_not(None)
)


@dataclass(frozen=True, slots=True)
class Withdrawal:
    """One withdrawal. `command` describes it, and lets an admin repeat it by hand.

    `repeat` applies it to the restored registry. For credentials it does nothing, because a restore copies them.
    """

    organisation: str
    command: str
    repeat: Callable[[Ports], object] = lambda ports: None


def withdrawals_of_assets(earlier: sa.Connection, later: sa.Connection) -> Iterator[Withdrawal]:
    """Yield the withdrawals in an order in which they can be repeated.

    Erasures are last, because they also change other assets.
    """
    known = set(later.scalars(_REGISTERED))
    yield from _ended_rules(earlier, later)
    yield from _of_aliases(earlier, later)
    yield from _lost_privacy(earlier, later)
    erasures = []
    for asset_id in filter(known.__contains__, earlier.scalars(_REGISTERED).all()):
        before = get_asset(earlier, asset_id)
        after = get_asset(later, asset_id)
        yield from _recalls(earlier, later, before, after)
        if after.erased is None:
            yield from _lost_readers(earlier, later, before, after)
        elif before.erased is None or (after.erases_reports, after.fields) != (before.erases_reports, before.fields):
            erase = partial(_erase, remove_scores=KEPT_SCORES not in after.fields)
            erasures.append(_of(before, ["erase", asset_id, "--yes", asset_id], erase))
    yield from erasures


def forget_lost_deliveries(connection: sa.Connection) -> None:
    """Delete the queued webhook events about assets that the restored registry doesn't have."""
    connection.execute(deliveries.delete().where(deliveries.c.asset.not_in(_REGISTERED)))


def withdrawals_of_credentials(earlier: sa.Connection, later: sa.Connection) -> Iterator[Withdrawal]:
    """Yield a withdrawal for each token, webhook and person that has lost rights.

    A member's `statements` are the roles that their logins have stated and that admins have set. The `decision` is the
    newest one by an admin. A decision is a limit on the person's role, so any decision counts as a lowering.
    """
    valid_tokens = {(row.digest, row.role) for row in later.execute(sa.select(tokens))}
    for token in earlier.execute(sa.select(tokens)):
        if (token.digest, token.role) not in valid_tokens:
            yield Withdrawal(token.organisation, _command("token", "revoke", token.name))
    enabled = sa.select(webhooks.c.id, webhooks.c.organisation).where(webhooks.c.disabled.is_(None))
    for webhook in sorted(set(earlier.execute(enabled)) - set(later.execute(enabled))):
        yield Withdrawal(webhook.organisation, _command("webhook", "remove", webhook.id))
    for organisation in later.scalars(sa.select(tables.roles.c.organisation).distinct()).all():
        before = roles.members(earlier, organisation)  # a defaultdict: an unknown person has no statements
        for person, member in roles.members(later, organisation).items():
            former_roles = [one.role for one in member.statements]
            was_lowered = member.decision is not None or member.role < max(former_roles)
            if was_lowered and member != before[person]:
                yield Withdrawal(organisation, _command("token", "role", person, member.role_name))


def _ended_rules(earlier: sa.Connection, later: sa.Connection) -> Iterator[Withdrawal]:
    """Yield a removal for each retraining rule that was removed or replaced since.

    A rule repeats the training of one model. The backup may lack the model of the replacing rule, so the old rule is
    only removed.
    """
    for rule in map(read_rule, earlier.execute(RULES).all()):
        kept = rules_of(later, rule.organisation, rule.name).get(rule.alias)
        if kept is None or kept.at != rule.at:
            model = get_asset(earlier, rule.asset)
            words = ["alias", "retrain", alias_reference(model, rule.alias), "--stop"]
            yield _of(model, words, partial(_remove_rule, alias=rule.alias))


def _of_aliases(earlier: sa.Connection, later: sa.Connection) -> Iterator[Withdrawal]:
    """Yield the removals of aliases, and the rollbacks to versions that the earlier state has."""
    for move in earlier.execute(CURRENT_MOVES.order_by(tables.aliases.c.row)).all():
        current = get_asset(earlier, move.asset)
        reference = alias_reference(current, move.alias)
        since = sa.select(tables.aliases).filter_by(organisation=move.organisation, name=move.name, alias=move.alias)
        moves = later.execute(since.where(tables.aliases.c.at > move.at).order_by(tables.aliases.c.at.desc())).all()
        if moves and moves[0].removed:
            yield _of(current, ["alias", "remove", reference], partial(_remove_alias, reference=reference))
            continue
        back = next((one for one in moves if _goes_back(earlier, one, current)), None)
        if back is not None and back.asset != current.id:
            version = get_asset(earlier, back.asset)
            yield _of(version, ["alias", "set", version.id, move.alias], partial(_roll_back, move=back))


def _goes_back(earlier: sa.Connection, move: Move, current: Asset) -> bool:
    """Whether a later move points to `current`, to an older version, or to a version that has had the alias."""
    version = find_asset(earlier, sa.select(assets).where(assets.c.id == move.asset, assets.c.record.is_not(None)))
    if version is None or move.removed:
        return False
    return (version.version or 0) <= (current.version or 0) or bool(gains_of(earlier, version, move.alias))


def _lost_privacy(earlier: sa.Connection, later: sa.Connection) -> Iterator[Withdrawal]:
    """Yield a limit for each name whose next version must not get more readers than a version that the restore loses.

    A new version is private by default if the name's last version is, or the registrant's own last one. So the newest
    version of each registrant counts. `PENDING` adds the limits from earlier restores that still apply.
    """
    known = set(earlier.scalars(_REGISTERED))
    newest = {}  # by name and registrant
    for version in later.execute(_VERSIONS):
        newest[version.organisation, version.name, version.owner] = version
    lost = [version for version in newest.values() if version.id not in known]
    limits = {(one.organisation, one.name, Visibility(one.visibility)) for one in (*lost, *later.execute(PENDING))}
    for organisation, name, visibility in sorted(limits):
        last = last_version(earlier, organisation, name)
        was_public = last is not None and last.visibility == Visibility.PUBLIC
        if visibility == Visibility.PRIVATE or (was_public and visibility == Visibility.ORGANISATION):
            limit = LostVersion(organisation, name, last.version if last else 0, visibility)
            command = f"# a lost version of {organisation}/{name} was {visibility}: its next version must be so too"
            yield Withdrawal(organisation, command, partial(lost_versions.record, lost=limit))


def _recalls(earlier: sa.Connection, later: sa.Connection, before: Asset, after: Asset) -> Iterator[Withdrawal]:
    """Yield an asset's cancellation, its revocation, and the pruning of its work files, if they happened since."""
    if before.outcome is None and after.is_cancelled and after.reason:
        yield _of(before, ["cancel", before.id], partial(_cancel, reason=after.reason))
    if before.revoked is None and after.revoked is not None:
        body = Revoke(reason=after.revocation_reason or "", same_files="this")
        yield _of(before, ["revoke", before.id, f"--reason={body.reason}"], partial(_revoke, body=body))
    was_pruned = last_among(later, before.id, WORK_PRUNED) and not last_among(earlier, before.id, WORK_PRUNED)
    if was_pruned and after.erased is None:
        yield Withdrawal(before.organisation, f"# the work files of {before.id} were deleted", partial(_prune, before))


def _lost_readers(earlier: sa.Connection, later: sa.Connection, before: Asset, after: Asset) -> Iterator[Withdrawal]:
    now = time.time()
    # A translation that changes from its model's readers to a visibility of its own loses the model's partners.
    has_left_model = (before.access, after.access) == (Access.MODEL, Access.OWN)
    if before.visibility.exceeds(after.visibility) or (has_left_model and before.visibility == after.visibility):
        narrowed = VisibilitySet(at=now, visibility=after.visibility, access=after.access)
        yield _of(before, ["visibility", before.id, after.visibility], partial(_record, change=narrowed))
    later_grants = _grants(later, before.id)
    for partner, grant in _grants(earlier, before.id).items():
        kept = later_grants.get(partner)
        if kept is None:
            ended = Unshared(at=now, organisation=partner)
            yield _of(before, ["unshare", before.id, partner], partial(_record, change=ended))
        elif kept != grant:
            yield _of(before, _share_command(before, kept, now), partial(_record, change=kept))


def _share_command(asset: Asset, grant: Shared, now: float) -> list[str]:
    """The words of the command that gives a partner these terms."""
    if grant.expires is not None and grant.expires <= now:
        return ["unshare", asset.id, grant.organisation]
    words = ["share", asset.id, grant.organisation]
    if grant.expires is not None:
        words += ["--until", datetime.fromtimestamp(grant.expires, UTC).isoformat(timespec="seconds")]
    if isinstance(grant, SharedToEvaluate):
        terms = decoding.convert(grant.terms, EvaluationTerms)
        words += ["--evaluate-only", str(terms.evaluations), "--least-rows", str(terms.least_rows)]
        words += [f"--param={name}={value}" for name, value in terms.parameters.items()]
        words += ["--show-columns"] if terms.columns else []
        words += [f"--source=<the scoring program {terms.scorer.hash}>"] if terms.scorer else []
    return words


def _grants(connection: sa.Connection, asset: str) -> dict[str, Shared]:
    rows = connection.execute(sa.select(evaluation_grants).where(evaluation_grants.c.asset == asset))
    to_evaluate = {row.organisation: decoding.convert(row, SharedToEvaluate, from_attributes=True) for row in rows}
    return {**read_grants(connection, asset), **to_evaluate}


def _of(asset: Asset, words: list[str], repeat: Callable[[Asset, Ports], object]) -> Withdrawal:
    return Withdrawal(asset.organisation, _command(*words), partial(repeat, asset))


def _command(*words: str) -> str:
    return shlex.join(["polyshare", *words])


def _admin(asset: Asset) -> Caller:
    return Caller("polyshare restore", {asset.organisation: Role.ADMIN})


def _cancel(asset: Asset, ports: Ports, reason: str) -> None:
    with ports.catalogue.transaction() as connection:
        mark_cancelled(connection, asset.id)
    _end_job(asset, ports, reason)


def _end_job(asset: Asset, ports: Ports, reason: str) -> None:
    with ports.catalogue.reading() as connection:
        job = job_of(connection, asset.id)
    if job is not None and not job.is_over:
        fail(ports, job.id, reason)


def _revoke(asset: Asset, ports: Ports, body: Revoke) -> None:
    recall.revoke(ports, _admin(asset), asset.id, body)


def _remove_alias(asset: Asset, ports: Ports, reference: str) -> None:
    aliases.remove_alias(ports, _admin(asset), reference)


def _roll_back(version: Asset, ports: Ports, move: Move) -> None:
    """Repeat a move without checking the alias's requirements.

    The move met them once, but the restore may have lost their evaluations.
    """
    sealed = move.sealed or {}
    with ports.catalogue.transaction() as connection:
        lock_asset(connection, version.id)
        lock_aliases(connection, version)
        if version.erased is None and is_guarded(connection, version, move.alias):
            served = pins.served_translation(connection, version, ports.clock.now())
            pins.pin_translation(connection, ports, version, served)
        stated = {name: sealed.get(name) for name in ("reason", "approved_by")}
        record = seal(connection, ports, version, move.alias, removed=False, **stated)
        aliases.record_move(connection, ports, _admin(version), version, move.alias, record)


def _remove_rule(asset: Asset, ports: Ports, alias: str) -> None:
    retrain(ports, _admin(asset), asset.id, Retrain(alias=alias, dataset=None))


def _prune(asset: Asset, ports: Ports) -> None:
    with ports.catalogue.transaction() as connection:
        delete_blobs = prune_work.begin(connection, ports, _admin(asset), asset.id)
    delete_blobs()


def _record(asset: Asset, ports: Ports, change: Change) -> None:
    """Apply a change of readers to an asset, and to the translations that have its readers.

    `older=False` leaves out the translations without `access`, which could otherwise gain readers.
    """
    with ports.catalogue.transaction() as connection:
        journal.record(connection, ports, get_asset(connection, asset.id), change)
        pass_on(connection, ports, get_asset(connection, asset.id), older=False)


def _erase(asset: Asset, ports: Ports, *, remove_scores: bool) -> None:
    _end_job(asset, ports, "it was erased")
    with ports.catalogue.transaction() as connection:
        row = get_asset(connection, asset.id)
        translations = recall.begin_erasure(connection, ports, _admin(asset), row, remove_scores=remove_scores)
    with suppress(Conflict):  # the store retains the files, so `sweep` continues
        recall.end_erasure(ports, _admin(asset), asset.id, translations)
