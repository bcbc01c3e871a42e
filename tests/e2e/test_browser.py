"""The page in Chromium: what people do there, with no violation that axe finds, and nothing that runs from an asset."""

from __future__ import annotations

import json
import re
import shutil
import time
from collections.abc import Iterator
from urllib.parse import urljoin

import pytest
from playwright.sync_api import Browser, Page, expect, sync_playwright

from tests.support.machine import Machine
from tests.support.parcels import from_german_excel, parcels, text
from tests.support.paths import ROOT

CHROMIUM = next(filter(None, map(shutil.which, ("chromium", "chromium-browser", "google-chrome"))), None)
pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(CHROMIUM is None, reason="there is no Chromium: install your system's package"),
]
OWN = re.compile(r"(blob:)?http://(127\.0\.0\.1|[0-9a-f]+\.localhost):")
expect.set_options(timeout=30_000)  # on a busy machine, a page takes a while
HOSTILE = '<img src=x onerror="document.title=`owned`"><script>document.title=`owned`</script>'


@pytest.fixture(scope="module")
def machine(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Machine]:
    machine = Machine(tmp_path_factory.mktemp("browser"))
    machine.up()
    yield machine
    machine.clean()


@pytest.fixture(scope="module")
def browser() -> Iterator[Browser]:
    options = {"executable_path": CHROMIUM, "args": ["--no-sandbox"]}
    with sync_playwright() as playwright, playwright.chromium.launch(**options) as browser:  # type: ignore[arg-type]
        yield browser


@pytest.fixture
def page(machine: Machine, browser: Browser) -> Iterator[Page]:
    """Signed in as the CLI's user. The test fails if a page logs an error or sends a request to another host."""
    problems: list[str] = []
    with browser.new_context(viewport={"width": 1100, "height": 800}) as context:
        page = context.new_page()
        page.set_default_timeout(60_000)
        page.on("pageerror", lambda error: problems.append(str(error)))
        page.on("console", lambda message: problems.append(message.text) if message.type == "error" else None)
        page.on("request", lambda sent: None if OWN.match(sent.url) else problems.append(sent.url))
        with machine.client() as client:
            page.goto(client.web_link())
        page.get_by_role("button", name="Sign in").click()
        yield page
        check_accessible(page)
    assert not problems


def check_accessible(page: Page) -> None:
    page.evaluate((ROOT / "node_modules/axe-core/axe.min.js").read_text())
    found = page.evaluate("axe.run({ resultTypes: ['violations'] })")["violations"]
    assert not found, json.dumps([(one["id"], one["nodes"][0]["html"]) for one in found], indent=1)


def open_asset(machine: Machine, page: Page, ref: str) -> None:
    page.goto(urljoin(page.url, f"/page/assets/{machine.json('status', ref, expect=None)['id']}"))


def test_empty_registry_says_what_to_do(page: Page) -> None:
    expect(page.get_by_role("main")).to_contain_text("polyshare dataset add")


def test_dataset_is_registered_searched_shared_and_revoked(machine: Machine, page: Page) -> None:
    folder = machine.home / "flowers"
    folder.mkdir()
    (folder / "data.csv").write_text("petal,kind\n1.5,rose\n2.5,lily\n")
    (folder / "large.bin").write_bytes(bytes(17 * 1024 * 1024))  # two parts, sent to the store
    (folder / "README.md").write_text(f"# Flowers\n\n{HOSTILE}\n\n[link](javascript:alert(1))")
    page.get_by_role("link", name="Add a dataset").click()
    check_accessible(page)
    page.locator("input[type=file]").set_input_files(folder)
    page.get_by_label("Name").fill("flowers")
    page.get_by_role("button", name="Register").click()
    expect(page.get_by_role("heading", name="local/flowers@1")).to_be_visible()
    expect(page.get_by_role("heading", name="Flowers", exact=True)).to_be_visible()
    expect(page.get_by_role("cell", name="rose")).to_be_visible()
    assert page.title() != "owned"
    assert not page.locator("a[href^=javascript]").count()
    assert machine.polyshare("verify", str(folder), expect=None).returncode in (0, 2)

    search = page.get_by_role("searchbox")
    search.fill("flow")
    search.press("Enter")
    expect(page.get_by_role("link", name="local/flowers@1")).to_be_visible()
    check_accessible(page)
    search.fill("nothing")
    expect(page.get_by_role("link", name="local/flowers@1")).to_have_count(0)

    open_asset(machine, page, "local/flowers")
    page.get_by_label("Share with the organisation").fill("partner")
    page.get_by_role("button", name="Share").click()
    expect(page.get_by_text("Shared with partner")).to_be_visible()
    page.get_by_label("Revoke for good").fill("the labels are wrong")
    page.get_by_role("button", name="Revoke").click()
    expect(page.get_by_text("Revoked: the labels are wrong")).to_be_visible()


def test_hostile_names_and_metadata_run_nothing(machine: Machine, page: Page) -> None:
    folder = machine.home / "hostile"
    folder.mkdir()
    (folder / "&lt;img src=x onerror='alert(1)'&gt;.csv").write_text(f"{HOSTILE},y\n1,2\n")
    machine.polyshare("dataset", "add", "hostile", "--name", "h" * 64, "--meta", f"licence={HOSTILE}")
    open_asset(machine, page, f"local/{'h' * 64}")
    expect(page.get_by_text("onerror").first).to_be_visible()
    assert page.title() != "owned"
    page.set_viewport_size({"width": 360, "height": 700})
    assert page.evaluate("document.documentElement.scrollWidth <= 360"), "a phone needs no sideways scrolling"


def test_strangers_see_only_public_assets(machine: Machine, browser: Browser) -> None:
    (machine.home / "secret.csv").write_text("x,y\n1,2\n")
    machine.polyshare("dataset", "add", "secret.csv", "--name", "secret")
    with browser.new_context() as context:
        page = context.new_page()
        page.goto(machine.state["url"].format(function="page"))
        expect(page.get_by_role("link", name="secret")).to_have_count(0)
        open_asset(machine, page, "local/secret")
        expect(page.get_by_role("heading")).to_have_text("That did not work")
        check_accessible(page)


def test_files_are_verified_in_the_browser(machine: Machine, page: Page) -> None:
    (machine.home / "two").mkdir()
    for name in ("a.csv", "b.csv"):
        (machine.home / "two" / name).write_text("x,y\n1,2\n")
    machine.polyshare("dataset", "add", "two", "--name", "checked")
    time.sleep(1)
    machine.polyshare("fetch", "local/checked", "-o", "checked")
    page.get_by_role("link", name="verifier").click()
    check_accessible(page)
    page.locator("#folder").set_input_files(machine.home / "checked")
    (machine.home / "trust.json").write_text(machine.polyshare("trust", "show", "--json").stdout)
    page.locator("#trust").set_input_files(machine.home / "trust.json")
    expect(page.get_by_text("local/checked@1")).to_be_visible()
    expect(page.locator("#verdict")).to_have_text("VERIFIED")
    check_accessible(page)
    shutil.copytree(machine.home / "checked", machine.home / "linked", ignore=shutil.ignore_patterns("a.csv"))
    (machine.home / "forged.csv").write_text("forged")
    (machine.home / "linked/a.csv").symlink_to(machine.home / "forged.csv")
    page.locator("#folder").set_input_files(machine.home / "linked")
    expect(page.locator("#verdict")).to_have_text("NOT VERIFIED: a claim is refuted")
    page.get_by_label("Accept missing files").check()
    expect(page.locator("#verdict")).to_have_text("VERIFIED: only some of the asset's files")


def test_model_is_trained_watched_tried_and_compared(machine: Machine, page: Page) -> None:
    machine.polyshare("dataset", "add", str(ROOT / "examples/digits"), "--name", "digits")
    open_asset(machine, page, "local/digits")
    page.get_by_role("link", name="Train a model on it").click()
    check_accessible(page)
    page.get_by_label("Name of the model").fill("forest")
    page.get_by_label("Environment").select_option("uv:sklearn")
    page.get_by_label("Parameters").fill("estimator=random_forest\nn_estimators=10")
    page.get_by_role("button", name="Train").click()
    expect(page.get_by_role("link", name="Train again with changes")).to_be_visible()
    machine.polyshare("status", "local/forest", "--follow")
    machine.polyshare("translate", "local/forest", "--wait")
    page.reload()
    check_accessible(page)
    page.get_by_role("link", name="Try it in this browser").click()
    page.get_by_role("button", name="An example of the data").click()
    expect(page.get_by_role("status")).to_contain_text("answered in")
    expect(page.get_by_role("table")).to_contain_text("0")


def test_failed_training_shows_why(machine: Machine, page: Page) -> None:
    (machine.home / "code").mkdir()
    (machine.home / "code/train.py").write_text("raise SystemExit('the coffee is cold')")
    (machine.home / "few.csv").write_text("x,y\n1,2\n")
    machine.polyshare("dataset", "add", "few.csv", "--name", "few")
    own = ("--image", "uv:sklearn", "--source", "code", "--program", "train.py")
    machine.polyshare("model", "add", "--dataset", "local/few", *own, "--name", "broken", "--follow", expect=1)
    open_asset(machine, page, "local/broken")
    expect(page.get_by_role("main")).to_contain_text("the coffee is cold")


def test_table_from_excel_is_previewed_explained_and_tried(machine: Machine, page: Page) -> None:
    rows = parcels()
    (machine.home / "parcels.csv").write_bytes(from_german_excel(rows))
    machine.polyshare("dataset", "add", "parcels.csv", "--name", "parcels")
    open_asset(machine, page, "local/parcels")
    expect(page.get_by_role("columnheader", name="weight")).to_be_visible()
    machine.polyshare(
        "model", "add", "--dataset", "local/parcels", "--image", "uv:sklearn", "--name", "late", "--follow"
    )
    machine.polyshare("translate", "local/late", "--wait")
    open_asset(machine, page, "local/late")
    expect(page.get_by_role("definition").filter(has_text="classification with 2 classes")).to_be_visible()
    check_accessible(page)
    page.get_by_role("link", name="Try it in this browser").click()
    for name, value in zip(("town", "shipped", "weight", "price"), rows[0], strict=False):
        expect(page.get_by_label(name, exact=True)).to_have_value(str(value))
    page.get_by_label("price").fill("")
    page.get_by_role("button", name="Run").click()
    (machine.home / "row.csv").write_text(text([[*rows[0][:3], "", ""]]))
    probability = machine.json("run", "local/late", "--input", "row.csv")["ran"]["outputs"][1]["values"][1]
    expect(page.get_by_role("row", name="yes")).to_contain_text(f"{float(probability):.3f}")
    page.get_by_label("price").press_sequentially("1e")
    page.get_by_role("button", name="Run").click()
    expect(page.get_by_role("status")).to_have_text("price is not a number.")
