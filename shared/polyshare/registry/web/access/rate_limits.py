"""Limits on the requests of a caller, and on the failed sign-ins from an address. Each process counts for itself."""

from __future__ import annotations

import ipaddress
from collections.abc import Iterator
from contextlib import contextmanager

from starlette.requests import Request

from polyshare.core.domain.assets import Caller
from polyshare.errors import TooManyRequests, Unauthenticated
from polyshare.registry.auth.request_counter import WINDOW_SECONDS
from polyshare.registry.context import Ports
from polyshare.registry.web.route import Route

# The Hub's clients send two requests for each file. With the default limit, this suffices for their largest asset.
_DOWNLOAD_FACTOR = 100
_DOWNLOAD_SECONDS = 3600


class NoToken(Unauthenticated):
    """The token is missing. That is no failed sign-in: some clients send their password only after this answer."""


def limit_requests(ports: Ports, request: Request, route: Route, caller: Caller, *, is_download: bool = False) -> None:
    """Count a request for its user, or for its address if it has none. Raises TooManyRequests.

    Downloads of single files come in bursts, so they count only after they have used up an allowance for each hour.
    """
    most = ports.settings.request_limit
    if not most:
        return
    if caller.subject:
        key, origin = f"user {caller.subject}", "from you"
    else:
        key, origin = f"address {_address(ports, request)}", "without a token from your address"
    if is_download and not ports.count_request(f"downloads of {key}", most * _DOWNLOAD_FACTOR, "", _DOWNLOAD_SECONDS):
        return
    alike = ""
    if route.fleet is not None:
        # Counted separately, so that the downloads of a fleet of devices can't delay its news of a revocation.
        key = f"fleet of {key}"
        alike = repr([request.scope["path"], *map(request.query_params.get, route.fleet)])[:500]
    if wait := ports.count_request(key, most, alike, WINDOW_SECONDS):
        message = f"more than {most} requests {origin} in {WINDOW_SECONDS} seconds: repeat this one in {wait} s"
        raise TooManyRequests(message, retry_after=wait)


@contextmanager
def limit_failed_sign_ins(ports: Ports, request: Request, route: Route) -> Iterator[None]:
    """Count an Unauthenticated for the request's address, and raise TooManyRequests instead above the limit.

    Valid credentials always pass, because many people can share an address. A job always gets its 401, because it
    stops on that answer.
    """
    try:
        yield
    except Unauthenticated as error:
        if isinstance(error, NoToken) or route.auth == "job":
            raise
        most = ports.settings.failed_sign_in_limit
        if most and (wait := ports.count_request(f"sign-in {_address(ports, request)}", most, "", WINDOW_SECONDS)):
            message = f"more than {most} failed sign-ins from your address in {WINDOW_SECONDS} seconds"
            raise TooManyRequests(f"{message}; {error.message}", retry_after=wait) from error
        raise


def _address(ports: Ports, request: Request) -> str:
    """Return the client's address. For IPv6, return its /64 network, in which a machine can choose any address."""
    address = request.client.host if request.client else ""
    if forwarded := request.headers.getlist(ports.settings.client_address_header):
        address = forwarded[-1].rpartition(",")[2].strip()  # the proxy appends; the client can forge earlier entries
    try:
        version_6 = ipaddress.IPv6Address(address)
    except ValueError:
        return address[:100]
    return str(version_6.ipv4_mapped or ipaddress.IPv6Network((int(version_6), 64), strict=False))
