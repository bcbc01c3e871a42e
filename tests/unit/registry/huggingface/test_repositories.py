"""Uploads in the protocol of the Hugging Face Hub, with hostile and careless clients. tests/e2e has the real client."""

from __future__ import annotations

import io
import json
from dataclasses import replace
from hashlib import sha256
from pathlib import Path
from typing import Any

import pytest
import sqlalchemy as sa

from harness.clients.hub_client import Hub, file, large, line
from harness.worlds.packed import SMALL, Packed
from harness.worlds.world import ALICE, ANONYMOUS, BOB, CAROL, READER, Files, file_json
from polyshare.core.domain.hashing import SMALLEST_PART
from polyshare.errors import Conflict
from polyshare.registry.catalogue.tables import assets, multiparts
from polyshare.registry.huggingface.operations.commits import commit
from polyshare.registry.ports import Bucket, Signed

pytestmark = pytest.mark.slow

BIG = bytes(range(256)) * (SMALLEST_PART // 256) + b"and a bit"


@pytest.fixture
def hub(tmp_path: Path) -> Hub:
    return Hub(tmp_path)


def test_name_is_reserved_until_the_first_commit(hub: Hub) -> None:
    assert hub.read("README.md").headers["x-error-code"] == "RepoNotFound"
    assert hub.create(visibility="public").status == 200
    assert hub.create().status == 409
    missing = hub.read("README.md")
    assert (missing.headers["x-error-code"], missing.headers["x-repo-commit"]) == ("EntryNotFound", "0" * 40)
    assert hub.call("GET", f"/api/models/acme/net/tree/{'0' * 40}").json == []
    assert hub.read("README.md", caller=BOB).headers["x-error-code"] == "RepoNotFound"
    first = hub.commit(file("README.md", b"hello"))
    assert hub.read("README.md", first.json["commitOid"], ANONYMOUS).body == b"hello"
    elsewhere = hub.call("GET", f"/acme/other/resolve/{first.json['commitOid']}/README.md")
    assert elsewhere.headers["x-error-code"] == "RepoNotFound"
    second = hub.commit(file("b", b""), caller=BOB)
    assert hub.read("b", second.json["commitOid"], ANONYMOUS).body == b""  # as visible as the version before


@pytest.mark.parametrize("wish", [{"private": True}, {"visibility": "private"}])
@pytest.mark.parametrize("before", ["reserved", "committed", "uploading", "revoked"])
def test_a_wish_for_privacy_holds_for_a_public_name(hub: Hub, before: str, wish: dict[str, Any]) -> None:
    hub.create(private=False)
    if before != "reserved":
        hub.commit(file("a", b"open"))
    if before == "uploading":
        hub.upload(BIG)
    if before == "revoked":
        hub.http.world.govern("revoke", "acme%2Fnet@1", {"reason": "wrong"})
    assert hub.create(**wish).status == 409
    for path in ("b", "c"):
        made = hub.commit(file(path, b"secret")).json["commitOid"]
        assert hub.read(path, made, READER).body == b"secret"
        assert hub.read(path, made, ANONYMOUS).status == 404


def test_a_wish_for_privacy_outlasts_a_colleagues_public_commit(hub: Hub) -> None:
    hub.create(private=True)
    hub.create(caller=BOB, private=False)
    hub.commit(file("a", b"open"), caller=BOB)
    assert hub.read("a", caller=ANONYMOUS).body == b"open"
    made = hub.commit(file("b", b"secret")).json["commitOid"]
    assert hub.read("b", made, ANONYMOUS).status == 404


@pytest.mark.parametrize(
    ("visibility", "wish"), [("private", {"private": True}), ("private", {"private": False}), ("public", {})]
)
def test_other_pushes_keep_the_visibility(hub: Hub, visibility: str, wish: dict[str, Any]) -> None:
    hub.http.world.imported(name="net", visibility=visibility)
    hub.create(**wish)
    hub.commit(file("a", b"1"))
    assert [row.visibility for row in hub.http.world.rows(sa.select(assets))] == [visibility] * 2


def test_each_version_has_the_licence_of_its_card(hub: Hub) -> None:
    hub.create()
    hub.commit(file("README.md", b"---\nlicense: mit\n---\n"))
    hub.commit(file("a", b"1"))
    hub.commit(file("README.md", b"---\nlicense: other\n---\n"))
    assert {one.version for one in hub.http.world.get("catalogue", "/?where=licence=mit").assets} == {1, 2}


def test_commit_without_a_change_registers_nothing(hub: Hub) -> None:
    hub.create()
    first = hub.commit(file("a", b"1"), file("b", b"2"))
    assert hub.commit(file("a", b"1")).json == first.json
    assert hub.commit(("deletedFile", {"path": "a"})).json != first.json
    assert hub.commit(("deletedFolder", {"path": "nothing/"})).headers["x-error-code"] == "EntryNotFound"
    assert hub.commit(("deletedFile", {"path": "b"})).problem == "invalid"  # no file would be left


def overtaken(hub: Hub) -> Any:
    """Ports with which Bob commits just before the caller's first write."""
    ports, pending = hub.http.world.ports, [file("theirs", b"2")]

    class Racing:
        def __getattr__(self, name: str) -> Any:
            if name == "transaction" and pending:
                assert hub.commit(pending.pop(), caller=BOB).status == 200
            return getattr(ports.catalogue, name)

    return replace(ports, catalogue=Racing())


def test_small_files_of_a_large_commit_wait_in_the_store(hub: Hub) -> None:
    hub.create()
    contents = {f"{number}.txt": bytes([number]) * number * 3000 for number in range(120)}
    assert sum(map(len, contents.values())) > SMALLEST_PART
    assert hub.commit(*(file(*item) for item in contents.items())).status == 200
    for path, data in contents.items():
        assert hub.call("GET", f"/acme/net/resolve/main/{path}").body == data
    assert len(hub.http.world.rows(sa.select(assets))) == 1
    assert not [blob for blob in hub.http.store.list(Bucket.BLOBS) if "sent-" in blob.key]


def test_commits_at_the_same_time_lose_no_files(hub: Hub) -> None:
    hub.create()
    hub.commit(file("first", b"1"))
    mine = line(file("mine", b"3"))
    with pytest.raises(Conflict, match="newer version"):
        commit(overtaken(hub), ALICE, "models", "acme/net", io.BytesIO(mine))
    commit(hub.http.world.ports, ALICE, "models", "acme/net", io.BytesIO(mine))
    assert hub.paths() == ["first", "mine", "theirs"]


def test_first_commits_at_the_same_time_lose_no_files(hub: Hub) -> None:
    mine = line(file("mine", b"3"))
    for caller in (ALICE, BOB):
        assert hub.create(caller=caller).status == 200
    with pytest.raises(Conflict, match="newer version"):
        commit(overtaken(hub), ALICE, "models", "acme/net", io.BytesIO(mine))


def test_commit_follows_a_version_that_is_not_acknowledged_yet(hub: Hub, monkeypatch: pytest.MonkeyPatch) -> None:
    hub.create()
    hub.commit(file("first", b"1"))
    with monkeypatch.context() as crash:
        crash.setattr("polyshare.registry.operations.journal.register", lambda *given: 1 / 0)
        with pytest.raises(ZeroDivisionError):
            commit(hub.http.world.ports, ALICE, "models", "acme/net", io.BytesIO(line(file("second", b"2"))))
    assert hub.commit(file("third", b"3"), caller=BOB).status == 200
    assert hub.paths() == ["first", "second", "third"]


def test_large_files_can_be_committed_in_several_steps_and_again_after_a_conflict(hub: Hub) -> None:
    hub.create()
    shards = [BIG + bytes([number]) for number in range(3)]
    for shard in shards:
        assert hub.upload(shard) is not None
    assert hub.commit(large("0", shards[0])).status == 200
    ports, newer = hub.http.world.ports, {"key": "header", "value": {"parentCommit": "1" * 40}}
    with pytest.raises(Conflict, match="no longer at"):
        commit(ports, ALICE, "models", "acme/net", io.BytesIO(json.dumps(newer).encode() + b"\n"))
    assert hub.upload(shards[2]) is None, "it is there"
    assert hub.commit(large("1", shards[1]), caller=BOB).problem == "conflict", "it is Alice's"
    for number in (1, 2):
        assert hub.commit(large(str(number), shards[number])).status == 200
    hub.http.world.clock.time += 40 * 86_400
    hub.http.world.sweep()
    assert [hub.http.store.read(Signed(hub.read(path).headers["location"]))[1] for path in hub.paths()] == shards


def test_large_file_can_be_uploaded_again_after_its_version_was_erased(hub: Hub) -> None:
    hub.create()
    for data in (BIG, BIG + b"2"):
        hub.upload(data)
    hub.commit(large("a", BIG))
    hub.commit(large("b", BIG + b"2"))
    newest = hub.http.world.rows(sa.select(assets).where(assets.c.version == 2))[0].id
    hub.http.world.govern("erase", newest, {"confirm": newest})
    assert hub.upload(BIG + b"2") is not None
    assert hub.commit(large("b", BIG + b"2")).status == 200
    assert hub.http.store.read(Signed(hub.read("b").headers["location"])) == (200, BIG + b"2")


def test_uploaded_file_is_preferred_to_one_with_a_claimed_sha256(hub: Hub) -> None:
    claimed = {**file_json("evil", bytes(len(BIG))), "digest": f"sha256:{sha256(BIG).hexdigest()}"}
    hub.http.world.register(
        "register_model", "/imported", {"name": "net", "files": [claimed]}, Files({"evil": bytes(len(BIG))}), BOB
    )
    assert hub.upload(BIG) is not None
    assert hub.commit(large("good", BIG)).status == 200
    assert hub.http.store.read(Signed(hub.read("good").headers["location"])) == (200, BIG)


def test_copy_by_sha256_is_checked(hub: Hub) -> None:
    files = Files({"wrong": bytes(len(BIG)), "right": BIG + b"!"})
    wrong, right = files.listed()
    listed = [{**wrong, "digest": f"sha256:{sha256(BIG).hexdigest()}"}, right]
    hub.http.world.register("register_model", "/imported", {"name": "net", "files": listed}, files, BOB)
    assert hub.commit(large("copy", BIG)).status == 409
    assert hub.commit(large("copy", BIG + b"!")).status == 200


@pytest.mark.parametrize("before", [None, "public", "organisation"])
def test_commit_after_a_revoked_private_version_is_private(hub: Hub, before: str | None) -> None:
    world = hub.http.world
    if before:
        world.imported(name="net", visibility=before)
    private = world.imported({"model.bin": b"other weights"}, name="net", visibility="private")
    world.govern("revoke", private.id, {"reason": "wrong"})
    assert hub.commit(file("a", b"1")).status == 200
    assert world.rows(sa.select(assets).order_by(assets.c.version.desc()))[0].visibility == "private"


def test_unreadable_name_takes_no_commit(hub: Hub) -> None:
    hub.create(caller=BOB)
    hub.http.world.imported(name="net", visibility="private")
    assert hub.commit(file("a", b"1"), caller=BOB).status in (404, 409)


def test_one_version_is_no_place_for_a_commit(hub: Hub) -> None:
    hub.create()
    hub.commit(file("a", b"1"))
    (asset,) = hub.http.world.rows(sa.select(assets))
    hub.commit(file("b", b"2"))
    assert "a single version" in hub.commit(file("c", b"3"), name=f"acme/{asset.id}").json["error"]


def test_asset_with_too_many_files_is_refused_with_a_reason(
    hub: Hub, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    Packed(tmp_path / "files", SMALL).register(hub.http.world, name="many")
    monkeypatch.setattr("polyshare.registry.huggingface.operations.repositories._MOST_FILES", 300)
    answer = hub.call("GET", "/api/datasets/acme/many/tree/main")
    assert (answer.status, "use polyshare fetch" in answer.json["error"]) == (413, True)


def test_large_file_is_checked_against_its_sha256(hub: Hub) -> None:
    hub.create()
    wrong = hub.upload(BIG, sha256(b"another").hexdigest())
    assert wrong is not None
    assert wrong.problem == "mismatch"
    assert hub.commit(("lfsFile", {"path": "w", "oid": sha256(b"another").hexdigest(), "size": len(BIG)})).status == 409
    assert hub.commit(large("w", BIG)).problem == "conflict"  # never uploaded
    right = hub.upload(BIG)
    assert right is not None
    assert right.status == 200
    assert hub.upload(BIG) is None  # repeated after an interruption
    with hub.http.world.catalogue.transaction() as connection:  # which was during the check
        connection.execute(multiparts.update().values(completed=False))
    assert hub.upload(BIG) is None
    assert hub.commit(large("w", BIG)).status == 200
    (asset,) = hub.http.world.rows(sa.select(assets).where(assets.c.version.is_not(None)))
    document = hub.http.call("fetch_asset", "GET", f"/{asset.id}").json
    assert document["content"]["files"][0]["digest"] == f"sha256:{sha256(BIG).hexdigest()}"
    answer = hub.read("w")
    assert answer.headers["x-linked-size"] == str(len(BIG))
    assert hub.http.store.read(Signed(answer.headers["location"])) == (200, BIG)


def test_url_of_a_part_lasts_a_day_and_allows_only_that_part(hub: Hub) -> None:
    hub.create()
    wanted = {"oid": sha256(BIG).hexdigest(), "size": len(BIG)}
    (one,) = hub.call("POST", "/acme/net.git/info/lfs/objects/batch", {"objects": [wanted]}).json["objects"]
    url, tail = one["actions"]["upload"]["header"]["00002"], BIG[SMALLEST_PART:]
    hub.http.clock.time += 2 * 3600  # longer than the session of a role
    assert hub.put(url, tail).status == 200
    assert [hub.put(url, data).problem for data in (tail[1:], tail + b"x")] == ["invalid"] * 2
    for wrong in (url.replace("%3A2%3A", "%3A1%3A"), url[:-4], url + "%C3%A4", url.partition("?")[0]):
        refused = hub.put(wrong, tail)
        assert (refused.status, refused.taken) == (403, 0)
    hub.http.clock.time += hub.http.world.ports.settings.upload_seconds
    assert hub.put(url, tail).status == 403


def test_file_with_several_paths_is_uploaded_once(hub: Hub) -> None:
    hub.create()
    wanted = {"oid": sha256(BIG).hexdigest(), "size": len(BIG)}
    batch = {"objects": [wanted, wanted]}
    reply = hub.call("POST", "/acme/net.git/info/lfs/objects/batch", batch)
    assert len(reply.json["objects"]) == 1
    again = hub.call("POST", "/acme/net.git/info/lfs/objects/batch", batch)
    assert again.json == reply.json  # clients ask for 256 files at a time
    assert hub.upload(BIG) is not None
    assert hub.commit(large("first/w", BIG), large("second/w", BIG)).status == 200
    assert hub.read("first/w").headers["etag"] == hub.read("second/w").headers["etag"]


def test_plan_of_an_upload_names_large_changed_and_hidden_files(hub: Hub) -> None:
    hub.create()
    assert hub.upload(BIG) is not None
    hub.commit(large("w", BIG))
    sizes = {"w": len(BIG), "small": 3, "rows.parquet": 3, ".git/config": 3}
    files = [{"path": path, "size": size, "sample": ""} for path, size in sizes.items()]
    planned = hub.call("POST", "/api/models/acme/net/preupload/main", {"files": files}).json["files"]
    oid = sha256(BIG).hexdigest()
    assert [(one["uploadMode"], one["shouldIgnore"], one["oid"]) for one in planned] == [
        ("lfs", False, oid),
        ("regular", False, None),
        ("lfs", False, None),
        ("regular", True, None),
    ]


def test_only_publishers_upload(hub: Hub) -> None:
    hub.create()
    for caller, status in ((READER, 403), (CAROL, 403), (ANONYMOUS, 401)):
        assert hub.create("other", caller).status == status
        assert hub.commit(file("a", b"1"), caller=caller).status == status
        asked = hub.call("POST", "/api/models/acme/net/preupload/main", {"files": []}, caller)
        assert asked.status == status
    refused = hub.create("other", READER)
    assert "this needs the role publisher" in refused.json["error"]  # what the client shows


@pytest.mark.parametrize(
    "operation",
    [
        file("../a", b""),
        file("polyshare.json", b""),
        ("file", {"path": "a", "content": "?"}),
        ("file", {"path": "a", "content": 1}),
        ("lfsFile", {"path": "a", "oid": "../../x", "size": 1}),
        ("moved", {"path": "a"}),
        ("lfsFile", {"path": "a", "oid": "\0", "size": 1}),
    ],
)
def test_malformed_operation_is_refused(hub: Hub, operation: tuple[str, dict[str, Any]]) -> None:
    hub.create()
    assert hub.commit(operation).status in (400, 409)
    assert hub.read("a").status == 404


def test_size_of_one_request_for_uploads_is_limited(hub: Hub) -> None:
    """Its answer has a URL for each 16 MiB."""
    hub.create()
    for count, size, problem in ((1001, 1, "invalid"), (3, 2 * 1024**4, "too-large")):
        wanted = [{"oid": f"{number:064}", "size": size} for number in range(count)]
        assert hub.call("POST", "/acme/net.git/info/lfs/objects/batch", {"objects": wanted}).problem == problem


def test_malformed_requests_for_files_are_no_internal_errors(hub: Hub) -> None:
    hub.create()
    hub.commit(file("a", b"1"))
    paths = hub.call("POST", "/api/models/acme/net/paths-info/main", {"paths": [[], {}, "a"]})
    assert [one["path"] for one in paths.json] == ["a"]
    headers = {"range": f"bytes={'9' * 5000}-"}
    assert hub.call("GET", "/acme/net/resolve/main/a", headers=headers).status == 200


def test_branches_and_spaces_are_refused_with_a_reason(hub: Hub) -> None:
    assert hub.create(type="space").headers["x-error-code"] == "RepoNotFound"
    hub.create()
    reply = hub.call("POST", "/api/models/acme/net/commit/other", b"", headers={"content-type": "application/x-ndjson"})
    assert "no branches" in reply.json["error"]
    token = hub.call("GET", "/api/models/acme/net/xet-write-token/main")
    assert "HF_HUB_DISABLE_XET=1" in token.headers["location"]


def test_each_commit_detects_the_framework(hub: Hub) -> None:
    onnx = b"\x08\x08\x3a\x00" + bytes(2_000_000)
    hub.create()
    hub.upload(onnx)
    hub.commit(large("model.onnx", onnx))
    hub.commit(file("README.md", b"hello"))
    packed = [file(f"{number}.txt", b"%d" % number) for number in range(200)]
    hub.commit(("deletedFile", {"path": "model.onnx"}), file("model.txt", b"tree\nversion=v4"), *packed)
    listed = hub.http.call("catalogue", "GET", query="show=framework").json["assets"]
    assert {one["version"]: one["fields"].get("framework") for one in listed} == {1: "onnx", 2: "onnx", 3: "lightgbm"}
    refusal = hub.http.call("translate", "POST", "/", {"model": "acme/net", "file": "1.txt"})
    assert refusal.detail.endswith("its models: model.txt")


def test_a_commit_adds_public_data_only_if_the_client_asks_for_that(hub: Hub) -> None:
    world = hub.http.world
    world.dataset(name="rows", visibility="public")

    def readers_of_commit(data: bytes) -> set[str]:
        headers = {"content-type": "application/x-ndjson"}
        reply = hub.call("POST", "/api/datasets/acme/rows/commit/main", line(file("new.csv", data)), headers=headers)
        return world.readers(world.get("query_status", f"/0x{reply.json['commitOid']}").id)

    hub.create("rows", type="dataset", private=False)
    assert "" in readers_of_commit(b"asked for")
    assert readers_of_commit(b"not asked for") == world.readers(world.dataset(name="usual").id)
