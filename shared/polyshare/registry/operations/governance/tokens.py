"""Tokens for machines: one role in one organisation, until they expire, are revoked, or their creator loses it.

A token that belongs to the organisation doesn't depend on its creator.
"""

from __future__ import annotations

import base64
import re
from functools import partial
from hashlib import sha256
from typing import Any

import sqlalchemy as sa
from msgspec.structs import asdict

from polyshare.core.api import CreateToken, MachineToken, MachineTokens
from polyshare.core.domain.assets import AUDITOR, Caller, Role, Uploader, check_name
from polyshare.errors import Conflict, Forbidden, Invalid, NotFound, Unauthenticated
from polyshare.registry.catalogue.locks import lock
from polyshare.registry.catalogue.position import advance
from polyshare.registry.catalogue.roles import NO_ROLE, RoleStatement, limited, name_of
from polyshare.registry.catalogue.tables import tokens
from polyshare.registry.context import Ports
from polyshare.registry.operations.access import audited_organisation, check_role_again, organisation_of
from polyshare.registry.operations.audit import note
from polyshare.registry.operations.inbox.credentials import key_principals

PREFIX = "polyshare_"  # recognised by tools that search for leaked secrets
_LONGEST = 366 * 86_400.0
_PART = r"[A-Za-z0-9][A-Za-z0-9._=-]*"  # nothing that is a pattern or a variable in a store's policy
_FOLDER = re.compile(f"{_PART}(/{_PART})*")
_LONGEST_FOLDER = 200
_BY_DIGEST = sa.select(tokens).where(tokens.c.digest == sa.bindparam("digest"))


def create(ports: Ports, caller: Caller, body: CreateToken) -> MachineToken:
    """Create a token, and return it with its secret.

    Only its digest is stored. Raises Conflict if the name is taken.
    """
    needed = Role.ADMIN if body.for_organisation else Role.named(body.role)
    organisation = organisation_of(caller, body.organisation, role=needed)
    check_name(body.name)
    if caller.is_machine:
        raise Forbidden("a machine's token can't create others: log in")
    if body.for_organisation and body.role == "admin":
        raise Invalid("an organisation's token can't be an admin, because its creator could use it after leaving")
    if not 0 < body.seconds <= _LONGEST:
        raise Invalid(f"a token is valid for up to {_LONGEST / 86_400:.0f} days")
    token, now = PREFIX + base64.urlsafe_b64encode(ports.random.bytes(32)).decode().rstrip("="), ports.clock.now()
    folder = _inbox_folder(body)
    made = MachineToken(organisation, body.name, body.role, caller.subject, now, now + body.seconds, token, folder)
    made.for_organisation = body.for_organisation
    row = {name: value for name, value in asdict(made).items() if name != "token"}
    with ports.catalogue.transaction() as connection:
        check_role_again(connection, caller, organisation, needed)
        if body.role == AUDITOR:
            audited_organisation(limited(connection, caller), organisation)
        lock(connection, f"token {organisation}/{body.name}")
        mine = _named(organisation, body.name)
        connection.execute(tokens.delete().where(mine, tokens.c.expires < now))
        if connection.scalar(sa.select(tokens.c.at).where(mine)) is not None:
            raise Conflict(f"{organisation} has a token {body.name}: revoke it, or choose another name")
        connection.execute(tokens.insert().values(digest=_digest(token), **row))
        detail = {"name": body.name, "role": body.role}
        if folder:
            detail["inbox"] = folder
        if body.for_organisation:
            detail["owner"] = organisation
        note(connection, caller, "create_token", None, now, organisation=organisation, detail=detail)
    update_inbox_keys(ports)
    return made


def listed(ports: Ports, caller: Caller, organisation: str | None) -> MachineTokens:
    """The valid tokens of an organisation: all for its admins, for others their own."""
    organisation = organisation_of(caller, organisation, role=Role.READER)
    valid = sa.select(tokens).where(tokens.c.organisation == organisation, tokens.c.expires > ports.clock.now())
    if caller.role(organisation) != Role.ADMIN:
        valid = valid.where(tokens.c.by == caller.subject, tokens.c.for_organisation.is_not(True))
    with ports.catalogue.reading() as connection:
        rows = connection.execute(valid.order_by(tokens.c.name)).all()
    return MachineTokens([_shown(row) for row in rows])


def revoke(ports: Ports, caller: Caller, name: str, organisation: str | None) -> MachineTokens:
    """Revoke a token, and return the remaining ones. Raises NotFound unless the caller can see the token."""
    organisation = organisation_of(caller, organisation, role=Role.READER)
    if all(token.name != name for token in listed(ports, caller, organisation).tokens):
        raise NotFound(f"{organisation} has no token {name[:100]!r}, or it isn't yours")
    with ports.catalogue.transaction() as connection:
        connection.execute(tokens.delete().where(_named(organisation, name)))
        advance(connection)
        detail = {"name": name}
        note(connection, caller, "revoke_token", None, ports.clock.now(), organisation=organisation, detail=detail)
    update_inbox_keys(ports)
    return listed(ports, caller, organisation)


def caller_of(ports: Ports, token: str) -> Caller:
    """The caller that a token stands for. Raises Unauthenticated if the token was revoked or has expired."""
    with ports.catalogue.reading() as connection:
        row = connection.execute(_BY_DIGEST, {"digest": _digest(token)}).first()
    if row is None or row.expires <= ports.clock.now():
        raise Unauthenticated(
            "the token was revoked or has expired, or a restore has lost it. Somebody who is logged in can create "
            "another with polyshare token create NAME. Put it in POLYSHARE_TOKEN, and restart this program"
        )
    owner = f"organisation:{row.organisation}" if row.for_organisation else row.by
    subject = f"{owner} ({row.name})"
    if row.inbox:
        return Caller(subject, is_machine=True, uploader=_uploader(row))
    roles = {row.organisation: Role.named(row.role)}
    audits = frozenset(roles if row.role == AUDITOR else ())
    return Caller(subject, roles, is_machine=True, token_digest=row.digest, audits=audits)


def update_inbox_keys(ports: Ports) -> None:
    """Give the store the keys of uploaders, and withdraw all that have lost their right. Keys from STS expire."""
    ports.keep_inbox_keys(partial(_uploaders, ports), partial(key_principals, ports))


def follow_creator(connection: sa.Connection, caller: Caller, creator: RoleStatement, now: float) -> None:
    """Lower a person's earlier tokens to the stated role. Revoke those that can't work with it."""
    theirs = tokens.c.by == creator.subject, tokens.c.for_organisation.is_not(True), tokens.c.at < creator.reach
    for row in connection.execute(
        sa.select(tokens).where(tokens.c.organisation == creator.organisation, *theirs)
    ).all():
        audits = row.role in (AUDITOR, "admin") and creator.reads_audit_log
        allowed = name_of(min(Role.named(row.role), creator.role), is_auditor=audits)
        if allowed == row.role:
            continue
        change: sa.Delete | sa.Update = tokens.delete()
        action = "revoke_token"
        if creator.role != NO_ROLE and not row.inbox:
            change = tokens.update().values(role=allowed)
            action = "lower_token"
        connection.execute(change.where(tokens.c.digest == row.digest))
        advance(connection)
        detail = {"name": row.name, "reason": f"its creator is no longer {row.role}"}
        note(connection, caller, action, None, now, organisation=row.organisation, detail=detail)


def _inbox_folder(body: CreateToken) -> str | None:
    if body.inbox is None:
        return None
    if body.role != "publisher":
        raise Invalid("a token for the inbox has no role: leave the role out")
    folder = body.inbox.removesuffix("/")
    if len(folder) > _LONGEST_FOLDER or not _FOLDER.fullmatch(folder):
        raise Invalid(
            f"{body.inbox[:100]!r} is not a folder such as meters/hall-7: use up to {_LONGEST_FOLDER} letters, digits"
            " and the characters . _ = - /, and begin each part with a letter or a digit"
        )
    return folder


def _shown(row: sa.Row[Any]) -> MachineToken:
    fields = row.organisation, row.name, row.role, row.by, row.at, row.expires
    return MachineToken(*fields, inbox=row.inbox, for_organisation=bool(row.for_organisation))


def _uploaders(ports: Ports) -> list[Uploader]:
    valid = sa.select(tokens).where(tokens.c.inbox.is_not(None), tokens.c.expires > ports.clock.now())
    with ports.catalogue.reading() as connection:
        return [_uploader(row) for row in connection.execute(valid)]


def _uploader(row: sa.Row[Any]) -> Uploader:
    return Uploader(row.organisation, row.name, row.inbox, row.digest.hex())


def _named(organisation: str, name: str) -> sa.ColumnElement[bool]:
    return sa.and_(tokens.c.organisation == organisation, tokens.c.name == name)


def _digest(token: str) -> bytes:
    return sha256(token.encode()).digest()
