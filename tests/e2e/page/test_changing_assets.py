"""The page in Chromium while assets are recalled, trained and promoted. On fakes, a test sets the pace."""

from __future__ import annotations

import inspect
import json
import re
import tarfile
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from typing import Any

import pytest
from playwright.sync_api import Browser, Page, expect

from harness.clients.browser_pages import check_accessible, open_tab
from harness.clients.page_requests import EVIL
from harness.servers.http_server import reply, running, server_for
from harness.worlds.http_world import HttpWorld
from harness.worlds.manual_job import ManualJob
from harness.worlds.retrained import NAME, in_production, night, prepare, promote, upload
from harness.worlds.scored_models import add_model, add_rows, evaluate, translation
from harness.worlds.world import ADMIN, World
from polyshare.page.formats import date

PATIENCE = 15_000  # milliseconds; a page asks again every two seconds


@pytest.fixture
def http(tmp_path: Path) -> HttpWorld:
    return HttpWorld(tmp_path, seed=tmp_path)


class InThread:
    """Calls the methods of a World in another thread, because Playwright occupies the event loop of the test's own."""

    def __init__(self, world: World, thread: ThreadPoolExecutor) -> None:
        self._world = world
        self._thread = thread

    def __getattr__(self, name: str) -> Any:
        found = getattr(self._world, name)
        if not inspect.ismethod(found):
            return found
        return lambda *arguments, **options: self._thread.submit(found, *arguments, **options).result()


@pytest.fixture
def world(http: HttpWorld) -> Iterator[InThread]:
    with ThreadPoolExecutor(1) as thread:
        yield InThread(http.world, thread)


@pytest.fixture
def page(http: HttpWorld, browser: Browser) -> Iterator[Page]:
    """Of an admin. The test fails if a script raises an error."""

    def respond(request: BaseHTTPRequestHandler, body: bytes) -> None:
        path, _, query = request.path.partition("?")
        sent = {name.lower(): value for name, value in request.headers.items()}
        answer = http.call("page", request.command, path, body or None, caller=ADMIN, headers=sent, query=query)
        headers = {name: value for name, value in answer.headers.items() if name != "content-length"}
        reply(request, answer.status, answer.body, headers)

    problems: list[str] = []
    with running(server_for(respond)) as url, browser.new_context(base_url=url) as context:
        page = context.new_page()
        page.on("pageerror", lambda error: problems.append(str(error)))
        yield page
    assert not problems


def test_every_mention_of_a_recalled_asset_has_its_mark(world: InThread, page: Page) -> None:
    prepare(world)
    night(world)
    world.govern("revoke", f"{NAME}@2", {"reason": "bias", "same_files": "this"}, ADMIN)
    world.govern("revoke", "acme%2Fparcels@1", {"reason": "consent"})
    marked = {"late@1": "source revoked", "late@2": "revoked", "parcels@1": "revoked"}
    tabs = [f"/assets/acme/late@1?tab={name}" for name in ("card", "training", "onnx", "aliases", "lineage")]
    for address in (*tabs, "/train?like=acme/late@2", "/compare?refs=acme/late@1,acme/late@2"):
        page.goto(address)
        page.evaluate("document.querySelectorAll('.heading, .alert, .snippet, code').forEach(part => part.remove())")
        text = page.get_by_role("main").text_content() or ""
        mentions = re.findall(
            r"acme/(late@[12]|parcels@1)(?: model| dataset| translation| @production)?\s*([a-z ]*)", text
        )
        assert mentions, address
        assert [(name, rest) for name, rest in mentions if not rest.startswith(marked[name])] == [], address

    page.goto("/assets/acme/late@1?tab=aliases")
    expect(page.locator(".badges")).to_contain_text("newest is 2 revoked")
    expect(page.locator("[data-title=Version]")).to_have_text(["2 revoked", "1 source revoked"])
    page.get_by_role("link", name="Train again").click()
    expect(page.locator("label", has=page.locator("[name=dataset]"))).to_contain_text("Dataset revoked")


def test_the_current_proof_is_that_of_the_download_beside_it(world: InThread, page: Page) -> None:
    model = add_model(world)

    def current_proof(tab: str) -> dict[str, object]:
        page.goto(f"/assets/{model.id}?tab={tab}")
        with page.expect_download() as download:
            page.get_by_role("link", name="Download a current proof").click()
        return dict(json.loads(download.value.path().read_bytes()))

    for tab in ("files", "onnx"):
        proof = current_proof(tab)
        with page.expect_download() as download:
            page.get_by_role("link", name="with proof").click()
        with tarfile.open(download.value.path()) as archive:
            assert json.load(archive.extractfile("polyshare.json"))["id"] == proof["id"]  # type: ignore[arg-type]
    assert proof["kind"] == "translation"

    world.govern("revoke", str(proof["id"]), {"reason": "wrong"})
    world.settle()
    assert current_proof("onnx")["id"] == proof["id"]
    expect(page.get_by_role("link", name="with proof")).to_have_count(0)
    expect(page.get_by_role("main")).to_contain_text("its ONNX translation revoked")


def test_an_open_tab_gets_the_whole_outcome_of_a_round_and_an_admin_approves_it(world: InThread, page: Page) -> None:
    prepare(world, terms={"no_worse": ["f1"], "approval": True})
    night(world, is_good=False)
    upload(world)
    world.sweep()
    world.deliver()
    page.goto("/assets/acme/late@1?tab=aliases")
    outcomes = page.locator("td > .badge")
    expect(outcomes).to_have_text(["running", "not good enough"])
    world.settle(sweeps=1)
    expect(outcomes).to_have_text(["needs approval", "not good enough"], timeout=PATIENCE)

    for width in (1280, 375):
        page.set_viewport_size({"width": width, "height": 800})
        assert page.evaluate("[...document.querySelectorAll('.scroll')].every(at => at.scrollWidth <= at.clientWidth)")
    check_accessible(page)
    page.get_by_role("row", name="needs approval").get_by_label("Reason").fill(EVIL)
    page.get_by_role("button", name="Approve it for @production").click()
    expect(page.get_by_text("Approved by ada.")).to_be_visible()
    expect(page.get_by_role("cell", name=EVIL)).to_be_visible()
    assert in_production(world) == 3


def test_an_owner_moves_an_alias_and_the_search_finds_its_version(world: InThread, page: Page) -> None:
    add_model(world, files=translation(price="weight"))
    add_model(world)
    promote(world, 1)
    page.goto("/assets/acme/late@2?tab=aliases")
    page.get_by_label("Alias", exact=True).fill("production")
    page.get_by_role("button", name="Point it to version 2").click()
    expect(page.locator(".alert")).to_contain_text("'price'")
    assert in_production(world) == 2

    newest = world.imported(name="late", metadata={"metric_roc_auc": 0.95})
    world.govern("revoke", newest.id, {"reason": "bias"})
    page.goto("/")
    for words, versions in (("production", [2]), ("roc auc>0.9", [3]), ("late", [3, 2]), ("name=late@1", [1])):
        page.get_by_role("searchbox").fill(words)
        expect(page.locator("tbody a")).to_have_text([f"acme/late@{version}" for version in versions])
        assert page.get_by_role("columnheader", name="roc auc").count() == (3 in versions)


def test_an_open_card_gets_the_scores_and_buttons_and_the_training_keeps_its_time(world: InThread, page: Page) -> None:
    model = world.model(world.dataset().id, name="net", parameters={"framework": "onnx"})
    job = ManualJob(world)
    page.goto(f"/assets/{model.id}?tab=card")
    expect(page.locator(".badges")).to_contain_text("running")
    job.complete(translation(), metadata={"metric_f1": 0.75, "framework": "onnx"})
    trained = date(world.clock.now())
    expect(page.get_by_role("link", name="Try it in this browser")).to_be_visible(timeout=PATIENCE)
    expect(page.locator(".metrics")).to_contain_text("0.75")

    world.clock.time += 86_400
    world.govern("require", model.id, {"alias": "live", "approval": True}, ADMIN)
    world.govern("alias", model.id, {"alias": "live"}, ADMIN)
    open_tab(page, "Training")
    expect(page.locator("#progress summary")).to_have_text(f"Trained {trained} UTC")


def test_runs_are_compared_by_their_curves_and_evaluations(world: InThread, page: Page) -> None:
    data, rows = world.dataset().id, add_rows(world)
    models = []
    for losses in ([4, 3, 2, 1], [2, 0.5], ["NaN", 4, 3]):
        models.append(world.model(data, name="net", parameters={"framework": "onnx"}))
        log = "".join(f'{{"epoch": {step}, "loss": {loss}, "{EVIL}": 1}}\n' for step, loss in enumerate(losses))
        ManualJob(world).complete(translation(), {"run.log": log.encode()}, metadata={"framework": "onnx"})
    evaluate(world, models[0], rows)

    page.goto("/compare?refs=" + ",".join(model.id for model in models))
    expect(page.get_by_role("row", name="last logged loss").get_by_role("cell")).to_have_text(["1", "0.5", "3"])
    scores = page.get_by_role("row", name="evaluated accuracy on acme/march@1").get_by_role("cell")
    expect(scores).to_have_text(["0.92", "–", "–"])
    lines = page.get_by_role("img", name="loss by step").locator("polyline").all()
    assert [line.get_attribute("points") for line in lines] == [
        "0.0,0.0 200.0,45.7 400.0,91.4 600.0,137.1",
        "0.0,91.4 200.0,160.0",
        "200.0,0.0 400.0,45.7",
    ]
    assert len({line.evaluate("line => getComputedStyle(line).stroke") for line in lines}) == 3
    expect(page.locator("figcaption")).to_have_text(["loss", EVIL])
    check_accessible(page)
