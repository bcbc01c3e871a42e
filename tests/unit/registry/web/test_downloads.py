"""References with a slash, and downloads with one GET."""

import io
import json
import tarfile
import threading
from urllib.parse import quote

import pytest
import sqlalchemy as sa

from harness.worlds.http_world import HttpWorld
from harness.worlds.packed import SMALL, Packed
from harness.worlds.world import READER
from polyshare.registry.catalogue.tables import audit
from polyshare.registry.ports import Bucket


@pytest.fixture
def http(tmp_path):
    return HttpWorld(tmp_path)


def get(http, path, **headers):
    return http.call("fetch_asset", "GET", path, headers=headers, caller=READER)


@pytest.mark.parametrize("name", ["digits", "urls", "files", "archive.tar", "progress"])
def test_all_forms_of_a_reference_name_the_same_asset(http, name):
    asset = http.world.dataset({"files/archive.tar": b"1", "archive.tar": b"2"}, name=name)
    for ref in (f"acme/{name}", f"acme/{name}@1", f"acme%2F{name}", asset.id, asset.address):
        assert http.call("query_status", "GET", f"/{ref}").json["id"] == get(http, f"/{ref}").json["id"] == asset.id
        assert http.call("fetch_asset", "POST", f"/{ref}/urls", {"paths": ["archive.tar"]}).status == 200
        assert get(http, f"/{ref}/files/files/archive.tar").body == b"1"
        assert get(http, f"/{ref}/files/archive.tar").body == b"2"
        assert asset.address.encode() in http.call("page", "GET", f"/assets/{ref}").body


def test_a_file_in_a_pack_is_downloaded_whole_and_in_ranges(http, tmp_path):
    Packed(tmp_path / "in", SMALL).register(http.world, name="many")
    path = quote("/acme/many/files/train/001/é1.txt")
    whole = get(http, path)
    assert (whole.body, whole.headers["content-type"]) == (b"file 1", "application/octet-stream")
    assert whole.headers["content-disposition"] == "attachment; filename=\"_1.txt\"; filename*=UTF-8''%C3%A91.txt"
    assert http.world.rows(sa.select(audit.c.subject).where(audit.c.action == "read")) == [(READER.subject,)]
    ranges = {"1-2": (206, b"il"), "4-999": (206, b" 1"), "-1": (206, b"1"), "-99": (206, b"file 1"), "6-": (416, b"")}
    for wanted, expected in ranges.items():
        reply = get(http, path, range=f"bytes={wanted}")
        assert (reply.status, reply.body) == expected
    assert get(http, path, range="bytes=1-", **{"if-range": '"another version"'}).body == b"file 1"
    assert get(http, "/acme/many/files/train").problem == "not-found"


def test_archives_are_unavailable_until_they_are_on_the_ledger(http):
    world = http.world
    model = world.model(world.dataset().id, parameters={"framework": "scikit-learn"})
    for name, kind in (("archive", "model"), ("onnx", "translation")):
        for step in (world.deliver, world.runner.run_next, world.deliver):
            reply = http.call("fetch_asset", "GET", f"/{model.id}/{name}.tar", query="wait=0")
            assert (reply.status, reply.headers["retry-after"]) == (503, "2")
            step()
        reply = get(http, f"/{model.id}/{name}.tar")
        assert len(reply.body) == int(reply.headers["content-length"])
        with tarfile.open(fileobj=io.BytesIO(reply.body)) as archive:
            assert json.load(archive.extractfile("polyshare.json"))["kind"] == kind


def test_onnx_waits_while_the_translation_is_being_registered(http, monkeypatch):
    world, statuses = http.world, []
    model = world.model(world.dataset().id, parameters={"framework": "scikit-learn"})
    put = world.ports.store().put
    http.call("catalogue", "GET")  # a login's first request writes, so it would wait for the transaction below

    def ask_and_put(bucket, *arguments, **options):
        if bucket == Bucket.JOURNAL:
            statuses.append(http.call("fetch_asset", "GET", f"/{model.id}/onnx.tar", query="wait=0").status)
        return put(bucket, *arguments, **options)

    monkeypatch.setattr(world.ports.store(), "put", ask_and_put)
    world.settle()
    assert set(statuses) == {503}


def test_an_archive_waits_for_the_ledger(http):
    dataset = http.world.dataset()
    anchoring = threading.Timer(0.3, http.world.deliver)
    anchoring.start()
    assert get(http, f"/{dataset.id}/archive.tar").status == 200
    anchoring.join()


def test_nobody_waits_for_an_archive_that_will_never_exist(http):
    world = http.world
    dataset = world.dataset()
    reasons = {
        "no memory": world.model(dataset.id, parameters={"fail": "no memory"}),
        "unsupported framework": world.model(dataset.id),
        "POST /translate": world.imported(),
    }
    world.settle()
    for reason, model in reasons.items():
        reply = get(http, f"/{model.id}/onnx.tar")
        assert reply.status == 409
        assert reason in reply.detail
