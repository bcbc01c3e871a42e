"""The page's form for trainings changes nothing that its user did not change."""

import re
from html import unescape

import pytest

from harness.clients.page_requests import get, send
from harness.worlds.http_world import HttpWorld
from harness.worlds.world import ALICE, CAROL
from polyshare.registry.catalogue.tables import assets

CODE = {"run.py": b"import lib", "lib/__init__.py": b"x = 1"}


@pytest.fixture
def http(tmp_path):
    return HttpWorld(tmp_path)


def fields(html):
    """What a browser sends of an unchanged form."""
    form = html.partition('<form class="form"')[2]
    found = dict(re.findall(r'<input(?![^>]*"checkbox")[^>]* name="([^"]+)"[^>]* value="([^"]*)"', form))
    found |= dict(re.findall(r'<input name="(\w+)" type="checkbox" value="(\w+)" checked', form))
    found["image"] = (re.findall(r"<option selected>(.*?)<", form) or re.findall(r'<option value="(.*?)"', form))[0]
    found["parameters"] = re.findall(r"(?s)<textarea.*?>(.*)</textarea>", form)[0]
    return {name: unescape(value) for name, value in found.items()}


def again(http, model, caller=ALICE, **changes):
    form = fields(get(http, "/train", caller, query={"like": model}).body.decode())
    return send(http, "/train", caller, **form | changes)


def started(http, reply):
    assert reply.status == 303, reply.body
    http.world.settle()
    return http.world.row(assets, reply.headers["location"].rpartition("/")[2])


@pytest.mark.parametrize(
    ("caller", "more"),
    [(ALICE, {}), (CAROL, {}), pytest.param(ALICE, {"large.bin": bytes(17 * 2**20)}, marks=pytest.mark.slow)],
    ids=["own", "of another organisation", "with a large file"],
)
def test_training_again_keeps_code_packages_inputs_and_limits(http, caller, more):
    dataset, wheels, words = (http.world.dataset({name: b"1"}, visibility="public").id for name in "abc")
    parameters = {"depth": None, "scale": False, "release": "1.10", "word": "None", "C": 1e-5, "prompt": "a\nb "}
    options = {"program": "run.py", "seconds": 77, "cpus": 3, "parameters": parameters | {"a=b": 1}}
    inputs = {"python-packages": wheels, "words": words}
    model = http.world.model(dataset, source=CODE | more, inputs=inputs, name="own", visibility="public", **options)
    http.world.settle()
    first, second = http.world.row(assets, model.id), started(http, again(http, model.id, caller))
    assert (second.state, second.name, second.organisation) == ("trained", "own", *caller.organisations)
    origin = first.request["origin"] | {"foreign_inputs": second.owner != first.owner}
    assert second.request == first.request | {"origin": origin}
    assert second.result_root == first.result_root, "the fake trainer hashes all that it gets"


def test_training_again_changes_only_what_was_edited(http):
    model = http.world.model(http.world.dataset().id, parameters={"a": 1, "b": 2}, name="m", visibility="private").id
    before = http.world.row(assets, model).request
    row = started(http, again(http, model, parameters="a = 0.5\r\n", name="other"))
    assert (row.request, row.visibility) == (before | {"parameters": {"a": 0.5}}, "private")


def test_unreadable_input_must_be_replaced(http):
    secret, dataset = http.world.dataset({"a": b"1"}).id, http.world.dataset(visibility="public").id
    model = http.world.model(dataset, inputs={"words": secret}, visibility="public").id
    refused = again(http, model, CAROL)
    assert (refused.status, b"needs its input words" in refused.body, secret.encode() in refused.body) == (400, 1, 0)
    own = http.world.dataset({"b": b"2"}, CAROL).id
    assert started(http, again(http, model, CAROL, **{"input-words": own})).state == "trained"


def test_refused_form_comes_back_with_its_values(http):
    typed = {"dataset": http.world.dataset().id, "parameters": "C=1\nn_estimators: 7", "image": "uv:torch"}
    reply = send(http, "/train", **typed)
    assert (reply.status, "'n_estimators: 7' is not KEY=VALUE" in unescape(reply.body.decode())) == (400, True)
    assert fields(reply.body.decode()).items() >= typed.items()


def test_upload_form_leaves_out_what_the_command_line_does(http):
    kept = ["a.csv", "x.zarr/.zarray", "sub/polyshare.json"]
    others = [".env", ".git/config", "polyshare.json", "polyshare.files.gz", ".polyshare-partial/a"]
    assert http.call("page", "POST", "/left-out", {"paths": kept + others}).json == {"paths": others}


@pytest.mark.parametrize("visibility", ["public", None])
def test_form_says_that_a_repetition_is_public(http, visibility):
    model = http.world.model(http.world.dataset({"a": b"1"}, visibility="private").id, visibility=visibility)
    form = get(http, "/train", ALICE, query={"like": model.id}).body.decode()
    assert ("it is public, like the earlier model" in form) == bool(visibility)
