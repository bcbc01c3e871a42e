"""The web page: what a browser gets, sign-in, forms, and hostile metadata."""

from __future__ import annotations

import re
import shutil
import subprocess
from pathlib import Path

import pytest
import sqlalchemy as sa

from harness.clients.page_requests import EVIL, get, send, tab
from harness.fakes.runner import entry_of
from harness.predictions.models import certify
from harness.worlds.http_world import HttpWorld
from harness.worlds.world import ADMIN, ALICE, ANONYMOUS, CAROL, READER, Files
from polyshare.client.auth.signing import sign
from polyshare.core.domain.assets import Caller, Role
from polyshare.core.domain.manifest import content_root
from polyshare.core.domain.signature import statement
from polyshare.registry.catalogue.tables import audit

PNG = b"\x89PNG\r\n\x1a\n" + bytes(20)


@pytest.fixture
def http(tmp_path: Path) -> HttpWorld:
    return HttpWorld(tmp_path)


def test_card_of_a_trained_model_has_its_data_and_parameters(http: HttpWorld) -> None:
    dataset = http.world.dataset(name="digits", visibility="private")
    model = http.world.model(dataset.id, name="forest", parameters={"depth": EVIL}, visibility="organisation")
    http.world.settle()
    card = tab(http, model.id, "card").partition("<h2>Record</h2>")[0]
    assert f'/assets/{dataset.id}">acme/digits@1</a>' in card
    assert '<th scope="row">depth</th><td>&lt;script&gt;' in card
    assert "It has no card" not in card

    for_a_colleague = tab(http, model.id, "card", READER)
    assert "an asset that you can't read" in for_a_colleague
    assert dataset.id not in for_a_colleague
    assert "digits" not in for_a_colleague


def test_assets_are_found_by_name_hash_address_and_metadata(http: HttpWorld) -> None:
    dataset = http.world.dataset(name="digits", metadata={"licence": "MIT", "source": "openml.org/d/28"})
    other = http.world.dataset({"other": b"1"}, name="letters")
    sha256 = http.world.get("fetch_asset", f"/{dataset.id}").content.files[0].digest.partition(":")[2]
    for words in ("digi", "acme/digits", sha256, "licence=MIT", "source=openml.org/d/28"):
        text = get(http, "/", query={"q": words}).body.decode()
        assert (dataset.id in text, other.id in text) == (True, False), words
    for words in (dataset.id, dataset.address):
        found = get(http, "/", query={"q": words})
        assert (found.status, found.headers["location"]) == (303, f"/assets/{dataset.id}")
    assert "No asset that you can read" in get(http, "/", query={"q": "nothing"}).body.decode()
    assert other.id in get(http, "/", query={"q": "", "kind": ""}).body.decode(), "forms send empty fields"
    assert dataset.id not in get(http, "/", ANONYMOUS).body.decode()


def test_asset_shows_card_table_images_lineage_and_training(http: HttpWorld) -> None:
    card = f"# Digits\n\n[good](https://example.org) [bad](javascript:alert(1)) {EVIL}\n"
    files = {"README.md": card.encode(), "a.csv": b"x,y\n1,2\n", "one.png": PNG}
    dataset = http.world.dataset(files, name="digits")
    http.world.settle(sweeps=2)
    model = http.world.model(dataset.id, name="forest")
    http.world.settle(sweeps=4)
    text = get(http, f"/assets/{dataset.id}").body.decode()
    for wanted in ("<h1>Digits</h1>", 'href="https://example.org"', "<th>x</th>", "file?path=one.png"):
        assert wanted in text
    assert "acme/forest@1" in tab(http, dataset.id, "lineage")
    assert EVIL not in text
    assert 'href="javascript' not in text
    image = get(http, f"/assets/{dataset.id}/file", query={"path": "one.png"})
    assert (image.body, image.headers["content-type"]) == (PNG, "image/png")
    assert "sandbox" in image.headers["content-security-policy"]
    assert get(http, f"/assets/{dataset.id}/file", query={"path": "README.md"}).status == 404
    trained = tab(http, model.id, "training")
    assert "acme/digits@1" in trained
    assert "result anchored" in trained
    assert "Train again" in trained


def test_card_shows_its_front_matter_as_fields(http: HttpWorld) -> None:
    dataset = http.world.dataset(
        {"readme.md": f"---\nlicense: mit\n{EVIL}: {EVIL}\n---\n# Parcels".encode("utf-8-sig")}
    )
    text = get(http, f"/assets/{dataset.id}").body.decode()
    assert '"card"><h1>Parcels</h1>\n<dl><dt>licence</dt><dd>mit</dd>' in text
    assert EVIL not in text


def test_search_labels_validation_scores_and_refuses_malformed_conditions(http: HttpWorld) -> None:
    http.world.imported(metadata={"metric_validation_accuracy": 0.95, "team": "a"})
    assert (
        "<td>0.95 <small>(validation)</small></td>"
        in get(http, "/", query={"q": "accuracy>0.9, team!=b"}).body.decode()
    )
    assert "is not a condition" in get(http, "/", query={"q": "accuracy=>0.9"}).body.decode()


def test_asset_without_files_has_a_page(http: HttpWorld) -> None:
    erased = http.world.dataset(name="digits").id
    http.world.govern("erase", erased, {"confirm": erased})
    uploading = http.world.post("register_dataset", "/", {"files": Files({"a.csv": b"1\n"}).listed()}).id
    assert "Its files were erased" in get(http, f"/assets/{erased}").body.decode()
    assert "Uploading" in get(http, f"/assets/{uploading}").body.decode()


def test_model_is_tried_on_rows_whose_reading_is_noted(tmp_path: Path) -> None:
    http = HttpWorld(tmp_path, seed="tried")  # a process notes each reader of an id only once an hour
    certify(tmp_path, {"encoding": [{"column": "width"}]})
    files = {"standalone.onnx": b"?", "standalone.json": b"{}", "rows.csv": b"width,kind\n3.25,1\n"}
    files["certificate.json"] = (tmp_path / "certificate.json").read_bytes()
    dataset = http.world.dataset(files, visibility="organisation")
    reply = get(http, f"/assets/{dataset.id}/try", READER)
    assert (reply.status, "3.25" in reply.body.decode()) == (200, True)
    assert [row.subject for row in http.world.rows(sa.select(audit).where(audit.c.action == "read"))] == ["rita"]


@pytest.mark.skipif(not shutil.which("ssh-keygen"), reason="there is no ssh-keygen")
def test_asset_shows_who_signed_it(http: HttpWorld, tmp_path: Path) -> None:
    key, files = tmp_path / "key", {"a": b"1"}
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key], check=True)
    for name, signed in (("letters", "letters"), ("other", "letters")):
        root = content_root([entry_of("a", b"1")])
        signature = sign(key, statement("dataset", "acme", signed, {}, root))
        dataset = http.world.dataset(files, name=name, metadata={"signature": signature})
        text = get(http, f"/assets/{dataset.id}").body.decode()
        assert ("signed with the SSH key <code>SHA256:" in text) == (name == signed)
        assert signature not in text


def test_untrusted_text_is_escaped_everywhere(http: HttpWorld) -> None:
    dataset = http.world.dataset({f"{'x' * 5}&.csv": f"{EVIL},2\n".encode()}, name="evil", metadata={EVIL[:50]: EVIL})
    http.world.settle(sweeps=2)
    http.world.govern("revoke", dataset.id, {"reason": EVIL})
    assert all(EVIL not in tab(http, dataset.id, name, q=EVIL) for name in ("files", "lineage", "settings"))
    for path in (f"/assets/{dataset.id}", "/"):
        reply = get(http, path)
        assert reply.status == 200
        assert EVIL not in reply.body.decode()
        assert "script-src 'self'" in reply.headers["content-security-policy"]
    assert EVIL not in get(http, "/", query={"q": EVIL}).body.decode()
    assert EVIL not in get(http, "/assets/" + EVIL.replace("/", "%2F")).body.decode()


def test_link_signs_a_browser_in_once(http: HttpWorld) -> None:
    code = http.call("page", "POST", "/sign-in", {}).json["code"]
    assert code.encode() not in str(http.rows()).encode()
    asked = get(http, "/sign-in", None, query={"code": code})
    assert "Sign in as alice?" in asked.body.decode(), "a link of somebody else could sign in another account"
    assert "set-cookie" not in asked.headers
    signed_in = send(http, "/session", ANONYMOUS, code=code)
    cookie = signed_in.headers["set-cookie"]
    assert {"httponly", "samesite=lax"} <= set(cookie.lower().split("; "))
    session = {"cookie": cookie.partition(";")[0]}
    assert "Sign out (alice)" in get(http, "/", None, headers=session).body.decode()
    among_others = {"cookie": f'theme={{"dark": true}}; {session["cookie"]}'}  # of other servers in the same domain
    assert "Sign out (alice)" in get(http, "/", None, headers=among_others).body.decode()
    again = send(http, "/session", ANONYMOUS, code=code)
    assert (again.status, "already used" in again.body.decode()) == (401, True)
    late = http.call("page", "POST", "/sign-in", {}).json["code"]
    http.clock.time += 121
    assert get(http, "/sign-in", None, query={"code": late}).status == 401
    http.clock.time += 7200
    expired = get(http, "/", None, headers=session)
    assert expired.status == 401
    assert 'polyshare=""' in expired.headers["set-cookie"], "an expired session does not hide public assets"


def test_a_token_is_no_session(http: HttpWorld) -> None:
    refused = get(http, "/", None, headers={"cookie": f"polyshare={http.token(ALICE)}"})
    assert refused.status == 401
    assert 'polyshare=""' in refused.headers["set-cookie"]


def test_forms_of_other_sites_are_refused(http: HttpWorld) -> None:
    dataset = http.world.dataset(name="digits")
    for headers in ({"sec-fetch-site": "cross-site"}, {"origin": "https://evil.example.org", "host": "me"}):
        assert send(http, f"/assets/{dataset.id}/visibility", headers=headers, visibility="public").status == 403
    assert send(http, f"/assets/{dataset.id}/visibility", visibility="public").status == 303
    assert dataset.id in get(http, "/", ANONYMOUS).body.decode()


def test_publishers_train_share_revoke_and_cancel(http: HttpWorld) -> None:
    dataset = http.world.dataset(name="digits")
    http.world.settle(sweeps=2)
    form = {"dataset": "acme/digits", "image": "uv:sklearn", "parameters": "C=0.5\nestimator=x\n", "name": "small"}
    assert send(http, "/train", **form, gpus="9" * 30).status == 400
    started = send(http, "/train", **form, gpus="")
    model = started.headers["location"].rpartition("/")[2]
    document = http.world.get("fetch_asset", f"/{model}")
    assert document.request.request["parameters"] == {"C": 0.5, "estimator": "x"}
    assert "C=0.5" in get(http, "/train", query={"like": model}).body.decode()
    assert "data-pending" in get(http, f"/assets/{model}").body.decode()
    assert send(http, f"/assets/{model}/cancel").status == 303
    assert "cancelled" in get(http, f"/assets/{model}").body.decode()
    assert ">cancelled<" in get(http, "/", query={"q": "small"}).body.decode()
    assert send(http, f"/assets/{dataset.id}/share", organisation="other").status == 303
    assert "Shared with other" in tab(http, dataset.id, "settings")
    assert send(http, f"/assets/{dataset.id}/unshare", organisation="other").status == 303
    assert get(http, f"/assets/{dataset.id}", CAROL).status == 404
    assert "give a reason" in send(http, f"/assets/{dataset.id}/revoke", reason=" ").body.decode()
    assert send(http, f"/assets/{dataset.id}/revoke", ADMIN, reason="wrong labels").status == 303
    assert "wrong labels" in get(http, f"/assets/{dataset.id}").body.decode()
    reader = Caller("rita", {"acme": Role.READER})
    assert send(http, f"/assets/{dataset.id}/revoke", reader, reason="x").status == 403


def test_pages_have_json_twins_and_errors_are_pages(http: HttpWorld) -> None:
    dataset = http.world.dataset(name="digits")
    twin = http.call("page", "GET", f"/assets/{dataset.id}", headers={"accept": "application/json"})
    assert twin.json["status"]["id"] == dataset.id
    fields = "document problem grants signer title curves facts files preview agreement generations children versions"
    assert twin.json.keys() >= {*fields.split(), "data_report", "runnable"}
    missing = get(http, "/assets/acme%2Fnothing")
    assert (missing.status, missing.headers["content-type"]) == (404, "text/html; charset=utf-8")
    assert "Sign out (alice)" in missing.body.decode()
    assert http.call("page", "GET", "/assets/acme%2Fnothing").problem == "not-found"


def test_a_first_page_is_small_and_loads_nothing_from_other_hosts(http: HttpWorld) -> None:
    home = get(http, "/")
    links = re.findall(r'(?:src|href)="(/static/[^"]+)"', home.body.decode())
    assert len(home.body) + sum(len(get(http, link).body) for link in links) < 100_000
    assert not re.search(r'(src|href)="(https?:)?//', home.body.decode())
    assert get(http, "/static/..%2F__init__.py").status == 404


def test_verifier_runs_in_the_browser_and_sends_nothing(http: HttpWorld) -> None:
    reply = get(http, "/verify", ANONYMOUS)
    assert "Verify a dataset or a model" in reply.body.decode()
    assert "default-src 'none'" in reply.headers["content-security-policy"]
    assert "sandbox" not in reply.headers["content-security-policy"]


@pytest.mark.exhaustive
def test_translation_is_offered_after_a_thousand_fine_tunings(http: HttpWorld) -> None:
    world = http.world
    dataset = world.dataset()
    base = world.imported(metadata={"framework": "onnx"})
    for _ in range(1000):
        world.govern("cancel", world.model(dataset.id, inputs={"base": base.id}, translate=False).id, {})
    translation = world.post("translate", "/", {"model": base.id})
    world.settle()
    assert f"/assets/{translation.id}/try" in get(http, f"/assets/{base.id}").body.decode()
