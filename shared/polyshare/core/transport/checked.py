"""Requests to addresses that users supply. Every such request of a server goes through `CheckedTransport`."""

from __future__ import annotations

import ssl
from contextlib import suppress

import httpx

from polyshare.core.transport.destinations import Destinations

_CONNECT_SECONDS = 5.0  # for each address


class CheckedTransport(httpx.AsyncBaseTransport):
    """Resolves the host of each request once, and connects only to its permitted addresses. It uses no proxy.

    Requests raise Forbidden without such an address, and OSError if the name can't be resolved. The caller limits
    their time.
    """

    def __init__(self, destinations: Destinations, verify: ssl.SSLContext | bool = True) -> None:
        self._destinations = destinations
        # The pool knows only addresses, so it would reuse a connection for a name that its certificate doesn't cover.
        self._transport = httpx.AsyncHTTPTransport(verify, limits=httpx.Limits(max_keepalive_connections=0))

    async def handle_async_request(self, request: httpx.Request) -> httpx.Response:
        *others, last = await self._destinations.addresses(request.url)
        for address in others:
            with suppress(httpx.ConnectError, httpx.ConnectTimeout):
                return await self._send_to(address, request)
        return await self._send_to(last, request)

    async def aclose(self) -> None:
        await self._transport.aclose()

    async def _send_to(self, address: str, request: httpx.Request) -> httpx.Response:
        """Sends the request to one IP address.

        The Host header and the certificate's check still use the host's name.
        """
        extensions = {"sni_hostname": request.url.raw_host.decode(), "timeout": {"connect": _CONNECT_SECONDS}}
        url = request.url.copy_with(host=address)
        pinned = httpx.Request(
            request.method, url, headers=request.headers, stream=request.stream, extensions=extensions
        )
        return await self._transport.handle_async_request(pinned)
