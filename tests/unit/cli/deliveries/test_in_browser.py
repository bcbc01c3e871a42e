"""A delivery in the offline verifier, in a real browser."""

import pytest
from playwright.sync_api import expect

from harness.proofs.verdicts import PAGE


@pytest.mark.slow
def test_the_offline_verifier_checks_the_whole_folder(sites, request):
    stick = sites.deliver()
    browser = request.getfixturevalue("browser")  # only now, because it occupies the event loop
    with browser.new_page() as page:
        page.goto(PAGE.as_uri())
        page.locator("#trust").set_input_files(sites.origin.trust_file)

        def choose(folder):
            page.locator("#folder").set_input_files(folder)
            return expect(page.locator("#verdict"))

        choose(stick).to_have_text("VERIFIED")
        expect(page.locator("#claims")).to_contain_text("approved by ada; reason: ticket 7")
        sites.origin.revoke(sites.model.id)
        choose(sites.deliver(name="recall")).to_have_text("REVOKED")
        (stick / "onnx/model.onnx").write_bytes(b"other")
        choose(stick).to_have_text("NOT VERIFIED: a claim is refuted")
