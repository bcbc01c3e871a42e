"""Registrations as forms, as HTTP clients really write them."""

import random

import pytest
import sqlalchemy as sa

from harness.samples.archives import tar_gz
from harness.worlds.http_world import HttpWorld
from harness.worlds.world import ALICE, CAROL, IMAGE, READER
from polyshare.core.domain.assets import Caller, Kind, Role
from polyshare.core.domain.hashing import SMALLEST_PART
from polyshare.registry.catalogue.tables import assets, multiparts
from polyshare.registry.operations.recovery.rebuild import rebuild
from polyshare.registry.operations.registration.staging import Staging
from polyshare.registry.ports import Bucket
from polyshare.registry.web.files.form import form_parts

FORM = {"content-type": "multipart/form-data; boundary=edge"}
END = b"--edge--\r\n"


def part(disposition, data):
    head = f"--edge\r\nContent-Disposition: form-data; {disposition}\r\n\r\n"
    return head.encode(errors="surrogateescape") + data + b"\r\n"


def field(name, text):
    return part(f'name="{name}"', text if isinstance(text, bytes) else text.encode())


def file(name="a.csv", data=b"1,2\n"):
    return part(f'name="file"; filename="{name}"', data)


@pytest.fixture
def http(tmp_path):
    return HttpWorld(tmp_path)


def post(http, *parts, to="register_dataset", end=END, caller=ALICE, **headers):
    headers = {name.replace("_", "-"): value for name, value in headers.items()}
    return http.call(to, "POST", "/", b"".join(parts) + end, headers=FORM | headers, caller=caller)


def document(http, reply):
    assert reply.status == 201, reply
    return http.world.get("fetch_asset", f"/{reply.json['id']}")


def blobs(http):
    return [blob.key for blob in http.store.list(Bucket.BLOBS)]


def test_bytes_are_unchanged_wherever_the_body_is_cut():
    draw = random.Random(0)
    for _ in range(1000):
        words = [b"\r", b"\n", b"\r\n", b"-", b"\r\n--", b"\r\n--edg", b"x--edge", b"\0"]
        files = [b"".join(draw.choices(words, k=draw.randrange(6))) for _ in range(3)]
        body, step = b"".join(file("same", data) for data in files) + END, draw.randrange(1, 40)
        pieces = (body[start : start + step] for start in range(0, len(body), step))
        assert [b"".join(one.content) for one in form_parts(FORM, pieces)] == files


@pytest.mark.parametrize("size", [0, SMALLEST_PART, SMALLEST_PART + 1, 2 * SMALLEST_PART])
def test_a_form_registers_the_same_content_as_a_signed_upload(http, size):
    data = random.Random(size).randbytes(size)
    sent = document(http, post(http, file("b/x", data), file(), field("name", "last")))
    signed = http.world.dataset({"b/x": data, "a.csv": b"1,2\n"})
    assert sent.content.root == http.world.get("fetch_asset", f"/{signed.id}").content.root
    assert http.call("fetch_asset", "GET", "/acme/last/files/b/x", caller=READER).body == data


@pytest.mark.parametrize(
    ("written", "path"),
    [
        ('filename="a; b=c 100%.csv"', "a; b=c 100%.csv"),
        ('filename="./train/cafe\u0301.csv"', "train/café.csv"),
        ("filename=plain.csv", "plain.csv"),
        ("filename=\"=?utf-8?B?w6kuY3N2?=\"; filename*=utf-8''%C3%A9.csv", "é.csv"),
    ],
)
def test_file_names_of_other_clients(http, written, path):
    assert [one.path for one in document(http, post(http, part(f"name=file; {written}", b"1"))).content.files] == [path]


def test_fields_have_the_values_of_the_command_line(http):
    http.world.dataset(name="digits")
    texts = [("name", "007"), ("image", IMAGE), ("inputs", "train=acme/digits"), ("seconds", "60")]
    texts += [("translate", "False"), ("parameters", "rate=1e-3"), ("parameters", "where=a=b")]
    texts += [("metadata", '{"release": "1.10"}'.encode("utf-16"))]
    found = document(http, post(http, *(field(*text) for text in texts), file("train.py"), to="register_model"))
    request = found.request.request
    assert (found.name, found.to_row()["release"], found.source[0].path) == ("007", "1.10", "train.py")
    assert request["parameters"] == {"rate": 0.001, "where": "a=b"}
    assert (request["translate"], request["limits"]["wall_seconds"]) == (False, 60)


REFUSED = {
    "has no file": field("name", "x") + END,
    "file=@PATH": field("file", "a.csv") + END,
    "has no name": file("-") + END,
    "not UTF-8": file("caf\udce9") + END,
    "URL-encoded": file("train%2Fa.csv") + END,
    "'..'": file("../a") + END,
    "two files": file() + file() + END,
    "ignore case": file("a") + file("A") + END,
    "unknown field 'nmae'": file() + field("nmae", "x") + END,
    "repeated": field("name", "x") + file() + field("name", "y") + END,
    "invalid name": file() + field("name", "My Data") + END,
    "KEY=VALUE": file() + field("metadata", "license: MIT") + END,
    "NUL": file() + field("metadata", "a=\0") + END,
    "too long": field("metadata", "x" * 2**21) + END,
    "publisher in other": file() + field("organisation", "other") + END,
    "last boundary": file() + file("cut", bytes(SMALLEST_PART + 100)),
    "Transfer-Encoding": part('name=file; filename="a"\r\nContent-Transfer-Encoding: base64', b"MQ==") + END,
    "signed uploads": field("metadata", "a=1") * 1001 + END,
}


@pytest.mark.parametrize("message", REFUSED)
def test_a_refused_form_names_the_cause_and_leaves_nothing(http, message):
    before = http.rows()
    reply = post(http, REFUSED[message], end=b"")
    assert 400 <= reply.status < 500
    assert message in reply.detail
    assert (http.rows(), blobs(http), http.store._uploads) == (before, [], {})


def test_a_form_past_the_limit_is_not_read(http):
    reply = post(http, file(), content_length=str(5 * 2**30 + 1))
    assert (reply.status, reply.taken) == (413, 0)
    assert "signed uploads" in reply.detail


def test_members_of_several_organisations_name_one_first(http):
    both = Caller("alice", {"acme": Role.PUBLISHER, "other": Role.PUBLISHER})
    assert "before the files" in post(http, file(), field("organisation", "other"), caller=both).detail
    assert post(http, field("organisation", "other"), file(), caller=both).json["organisation"] == "other"


def test_a_repeated_form_registers_once(http):
    first, again = (post(http, field("name", "x"), file(), idempotency_key="1") for _ in range(2))
    assert (first.status, first.json) == (201, again.json)
    assert post(http, field("name", "x"), file(data=b"other"), idempotency_key="1").problem == "conflict"
    assert len(blobs(http)) == len(http.world.rows(sa.select(assets))) == 1


def test_files_of_a_form_are_restored_and_erased(http):
    asset = post(http, file()).json["id"]
    http.world.settle()
    http.world.lose_database()
    rebuild(http.world.ports)
    assert b"".join(http.world.get("fetch_asset", f"/{asset}/files/a.csv").pieces) == b"1,2\n"
    http.world.govern("erase", asset, {"confirm": asset})
    assert blobs(http) == []


def test_sweep_deletes_the_files_of_a_function_that_died(http):
    Staging(http.world.ports, ALICE, Kind.DATASET, "acme").add("a", [bytes(SMALLEST_PART + 1)])
    assert blobs(http)
    http.clock.time += 2 * 86_400
    http.world.sweep()
    assert blobs(http) == http.world.rows(sa.select(multiparts)) == []


WHEEL = "tool-1.0-py3-none-any.whl"


def attached(name, filename, data=b"1"):
    return part(f'name="{name}"; filename="{filename}"', data)


def train(http, *parts, **headers):
    start = field("dataset", "acme/digits"), field("image", "uv:sklearn")
    return post(http, *start, *parts, to="register_model", **headers)


@pytest.fixture
def digits(http):
    return http.world.dataset(name="digits")


def test_only_the_field_archive_is_unpacked(http):
    data = tar_gz({"./a/b.csv": b"1", ".env": b"secret"})
    for name, paths in ("archive", ["a/b.csv"]), ("file", ["model.tar.gz"]):
        found = document(http, post(http, attached(name, "model.tar.gz", data)))
        assert [one.path for one in found.content.files] == paths


def test_like_repeats_a_training_except_for_the_sent_fields(http, digits):
    texts = [("name", "first"), ("program", "fit.py"), ("arguments", "-v"), ("observe", "false"), ("memory", "2G")]
    texts += [("seconds", "1.5min"), ("parameters", '{"layers": [8, 4], "rate": 1}'), ("visibility", "private")]
    parts = [*(field(*text) for text in texts), file("fit.py"), file("train.py"), attached("wheels", WHEEL)]
    first = document(http, train(http, *parts))
    before = first.request.request
    assert (before["limits"]["memory_bytes"], before["limits"]["wall_seconds"]) == (2**31, 90)
    changes = {"program": "train.py", "observe": True, "parameters": {"rate": 2}}
    second = document(http, http.call("register_model", "POST", "/", {"like": first.id, **changes}, caller=ALICE))
    del before["observe"]
    assert second.request.request == before | {"program": "train.py", "parameters": {"layers": "[8, 4]", "rate": 2}}
    assert (second.name, second.version) == ("first", 2)
    for asset in second.id, *(one.id for one in second.lineage if one.id != digits.id):
        assert http.call("query_status", "GET", f"/{asset}", caller=READER).status == 404
    assert http.call("register_model", "POST", "/", {"like": first.id}, caller=READER).status == 404


def test_requirements_without_wheels_get_a_warning_at_once(http, digits):
    source = attached("archive", "sourcedir.tar.gz", tar_gz({"train.py": b"", "requirements.txt": b"numpy\ntool\n"}))
    assert "won't be installed (tool)" in train(http, source).json["warnings"][0]
    wheels = attached("wheels", "wheels.tar.gz", tar_gz({f"wheels/{WHEEL}": b"1"}))
    first, again = (train(http, source, wheels, idempotency_key="k").json for _ in range(2))
    assert (first["warnings"], again["id"]) == ([], first["id"])


@pytest.mark.parametrize(
    ("parts", "cause"),
    [
        ([attached("wheels", "tool-1.0-cp311-cp311-win_amd64.whl")], "--platform manylinux"),
        ([attached("wheels", "tool-1.0.tar.gz", tar_gz({"tool/setup.py": b""}))], "setup.py is not a wheel"),
        ([attached("wheels", WHEEL), attached("wheels", WHEEL.replace("1.0", "2.0"))], "the same package"),
        ([file("sourcedir.tar.gz")], "archive=@sourcedir.tar.gz"),
        ([field("memory", "2")], "memory"),
        ([field("disk", "1M")], "from 64M"),
        ([field("seconds", "soon")], "such as 90s"),
    ],
)
def test_a_refused_training_names_the_cause(http, digits, parts, cause):
    before = blobs(http)
    assert cause in train(http, *parts).json["detail"]
    assert blobs(http) == before


def test_a_translation_brings_its_example_and_wheels(http):
    form = field("metadata", "framework=sklearn") + file("model.joblib") + END
    model = http.call("register_model", "POST", "/imported", form, headers=FORM, caller=ALICE).json["id"]
    parts = field("model", model), field("memory", "1G"), attached("example", "rows.csv"), attached("wheels", WHEEL)
    first, again = (post(http, *parts, to="translate") for _ in range(2))
    assert set(document(http, first).request.request["inputs"]) == {"model", "dataset", "python-packages"}
    assert (again.status, again.json["id"]) == (200, first.json["id"])


def test_like_warns_of_new_requirements_that_the_earlier_wheels_lack(http, digits):
    def requiring(text):
        return file("train.py"), file("requirements.txt", text)

    first = train(http, *requiring(b"Tool==1.0\n-r more.txt"), attached("wheels", WHEEL)).json
    second = post(http, field("like", first["id"]), *requiring(b"tool>=2\nnumpy\nother"), to="register_model").json
    assert first["warnings"] == []
    assert "won't be installed (tool>=2, other)" in second["warnings"][0]


@pytest.mark.parametrize("roles", [{}, {"acme": Role.READER}])
def test_like_copies_the_source_of_another_organisation(http, roles):
    http.world.dataset(name="digits", visibility="public")
    first = document(http, train(http, field("visibility", "public"), file("train.py"), attached("wheels", WHEEL)))
    partner = Caller("carol", {"other": Role.PUBLISHER, **roles})
    reply = post(http, field("like", first.id), attached("wheels", WHEEL), to="register_model", caller=partner)
    assert reply.status == 201, reply
    second = http.world.get("fetch_asset", f"/{reply.json['id']}", partner)
    assert (second.organisation, second.source) == ("other", first.source)


@pytest.mark.parametrize(
    ("to", "name", "text"),
    [
        ("register_model", "program", "missing.py"),
        ("register_model", "inputs", "base=acme/nothing"),
        ("register_model", "seconds", "soon"),
        ("register_model", "name", "digits"),
        ("register_model", "metadata", "organisation=x"),
        ("translate", "seconds", "soon"),
        ("translate", "max_loss", "0.1"),
        ("translate", "file", "missing.pkl"),
        ("translate", "example", "acme/nothing"),
    ],
)
def test_a_refused_form_registers_no_wheels(http, digits, to, name, text):
    model = http.world.imported({"model.joblib": b"1"}, metadata={"framework": "sklearn"})
    before = blobs(http), http.world.rows(sa.select(assets.c.id))
    parts = attached("wheels", WHEEL), field(name, text)
    if to == "translate":
        reply = post(http, field("model", model.id), *parts, to=to)
    else:
        reply = train(http, file("train.py"), *parts)
    assert reply.status in (400, 404, 409)
    assert (blobs(http), http.world.rows(sa.select(assets.c.id))) == before


def test_a_forbidden_translation_registers_no_example(http):
    model = http.world.imported({"model.joblib": b"1"}, metadata={"framework": "sklearn"}, visibility="public")
    before = blobs(http)
    reply = post(http, field("model", model.id), attached("example", "rows.csv"), to="translate", caller=CAROL)
    assert (reply.status, blobs(http)) == (403, before)
