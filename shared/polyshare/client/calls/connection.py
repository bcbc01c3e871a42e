"""The state of a client, which the functions behind its methods take as their first argument."""

from __future__ import annotations

from polyshare.client.calls.cache import Cache
from polyshare.client.calls.endpoint import Endpoint
from polyshare.client.profile import Profile
from polyshare.core.transport import tls
from polyshare.core.transport.connections import Connections


class Connection:
    """One caller's access to one registry."""

    def __init__(self, profile: Profile, cache: Cache | None = None) -> None:
        connections = Connections(
            https_only=profile.url.startswith("https://"),
            tls=lambda: tls.trusting(profile.authority),
        )
        self.profile = profile
        self.endpoint = Endpoint(profile, connections)
        self.cache = cache
        self.successor: Profile | None = None  # see proofs.ledger.trusted
