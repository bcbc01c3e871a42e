"""The address of a registry. tests/e2e/test_address.py uses one."""

from __future__ import annotations

import httpx

from polyshare.stack.embedded.caddy import SiteAddress


def test_address_is_written_as_clients_send_it() -> None:
    address = SiteAddress("Models.Example.org")
    assert address.url == f"https://{httpx.URL(address.url).host}", "URLs of objects are signed for this host"
