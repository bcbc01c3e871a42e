"""Tokens for machines: one role in one organisation, until they expire, are revoked, or their creator loses it."""

from __future__ import annotations

import base64
import re
from functools import partial
from hashlib import sha256
from typing import Any

import sqlalchemy as sa
from msgspec.structs import asdict

from polyshare.api import CreateToken, MachineToken, MachineTokens
from polyshare.catalogue.locks import lock
from polyshare.catalogue.position import advance
from polyshare.catalogue.tables import tokens
from polyshare.context import Ports
from polyshare.domain.assets import Caller, Login, Role, Uploader, check_name
from polyshare.errors import Conflict, Forbidden, Invalid, NotFound, Unauthenticated
from polyshare.operations.access import organisation_of
from polyshare.operations.audit import note
from polyshare.operations.webhooks.subscribers import follow_login

PREFIX = "polyshare_"  # recognised by tools that search for leaked secrets
_LONGEST = 366 * 86_400.0
_PART = r"[A-Za-z0-9][A-Za-z0-9._=-]*"  # nothing that is a pattern or a variable in a store's policy
_FOLDER = re.compile(f"{_PART}(/{_PART})*")
_LONGEST_FOLDER = 200
_BY_DIGEST = sa.select(tokens).where(tokens.c.digest == sa.bindparam("digest"))


def create(ports: Ports, caller: Caller, body: CreateToken) -> MachineToken:
    """The new token. Only its digest is kept. Raises Conflict if the name is taken."""
    organisation = organisation_of(caller, body.organisation, role=Role[body.role.upper()])
    check_name(body.name)
    if caller.is_machine:
        raise Forbidden("a machine's token can't create others: log in")
    if not 0 < body.seconds <= _LONGEST:
        raise Invalid(f"a token is valid for up to {_LONGEST / 86_400:.0f} days")
    token, now = PREFIX + base64.urlsafe_b64encode(ports.random.bytes(32)).decode().rstrip("="), ports.clock.now()
    folder = _inbox_folder(body)
    made = MachineToken(organisation, body.name, body.role, caller.subject, now, now + body.seconds, token, folder)
    row = {name: value for name, value in asdict(made).items() if name != "token"}
    with ports.catalogue.transaction() as connection:
        lock(connection, f"token {organisation}/{body.name}")
        mine = _named(organisation, body.name)
        connection.execute(tokens.delete().where(mine, tokens.c.expires < now))
        if connection.scalar(sa.select(tokens.c.at).where(mine)) is not None:
            raise Conflict(f"{organisation} has a token {body.name}: revoke it, or choose another name")
        connection.execute(tokens.insert().values(digest=_digest(token), **row))
        detail = {"name": body.name, "role": body.role}
        if folder:
            detail["inbox"] = folder
        note(connection, caller, "create_token", None, now, organisation=organisation, detail=detail)
    update_upload_keys(ports)
    return made


def listed(ports: Ports, caller: Caller, organisation: str | None) -> MachineTokens:
    """The valid tokens of an organisation: all for its admins, for others their own."""
    organisation = organisation_of(caller, organisation, role=Role.READER)
    valid = sa.select(tokens).where(tokens.c.organisation == organisation, tokens.c.expires > ports.clock.now())
    if caller.role(organisation) != Role.ADMIN:
        valid = valid.where(tokens.c.by == caller.subject)
    with ports.catalogue.reading() as connection:
        rows = connection.execute(valid.order_by(tokens.c.name)).all()
    return MachineTokens(
        [MachineToken(r.organisation, r.name, r.role, r.by, r.at, r.expires, inbox=r.inbox) for r in rows]
    )


def revoke(ports: Ports, caller: Caller, name: str, organisation: str | None) -> MachineTokens:
    """Raises NotFound unless the caller can see the token."""
    organisation = organisation_of(caller, organisation, role=Role.READER)
    if all(token.name != name for token in listed(ports, caller, organisation).tokens):
        raise NotFound(f"{organisation} has no token {name[:100]!r}, or it isn't yours")
    with ports.catalogue.transaction() as connection:
        connection.execute(tokens.delete().where(_named(organisation, name)))
        advance(connection)
        detail = {"name": name}
        note(connection, caller, "revoke_token", None, ports.clock.now(), organisation=organisation, detail=detail)
    update_upload_keys(ports)
    return listed(ports, caller, organisation)


def caller_of(ports: Ports, token: str) -> Caller:
    """Whom a token stands for. Raises Unauthenticated if it was revoked or has expired."""
    with ports.catalogue.reading() as connection:
        row = connection.execute(_BY_DIGEST, {"digest": _digest(token)}).first()
    if row is None or row.expires <= ports.clock.now():
        raise Unauthenticated(
            "the token was revoked or has expired, or a restore has lost it. Somebody who is logged in can create "
            "another with polyshare token create NAME. Put it in POLYSHARE_TOKEN, and restart this program"
        )
    subject = f"{row.by} ({row.name})"
    if row.inbox:
        return Caller(subject, is_machine=True, uploader=_uploader(row))
    return Caller(subject, {row.organisation: Role[row.role.upper()]}, is_machine=True)


def update_upload_keys(ports: Ports) -> None:
    """Give the store the keys of valid tokens, and withdraw the others. Keys from STS expire instead."""
    ports.keep_upload_keys(partial(_uploaders, ports))


def follow_creator(ports: Ports, login: Login) -> None:
    """Lower the tokens that a person created before a login to the roles of that login; revoke those without one.

    Webhooks follow likewise.
    """
    caller, now = login.caller, ports.clock.now()
    follow_login(ports, login)
    older = sa.select(tokens).where(tokens.c.by == caller.subject, tokens.c.at < login.issued)
    with ports.catalogue.reading() as connection:
        rows = connection.execute(older).all()
    for row in rows:
        role = caller.role(row.organisation)
        if role is None and login.is_embedded:
            continue
        higher = [other.name.lower() for other in Role if role is None or other > role]
        if row.role in higher:
            change: sa.Delete | sa.Update = tokens.delete()
            action = "revoke_token"
            if role is not None and not row.inbox:
                change = tokens.update().values(role=role.name.lower())
                action = "lower_token"
            detail = {"name": row.name, "reason": f"its creator is no longer {row.role}"}
            with ports.catalogue.transaction() as connection:
                if connection.execute(change.where(tokens.c.digest == row.digest, tokens.c.role.in_(higher))).rowcount:
                    advance(connection)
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
