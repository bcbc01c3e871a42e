"""Accepts an invitation for `polyshare join`: logs in, and gets the registry's certificate authority and trust root.

The invitation's link has the digest of both, so the client needs no earlier trust in the server.
"""

from __future__ import annotations

import ssl
from typing import Any

from polyshare.client.calls.endpoint import Endpoint
from polyshare.client.profile import Profile
from polyshare.core.api import Invitation, Joined, SignInCode
from polyshare.core.transport.connections import Connections
from polyshare.core.transport.tls import trusting
from polyshare.errors import Invalid, Mismatch


def accept_invitation(link: str) -> dict[str, Any]:
    """The profile for a registry, from a link of `polyshare invite`. Raises Invalid, Mismatch, Unauthenticated."""
    address, _, secret = link.partition("/page/#")
    code, dot, digest = secret.partition(".")
    if not address.startswith(("https://", "http://127.0.0.1:")) or not dot:
        raise Invalid("this is not a link of polyshare invite: it looks like https://models.example.org/page/#…")
    url = f"{address}/{{function}}"
    # The authority of the certificate is not known yet. The digest shows that the answer is the right one.
    context = ssl.create_default_context()
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    pinned = _endpoint(url, context).call("GET", "page", "/invitation", Invitation)
    if pinned.digest != digest:
        raise Mismatch(f"{address} is not the registry of this invitation: ask for a new one, and don't use this one")
    registry = _endpoint(url, trusting(pinned.authority))
    joined = registry.call("POST", "page", "/join", Joined, SignInCode(code))
    return {
        "url": url,
        "token": joined.token,
        "organisation": joined.organisation,
        "authority": pinned.authority,
        "ledger": pinned.ledger,
    }


def _endpoint(url: str, tls: ssl.SSLContext) -> Endpoint:
    return Endpoint(Profile(url), Connections(tls=lambda: tls))
