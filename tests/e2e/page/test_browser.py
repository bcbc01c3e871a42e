"""The page in Chromium: what people do there, with no violation that axe finds, and nothing that runs from an asset."""

from __future__ import annotations

import json
import re
import shutil
import tarfile
import time
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import urljoin

import numpy as np
import pandas as pd
import pytest
from PIL import Image
from playwright.sync_api import Browser, Page, expect

from harness.clients.browser_pages import check_accessible, open_tab
from harness.machines.machine import Machine
from harness.paths import ROOT
from harness.predictions.models import Readings, certify
from harness.samples import finders, pictures
from harness.samples.echo_model import weighted_model
from harness.samples.measurements import csv, meter, notes
from harness.samples.parcels import from_german_excel, parcels, text
from harness.seed import SEED
from polyshare.core.disk.hashing import hash_file

OWN = re.compile(r"(blob:)?http://(127\.0\.0\.1|[0-9a-f]+\.localhost):")
expect.set_options(timeout=30_000)  # on a busy machine, a page takes a while
CUPS = ["cup", "jug"]
HOSTILE = '<img src=x onerror="document.title=`owned`"><script>document.title=`owned`</script>'
LOSE_AN_ANSWER = """() => {
  const real = fetch;
  window.fetch = async (url, options) => {
    const answer = await real(url, options);
    if (!url.endsWith("/confirm")) return answer;
    window.fetch = real;
    throw new Error("lost");
  };
}"""


@pytest.fixture(scope="module")
def machine(browser: Browser, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Machine]:
    with Machine(tmp_path_factory.mktemp("browser")).running() as machine:
        yield machine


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


def open_asset(page: Page, ref: str) -> None:
    page.goto(urljoin(page.url, f"/page/assets/{ref}"))


def drop(page: Page, *paths: Path) -> None:
    """Drag files and folders from the desktop to the form."""
    box = page.locator(".drop").bounding_box()
    assert box is not None
    data = {"items": [], "files": list(map(str, paths)), "dragOperationsMask": 1}
    session = page.context.new_cdp_session(page)
    for step in ("dragEnter", "dragOver", "drop"):
        session.send("Input.dispatchDragEvent", {"type": step, "x": box["x"] + 9, "y": box["y"] + 9, "data": data})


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
    page.get_by_label("choose a folder").set_input_files(folder)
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

    open_asset(page, "local/flowers")
    open_tab(page, "Settings")
    page.get_by_label("Share with the organisation").fill("partner")
    page.get_by_role("button", name="Share", exact=True).click()
    expect(page.get_by_text("Shared with partner")).to_be_visible()
    check_accessible(page)
    page.get_by_role("link", name="Revoke").click()
    page.get_by_label("Reason").fill("the labels are wrong")
    page.get_by_label("Reason").press("Enter")
    check_accessible(page)
    assert not machine.json("status", "local/flowers@1")["revoked"]
    page.get_by_label("I understand").check()
    page.get_by_role("button", name="Revoke for good").click()
    expect(page.get_by_text("Revoked: the labels are wrong")).to_be_visible()


def test_dataset_gets_the_chosen_visibility_or_the_default_of_its_name(machine: Machine, page: Page) -> None:
    table = machine.home / "wages.csv"
    table.write_text("wage\n1\n")
    steps = [(None, "organisation"), ("only you", "private"), (None, "private"), ("everybody", "public")]
    for version, (choice, expected) in enumerate(steps, 1):
        page.get_by_role("link", name="Add a dataset").click()
        page.get_by_label("choose files").set_input_files(table)
        page.get_by_label("Name").fill("wages")
        if version > 1:
            expect(page.locator("#existing")).to_contain_text(f"local/wages@{version - 1} exists")
        if choice:
            page.get_by_label("Readable by").select_option(label=choice)
        page.get_by_role("button", name="Register").click()
        expect(page.get_by_role("heading", name=f"local/wages@{version}")).to_be_visible()
        assert machine.json("status", "local/wages")["visibility"] == expected
    machine.json("visibility", "local/wages", "private")  # other tests list the public assets


def test_dropped_folders_keep_their_names_and_download_with_proof(machine: Machine, page: Page) -> None:
    folder, kept = machine.home / "split", ["test/a.csv", "train/a.csv", "train/x.zarr/.zarray"]
    for path in (*kept, "train/.env", "polyshare.json"):
        (folder / path).parent.mkdir(parents=True, exist_ok=True)
        (folder / path).write_text(f"x,y\n1,{len(path)}\n")
    page.get_by_role("link", name="Add a dataset").click()
    page.wait_for_load_state()
    for dropped in ([folder], [folder / "train", folder / "test"]):
        drop(page, *dropped)
        left_out = "polyshare.json\ntrain/.env" if dropped == [folder] else "train/.env"
        expect(page.locator("#chosen pre")).to_have_text(["\n".join(kept), left_out])
        if dropped == [folder]:
            page.get_by_role("button", name="Remove these files").click()
    page.get_by_label("Name").fill("split")
    page.get_by_role("button", name="Register").click()
    open_tab(page, "Files")
    with page.expect_download() as download:
        page.get_by_role("link", name="Download with proof").click()
    with tarfile.open(download.value.path()) as archive:
        assert archive.getnames() == [*kept, "polyshare.json"]
        archive.extractall(machine.home / "unpacked", filter="data")
    assert machine.polyshare("verify", "unpacked").stdout.startswith("VERIFIED")


def test_back_after_signing_in_keeps_the_session(page: Page) -> None:
    page.wait_for_load_state()
    page.go_back()
    expect(page.get_by_role("button", name="Sign out")).to_be_visible()


def test_second_drop_adds_files_and_a_lost_answer_registers_once(machine: Machine, page: Page) -> None:
    for name in ("first.csv", "second.csv"):
        (machine.home / name).write_text(f"{name}\n1\n")
    machine.polyshare("dataset", "add", "first.csv", "--name", "twice", "--meta", "year=2024")
    page.get_by_role("link", name="Add a dataset").click()
    page.wait_for_load_state()
    drop(page, machine.home / "first.csv")
    drop(page, machine.home / "second.csv")
    expect(page.locator("#chosen pre")).to_have_text("first.csv\nsecond.csv")
    page.get_by_label("Name").fill("twice")
    expect(page.locator("#existing")).to_contain_text("local/twice@1 exists")
    page.evaluate(LOSE_AN_ANSWER)
    page.get_by_role("button", name="Register").click()
    expect(page.locator("#said")).to_have_text("lost")
    page.get_by_role("button", name="Register").click()
    expect(page.get_by_role("heading", name="local/twice@2")).to_be_visible()
    expect(page.get_by_role("row", name="year 2024", exact=True)).to_be_visible()


def test_ticks_last_across_searches(machine: Machine, page: Page) -> None:
    (machine.home / "ticked.csv").write_text("x\n1\n")
    for name in ("north", "south"):
        machine.polyshare("dataset", "add", "ticked.csv", "--name", name)
        page.goto(urljoin(page.url, f"/page/?q={name}"))
        page.get_by_label(f"Compare local/{name}@1").check()
    page.get_by_role("button", name="Compare the ticked").click()
    expect(page.get_by_role("main")).to_contain_text(re.compile("north@1.*south@1", re.DOTALL))


def test_verifier_on_the_disk_takes_dropped_folders_and_forgets_them(machine: Machine, page: Page) -> None:
    (machine.home / "sent.csv").write_text("x\n1\n")
    (machine.home / "sent.tar").write_bytes(bytes(1024))
    machine.polyshare("dataset", "add", "sent.csv", "--name", "sent")
    machine.polyshare("fetch", "local/sent", "-o", "sent")
    (machine.home / "whom.json").write_text(machine.polyshare("trust", "show", "--json").stdout)
    with page.context.new_page() as offline:
        offline.goto((ROOT / "shared/polyshare/verify/javascript/verify.html").as_uri())
        drop(offline, machine.home / "sent", machine.home / "whom.json")
        expect(offline.locator("#verdict")).to_have_text("VERIFIED")
        drop(offline, machine.home / "sent.tar")
        expect(offline.locator("#status")).to_contain_text("Unpack sent.tar")
        offline.dispatch_event("#drop", "drop", {"dataTransfer": offline.evaluate_handle("new DataTransfer()")})
        expect(offline.locator("#status")).to_contain_text("No file was dropped")
        expect(offline.locator("#verdict")).to_contain_text("NOT VERIFIED")


def test_receiver_with_only_a_browser_learns_of_a_recall(machine: Machine, page: Page) -> None:
    (machine.home / "received.csv").write_text("x,y\n1,2\n")
    machine.polyshare("dataset", "add", "received.csv", "--name", "poisoned")
    machine.polyshare("model", "import", "received.csv", "--name", "received", "--trained-on", "local/poisoned")
    machine.polyshare("alias", "set", "local/received@1", "production")
    machine.polyshare("fetch", "local/received", "-o", "received")
    (machine.home / "trust.json").write_text(machine.polyshare("trust", "show", "--json").stdout)

    def verify(verdict: str) -> None:
        page.goto(urljoin(page.url, "/page/verify"))
        page.locator("#folder").set_input_files(machine.home / "received")
        page.locator("#trust").set_input_files(machine.home / "trust.json")
        expect(page.locator("#verdict")).to_have_text(re.compile(f"^{verdict}"))

    def renew_proof() -> None:
        open_asset(page, "local/received@1")
        with page.expect_download() as download:
            page.get_by_role("link", name="Download a current proof").click()
        download.value.save_as(machine.home / "received" / download.value.suggested_filename)

    renew_proof()
    verify("VERIFIED")
    machine.polyshare("revoke", "local/poisoned@1", "--reason", "poisoned")
    renew_proof()
    verify("SOURCE REVOKED")
    open_asset(page, "local/received@1")
    open_tab(page, "Lineage")
    expect(page.locator(".lineage")).to_contain_text("source revoked @production")
    expect(page.locator(".badge.good")).to_have_count(0)


def test_hostile_names_and_metadata_run_nothing(machine: Machine, page: Page) -> None:
    folder = machine.home / "hostile"
    folder.mkdir()
    (folder / "&lt;img src=x onerror='alert(1)'&gt;.csv").write_text(f"{HOSTILE},y\n1,2\n")
    machine.polyshare("dataset", "add", "hostile", "--name", "h" * 64, "--meta", f"licence={HOSTILE}")
    open_asset(page, f"local/{'h' * 64}")
    expect(page.get_by_text("onerror").first).to_be_visible()
    assert page.title() != "owned"
    check_accessible(page)
    open_tab(page, "Files")


def test_strangers_see_only_public_assets(machine: Machine, browser: Browser) -> None:
    (machine.home / "secret.csv").write_text("x,y\n1,2\n")
    machine.polyshare("dataset", "add", "secret.csv", "--name", "secret")
    with browser.new_context() as context:
        page = context.new_page()
        page.goto(machine.state["url"].format(function="page"))
        expect(page.get_by_role("link", name="secret")).to_have_count(0)
        open_asset(page, "local/secret")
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
    page.emulate_media(color_scheme="dark")
    assert page.evaluate("getComputedStyle(document.body).color") == "rgb(255, 255, 255)"
    shutil.copytree(machine.home / "checked", machine.home / "linked", ignore=shutil.ignore_patterns("a.csv"))
    (machine.home / "forged.csv").write_text("forged")
    (machine.home / "linked/a.csv").symlink_to(machine.home / "forged.csv")
    page.locator("#folder").set_input_files(machine.home / "linked")
    expect(page.locator("#verdict")).to_have_text("NOT VERIFIED: a claim is refuted")
    page.get_by_label("Accept missing files").check()
    expect(page.locator("#verdict")).to_have_text("VERIFIED: only some of the asset's files")


def test_model_is_trained_watched_tried_and_compared(machine: Machine, page: Page) -> None:
    machine.polyshare("dataset", "add", str(ROOT / "examples/digits"), "--name", "digits")
    open_asset(page, "local/digits")
    page.get_by_role("link", name="Train a model on it").click()
    check_accessible(page)
    page.get_by_label("Name of the model").fill("forest")
    page.get_by_label("Environment").select_option("uv:sklearn")
    page.get_by_label("Parameters").fill("estimator=random_forest\nn_estimators=10")
    page.get_by_role("button", name="Train").click()
    expect(page.get_by_role("link", name="Train again with changes")).to_be_visible()
    machine.polyshare("status", "local/forest", "--follow")
    machine.polyshare("evaluate", "local/forest", "--dataset", "local/digits", "--wait")
    open_tab(page, "Card")
    check_accessible(page)
    for shown in ("classification with 10 classes", "Scores of the training", "Evaluated on local/digits@1"):
        expect(page.get_by_text(shown)).to_be_visible()
    open_tab(page, "ONNX")
    check_accessible(page)
    open_tab(page, "Training")
    check_accessible(page)
    counts = list(map(int, page.locator(".confusion tbody td").all_inner_texts()))
    assert (len(counts), sum(counts)) == (100, 450)
    expect(page.locator(".metrics dd").first).to_contain_text(f"{sum(counts[::11]) / 450:.4g} baseline 0.")
    expect(page.get_by_text("Test: the 450 rows of the test files.")).to_be_visible()
    page.get_by_role("link", name="Try it in this browser").click()
    page.get_by_role("button", name="Another row").click()
    expect(page.get_by_role("status")).to_contain_text("answered in")
    expect(page.get_by_role("table")).to_contain_text("0")
    canvas = page.get_by_label("Draw here")
    canvas.drag_to(canvas, source_position={"x": 48, "y": 17}, target_position={"x": 58, "y": 17})
    expect(page.get_by_role("textbox").last).to_have_value("0")
    assert np.argmax([float(box.input_value()) for box in page.get_by_role("textbox").all()]) == 1


def test_failed_training_shows_why(machine: Machine, page: Page) -> None:
    (machine.home / "code").mkdir()
    (machine.home / "code/train.py").write_text("raise SystemExit('the coffee is cold')")
    (machine.home / "few.csv").write_text("x,y\n1,2\n")
    machine.polyshare("dataset", "add", "few.csv", "--name", "few")
    own = ("--image", "uv:sklearn", "--source", "code", "--program", "train.py")
    machine.polyshare("model", "add", "--dataset", "local/few", *own, "--name", "broken", "--follow", expect=1)
    open_asset(page, "local/broken")
    expect(page.get_by_role("main")).to_contain_text("the coffee is cold")


@pytest.mark.exhaustive
def test_table_from_excel_is_previewed_explained_and_tried(machine: Machine, page: Page) -> None:
    rows = parcels()
    (machine.home / "parcels.csv").write_bytes(from_german_excel(rows))
    machine.polyshare("dataset", "add", "parcels.csv", "--name", "parcels")
    open_asset(page, "local/parcels")
    expect(page.get_by_role("columnheader", name="weight")).to_be_visible()
    training = ("--dataset", "local/parcels", "--image", "uv:sklearn", "--param", "missing=-999")
    machine.polyshare("model", "add", *training, "--name", "late", "--follow")
    machine.polyshare("translate", "local/late", "--wait")
    open_asset(page, "local/late")
    open_tab(page, "Training")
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
    for typed in ("1e", "1,234"):
        page.get_by_label("price").fill(typed)
        page.get_by_role("button", name="Run").click()
        expect(page.get_by_role("status")).to_contain_text("price is not a number")


def test_rows_of_every_type_get_the_answers_of_run(machine: Machine, page: Page) -> None:
    frame, chance = notes(240), np.random.default_rng(SEED)
    frame.insert(0, "at", meter(10)["at"])
    frame.insert(1, "share", [f"{share}%" if share % 3 else "" for share in chance.integers(0, 30, 240)])
    frame.insert(2, "town", chance.choice(["Graz", "Köln", ""], 240))
    frame.loc[frame["at"].dt.hour == 5, "urgent"] = "yes"
    frame.loc[:9, "note"] = "ΟΔΟΣ İzmir 水泵 naïve"
    (machine.home / "notes.csv").write_text(csv(frame))
    machine.polyshare("dataset", "add", "notes.csv", "--name", "notes")
    machine.polyshare(
        "model", "add", "--dataset", "local/notes", "--image", "uv:sklearn", "--name", "urgent", "--follow"
    )
    typed = {"at": "2024-03-12T05:45", "share": "0.5", "town": "Wien", "note": "SMOKE in İZMIR οδος 泵 nai\u0308ve"}
    (machine.home / "rows.csv").write_text(csv(pd.concat([frame[1:8], pd.DataFrame([typed | {"share": "50%"}])])))
    machine.polyshare("run", "local/urgent", "--input", "rows.csv", "--output", "answers.csv")
    *examples, own = pd.read_csv(machine.home / "answers.csv")["probabilities_yes"]

    open_asset(page, "local/urgent")
    page.get_by_role("link", name="Try it in this browser").click()
    expect(page.get_by_label("at", exact=True)).to_have_value("2024-03-01T00:00")
    expect(page.get_by_text("share (0.12 for 12%)")).to_be_visible()
    for probability in examples:
        page.get_by_role("button", name="Another row").click()
        expect(page.get_by_role("row", name="yes")).to_contain_text(f"{probability:.3f}")
    for name, value in typed.items():
        page.get_by_label(name, exact=True).fill(value)
    page.get_by_role("button", name="Run").click()
    expect(page.get_by_role("row", name="yes")).to_contain_text(f"{own:.3f}")
    expect(page.locator("#notices")).to_have_text("notice: town has 1 rare or unknown text, in no category")
    page.get_by_label("town", exact=True).fill(" GRAZ ")
    expect(page.locator("#answers")).to_be_empty()
    page.get_by_role("button", name="Run").click()
    expect(page.get_by_role("row", name="yes")).to_be_visible()
    expect(page.locator("#notices")).to_be_empty()
    page.get_by_label("share", exact=True).fill("12")
    page.get_by_role("button", name="Run").click()
    expect(page.get_by_role("status")).to_contain_text("The model refuses share.")
    expect(page.locator("#answers")).to_be_empty()


@pytest.mark.exhaustive
def test_zones_far_values_and_empty_categories_are_tried_as_run_reads_them(machine: Machine, page: Page) -> None:
    chance, at = np.random.default_rng(0), pd.date_range("2024-01-01", periods=400, freq="5h", tz="America/Los_Angeles")
    frame = pd.DataFrame({"at": at, "degrees": chance.uniform(10, 40, 400), "filter": ["None", "Fine"] * 200})
    frame.loc[7, "degrees"] = 41.234567
    frame["open"] = np.where(chance.random(400) < 0.5 * (at.hour > 11) + 0.4 * (frame["filter"] == "None"), "yes", "no")
    frame.to_parquet(machine.home / "shop.parquet")
    machine.polyshare("dataset", "add", "shop.parquet", "--name", "shop")
    machine.polyshare("model", "add", "--dataset", "local/shop", "--image", "uv:sklearn", "--name", "open", "--follow")
    machine.polyshare("translate", "local/open", "--wait")
    machine.polyshare("fetch", "local/open", "--onnx", "-o", "open")
    assert "41.2345" not in (machine.home / "open/certificate.json").read_text()
    open_asset(page, "local/open")
    page.get_by_role("link", name="Try it in this browser").click()
    expect(page.get_by_text("at (local time: America/Los_Angeles)")).to_be_visible()
    expect(page.get_by_label("at", exact=True)).to_have_value("2024-01-01T00:00")
    page.get_by_label("filter").fill("")
    drawn = np.random.default_rng(SEED)
    for degrees in ("612", "-150", f"{drawn.uniform(-80, 130):.2f}"):
        moment = at[drawn.integers(len(at))] + pd.Timedelta(minutes=drawn.integers(1, 60))
        page.get_by_label("at", exact=True).fill(f"{moment:%Y-%m-%dT%H:%M}")
        page.get_by_label("degrees").fill(degrees)
        page.get_by_role("button", name="Run").click()
        (machine.home / "row.csv").write_text(f"at,degrees,filter\n{moment.tz_convert('UTC')},{degrees},\n")
        ran = machine.json("run", "local/open", "--input", "row.csv")["ran"]
        expect(page.get_by_role("row", name="yes")).to_contain_text(f"{float(ran['outputs'][1]['values'][1]):.3f}")
    page.get_by_label("degrees").fill("-999")
    page.get_by_role("button", name="Run").click()
    expect(page.get_by_role("status")).to_contain_text("The model refuses degrees.")


def try_trained_on(machine: Machine, page: Page, frame: pd.DataFrame, name: str) -> None:
    frame.to_parquet(machine.home / f"{name}.parquet")
    machine.polyshare("dataset", "add", f"{name}.parquet", "--name", f"{name}-rows")
    training = ("--dataset", f"local/{name}-rows", "--image", "uv:sklearn", "--name", name)
    machine.polyshare("model", "add", *training, "--follow")
    open_asset(page, f"local/{name}")
    page.get_by_role("link", name="Try it in this browser").click()


def expect_answer_of_run(machine: Machine, page: Page, name: str, row: pd.DataFrame) -> None:
    row.to_parquet(machine.home / "row.parquet")
    ran = machine.json("run", f"local/{name}", "--input", "row.parquet")["ran"]
    expect(page.get_by_role("row", name="yes")).to_contain_text(f"{float(ran['outputs'][1]['values'][1]):.3f}")


@pytest.mark.exhaustive
def test_table_of_64_numbers_has_fields_and_exact_examples(machine: Machine, page: Page) -> None:
    chance = np.random.default_rng(0)
    frame = pd.DataFrame(chance.normal(0, 0.01, (400, 64)).round(5)).add_prefix("s")
    frame["s63"] = chance.uniform(900, 1000, 400).round()
    frame["fault"] = np.where(frame["s0"] + chance.normal(0, 0.02, 400) > 0, "yes", "no")
    try_trained_on(machine, page, frame, "sensors")
    page.get_by_role("button", name="Another row").click()
    assert list(map(float, (box.input_value() for box in page.get_by_role("textbox").all()))) == list(
        frame.iloc[1, :64]
    )
    expect_answer_of_run(machine, page, "sensors", frame[1:2])
    expect(page.get_by_label("Draw here")).to_have_count(0)


def test_window_is_a_table_of_fields_and_its_forecast_is_no_ranking(machine: Machine, page: Page) -> None:
    folder = machine.home / "readings"
    folder.mkdir()
    model = Readings(folder, by_column=True)
    table = model.table(np.random.default_rng(0))
    table.to_csv(machine.home / "readings.csv", index=False)
    machine.polyshare("model", "import", "readings", "--name", "older")
    with page.context.new_page() as refused:
        refused.goto(urljoin(page.url, "/page/assets/local/older/try"))
        expect(refused.get_by_role("main")).to_contain_text("polyshare translate local/older@1")

    described = {"columns": ["heat", "load"], "window": model.window, "series": model.inputs["series"]}
    (folder / "certificate.json").unlink()
    (folder / "signature.json").write_text(json.dumps(described))
    machine.polyshare("dataset", "add", "readings.csv", "--name", "pumps")
    machine.polyshare("model", "import", "readings", "--name", "readings", "--trained-on", "local/pumps")
    machine.polyshare("translate", "local/readings", "--wait")
    open_asset(page, "local/readings")
    page.get_by_role("link", name="Try it in this browser").click()
    page.get_by_role("button", name="Another row").click()
    of_first_pump = model.answers(table[table.pump == table.pump[0]])
    expect(page.locator("#answers")).to_have_text(f"logits: {of_first_pump.iloc[1]:.12g}")
    expect(page.get_by_role("columnheader", name="at (UTC, if the data have a zone)")).to_be_visible()
    page.get_by_label("at of reading 3", exact=True).fill("2026-02-12T00:00")
    page.get_by_role("button", name="Run").click()
    expect(page.get_by_role("status")).to_contain_text("The model refuses at.")


@pytest.mark.filterwarnings("ignore:notice")
def test_typed_rows_get_the_notices_of_run(machine: Machine, page: Page) -> None:
    folder = machine.home / "weather"
    folder.mkdir()
    encoding = [
        {"column": "degrees", "missing": 20.0, "bounds": [10, 30]},
        *({"column": "rain", "equals": text} for text in ("no", "yes")),
        {"column": "at", "time": "days", "missing": 19754.25, "years": [2023, 2024], "offsets": ["+00:00"]},
    ]
    weighted_model(folder / "model.onnx", "X", np.array([1.0, 2.0, 3.0, 0.001]))
    reading = {"columns": ["degrees", "rain", "at", "y"], "parameters": {"missing": "degrees:-999"}}
    certify(folder, {"encoding": encoding, "target": "y", "reading": reading})
    certificate = json.loads((folder / "certificate.json").read_text())
    certificate["onnx"]["digest"] = str(hash_file(folder / "model.onnx").digest)
    (folder / "certificate.json").write_text(json.dumps(certificate))
    machine.polyshare("model", "import", "weather", "--name", "weather")
    machine.polyshare("translate", "local/weather", "--wait")
    open_asset(page, "local/weather")
    page.get_by_role("link", name="Try it in this browser").click()
    expect(page.get_by_text("at (UTC)")).to_be_visible()
    expect(page.get_by_text("The example rows are made up")).to_be_visible()

    rows = [(90, "true", 2030), (250, "yes", 2024), (-999, "drizzle", 2024), (20, "", 2061)]
    with machine.client() as client:
        model = client.load("local/weather")
    for degrees, rain, year in rows:
        row = {"degrees": degrees, "rain": rain, "at": f"{year}-05-01T12:00"}
        for name, value in row.items():
            page.get_by_label(name, exact=True).fill(str(value))
        page.get_by_role("button", name="Run").click()
        expect(page.get_by_role("status")).to_contain_text("answered in")
        of_run = model.predict([row | {"at": f"{row['at']}Z"}]).notices
        assert len(of_run) == {90: 0, 250: 1}.get(degrees, 2)
        shown = [re.sub(r"\w+ has ", "", notice) for notice in page.locator("#notices p").all_inner_texts()]
        assert sorted(shown) == sorted(notice.partition("; first in")[0] for notice in of_run)


def test_prepared_values_need_their_box(machine: Machine, page: Page) -> None:
    folder = machine.home / "prepared"
    folder.mkdir()
    weighted_model(folder / "model.onnx", "X", np.array([1.0, 10.0]))
    certify(folder, preprocessing={"takes": "prepared", "reason": "the program scaled them"})
    machine.polyshare("model", "import", "prepared", "--name", "prepared")
    open_asset(page, "local/prepared/try")
    page.get_by_label("Values", exact=True).fill("2, 0.5")
    page.get_by_role("button", name="Run").click()
    expect(page.get_by_role("status")).to_contain_text("the program scaled them")
    page.get_by_label("These values are prepared").check()
    page.get_by_role("button", name="Run").click()
    expect(page.locator("#answers")).to_have_text("logits: 7")
    page.get_by_label("Values", exact=True).fill("125829.5167, 0")
    page.get_by_role("button", name="Run").click()
    expect(page.locator("#answers")).to_have_text("logits: 125829.5167")


def test_a_picture_gets_the_answer_of_run(machine: Machine, page: Page) -> None:
    (machine.home / "camera").mkdir()
    random = np.random.default_rng(SEED)
    weighted_model(machine.home / "camera/model.onnx", "X", *random.normal(0, 0.1, (2, 3, 12, 12)).astype("float32"))
    steps = [{"resize": [16], "filter": "bicubic"}, {"crop": [12, 12]}, {"order": "bgr"}, {"divide": 255}]
    (machine.home / "camera/signature.json").write_text(json.dumps({"image": steps, "classes": CUPS}))
    machine.polyshare("model", "import", "camera", "--name", "camera")
    machine.polyshare("translate", "local/camera", "--wait")
    open_asset(page, "local/camera")
    page.get_by_role("link", name="Try it in this browser").click()
    with machine.client() as client:
        model = client.load("local/camera")
    for kind in ("jpeg", "png", "grey png"):
        photo = pictures.save(pictures.picture(random, *random.integers(30, 700, 2)), machine.home / kind, kind)
        expected = model.predict(photo).outputs
        page.get_by_label("Image").set_input_files(photo)
        expect(page.get_by_role("status")).to_contain_text("answered in")
        logits = page.get_by_role("table", name="logits")
        shown = [float(logits.get_by_role("row", name=name).get_by_role("cell").last.inner_text()) for name in CUPS]
        assert shown == pytest.approx(expected["logits"][0], abs=0.005)
        expect(page.get_by_role("table", name="probabilities")).to_be_visible()
        page.reload()


@pytest.mark.in_ci("yolov8")
@pytest.mark.parametrize(
    ("kind", "step", "row"),
    [
        pytest.param(
            "yolov8", {"boxes": {"layout": "yolov8", "min_score": 0.9}}, "blue 1.000 16, 64, 64, 112", id="yolov8"
        ),
        pytest.param("halved", {"mask": {"rule": "argmax"}, "classes": ["r", "g", "b"]}, "b 28", id="mask"),
    ],
)
def test_boxes_and_masks_are_drawn(machine: Machine, page: Page, kind, step, row) -> None:
    finders.save(machine.home / kind, kind, {"image": finders.LETTERBOX, **step})
    machine.polyshare("model", "import", kind, "--name", kind)
    machine.polyshare("translate", f"local/{kind}", "--wait")
    photo = Image.new("RGB", (64, 128), (200, 0, 0))
    photo.paste("blue", (16, 64, 64, 112))
    photo.save(machine.home / "square.png")
    open_asset(page, f"local/{kind}")
    page.get_by_role("link", name="Try it in this browser").click()
    page.get_by_label("Image", exact=True).set_input_files(machine.home / "square.png")
    expect(page.get_by_role("row", name=row)).to_be_visible()
    read = "(canvas, [x, y]) => [...canvas.getContext('2d').getImageData(x, y, 1, 1).data.slice(0, 3)]"
    canvas = page.get_by_role("img", name="The image with the model's answer")
    assert canvas.evaluate(read, [40, 111]) != [0, 0, 255]
    assert canvas.evaluate(read, [40, 20]) == [200, 0, 0]


@pytest.mark.exhaustive
def test_durations_and_unix_times_show_their_unit(machine: Machine, page: Page) -> None:
    chance = np.random.default_rng(0)
    frame = pd.DataFrame({"stamp": 1_700_000_000 + 60 * np.arange(300)})
    frame["wait"] = chance.integers(1000, 9000, 300).astype("m8[ms]")
    frame["late"] = np.where(frame["wait"].dt.total_seconds() + chance.normal(0, 3, 300) > 5, "yes", "no")
    try_trained_on(machine, page, frame, "queue")
    expect(page.get_by_text("stamp (seconds since 1970)")).to_be_visible()
    expect(page.get_by_text("wait (milliseconds)")).to_be_visible()
    page.get_by_label("stamp").fill("1900000000")
    page.get_by_role("button", name="Run").click()
    expect_answer_of_run(machine, page, "queue", frame[:1].assign(stamp=1_900_000_000))
