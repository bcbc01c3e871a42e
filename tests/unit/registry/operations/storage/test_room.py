"""An upload that exceeds the quota or the disk is refused at every door, before its bytes are stored."""

import json
from base64 import b64encode
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from hashlib import sha256

import pytest

from harness.worlds.http_world import HttpWorld
from harness.worlds.world import ALICE, BOB, CAROL, IMAGE, Files, World
from polyshare.core.domain.hashing import SMALLEST_PART
from polyshare.errors import Misconfigured, TooLarge
from polyshare.registry.operations.reading.status import status
from polyshare.registry.ports import Bucket, Signed

MIB = 2**20
DATA = bytes(2000)
FORM = {"content-type": "multipart/form-data; boundary=edge"}


def form(field, data=DATA):
    head = f'--edge\r\nContent-Disposition: form-data; name="{field}"; filename="a.bin"\r\n\r\n'
    return head.encode() + data + b"\r\n--edge--\r\n"


def declare(world, data, caller=ALICE, **more):
    return world.post("register_dataset", "/", {"files": Files({"a.bin": data}).listed(), **more}, caller)


def hub(http, path, body):
    http.call("hf", "POST", "/api/repos/create", {"name": "net", "organization": "acme"})
    return http.call("hf", "POST", path, body)


def lfs(http, data):
    objects = [{"oid": sha256(data).hexdigest(), "size": len(data)}]
    return hub(http, "/acme/net.git/info/lfs/objects/batch", {"objects": objects})


def commit(http, key, **value):
    return hub(http, "/api/models/acme/net/commit/main", json.dumps({"key": key, "value": value}).encode())


def mlaas_model(http):
    reserved = http.call("mlaas", "POST", "/model/unverified", {"developer_id": "1", "organization_id": "acme"})
    return http.call("mlaas", "PUT", f"/model/{reserved.json['model_id']}", form("model"), headers=FORM)


LISTED, INLINE = Files({"train.py": DATA}).listed(), Files({"a.bin": DATA}).listed(inline=True)
TRAINING = {"dataset": "acme/first", "image": IMAGE, "source": LISTED}
PLANNED = {"files": [{"path": "a.bin", "size": len(DATA)}]}
ANNOUNCED = {"organization_id": "acme", "samples_dimension": 1, "size_bytes": len(DATA)}
DOORS = {
    "json": lambda http: http.call("register_dataset", "POST", "/", {"files": LISTED}),
    "inline": lambda http: http.call("register_model", "POST", "/imported", {"files": INLINE}),
    "source": lambda http: http.call("register_model", "POST", "/", TRAINING),
    "page": lambda http: http.call("page", "POST", "/datasets", {"files": LISTED}),
    "form": lambda http: http.call("register_dataset", "POST", "/", form("file"), headers=FORM),
    "form without a length": lambda http: http.call("register_dataset", "POST", "/", [form("file")], headers=FORM),
    "hub preupload": lambda http: hub(http, "/api/models/acme/net/preupload/main", PLANNED),
    "hub commit": lambda http: commit(http, "file", path="a.bin", content=b64encode(DATA).decode()),
    "hub lfs": lambda http: lfs(http, DATA),
    "mlaas dataset": lambda http: http.call("mlaas", "POST", "/dataset", ANNOUNCED),
    "mlaas model": mlaas_model,
}


@pytest.fixture
def http(tmp_path):
    return HttpWorld(tmp_path)


def set_quota(http, quota):
    http.use(settings=replace(http.world.ports.settings, quota=str(quota)))


@pytest.mark.parametrize("door", DOORS)
def test_every_door_refuses_what_does_not_fit(http, door):
    http.world.dataset({"a": bytes(100)}, name="first")
    before = http.store.all_keys(Bucket.BLOBS, "")
    set_quota(http, 1000)
    reply = DOORS[door](http)
    assert (reply.status, reply.problem) == (413, "too-large")
    assert "acme stores 100 bytes of its quota of 1000 bytes; see polyshare usage" in reply.detail
    set_quota(http, "")
    http.use(free_bytes=lambda: 1000)
    assert "the registry's disk has 1000 bytes free" in DOORS[door](http).detail
    assert http.store.all_keys(Bucket.BLOBS, "") == before
    set_quota(http, 2300)
    http.use(free_bytes=lambda: 2200)
    assert DOORS[door](http).status < 300


def test_large_form_is_refused_before_it_is_read(http):
    set_quota(http, "20M")
    body = form("file", bytes(32 * MIB))
    pieces = [body[at : at + MIB] for at in range(0, len(body), MIB)]
    reply = http.call("register_dataset", "POST", "/", pieces, headers={**FORM, "content-length": str(len(body))})
    assert (reply.status, reply.taken) == (413, MIB)


def test_inbox_refuses_in_its_status_file_and_counts_running_ingests(database):
    world = World(settings={"database": database, "quota": "3000"})
    world.drop("acme/first/", {"a.bin": DATA})
    world.drop("acme/second/", {"a.bin": DATA})
    world.sweep()
    (key,) = [one for one in world.store.all_keys(Bucket.INBOX, "acme/second") if "status" in one]
    shown = json.loads(world.store.get(Bucket.INBOX, key))
    assert shown["state"] == "refused"
    assert "its open uploads need 1.95 KiB" in shown["reason"]


def test_inbox_source_that_did_not_fit_on_the_disk_is_ingested_when_there_is_room():
    world, key = World(), "acme/waits/polyshare.status.json"
    world.ports = replace(world.ports, free_bytes=lambda: 0)
    world.drop("acme/waits/", {"a.bin": DATA})
    world.settle(sweeps=1)
    assert "disk is full" in json.loads(world.store.get(Bucket.INBOX, key))["reason"]
    world.ports = replace(world.ports, free_bytes=lambda: MIB)
    world.settle(sweeps=2)
    assert json.loads(world.store.get(Bucket.INBOX, key))["state"] == "registered"


def test_open_uploads_count_until_they_are_cancelled_and_reused_files_are_free(database):
    world = World(settings={"database": database, "quota": "100"})
    first = declare(world, bytes(60))
    with pytest.raises(TooLarge, match=r"of 41 bytes does not fit: .* open uploads need 60 bytes"):
        declare(world, bytes(41), BOB)
    world.govern("cancel", first.id, {})
    full = world.dataset({"a": bytes(100), "same": bytes(100)})
    copy = world.dataset({"b": bytes(100)})
    world.govern("erase", full.id, {"confirm": full.id})
    with pytest.raises(TooLarge, match="stores 100 bytes"):
        declare(world, b"1")
    world.govern("erase", copy.id, {"confirm": copy.id})
    world.dataset({"c": b"1" * 100})


def test_concurrent_uploads_share_the_quota(database):
    world = World(settings={"database": database, "quota": "100"})

    def is_accepted(number):
        try:
            return bool(declare(world, bytes([number]) * 40))
        except TooLarge:
            return False

    with ThreadPoolExecutor(4) as pool:
        assert sum(pool.map(is_accepted, range(8))) == 2


def test_organisations_can_have_quotas_of_their_own():
    world = World(settings={"quota": "10", "organisation_quotas": {"acme": "1K", "other": ""}})
    assert [world.ports.settings.quota_of(name) for name in ("acme", "other", "third")] == [1024, None, 10]
    world.dataset({"a": DATA}, CAROL)
    with pytest.raises(Misconfigured, match="POLYSHARE_ORGANISATION_QUOTAS of acme is 'much'"):
        replace(world.ports.settings, organisation_quotas={"acme": "much"})


def test_result_is_kept_and_translated_above_the_quota_but_no_further_training_starts():
    world = World(settings={"quota": "9"})
    dataset = world.dataset()
    model = world.model(dataset.id, parameters={"framework": "scikit-learn"})
    world.settle()
    trained = status(world.ports, ALICE, model.id)
    assert (trained.state, status(world.ports, ALICE, trained.translation).state) == ("trained", "translated")
    with pytest.raises(TooLarge, match="no room for a training's result"):
        world.model(dataset.id)
    world.dataset(name="copy")  # needs no bytes


def test_disk_is_promised_only_for_the_parts_that_have_not_arrived():
    world, data = World(), bytes(SMALLEST_PART + 2 * MIB)
    world.ports = replace(world.ports, free_bytes=lambda: 19 * MIB)
    first = declare(world, data, CAROL)
    with pytest.raises(TooLarge, match=r"19\.00 MiB free, and open uploads need 18\.00 MiB"):
        declare(world, bytes(2 * MIB))
    part = {"path": "a.bin", "part": 1, "sha256": sha256(data[:SMALLEST_PART]).hexdigest()}
    (signed,) = world.post("register_dataset", f"/{first.id}/urls", {"parts": [part]}, CAROL).urls
    assert world.store.request("PUT", Signed(signed.url, signed.headers), data[:SMALLEST_PART]) == 200
    world.ports = replace(world.ports, free_bytes=lambda: 4 * MIB)
    declare(world, bytes(2 * MIB))


def test_file_from_a_client_of_the_hub_counts_once_from_its_batch_until_its_erasure(http):
    def counted():
        (found,) = http.world.get("catalogue", "/usage").organisations
        return found.bytes, found.uploading_bytes

    set_quota(http, 2001)
    lfs(http, DATA)
    url = lfs(http, DATA).json["objects"][0]["actions"]["upload"]["header"]["00001"]  # a repeated batch
    assert counted() == (0, 2000)
    assert http.call("hf", "PUT", "/api/lfs/parts", DATA, query=url.partition("?")[2]).status == 200
    sent = {"oid": sha256(DATA).hexdigest(), "size": len(DATA)}
    assert hub(http, "/acme/net.git/info/lfs/objects/verify", sent).status == 200
    assert commit(http, "file", path="small", content="MQ==").status == 200
    assert counted() == (2001, 0)
    assert commit(http, "lfsFile", path="large", **sent).status == 200
    assert counted() == (2001, 0)
    second = status(http.world.ports, ALICE, "acme/net").id
    http.world.govern("erase", second, {"confirm": second})
    assert counted() == (1, 0)
