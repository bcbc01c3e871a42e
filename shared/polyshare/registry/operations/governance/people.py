"""The people of an organisation. When one of them loses a role, so do their tokens, webhooks and inbox keys.

`catalogue.roles` explains how their logins lose it. Invitations and the page's sessions contain logins.
"""

from __future__ import annotations

from contextlib import suppress

import msgspec
import sqlalchemy as sa

from polyshare.core.api import People, Person, SetRole
from polyshare.core.domain import decoding
from polyshare.core.domain.assets import AUDITOR, Caller, Role
from polyshare.core.domain.job import PERSONAL_USER
from polyshare.core.domain.limits import show_seconds
from polyshare.errors import Conflict, NotFound, Unauthenticated, Unavailable
from polyshare.registry.catalogue import roles, tables
from polyshare.registry.catalogue.position import advance
from polyshare.registry.catalogue.roles import NO_ROLE, Member, RoleStatement, Source
from polyshare.registry.context import Ports
from polyshare.registry.operations.access import check_role_again, organisation_of
from polyshare.registry.operations.audit import note
from polyshare.registry.operations.governance import tokens
from polyshare.registry.operations.webhooks import subscribers
from polyshare.registry.ports import Bucket

_FOLDER = "0-people/"  # in the journal; it sorts before all ids, as that of `inbox.receipts` does
_WITH_CREDENTIALS = sa.union(  # the organisations in which a person has tokens or webhooks
    sa.select(tables.tokens.c.organisation).where(tables.tokens.c.by == sa.bindparam("subject")),
    sa.select(tables.webhooks.c.organisation).where(tables.webhooks.c.subject == sa.bindparam("subject")),
)


def listed(ports: Ports, caller: Caller, organisation: str | None) -> People:
    """The people whose logins the registry has seen, for an admin."""
    organisation = organisation_of(caller, organisation, role=Role.ADMIN)
    with ports.catalogue.reading() as connection:
        members = roles.members(connection, organisation)
    return People([_shown(name, members[name]) for name in sorted(members)])


def set_role(ports: Ports, caller: Caller, body: SetRole) -> People:
    """Lower or remove a person, or lift that limit for the logins of an OIDC issuer. Raises NotFound or Conflict."""
    organisation = organisation_of(caller, body.organisation, role=Role.ADMIN)
    with ports.catalogue.transaction() as connection:
        check_role_again(connection, caller, organisation, Role.ADMIN)
        role = roles.role_named(body.role)
        decision = RoleStatement(body.person, organisation, "admin", role, ports.clock.now(), body.role == AUDITOR)
        _check_decision(roles.members(connection, organisation), decision, force=body.force)
        _apply(connection, ports, caller, decision)
        _journal(ports, decision)
    tokens.update_inbox_keys(ports)
    warnings = _remaining_access(ports, caller, decision) if decision.role < Role.PUBLISHER else []
    return People(listed(ports, caller, organisation).people, warnings)


def current(ports: Ports, login: Caller) -> Caller:
    """A person's login with the roles that it still has. Raises Unauthenticated if it has lost all of them."""
    with ports.catalogue.reading() as connection:
        caller = roles.limited(connection, login)
    if login.organisations and not caller.organisations:
        names = ", ".join(login.organisations)
        raise Unauthenticated(f"this login was removed from {names}: ask an admin for a role, and then log in again")
    return caller


def follow_login(ports: Ports, login: Caller) -> None:
    """Note the roles of a login that is new to this process, and renew or disable the person's webhooks."""
    source: Source = "embedded" if login.is_embedded else "oidc"
    with ports.catalogue.reading() as connection:
        known = roles.memberships(connection, login.subject)
        organisations = {*login.organisations}
        if not login.is_embedded:  # a login of the embedded issuer says nothing about other organisations
            organisations |= {*known, *connection.scalars(_WITH_CREDENTIALS, {"subject": login.subject})}
        caller = roles.limited(connection, login)
    is_operator = login.is_embedded and login.subject == PERSONAL_USER  # the operator can have several roles
    for organisation in sorted(organisations):
        role = Role.ADMIN if is_operator else login.role(organisation) or NO_ROLE
        statement = RoleStatement(
            login.subject, organisation, source, int(role), login.issued, organisation in login.audits
        )
        if not known[organisation].knows(statement):
            before = known[organisation]
            is_lower = role < before.role or (before.is_auditor and not statement.reads_audit_log)
            _note_login(ports, login, statement, is_lower=is_lower)
    subscribers.follow_login(ports, caller)


def note_invitation(ports: Ports, caller: Caller, invited: Caller, action: str) -> None:
    """Write to the audit log of each organisation that an invitation is for."""
    with ports.catalogue.transaction() as connection:
        for organisation, role in invited.organisations.items():
            detail = {"person": invited.subject, "role": roles.name_of(role, is_auditor=organisation in invited.audits)}
            note(connection, caller, action, None, ports.clock.now(), organisation=organisation, detail=detail)


def copy_decisions(source: sa.Connection, ports: Ports) -> None:
    """For a restore: adopt the admins' decisions in another catalogue."""
    for row in source.execute(sa.select(tables.roles).where(tables.roles.c.source == "admin")):
        _journal(ports, RoleStatement(*row))
    restore_decisions(ports)


def restore_decisions(ports: Ports) -> None:
    """For a rebuild: read the admins' decisions from the journal."""
    for item in ports.store().list(Bucket.JOURNAL, _FOLDER):
        decision = decoding.decode(ports.store().get(Bucket.JOURNAL, item.key), RoleStatement)
        with ports.catalogue.transaction() as connection:
            roles.save(connection, decision)


def _journal(ports: Ports, decision: RoleStatement) -> None:
    """Write an admin's decision to the journal.

    Otherwise, a removed person's logins would work again after the loss of the database.
    """
    ports.store().put(Bucket.JOURNAL, _FOLDER + ports.new_id(), msgspec.json.encode(decision), if_absent=True)
    ports.store().flush(Bucket.JOURNAL)


def _check_decision(members: dict[str, Member], decision: RoleStatement, *, force: bool) -> None:
    person, organisation = decision.subject, decision.organisation
    if person not in members and not force:
        raise NotFound(
            f"the registry has seen no login of {person!r} in {organisation}: compare the name with polyshare token"
            " people. If it is right, add --force"
        )
    member = members.get(person, Member())
    gains_audits = decision.is_auditor and not member.is_auditor and member.role != Role.ADMIN
    if member.login and member.login.source == "embedded" and (decision.role > member.role or gains_audits):
        raise Conflict(f"a higher role needs a new login: ask the registry's operator to invite {person} again")
    admins = [name for name, other in members.items() if other.role == Role.ADMIN]
    if admins == [person] and decision.role < Role.ADMIN:
        raise Conflict(f"{person} is the only admin of {organisation}: another admin must log in first")


def _note_login(ports: Ports, login: Caller, statement: RoleStatement, *, is_lower: bool) -> None:
    try:
        with ports.catalogue.transaction(flushed=is_lower) as connection:
            roles.lock_roles(connection, statement.organisation)
            _apply(connection, ports, login, statement)
    except Unavailable:
        if is_lower:  # other logins can still read while the database's disk is full
            raise
    if is_lower:
        with suppress(OSError):  # `sweep` repeats it
            tokens.update_inbox_keys(ports)


def _apply(connection: sa.Connection, ports: Ports, caller: Caller, statement: RoleStatement) -> None:
    """Store a statement, and withdraw what exceeds it. The organisation's roles must be locked."""
    person, organisation, now = statement.subject, statement.organisation, ports.clock.now()
    before = roles.memberships(connection, person)[organisation]
    roles.save(connection, statement)
    role = roles.memberships(connection, person)[organisation].role_name
    has_changed = bool(before.statements) and role != before.role_name
    if has_changed or statement.source == "admin":
        advance(connection)
        detail = {"person": person, "role": role}
        note(connection, caller, "set role", None, now, organisation=organisation, detail=detail)
    tokens.follow_creator(connection, caller, statement, now)
    if statement.role == NO_ROLE:
        subscribers.follow_leaver(connection, caller, statement, now)


def _remaining_access(ports: Ports, caller: Caller, decision: RoleStatement) -> list[str]:
    """Warnings about the secrets that the person may have seen, and that stay valid."""
    warnings = [
        f"the organisation's token {token.name} stays valid: replace it if {token.by} may have kept a copy"
        for token in tokens.listed(ports, caller, decision.organisation).tokens
        if token.for_organisation and token.by == decision.subject
    ]
    if ports.settings.inbox_role:
        warnings.append(f"inbox keys work until they expire, in at most {show_seconds(ports.settings.inbox_seconds)}")
    return warnings


def _shown(name: str, member: Member) -> Person:
    return Person(name, member.role_name, member.login.at if member.login else None)
