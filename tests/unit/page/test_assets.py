"""The page's list, comparison and tabs, and what they offer to whom."""

import re
from html import unescape

import pytest

from harness.clients.page_requests import EVIL, get, send, tab
from harness.worlds.http_world import HttpWorld
from harness.worlds.packed import SMALL, Packed
from harness.worlds.scored_models import ROWS, add_bad_model, add_model, add_rows, evaluate
from harness.worlds.world import ALICE, ANONYMOUS, BOB, CAROL, READER
from polyshare.core.domain.scores import show_score
from polyshare.page.views import charts


@pytest.fixture
def http(tmp_path):
    return HttpWorld(tmp_path)


def rows(http, caller=ALICE, **query):
    return re.findall(r'aria-label="Compare (.*?)"', get(http, "/", caller, query=query).body.decode())


def follow(http, html, label, caller=ALICE):
    """Open the link that has this text or label."""
    (link,) = re.findall(rf'href="([^"]+)"[^>]*(?:>{label}<|aria-label="{label}")', html)
    path, _, query = unescape(link).partition("?")
    return get(http, path, caller, query=query)


def test_list_has_the_newest_matching_version_that_the_caller_can_read(http):
    def add(name, accuracy, caller=ALICE, **more):
        return http.world.imported(None, caller, name=name, metadata={"metric_accuracy": accuracy}, **more).id

    first, _, _ = add("b", 0.95), add("a", 0.7), add("b", 0.8)
    add("b", 0.6, BOB, visibility="private")
    http.world.govern("revoke", first, {"reason": "leak", "same_files": "this"})
    assert rows(http) == ["acme/b@2", "acme/a@1"]
    assert rows(http, BOB) == ["acme/b@3", "acme/a@1"]
    assert rows(http, q="accuracy>0.9") == rows(http, state="revoked") == ["acme/b@1"]
    assert rows(http, sort="name") == rows(http, sort="accuracy:asc") == ["acme/a@1", "acme/b@2"]
    assert rows(http, sort="accuracy", versions="all") == ["acme/b@1", "acme/b@2", "acme/a@1"]
    assert rows(http, sort="accuracy", versions="all", start="2") == ["acme/a@1"]
    assert "<td>0.8</td>" in get(http, "/").body.decode()
    assert len(http.call("page", "GET", "/", headers={"accept": "application/json"}).json["found"]["assets"]) == 3
    assert [get(http, "/", query={name: "x"}).status for name in ("state", "versions", "start")] == [400] * 3


def test_translation_is_named_after_its_model_and_listed_only_without_it(http):
    model = http.world.model(http.world.dataset(name="d").id, name="m", parameters={"framework": "scikit-learn"}).id
    http.world.settle()
    assert rows(http) == ["acme/m@1", "acme/d@1"]
    assert rows(http, kind="translation") == ["ONNX of acme/m@1"]
    page = follow(http, tab(http, model, "lineage"), "ONNX of acme/m@1").body.decode()
    assert "<h1>ONNX of acme/m@1</h1>" in page
    assert "m@1-onnx.tar" in follow(http, page, "Download with proof").headers["content-disposition"]
    translation = http.call("query_status", "GET", f"/{model}").json["translation"]
    http.world.govern("share", translation, {"organisation": "other"})
    assert rows(http, CAROL) == [f"ONNX translation {translation[-8:]}"]


def test_first_screen_has_state_visibility_aliases_licence_and_rounded_metrics(http):
    metadata = {"license": "MIT", "metric_accuracy": 0.9688888888888889, "metric_test_rows": 450}
    first, second = (http.world.imported(name="m", metadata=metadata, visibility="public").id for _ in range(2))
    for asset, alias in ((first, "old"), (first, "champion"), (second, "champion")):
        http.world.govern("alias", asset, {"alias": alias})
    top = get(http, "/assets/acme/m@1", ANONYMOUS).body.decode().partition('class="tabs"')[0]
    for wanted in (">registered<", ">public<", "version 1,", "newest is 2", "@old", "licence: MIT", "<dd>0.9689</dd>"):
        assert wanted in top
    assert not re.search("champion|450", top.replace(first, ""))


@pytest.mark.parametrize(
    ("value", "text"),
    [(0.99997, "0.99997"), (1.0, "1"), (123456.7, "123,457"), (-3.14159e-7, "-3.142e-07"), ("nan", "nan")],
)
def test_metrics_are_rounded(value, text):
    assert show_score(value) == text


def test_packed_dataset_lists_and_sends_its_real_files(http, tmp_path):
    Packed(tmp_path / "in", SMALL).register(http.world, name="many")
    page, paths = tab(http, "acme/many", "files"), []
    while True:
        paths += re.findall(r'aria-label="Download (.*?)"', page)
        if "Next files" not in page:
            break
        page = follow(http, page, "Next files").body.decode()
    assert paths == sorted(SMALL)
    path = "train/001/é1.txt"
    sent = follow(http, tab(http, "acme/many", "files", q="É1.TXT"), f"Download {path}")
    assert (sent.body, sent.headers["cache-control"]) == (SMALL[path], "private, no-store")


def test_file_with_signs_of_urls_in_its_name_is_saved_and_never_shown(http):
    dataset = http.world.dataset({"a #1/50% +&.html": EVIL.encode()}).id
    sent = follow(http, tab(http, dataset, "files"), 'Download a [^"]+')
    assert (sent.body.decode(), sent.headers["content-disposition"][:11]) == (EVIL, "attachment;")


def test_ticked_models_are_compared_with_their_code(http):
    dataset = http.world.dataset().id
    old = {"train.py": b"a = 1\nrate = 2\n", "gone.txt": b"x", "same.py": b"", "w.bin": b"\0a"}
    new = {"train.py": f"a = 1\nrate = '{EVIL}'\n".encode(), "same.py": b"", "w.bin": b"\0b"}
    models = [
        http.world.model(dataset, source=code, parameters={"depth": depth}, metadata={"by": depth * 2}).id
        for depth, code in ((3, old), (4, new))
    ]
    http.world.settle()
    form = {"content-type": "application/x-www-form-urlencoded"}
    ticked = http.call("page", "POST", "/compare", "refs={1}&refs={0}".format(*models).encode(), headers=form)
    text = get(http, "/compare", query=ticked.headers["location"].partition("?")[2]).body.decode()
    assert "parameter depth</th><td>3</td><td>4</td>" in text
    assert "by</th><td>6</td><td>8</td>" in text
    assert "2 changed, 0 added, 1 removed, 1 unchanged" in text
    assert f"<span> a = 1</span><del>-rate = 2</del><ins>+rate = '{EVIL}'</ins>" in unescape(text)
    assert (EVIL in text, "\0" in text) == (False, False)
    assert get(http, "/compare", query={"refs": ",".join(models * 5)}).status == 400


def test_revoking_shows_what_it_affects_first(http):
    dataset = http.world.dataset(name="d", visibility="public").id
    model = http.world.model(dataset, name="m", parameters={"framework": "scikit-learn"}).id
    http.world.model(dataset, CAROL, name="theirs", translate=False)
    http.world.settle()
    http.world.govern("alias", model, {"alias": "live"})
    settings = tab(http, dataset, "settings")
    assert "/revoke" not in settings
    asked = follow(http, settings, "Revoke…").body.decode()
    assert all(one in asked for one in (">acme/m@1<", ">ONNX of acme/m@1<", "acme/m@live", "1 asset that"))
    assert "theirs" not in asked
    assert send(http, f"/assets/{dataset}/revoke", reason="leak", descendants="on").status == 303
    assert http.call("query_status", "GET", f"/{model}").json["revoked"]
    assert not re.search("/archive.tar|/files/|/train\\?dataset", tab(http, dataset, "files"))


@pytest.mark.parametrize("caller", [READER, ANONYMOUS])
def test_readers_are_offered_only_what_they_can_do(http, caller):
    dataset = http.world.dataset(visibility="public").id
    model = http.world.model(dataset, visibility="public").id
    for asset in (dataset, model):
        for name in ("card", "training", "settings"):
            assert not re.search('"/add|"/train|tab=settings|/cancel|/share|/impact', tab(http, asset, name, caller))
    assert {get(http, path, caller).status for path in ("/add", "/train")} == {403 if caller.subject else 401}
    assert ("/cancel" in tab(http, model, "training"), "/cancel" in tab(http, model, "training", BOB)) == (True, False)


def test_links_have_the_prefix_of_a_proxy(http):
    model = http.world.model(http.world.dataset(name="d").id, name="m", source={"train.py": b"1"}).id
    http.world.settle()
    tabs = [f"/assets/{model}?tab={name}" for name in ("card", "files", "training", "onnx", "lineage", "settings")]
    for url in ("/", "/add", f"/train?like={model}", f"/assets/{model}/impact", "/compare?refs=acme/m,acme/d", *tabs):
        path, _, query = url.partition("?")
        reply = get(http, path, query=query, headers={"x-forwarded-prefix": "/ml"})
        links = re.findall(r'(?:href|src|action|data-root)="([^"#]*)"', reply.body.decode())
        assert (reply.status, {link[:3] for link in links}) == (200, {"/ml"}), url


def test_try_has_the_classes_of_an_imported_model(http):
    model = http.world.imported({"model.onnx": b"?", "config.json": b'{"id2label": {"1": "dog", "0": "cat"}}'}).id
    twin = http.call("page", "GET", f"/assets/{model}/try", headers={"accept": "application/json"})
    assert '"classes":["cat","dog"]' in twin.json["trial"]


@pytest.mark.parametrize(
    "text", ["[", '{"classes": ["a"], "confusion": [[1, 2]]}', '{"residuals": [1]}', '{"residuals": [-1]}']
)
def test_malformed_evaluation_is_named(text):
    assert charts.evaluation(text.encode()).problem.startswith("evaluation.json can't be read")


def test_asset_with_a_pickle_says_that_loading_it_can_run_code(http):
    def page(name):
        return get(http, f"/assets/{http.world.imported({name: b'weights'}).id}").body.decode()

    assert re.search(r"can run code.*model\.joblib.*ONNX form.*polyshare translate", page("model.joblib"), re.DOTALL)
    assert "can run code" not in page("model.skops")


def test_the_leaderboard_says_that_intervals_overlap(http):
    few = add_rows(http.world, rows=ROWS[10:18])
    for model in (add_bad_model(http.world), add_model(http.world)):
        evaluate(http.world, model, few)
    assert "its interval overlaps with rank 1" in tab(http, few.id, "leaderboard")
