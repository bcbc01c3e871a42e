"""Opens the pages of the assets that an earlier release stored."""

import re

import httpx

from polyshare.core.transport.addresses import function_url


def check_pages(client):
    """Each tab of each asset opens, and some model has the card of its training."""
    address = function_url(client.profile.url, "page")
    headers = {"authorization": f"Bearer {client.profile.token}"}
    shown = []
    with httpx.Client(base_url=address, headers=headers, timeout=60, trust_env=False) as browser:
        for asset in client.list().assets:
            first = browser.get(f"/assets/{asset.id}").raise_for_status()
            for tab in set(re.findall(r"\?tab=(\w+)", first.text)):
                shown.append(browser.get(f"/assets/{asset.id}", params={"tab": tab}).raise_for_status().text)
    assert any("Scores of the training" in page for page in shown)
