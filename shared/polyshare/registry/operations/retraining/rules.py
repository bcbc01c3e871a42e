"""Stores an alias's retraining rule, and its runs (*rounds*). A rule acts with the current rights of its admin."""

from __future__ import annotations

import math

import msgspec
import sqlalchemy as sa
from msgspec.structs import replace

from polyshare.core.api import Retrain
from polyshare.core.domain.assets import Caller, Kind, Role, State, alias_reference, check_alias
from polyshare.errors import Conflict, Invalid
from polyshare.registry.catalogue import roles, tables
from polyshare.registry.catalogue.assets import Asset, get_asset
from polyshare.registry.catalogue.locks import lock_asset
from polyshare.registry.catalogue.retraining import RULE, Round, Rule, dataset_versions, last_round, of_alias, rules_of
from polyshare.registry.context import Ports
from polyshare.registry.operations import journal
from polyshare.registry.operations.access import find, find_content, hold_source
from polyshare.registry.operations.audit import note
from polyshare.registry.operations.evaluations.evidence import is_live
from polyshare.registry.operations.evaluations.parameters import check_parameters
from polyshare.registry.operations.evaluations.requirements import is_guarded
from polyshare.registry.operations.governance.aliases import administered, version_with_alias
from polyshare.registry.operations.governance.moves import lock_aliases
from polyshare.registry.operations.journal.changes import RetrainingChanged
from polyshare.registry.operations.registration.register import last_version
from polyshare.registry.operations.webhooks.queue import announce


class Outdated(Exception):
    """Another process has changed the rule, its last round or its alias."""


def retrain(ports: Ports, caller: Caller, reference: str, body: Retrain) -> None:
    """Set, replace or remove the rule of an alias. Raises Forbidden unless by an admin."""
    check_alias(body.alias)
    if body.charset is not None:
        check_parameters({"charset": body.charset})
    with ports.catalogue.transaction() as connection:
        now = ports.clock.now()
        model = administered(connection, caller, reference, now)
        earlier = rules_of(connection, model.organisation, model.name).get(body.alias)
        rule = None
        if body.dataset is not None:
            rule = _new_rule(connection, caller, model, body, now)
        if earlier and rule and (earlier.dataset, earlier.like) == (rule.dataset, rule.like):
            # Its round continues.
            rule = replace(rule, asset=earlier.asset, at=earlier.at, after=earlier.after, renewed=now)
        elif earlier and (last := last_round(connection, earlier)) and last.outcome == "running":
            save_round(connection, ports, earlier, replace(last, outcome="superseded", reason="the rule changed"))
        note(connection, caller, "retrain", model, now, detail=msgspec.to_builtins(body))
        _record(connection, ports, model, body.alias, RULE, rule)


def lock_round(connection: sa.Connection, rule: Rule, stored: Round | None, model: str | None) -> None:
    """Take the locks for `save_round`. Raises Outdated if the rule has changed, or its last round is not `stored`."""
    version = lock_asset(connection, model or rule.asset)
    assert version is not None
    lock_aliases(connection, version)
    current = rules_of(connection, rule.organisation, rule.name).get(rule.alias)
    if current != rule or last_round(connection, rule) != stored:
        raise Outdated


def save_round(connection: sa.Connection, ports: Ports, rule: Rule, state: Round) -> None:
    """Store a round, and announce its end. The aliases must be locked, and so must its model, or else `rule.asset`."""
    version = get_asset(connection, state.model or rule.asset)
    _record(connection, ports, version, rule.alias, state.dataset, state)
    if state.outcome != "running":
        announce(connection, ports, "retrained", [version.id], {"alias": rule.alias, "round": state.dataset})


def acting_admin(connection: sa.Connection, ports: Ports, rule: Rule) -> Caller:
    """The rule's creator with their current roles. Raises Conflict, with the reason, if the rule has stopped."""
    admin = _with_current_roles(connection, ports, rule.creator, rule.organisation)
    like = get_asset(connection, rule.like)
    if admin.role(rule.organisation) != Role.ADMIN:
        cause = f"{admin.subject} is no longer an admin, or that login or token has ended"
    elif not is_live(like):
        cause = f"it repeats the training of {like.reference}, which was revoked or erased"
    elif not is_guarded(connection, get_asset(connection, rule.asset), rule.alias):
        raise Conflict("the rule has stopped, because the alias has no requirement: add one, or remove the rule")
    elif not set(_revoked_versions(connection, rule)).issubset(rule.known_revocations):
        alias = alias_reference(get_asset(connection, rule.asset), rule.alias)
        raise Conflict(
            f"the rule is paused, because a version of {rule.dataset} was revoked, and later ones may have the same"
            f" fault: check them, and then run polyshare alias retrain {alias} --resume"
        )
    else:
        return admin
    raise Conflict(f"the rule has stopped, because {cause}: an admin must set it again, with polyshare alias retrain")


def _with_current_roles(connection: sa.Connection, ports: Ports, creator: Caller, organisation: str) -> Caller:
    """A rule's creator with the roles that they still have.

    As for a webhook, a person's rights end with their login, unless a newer login follows. The user of a personal
    registry can't leave, so their rights never end.
    """
    now = ports.clock.now()
    if creator.is_embedded and creator.subject == ports.settings.personal_user:
        return roles.limited(connection, creator)
    if creator.token_digest is not None:
        valid = tables.tokens.c.digest == creator.token_digest, tables.tokens.c.expires > now
        role = connection.scalar(sa.select(tables.tokens.c.role).where(*valid))
        return creator if role == "admin" else Caller(creator.subject)
    newest = roles.memberships(connection, creator.subject)[organisation].login
    renewal = max(newest.at - creator.issued, 0) if newest and creator.issued else 0
    return roles.limited(connection, creator) if now < creator.access_until + renewal else Caller(creator.subject)


def _new_rule(connection: sa.Connection, caller: Caller, model: Asset, body: Retrain, now: float) -> Rule:
    if not is_guarded(connection, model, body.alias):
        name = alias_reference(model, body.alias)
        raise Conflict(f"{name} has no requirement, so it would get any model: first run polyshare alias require")
    data = str(body.dataset)
    dataset = find(connection, caller, data, now)
    if dataset.kind != Kind.DATASET or data != f"{dataset.organisation}/{dataset.name}":
        raise Invalid(f"{data} is not the name of a dataset: write org/name, without a version")
    default = version_with_alias(connection, model, body.alias) or model
    like = find_content(connection, caller, body.like or default.id, now, allow_revoked=True)  # new data may be clean
    if like.state != State.TRAINED or not is_live(like):
        raise Conflict(f"{like.reference} was not trained here, or is revoked: name a finished training with `like`")
    hold_source(connection, like.id)
    newest = last_version(connection, dataset.organisation, str(dataset.name))
    rule = Rule(
        organisation=model.organisation,
        name=str(model.name),
        alias=body.alias,
        asset=model.id,
        at=now,
        dataset=data,
        after=newest.version if newest else 0,
        like=like.id,
        creator=caller,
        charset=body.charset,
    )
    return replace(rule, known_revocations=_revoked_versions(connection, rule))


def _revoked_versions(connection: sa.Connection, rule: Rule) -> list[str]:
    revoked = dataset_versions(rule).where(tables.assets.c.revoked.is_not(None))
    return sorted(connection.scalars(revoked))


def _record(
    connection: sa.Connection, ports: Ports, version: Asset, alias: str, topic: str, state: Rule | Round | None
) -> None:
    times = of_alias(version.organisation, version.name, alias).with_only_columns(tables.retraining.c.at)
    last = connection.scalar(times.limit(1)) or 0.0
    at = max(ports.clock.now(), math.nextafter(last, math.inf))  # machines' clocks differ
    change = RetrainingChanged(at=at, alias=alias, topic=topic, state=msgspec.to_builtins(state))
    journal.record(connection, ports, version, change)
