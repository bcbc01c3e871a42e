"""No attack of a hostile server, mirror or node is accepted by the verifiers."""

from __future__ import annotations

import json
from dataclasses import asdict
from hashlib import sha256
from pathlib import Path

import pytest
from playwright.sync_api import Browser, expect

from harness.attackers.attacks import ATTACKS, attacked, case
from harness.paths import ROOT
from harness.proofs.verdicts import FILE, PAGE, in_javascript, judge, verdicts


def test_verifier_for_browsers_reads_the_list_of_a_packed_dataset() -> None:
    found = case("log", 0)
    listed = [{**file, "sha256": file.pop("digest")[7:]} for file in found.content["files"]]
    found.content["files"] = [
        {"path": "polyshare.files.gz", "size": 1, "digest": "sha256:" + "0" * 64, "parts_root": ""}
    ]
    listing = "".join(json.dumps(file) + "\n" for file in listed)
    forged = listing.replace('"size": 4', '"size": 5', 1)
    cases = [{**asdict(found), "listing": text} for text in (listing, forged, None)]
    assert [answer["exitCode"] for answer in in_javascript(cases)] == [0, 1, 1]


def test_verifier_for_browsers_has_the_same_verdicts(tmp_path: Path) -> None:
    cases = {name: attacked(name) for name in ATTACKS}
    cases |= {f"valid {base} {index}": case(base, index) for base, index, _ in ATTACKS.values()}
    answers = in_javascript([asdict(found) for found in cases.values()])
    for (name, found), answer in zip(cases.items(), answers, strict=True):
        report = judge(found, tmp_path / str(len(list(tmp_path.iterdir()))))
        assert answer["exitCode"] == report.exit_code, (name, answer, report.claims)
        assert answer["summary"] == report.summary, name
        assert answer["exitCode"] or name.startswith("valid"), name
        assert answer["exitCode"] or answer["vouched"] == report.vouched


def dropped(browser: Browser, folder: str, more: dict[str, str]) -> str:
    """What the page shows after a model was dropped on it, in `folder` with `more` files."""
    found = case("log", 1)
    files = {"polyshare.json": json.dumps(found.document), **found.files}
    files = {f"{folder}/{path}": text for path, text in files.items()} | more
    drop = "(files) => take(files.map(([path, text]) => [path, new File([text], 'x')]))"
    with browser.new_page() as page:
        page.goto(PAGE.as_uri())
        page.evaluate(drop, [["trust.json", json.dumps(found.trust)]])
        page.evaluate(drop, [list(one) for one in files.items()])
        return page.inner_html("main")


def test_page_shows_the_claims_in_a_browser(browser: Browser) -> None:
    shown = dropped(browser, "x", {})
    assert "model local/model@1" in shown
    assert shown.count('<tr class="proven">') == 8
    assert '<p id="verdict" class="good">VERIFIED</p>' in shown
    assert "Vouched for by the operator's key alone." in shown


def test_page_claims_nothing_of_files_that_it_did_not_check(browser: Browser) -> None:
    for folder, other in (("x/licence", "x/model.skops"), ("x", "y/model.skops"), ("x", "x/__proto__")):
        shown = dropped(browser, folder, {other: "forged"})
        assert '<tr class="proven"><td>✓ proven</td><td>identity</td>' not in shown, (folder, other)


def test_page_forgets_the_folder_and_the_trust_root_after_a_refused_file(browser: Browser, tmp_path: Path) -> None:
    found, folder, trust = case("log", 1), tmp_path / "model", tmp_path / "trust.json"
    judge(found, folder)
    trust.write_text(json.dumps(found.trust))
    proof = (folder / "polyshare.json").read_bytes()
    with browser.new_page() as page:
        page.goto(PAGE.as_uri())
        verdict, option = page.locator("#verdict"), page.get_by_label("Accept revoked sources")
        for name, content in {"model.skops": b"tampered", "polyshare (1).json": proof, "null.json": b"null"}.items():
            page.locator("#trust").set_input_files(trust)
            page.locator("#folder").set_input_files(folder)
            expect(verdict).to_have_text("VERIFIED")
            page.locator("#trust").set_input_files({"name": name, "mimeType": "text/plain", "buffer": content})
            expect(verdict).to_contain_text("NOT VERIFIED")
            refusal = page.inner_text("#status")
            option.click()
            expect(page.locator("#status")).to_have_text("Now add the folder with the files.")
            page.locator("#folder").set_input_files(folder)
            expect(page.locator("#status")).to_have_text("Now add the file that says whom you trust.")
            assert refusal.startswith(f"{name} is not a trust root")
        page.locator("#trust").set_input_files(trust)
        expect(verdict).to_have_text("VERIFIED")
        page.locator("#trust").set_input_files([])
        expect(verdict).to_contain_text("NOT VERIFIED")


def test_page_is_made_from_its_sources() -> None:
    sources = b"".join((PAGE.parent / name).read_bytes() for name in ("page.html", "verifier.js", "package.json"))
    assert sha256(sources).hexdigest() in PAGE.read_text(), "verify.html is stale: make generate"
    assert sha256(sources).hexdigest() in (ROOT / "examples/device/verifier.mjs").read_text("utf-8")


@pytest.mark.parametrize("name", ATTACKS)
def test_attack_is_not_accepted(name: str, tmp_path: Path) -> None:
    report = judge(attacked(name), tmp_path)
    assert report.exit_code != 0, report.claims
    assert any(claim.outcome != "proven" for claim in report.claims)


def test_there_are_many_attacks_on_cases_that_are_valid_without_them(tmp_path: Path) -> None:
    assert len(ATTACKS) >= 60
    for number, (base, index) in enumerate(sorted({(base, index) for base, index, _ in ATTACKS.values()})):
        report = judge(case(base, index), tmp_path / str(number))
        assert report.exit_code == 0, report.claims


def test_reports_are_those_of_the_vectors() -> None:
    """So no verdict and no message changes unnoticed."""
    known, found = json.loads(FILE.read_bytes()), verdicts()
    assert found.keys() == known.keys()
    changed = {name: found[name] for name in found if found[name] != known[name]}
    assert not changed, "to accept this: make generate"
