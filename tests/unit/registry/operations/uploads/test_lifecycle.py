"""An upload from its declaration to its end: reuse, parts, expiry and cancellation."""

from __future__ import annotations

from hashlib import sha256

import pytest
import sqlalchemy as sa

from harness.worlds.world import ALICE, BOB, CAROL, IMAGE, Files, World, file_json, unavailable
from polyshare.core.api import Registered
from polyshare.errors import (
    Conflict,
    Invalid,
    NotFound,
    Unavailable,
)
from polyshare.registry.catalogue.tables import assets, jobs, multiparts, uploads
from polyshare.registry.operations.jobs.cancel import cancel
from polyshare.registry.operations.reading.listing import listing
from polyshare.registry.operations.reading.status import status
from polyshare.registry.operations.uploads.parts import WantedPart, sign_parts
from polyshare.registry.ports import Bucket, Signed


def test_knowing_a_hash_gives_no_access_to_the_data(world: World) -> None:
    world.dataset({"secret": b"the formula"}, visibility="private")
    answer = world.declared({"mine": b"the formula"}, BOB)
    assert answer.missing == ["mine"]
    with pytest.raises(Conflict, match="not uploaded"):
        world.post("register_dataset", f"/{answer.id}/confirm", {}, BOB)


def test_readable_files_are_not_uploaded_again(world: World) -> None:
    world.dataset({"a": b"same"}, visibility="organisation")
    assert world.post("register_dataset", "/", {"files": [file_json("b", b"same")]}, BOB).version is None


def test_uploads_must_match_the_declared_digest(world: World) -> None:
    answer = world.declared({"a": b"right"})
    digest = file_json("a", b"right")["digest"].removeprefix("sha256:")
    url = world.post("register_dataset", f"/{answer.id}/urls", {"parts": [{"path": "a", "sha256": digest}]}).urls[0]
    assert world.store.request("PUT", Signed(url.url, url.headers), b"wrong") == 400
    with pytest.raises(Invalid, match="declared"):
        world.post("register_dataset", f"/{answer.id}/urls", {"parts": [{"path": "a", "sha256": "00" * 32}]})
    with pytest.raises(NotFound):
        world.post("register_dataset", f"/{answer.id}/confirm", {}, BOB)


def test_large_file_is_uploaded_in_its_declared_parts(world: World) -> None:
    data = bytes(17 * 1024 * 1024)
    dataset = world.dataset({"big": data})
    url = world.post("fetch_asset", f"/{dataset.id}/urls", {"paths": ["big"]}).urls[0]
    assert url.parts == file_json("big", data)["parts"]
    claimed = {**file_json("big", data), "parts": ["00" * 32, "11" * 32]}
    answer = world.post("register_dataset", "/", {"files": [claimed]})
    assert answer.missing == ["big"], "a claimed digest gives nobody else's bytes"


def test_assets_are_found_by_the_sha256_of_a_file(world: World) -> None:
    first, second = (world.dataset({"a": b"1", name: b"same"}) for name in ("x", "y"))
    world.dataset({"a": b"2"})
    found = listing(world.ports, ALICE, sha256=sha256(b"same").hexdigest()).assets
    assert {asset.id for asset in found} == {first.id, second.id}
    assert not listing(world.ports, CAROL, sha256=sha256(b"same").hexdigest()).assets
    with pytest.raises(Invalid, match="64 hexadecimal digits"):
        listing(world.ports, ALICE, sha256="12")


def test_unfinished_upload_expires_and_is_deleted(world: World) -> None:
    answer = world.declared({"a": b"1", "b": b"2"})
    world.upload("register_dataset", answer, Files({"a": b"1", "b": b"2"}), only={"a"})
    world.clock.time += world.ports.settings.upload_seconds + 1
    world.sweep()
    assert world.row(assets, answer.id).state == "failed"
    assert not list(world.store.list(Bucket.BLOBS))


def test_upload_does_not_expire_while_its_client_continues(world: World) -> None:
    answer = world.declared({"a": b"1", "b": b"2"})
    part = {"path": "b", "part": 1, "sha256": sha256(b"2").hexdigest()}
    for _ in range(5):
        world.clock.time += world.ports.settings.upload_seconds * 0.7
        world.post("register_dataset", f"/{answer.id}/urls", {"parts": [part]})
        world.sweep()
    world.upload("register_dataset", answer, Files({"a": b"1", "b": b"2"}))
    assert world.post("register_dataset", f"/{answer.id}/confirm", {}).id == answer.id


def test_large_file_is_not_uploaded_again_if_the_database_missed_its_completion(world: World) -> None:
    files = Files({"big": bytes(17 * 1024 * 1024)})
    body = {"files": files.listed()}
    answer = world.post("register_dataset", "/", body, key="k")
    world.upload("register_dataset", answer, files)
    (begun,) = world.rows(sa.select(multiparts))
    parts = [sha256(part).digest() for part in files.parts("big")]
    world.store.complete_multipart(Bucket.BLOBS, begun.key, begun.multipart, parts)
    assert isinstance(world.post("register_dataset", "/", body, key="k"), Registered)


def test_parts_of_a_complete_file_need_no_urls(world: World) -> None:
    """A job that is repeated after an outage asks for them again."""
    files = Files({"big": bytes(17 * 1024 * 1024)})
    dataset = world.register("register_dataset", "/", {"files": files.listed()}, files)
    (stored,) = world.rows(sa.select(multiparts))
    digest = sha256(files.parts("big")[0]).digest()
    assert sign_parts(world.ports, dataset.id, [WantedPart(stored.key, 17 * 1024 * 1024, 1, digest)]) == [None]


def test_files_of_a_cancelled_upload_are_deleted_despite_an_outage_and_late_writes(world: World) -> None:
    files = Files({"a": b"1", "b": b"2"})
    answer = world.post("register_dataset", "/", {"files": files.listed()})
    world.upload("register_dataset", answer, files, only={"a"})
    delete, world.store.delete = world.store.delete, unavailable
    with pytest.raises(Unavailable):
        cancel(world.ports, ALICE, answer.id)
    world.store.delete = delete
    late = answer.urls["b"]
    assert world.store.request("PUT", Signed(late.url, late.headers), b"2") == 200
    world.clock.time += 3600
    world.sweep()
    assert list(world.store.list(Bucket.BLOBS)) == []
    assert world.rows(sa.select(uploads)) == []


def test_reason_is_reported_when_a_cancelled_upload_continues(world: World) -> None:
    body = {"files": Files({"a": b"1"}).listed()}
    answer = world.post("register_dataset", "/", body, key="k")
    cancel(world.ports, ALICE, answer.id)
    part = {"path": "a", "part": 1, "sha256": "00" * 32}
    for path, sent in (("/", body), (f"/{answer.id}/urls", {"parts": [part]}), (f"/{answer.id}/confirm", {})):
        with pytest.raises(Conflict, match="cancelled by alice"):
            world.post("register_dataset", path, sent, key="k")


def test_model_with_an_expired_upload_is_not_trained(world: World) -> None:
    dataset = world.dataset()
    body = {"dataset": dataset.id, "image": IMAGE, "source": Files({"train.py": b"print()"}).listed()}
    answer = world.post("register_model", "/", body)
    world.clock.time += world.ports.settings.upload_seconds + 1
    world.settle(sweeps=3)
    assert world.row(assets, answer.id).state == "failed"
    assert status(world.ports, ALICE, answer.id).stages[-1].stage == "failed"
    assert [r.state for r in world.rows(sa.select(jobs))] == ["failed"]
