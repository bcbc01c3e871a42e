"""A copy of a model's weights stays within reach of the privacy, the recall and the erasure of that model's data."""

import json
from base64 import b64encode

import pytest

from harness.worlds.http_world import HttpWorld
from harness.worlds.manual_job import ManualJob
from harness.worlds.world import BOB, rebuilt
from polyshare.errors import Conflict

WEIGHTS = {"model.bin": b"weights " * 100, "config.json": b"{}"}
FINDINGS = {"row_values": "rows: the training rows in model.bin"}


@pytest.fixture
def http(tmp_path):
    http = HttpWorld(tmp_path)
    data = http.world.dataset(name="data", visibility="private").id
    http.world.model(data, name="m", translate=False)
    ManualJob(http.world).complete(WEIGHTS, metadata=FINDINGS)
    http.world.settle()
    return http


def commit(http, path="README.md", content=b"# card"):
    change = {"path": path, "content": b64encode(content).decode(), "encoding": "base64"}
    body = json.dumps({"key": "file", "value": change}).encode()
    headers = {"content-type": "application/x-ndjson"}
    assert http.call("hf", "POST", "/api/models/acme/m/commit/main", body, headers=headers).status == 200
    return status(http.world, "acme/m").id


def import_folder(http, **more):
    return http.world.imported({**WEIGHTS, "README.md": b"# card"}, name="other", **more).id


def status(world, ref):
    return world.get("query_status", "/" + ref.replace("/", "%2F"))


@pytest.mark.parametrize("copy", [commit, import_folder])
def test_a_copy_is_private_recalled_and_erased_with_the_data(http, copy):
    world, copied = http.world, copy(http)
    assert world.readers(copied) == {"alice"}
    with pytest.raises(Conflict, match="the training rows"):
        world.govern("visibility", copied, {"visibility": "public"})
    data = status(world, "acme/data").id
    world.govern("revoke", data, {"reason": "poisoned"})
    assert status(rebuilt(world), copied).sources_revoked
    world.govern("erase", data, {"confirm": data, "descendants": True})
    assert status(world, copied).erased


def test_a_public_import_needs_the_confirmation_too(http):
    copied = import_folder(http, visibility="public")
    assert http.world.readers(copied) == {"alice"}
    http.world.govern("visibility", copied, {"visibility": "public", "reveal": ["rows"]})
    assert "" in http.world.readers(copied)


def test_a_new_card_keeps_a_confirmed_model_public(http):
    http.world.govern("visibility", "acme%2Fm", {"visibility": "public", "reveal": ["rows"]})
    assert "" in http.world.readers(commit(http))
    assert "" in http.world.readers(commit(http, content=b"# another card"))


def test_other_weights_have_no_sources(http):
    replaced = commit(http, "model.bin", b"trained elsewhere " * 100)
    http.world.govern("revoke", "acme%2Fdata@1", {"reason": "poisoned"})
    assert not status(http.world, replaced).sources_revoked


@pytest.mark.parametrize("revoked", ["acme%2Fdata@1", "acme%2Fm@1"])
def test_files_of_a_recalled_model_are_imported_only_on_request(http, revoked):
    http.world.govern("revoke", revoked, {"reason": "poisoned"})
    with pytest.raises(Conflict, match="model import --allow-revoked"):
        import_folder(http)
    assert import_folder(http, allow_revoked=True)


def test_an_import_reveals_nothing_about_an_unreadable_model(http):
    http.world.govern("revoke", "acme%2Fm@1", {"reason": "poisoned"})
    copied = http.world.imported(WEIGHTS, BOB, name="own").id
    assert "rita" in http.world.readers(copied)
