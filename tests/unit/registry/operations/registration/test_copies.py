"""A copy of a model's weights stays within reach of the privacy, the recall and the erasure of that model's data."""

import json
from base64 import b64encode

import pytest

from harness.worlds.http_world import HttpWorld
from harness.worlds.manual_job import ManualJob
from harness.worlds.world import BOB, rebuilt
from polyshare.errors import Conflict
from polyshare.registry.catalogue.tables import assets
from polyshare.registry.operations.earlier.doubtful_imports import DoubtfulImport, doubtful_imports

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


@pytest.mark.parametrize(("chosen", "is_narrowed"), [({}, True), ({"visibility": "organisation"}, False)])
def test_a_commit_narrows_with_the_data_unless_somebody_chose_the_readers(tmp_path, chosen, is_narrowed):
    http = HttpWorld(tmp_path)
    data = http.world.dataset(name="data").id
    http.world.imported(WEIGHTS, name="m", trained_on=[data], **chosen)
    copied = commit(http)
    assert "bob" in http.world.readers(copied)
    http.world.govern("visibility", data, {"visibility": "private"})
    assert (http.world.readers(copied) == {"alice"}) == is_narrowed


def test_a_first_commit_of_copied_weights_is_as_private_as_their_data(tmp_path):
    http = HttpWorld(tmp_path)
    http.world.imported(WEIGHTS, name="first", trained_on=[http.world.dataset(visibility="private").id])
    assert http.call("hf", "POST", "/api/repos/create", {"name": "m", "organization": "acme"}).status == 200
    assert http.world.readers(commit(http, "model.bin", WEIGHTS["model.bin"])) == {"alice"}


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


LICENCE = {"LICENSE": b"Permission is granted. " * 500}
OWN_WEIGHTS = {"model.bin": b"trained elsewhere " * 20}


def test_a_shared_licence_links_nothing_and_a_long_card_frees_nothing(world):
    data = world.dataset(name="data").id
    world.imported(WEIGHTS | LICENCE, name="m", trained_on=[data])
    unrelated = world.imported(OWN_WEIGHTS | LICENCE, name="unrelated").id
    copied = world.imported(WEIGHTS | {"README.md": b"A long card. " * 2000}, name="copied").id
    world.govern("erase", data, {"confirm": data, "descendants": True})
    assert [status(world, model).erased for model in (unrelated, copied)] == [False, True]
    assert doubtful_imports(world.ports) == []


@pytest.mark.parametrize("action", ["erase", "revoke"])
def test_an_earlier_link_between_other_weights_is_listed_and_never_followed(world, action):
    data = world.dataset(name="data").id
    first = world.imported(WEIGHTS | LICENCE, name="m", trained_on=[data]).id
    unrelated = world.imported(OWN_WEIGHTS | LICENCE, name="unrelated", trained_on=[data]).id
    copied = world.imported(WEIGHTS | LICENCE, name="copied").id
    with world.catalogue.transaction() as connection:  # as the links of format 9 are stored
        connection.execute(assets.update().values(is_linked_by_weights=None))
    listed = [DoubtfulImport("acme/unrelated@1", "alice", ["acme/data@1"])]
    assert doubtful_imports(world.ports) == listed

    body = {"confirm": data} if action == "erase" else {"reason": "poisoned"}
    (warning,) = world.govern(action, data, body | {"descendants": True}).warnings
    assert warning.startswith("acme/unrelated@1 is not taken as a descendant")
    world.govern(action, data, body | {"descendants": True})
    found = [status(world, model) for model in (first, unrelated, copied)]
    assert [one.erased or one.revoked for one in found] == [True, False, True]
    assert doubtful_imports(world.ports) == listed
    assert not status(world, world.imported(OWN_WEIGHTS | LICENCE, name="unrelated").id).sources_revoked


@pytest.mark.parametrize(
    ("original", "other", "is_copy"),
    [
        ({"a.safetensors": 1, "tokenizer.json": 2}, {"renamed.safetensors": 1}, True),
        ({"a.safetensors": 1, "tokenizer.json": 2}, {"a.safetensors": 3, "tokenizer.json": 2}, False),
        ({"a.bin": 1, "training_args.bin": 2}, {"a.bin": 1, "training_args.bin": 3}, True),
        ({"base.bin": 1, "head.bin": 2}, {"base.bin": 1, "head.bin": 3}, False),
        ({"booster.json": 1, "LICENSE": 2}, {"booster.json": 1}, True),
        ({"booster.json": 1, "scaler.pkl": 2}, {"booster.json": 3, "scaler.pkl": 2}, False),
        ({"LICENSE": 1, "README.md": 2}, {"LICENSE": 1, "README.md": 2, "a.py": 3}, False),
    ],
)
def test_only_weights_make_a_copy(world, original, other, is_copy):
    data = world.dataset(name="data").id
    contents = [{path: bytes([value]) * 200 for path, value in files.items()} for files in (original, other)]
    world.imported(contents[0], trained_on=[data])
    imported = world.imported(contents[1]).id
    world.govern("revoke", data, {"reason": "poisoned"})
    assert status(world, imported).sources_revoked == is_copy
