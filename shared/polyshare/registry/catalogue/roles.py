"""The roles of people, as their logins and their admins have stated them.

A *statement* says that a person had a role at some time. It comes from a *login*, which is a person's token, or from an
admin's decision.

A login carries its own roles, and can't be revoked. So a statement limits the role of all logins that were issued
before it. An OIDC issuer renews logins without an admin's consent, so an admin's newest statement also limits the later
logins from that issuer.

The table keeps only the newest statement for each source and role, because it limits every login that the older
statements limit.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from operator import attrgetter
from typing import Any, Literal

import msgspec
import sqlalchemy as sa
from msgspec.structs import asdict

from polyshare.core.api import RoleName
from polyshare.core.domain.assets import LATEST_TIME, Caller, Role
from polyshare.registry.catalogue.locks import lock
from polyshare.registry.catalogue.tables import roles

NO_ROLE = 0  # below each `Role`
_NAMES: tuple[RoleName, ...] = "none", "reader", "publisher", "admin"  # by their numbers
Source = Literal["embedded", "oidc", "admin"]  # a login of either issuer, or an admin's decision
_OF_PERSON = sa.select(roles).where(roles.c.subject == sa.bindparam("subject"))
_ORDER = attrgetter("at", "role")


class RoleStatement(msgspec.Struct, frozen=True):
    """A person had this role at the Unix time `at`. The journal stores the statements of admins as JSON."""

    subject: str
    organisation: str
    source: Source
    role: int
    at: float
    is_auditor: bool = False

    @property
    def reads_audit_log(self) -> bool:
        return self.is_auditor or self.role == Role.ADMIN

    @property
    def reach(self) -> float:
        """The time before which the statement withdraws the person's tokens and webhooks.

        For a login, this is the login's own time, because later tokens and webhooks may come from a later login.
        """
        return LATEST_TIME if self.source == "admin" else self.at


@dataclass(frozen=True, slots=True)
class Member:
    """All statements about one person in one organisation."""

    statements: Sequence[RoleStatement] = ()

    @property
    def login(self) -> RoleStatement | None:
        """The newest login."""
        return max((one for one in self.statements if one.source != "admin"), key=_ORDER, default=None)

    @property
    def decision(self) -> RoleStatement | None:
        """The newest statement of an admin."""
        return max((one for one in self.statements if one.source == "admin"), key=_ORDER, default=None)

    @property
    def role(self) -> int:
        """The role that the newest login has now."""
        newest = self.login or self.decision
        if newest is None:
            return NO_ROLE
        return min(newest.role, self.limit(newest.at, is_embedded=newest.source == "embedded"))

    @property
    def is_auditor(self) -> bool:
        """Whether the newest login may read the audit log now, although it lacks the role admin."""
        newest = self.login or self.decision
        if newest is None or self.role in (NO_ROLE, Role.ADMIN):
            return False
        return newest.reads_audit_log and self.allows_audits(newest.at, is_embedded=newest.source == "embedded")

    @property
    def role_name(self) -> RoleName:
        return name_of(self.role, is_auditor=self.is_auditor)

    @property
    def last_without_publishing(self) -> float:
        """The last time at which the person was no publisher; 0 if there was none."""
        return max((one.at for one in self.statements if one.role < Role.PUBLISHER), default=0.0)

    @property
    def has_lost_publishing(self) -> bool:
        """Whether the person may have been a publisher before `last_without_publishing`."""
        end = self.last_without_publishing
        was_lowered = any(one.source == "admin" and one.role < Role.PUBLISHER for one in self.statements)
        return was_lowered or any(one.role >= Role.PUBLISHER and one.at < end for one in self.statements)

    def limit(self, issued: float, *, is_embedded: bool) -> int:
        """The highest role of a login that was issued at this time."""
        return min((one.role for one in self._limiting(issued, is_embedded=is_embedded)), default=Role.ADMIN)

    def allows_audits(self, issued: float, *, is_embedded: bool) -> bool:
        """Whether a login that was issued at this time can still read the audit log, if it ever could."""
        return all(one.reads_audit_log for one in self._limiting(issued, is_embedded=is_embedded))

    def _limiting(self, issued: float, *, is_embedded: bool) -> list[RoleStatement]:
        found = [one for one in self.statements if one.at > issued]
        if not is_embedded and (decision := self.decision):
            found.append(decision)
        return found

    def knows(self, new: RoleStatement) -> bool:
        """Whether this statement is already known, or a newer one with the same source and role."""
        return any((one.source, one.role) == (new.source, new.role) and one.at >= new.at for one in self.statements)


def limited(connection: sa.Connection, login: Caller) -> Caller:
    """Return a person's login, reduced to the roles that newer statements still allow."""
    known = memberships(connection, login.subject)
    remaining = {}
    audits = set()
    for organisation, claimed in login.organisations.items():
        role = min(claimed, known[organisation].limit(login.issued, is_embedded=login.is_embedded))
        if role != NO_ROLE:
            remaining[organisation] = Role(role)
        is_allowed = known[organisation].allows_audits(login.issued, is_embedded=login.is_embedded)
        if role != Role.ADMIN and login.reads_audit_log(organisation) and is_allowed:
            audits.add(organisation)
    return replace(login, organisations=remaining, audits=frozenset(audits))


def name_of(role: int, *, is_auditor: bool) -> RoleName:
    return "auditor" if is_auditor and role == Role.READER else _NAMES[role]


def role_named(name: str) -> int:
    return NO_ROLE if name == _NAMES[NO_ROLE] else int(Role.named(name))


def memberships(connection: sa.Connection, subject: str) -> defaultdict[str, Member]:
    """A person's statements by organisation."""
    return _grouped(connection.execute(_OF_PERSON, {"subject": subject}), "organisation")


def members(connection: sa.Connection, organisation: str) -> defaultdict[str, Member]:
    """An organisation's statements by person."""
    return _grouped(connection.execute(sa.select(roles).where(roles.c.organisation == organisation)), "subject")


def lock_roles(connection: sa.Connection, organisation: str) -> None:
    lock(connection, f"roles {organisation}")


def save(connection: sa.Connection, statement: RoleStatement) -> None:
    """Store a statement, unless a newer one of its kind is known. Call `lock_roles` first."""
    if memberships(connection, statement.subject)[statement.organisation].knows(statement):
        return
    row = asdict(statement)
    connection.execute(roles.delete().where(*(column == row[column.name] for column in roles.primary_key)))
    connection.execute(roles.insert(), row)


def _grouped(rows: Iterable[sa.Row[*tuple[Any, ...]]], key: str) -> defaultdict[str, Member]:
    found: defaultdict[str, Member] = defaultdict(Member)
    for row in rows:
        name = getattr(row, key)
        found[name] = Member([*found[name].statements, RoleStatement(*row)])
    return found
