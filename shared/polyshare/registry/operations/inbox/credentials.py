"""The S3 key with which a caller uploads to the inbox.

In the embedded store, each publisher has a key of their own, so that it can end with their role. The store derives it
from the name of its *principal*: a machine's token, or a person since they last became a publisher.
"""

from __future__ import annotations

import sqlalchemy as sa

from polyshare.core.api import InboxCredentials
from polyshare.core.domain.assets import Caller, Role
from polyshare.registry.catalogue import roles
from polyshare.registry.catalogue.tables import tokens
from polyshare.registry.context import Ports
from polyshare.registry.operations.access import organisation_of
from polyshare.registry.operations.inbox.drops import start_time
from polyshare.registry.operations.inbox.privacy import limit_inbox_keys, readable_sources

_SHARED = ""  # the principal of an organisation's shared key, which is no longer handed out


def credentials(ports: Ports, caller: Caller, organisation: str | None) -> InboxCredentials:
    """A publisher gets a key for the organisation, and a token for one folder gets its own. Raises Forbidden."""
    uploader = caller.uploader
    if uploader and organisation in (None, uploader.organisation):
        found = ports.inbox_credentials(uploader.organisation, uploader, None, uploader.token_digest)
    else:
        organisation = organisation_of(caller, organisation)
        limit_inbox_keys(ports)  # the next sweep would be too late
        readable = readable_sources(ports).get(organisation)
        found = ports.inbox_credentials(organisation, None, readable, _principal(ports, caller, organisation))
    start_time(ports)  # so that a new registry accepts a file that arrives before its first sweep
    return found


def key_principals(ports: Ports, organisation: str) -> list[str]:
    """The principals whose keys are still valid. The shared key ends when the first publisher leaves."""
    publishes = tokens.c.role.in_(("publisher", "admin"))
    valid = tokens.c.organisation == organisation, publishes, tokens.c.expires > ports.clock.now()
    with ports.catalogue.reading() as connection:
        principals = [digest.hex() for digest in connection.scalars(sa.select(tokens.c.digest).where(*valid))]
        members = roles.members(connection, organisation)
    principals += [_person(name, member) for name, member in members.items() if member.role >= Role.PUBLISHER]
    if not any(member.has_lost_publishing for member in members.values()):
        principals.append(_SHARED)
    return principals


def _principal(ports: Ports, caller: Caller, organisation: str) -> str:
    if caller.token_digest:
        return caller.token_digest.hex()
    with ports.catalogue.reading() as connection:
        return _person(caller.subject, roles.memberships(connection, caller.subject)[organisation])


def _person(name: str, member: roles.Member) -> str:
    return f"{name} since {member.last_without_publishing}"
