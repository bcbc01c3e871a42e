"""Checks the addresses of users' webhooks and image registries. The operator's network is closed by default."""

from __future__ import annotations

import asyncio
import re
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from ipaddress import IPv4Network, IPv6Network, ip_address, ip_network
from typing import TYPE_CHECKING

from polyshare.errors import Forbidden, Invalid, Misconfigured

if TYPE_CHECKING:
    import httpx

_SETTING = "POLYSHARE_WEBHOOK_DESTINATIONS"
_HOST = r"([a-z0-9_-]{1,63}(\.[a-z0-9_-]{1,63})*\.?|\[[0-9a-f:.]+\])(:[0-9]{1,5})?"
# `is_global` accepts these in some versions of Python: Azure's host services, protocol assignments, and 6to4.
_INTERNAL = tuple(map(ip_network, ("168.63.129.16/32", "192.0.0.0/24", "2002::/16")))
_UNICAST = ip_network("2000::/3")  # other IPv6 addresses are local, or stand for IPv4 addresses


class Destinations:
    """The destinations that the operator permits.

    The setting lists `public`, address ranges, and hosts with an optional port. Raises Misconfigured for any other
    entry.
    """

    def __init__(self, setting: str, resolve: Callable[[str], Sequence[str]]) -> None:
        entries = set(setting.lower().replace(",", " ").split())
        self._resolve, self._public = resolve, "public" in entries
        self._hosts, self._ranges = set[str](), list[IPv4Network | IPv6Network]()
        for entry in entries - {"public", "none"}:
            try:
                self._ranges.append(ip_network(entry, strict=False))
            except ValueError as error:
                if not re.fullmatch(_HOST, entry):
                    raise Misconfigured(
                        f"{_SETTING} has {entry!r}: list public, HOST, HOST:PORT or ranges such as 10.1.0.0/16"
                    ) from error
                self._hosts.add(entry)

    async def addresses(self, url: httpx.URL) -> list[str]:
        """The permitted addresses of a URL's host. Connect to these: a second lookup could give others.

        Raises Forbidden if there are none, OSError if the name can't be resolved.
        """
        host = url.copy_with(port=None).netloc.decode()
        place = f"{host}:{url.port or (443 if url.scheme == 'https' else 80)}"
        if self._hosts & {host, place}:
            return await self.look_up(url)
        if (self._public or self._ranges) and (found := list(filter(self.permits, await self.look_up(url)))):
            return found
        if not self._public:
            raise Forbidden(f"this registry sends no webhooks to {place}: its operator can add that to {_SETTING}")
        raise Forbidden(
            f"{place} is inside the registry's network, so its operator must permit it: restart the registry with"
            f" {_SETTING}=public,{place} in the environment of polyshare up, or of the function webhooks"
        )

    def permits(self, address: str) -> bool:
        found = ip_address(address)
        is_unicast = found in _UNICAST if found.version == 6 else not found.is_multicast
        is_public = found.is_global and is_unicast and not any(found in one for one in _INTERNAL)
        return (self._public and is_public) or any(found in one for one in self._ranges)

    async def look_up(self, url: httpx.URL) -> list[str]:
        """All addresses of a URL's host, unchecked. Raises OSError."""
        thread = ThreadPoolExecutor(1, "resolver")  # in a shared pool, one slow name server would delay all lookups
        found = asyncio.wrap_future(thread.submit(self._resolve, url.raw_host.decode()))
        thread.shutdown(wait=False)
        return list(await found)


def parse_url(text: str) -> httpx.URL:
    """A URL that `Destinations` can check. Raises Invalid, without quoting it: it can contain a secret."""
    # Late, because functions start faster without httpx.
    import httpx

    try:
        url = httpx.URL(text.strip())
        is_valid = url.host and re.fullmatch(_HOST, url.netloc.decode().lower()) and len(url.raw_host) <= 254
    except (httpx.InvalidURL, ValueError):
        is_valid = False
    if not is_valid or url.scheme not in ("http", "https") or not (url.port is None or 0 < url.port < 2**16):
        raise Invalid("the webhook's URL is not valid: write it like https://example.org/hook")
    if url.userinfo:
        raise Invalid("the webhook's URL has a user or a password: remove them, and check the events' signatures")
    return url
