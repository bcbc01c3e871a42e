"""The retraining rule of an alias. It acts with the current rights of the admin who made it."""

from __future__ import annotations

import math

import msgspec
import sqlalchemy as sa
from msgspec.structs import replace

from polyshare.api import Aliases, Retrain, RetrainingRule
from polyshare.catalogue import roles, tables
from polyshare.catalogue.assets import Asset, get_asset
from polyshare.catalogue.retraining import RULE, Round, Rule, last_round, of_alias, rounds_of, rules_of
from polyshare.context import Ports
from polyshare.domain.assets import Caller, Kind, Role, State, alias_reference, check_alias
from polyshare.errors import Conflict, Invalid, NotFound
from polyshare.operations import journal
from polyshare.operations.access import find, find_content, hold_source
from polyshare.operations.audit import note
from polyshare.operations.evaluations.evidence import is_live
from polyshare.operations.evaluations.requirements import requirements_for
from polyshare.operations.evaluations.round_views import seen_round
from polyshare.operations.governance.aliases import administered, holder_of, list_aliases
from polyshare.operations.journal.changes import RetrainingChanged
from polyshare.operations.registration.register import last_version
from polyshare.operations.webhooks.queue import announce

_MOST_ROUNDS = 30  # that are shown


def retrain(ports: Ports, caller: Caller, reference: str, body: Retrain) -> Aliases:
    """Set, replace or remove the rule of an alias. Raises Forbidden unless by an admin."""
    check_alias(body.alias)
    with ports.catalogue.transaction() as connection:
        now = ports.clock.now()
        model = administered(connection, caller, reference, now)
        earlier = rules_of(connection, model.organisation, model.name).get(body.alias)
        rule = _new_rule(connection, caller, model, body, now) if body.dataset is not None else None
        if earlier and rule and (earlier.dataset, earlier.like) == (rule.dataset, rule.like):
            rule = replace(earlier, creator=caller)  # its round continues
        elif earlier and (last := last_round(connection, earlier)) and last.outcome == "running":
            save_round(connection, ports, earlier, replace(last, outcome="superseded", reason="the rule changed"))
        note(connection, caller, "retrain", model, now, detail=msgspec.to_builtins(body))
        _record(connection, ports, model, body.alias, RULE, rule)
    try:
        return with_rules(ports, caller, reference)
    except NotFound:  # an admin governs private models without reading them
        return Aliases([])


def with_rules(ports: Ports, caller: Caller, reference: str) -> Aliases:
    """As `list_aliases`. Members of the organisation also get the rules, with their newest rounds."""
    found, now = list_aliases(ports, caller, reference), ports.clock.now()
    with ports.catalogue.reading() as connection:
        asset = find(connection, caller, reference, now)
        rules = rules_of(connection, asset.organisation, asset.name) if caller.role(asset.organisation) else {}
        return replace(found, rules=[_shown(connection, caller, rule, now) for rule in rules.values()])


def save_round(connection: sa.Connection, ports: Ports, rule: Rule, state: Round) -> None:
    """Store a round, and announce its end. The aliases must be locked, and so must its model, or else `rule.asset`."""
    version = get_asset(connection, state.model or rule.asset)
    _record(connection, ports, version, rule.alias, state.dataset, state)
    if state.outcome != "running":
        announce(connection, ports, "retrained", [version.id], {"alias": rule.alias, "round": state.dataset})


def acting_admin(connection: sa.Connection, rule: Rule, now: float) -> Caller:
    """The rule's creator with their current roles. Raises Conflict, with the reason, if the rule has stopped."""
    admin = _with_current_roles(connection, rule.creator, rule.organisation, now)
    like = get_asset(connection, rule.like)
    if admin.role(rule.organisation) != Role.ADMIN:
        cause = f"{admin.subject} is no longer an admin, or that login or token has ended"
    elif not is_live(like):
        cause = f"it repeats the training of {like.reference}, which was revoked or erased"
    elif not requirements_for(connection, get_asset(connection, rule.asset), rule.alias):
        cause = "the alias has no requirement"
    else:
        return admin
    raise Conflict(f"the rule has stopped, because {cause}: an admin must set it again, with polyshare alias retrain")


def _with_current_roles(connection: sa.Connection, creator: Caller, organisation: str, now: float) -> Caller:
    """As for a webhook, a person's rights end with their login, unless a newer login follows."""
    if creator.token_digest is not None:
        valid = tables.tokens.c.digest == creator.token_digest, tables.tokens.c.expires > now
        role = connection.scalar(sa.select(tables.tokens.c.role).where(*valid))
        return creator if role == "admin" else Caller(creator.subject)
    newest = roles.memberships(connection, creator.subject)[organisation].login
    renewal = max(newest.at - creator.issued, 0) if newest and creator.issued else 0
    return roles.limited(connection, creator) if now < creator.access_until + renewal else Caller(creator.subject)


def _new_rule(connection: sa.Connection, caller: Caller, model: Asset, body: Retrain, now: float) -> Rule:
    if not requirements_for(connection, model, body.alias):
        name = alias_reference(model, body.alias)
        raise Conflict(f"{name} has no requirement, so it would get any model: first run polyshare alias require")
    data = str(body.dataset)
    dataset = find(connection, caller, data, now)
    if dataset.kind != Kind.DATASET or data != f"{dataset.organisation}/{dataset.name}":
        raise Invalid(f"{data} is not the name of a dataset: write org/name, without a version")
    default = holder_of(connection, model, body.alias) or model
    like = find_content(connection, caller, body.like or default.id, now, allow_revoked=True)  # new data may be clean
    if like.state != State.TRAINED or not is_live(like):
        raise Conflict(f"{like.reference} was not trained here, or is revoked: name a finished training with `like`")
    hold_source(connection, like.id)
    newest = last_version(connection, dataset.organisation, str(dataset.name))
    return Rule(
        organisation=model.organisation,
        name=str(model.name),
        alias=body.alias,
        asset=model.id,
        at=now,
        dataset=data,
        after=newest.version if newest else 0,
        like=like.id,
        creator=caller,
    )


def _record(
    connection: sa.Connection, ports: Ports, version: Asset, alias: str, topic: str, state: Rule | Round | None
) -> None:
    times = of_alias(version.organisation, version.name, alias).with_only_columns(tables.retraining.c.at)
    last = connection.scalar(times.limit(1)) or 0.0
    at = max(ports.clock.now(), math.nextafter(last, math.inf))  # machines' clocks differ
    change = RetrainingChanged(at=at, alias=alias, topic=topic, state=msgspec.to_builtins(state))
    journal.record(connection, ports, version, change)


def _shown(connection: sa.Connection, caller: Caller, rule: Rule, now: float) -> RetrainingRule:
    stopped = None
    try:
        acting_admin(connection, rule, now)
    except Conflict as error:
        stopped = error.message
    rounds = rounds_of(connection, rule, _MOST_ROUNDS)
    return RetrainingRule(
        alias=rule.alias,
        dataset=rule.dataset,
        like=get_asset(connection, rule.like).reference,
        by=rule.creator.subject,
        at=rule.at,
        stopped=stopped,
        rounds=[seen for one in rounds if (seen := seen_round(connection, caller, rule.organisation, one, now))],
    )
