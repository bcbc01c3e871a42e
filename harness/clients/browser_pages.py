"""Steps and checks that the tests in Chromium share."""

from __future__ import annotations

import json

from playwright.sync_api import Page, expect

from harness.paths import ROOT


def check_accessible(page: Page) -> None:
    """Also on a phone in dark mode, which must need no sideways scrolling."""
    page.evaluate((ROOT / "node_modules/axe-core/axe.min.js").read_text())
    for width, scheme in ((375, "dark"), (1100, "light")):
        page.set_viewport_size({"width": width, "height": 800})
        page.emulate_media(color_scheme=scheme)  # type: ignore[arg-type]
        found = page.evaluate("axe.run({ resultTypes: ['violations'] })")["violations"]
        assert not found, json.dumps([(one["id"], one["nodes"][0]["html"]) for one in found], indent=1)
        assert page.evaluate("document.documentElement.scrollWidth") <= width


def open_tab(page: Page, name: str) -> None:
    link = page.get_by_label("Sections").get_by_role("link", name=name)
    link.click()
    expect(link).to_have_attribute("aria-current", "page")
    page.wait_for_load_state()
