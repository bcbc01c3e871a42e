"""The S3 key with which a caller uploads to the inbox."""

from __future__ import annotations

from polyshare.api import InboxCredentials
from polyshare.context import Ports
from polyshare.domain.assets import Caller
from polyshare.operations.access import organisation_of
from polyshare.operations.inbox.drops import start_time
from polyshare.operations.inbox.privacy import limit_inbox_keys, readable_sources


def credentials(ports: Ports, caller: Caller, organisation: str | None) -> InboxCredentials:
    """A publisher gets the organisation's key, and a token for one folder gets its own. Raises Forbidden."""
    uploader = caller.uploader
    if uploader and organisation in (None, uploader.organisation):
        found = ports.inbox_credentials(uploader.organisation, uploader, None)
    else:
        organisation = organisation_of(caller, organisation)
        limit_inbox_keys(ports)  # the next sweep would be too late
        found = ports.inbox_credentials(organisation, None, readable_sources(ports).get(organisation))
    start_time(ports)  # so that a new registry accepts a file that arrives before its first sweep
    return found
