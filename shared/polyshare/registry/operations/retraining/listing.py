"""Lists a name's aliases with their retraining rules and each rule's runs (*rounds*), as a caller may see them."""

from __future__ import annotations

from contextlib import suppress

import sqlalchemy as sa
from msgspec.structs import replace

from polyshare.core.api import Aliases, RetrainingRound, RetrainingRule
from polyshare.core.domain.assets import COMPLETE, Caller, Role
from polyshare.core.domain.log_tail import with_cause
from polyshare.core.domain.reader_messages import ADVICE
from polyshare.errors import Conflict, NotFound
from polyshare.registry.catalogue.assets import find_asset, get_asset
from polyshare.registry.catalogue.retraining import Round, Rule, dataset_versions, round_of, rounds_of, rules_of
from polyshare.registry.catalogue.tables import assets
from polyshare.registry.context import Ports
from polyshare.registry.operations.access import find, readable_among
from polyshare.registry.operations.evaluations.round_views import seen_round
from polyshare.registry.operations.governance.alias_history import held_at, history
from polyshare.registry.operations.governance.certificates import readable_certificate
from polyshare.registry.operations.reading.status import status
from polyshare.registry.operations.retraining.rules import acting_admin
from polyshare.runner.translation import breaking_changes

_MOST_ROUNDS = 30  # that are shown


def with_rules(ports: Ports, caller: Caller, reference: str, at: float | None = None) -> Aliases:
    """The alias history of a name, and its versions at a time. Members also get the rules. Raises NotFound."""
    now = ports.clock.now()
    with ports.catalogue.reading() as connection:
        asset = find(connection, caller, reference, now)
        found = history(connection, caller, asset, now)
        held = [] if at is None else held_at(connection, caller, asset, at, now)
        rules = rules_of(connection, asset.organisation, asset.name) if caller.role(asset.organisation) else {}
    return replace(found, held=held, rules=[_shown(ports, caller, rule) for rule in rules.values()])


def round_of_model(ports: Ports, caller: Caller, reference: str) -> RetrainingRound | None:
    """The round that trained a model, if there is one that the caller may see. Raises NotFound."""
    with ports.catalogue.reading() as connection:
        model = find(connection, caller, reference, ports.clock.now())
        state = round_of(connection, model)
    return None if state is None else _explained(ports, caller, model.organisation, state)


def _shown(ports: Ports, caller: Caller, rule: Rule) -> RetrainingRule:
    with ports.catalogue.reading() as connection:
        like = get_asset(connection, rule.like)  # the model whose training each round repeats
        rounds = rounds_of(connection, rule, _MOST_ROUNDS)
        try:
            stopped = _hidden_data(connection, ports, caller, rule, acting_admin(connection, ports, rule))
        except Conflict as error:
            stopped = error.message
    return RetrainingRule(
        alias=rule.alias,
        dataset=rule.dataset,
        like=like.reference,
        charset=rule.charset,
        by=rule.creator.subject,
        at=rule.at,
        stopped=stopped,
        rounds=[seen for state in rounds if (seen := _explained(ports, caller, rule.organisation, state))],
    )


def _hidden_data(connection: sa.Connection, ports: Ports, caller: Caller, rule: Rule, admin: Caller) -> str | None:
    """Why a rule waits, if its admin can't read the newest data. Only those who may know of these data learn that."""
    usable = assets.c.state.in_(COMPLETE), assets.c.revoked.is_(None), assets.c.erased.is_(None)
    versions = dataset_versions(rule).with_only_columns(assets).where(*usable, assets.c.version > rule.after)
    newest = find_asset(connection, versions.order_by(assets.c.version.desc()).limit(1))
    now = ports.clock.now()
    if newest is None or readable_among(connection, admin, [newest.id], now):
        return None
    if caller.role(newest.organisation) != Role.ADMIN and not readable_among(connection, caller, [newest.id], now):
        return None
    return f"the rule waits, because {admin.subject} can't read {newest.reference}: change the readers of that version"


def _explained(ports: Ports, caller: Caller, organisation: str, state: Round) -> RetrainingRound | None:
    """A round whose reason includes details from a job's log or from certificates, if the caller may read them.

    These details can quote data. So they are added here and not in `seen_round`, whose result also goes to webhooks.
    """
    with ports.catalogue.reading() as connection:
        seen = seen_round(connection, caller, organisation, state, ports.clock.now())
    if seen is None or seen.reason is None:
        return seen
    if state.failed_job:
        with suppress(NotFound):
            if log := status(ports, caller, state.failed_job).log_tail:
                seen.reason = with_cause(seen.reason, log).partition(ADVICE)[0]
    if state.breaks:
        before, after = (readable_certificate(ports, caller, translation) for translation in state.breaks)
        if before and after:
            seen.reason += f": {'; '.join(breaking_changes(before, after))}"
    return seen
