"""What clients, serialisers and gateways send by default. tests/infra/clients runs the real clients."""

import gzip
import json
from hashlib import sha256

import pytest

from harness.worlds.http_world import HttpWorld
from polyshare.core import api
from polyshare.errors import Invalid
from polyshare.registry.huggingface.bodies import Operation
from tools import openapi

FILE = {"path": "a.csv", "size": 1, "digest": "sha256:" + sha256(b"a").hexdigest()}
DATASET = {"name": "rows", "files": [FILE]}
SHARE = {"organisation": "partner"}
TERMS = {"evaluations": 1}
FORM = {"content-type": "multipart/form-data; boundary=b"}
FILE_PART = b'--b\r\nContent-Disposition: form-data; name="file"; filename="a.csv"\r\n\r\na\r\n--b--\r\n'


@pytest.fixture
def http(tmp_path):
    return HttpWorld(tmp_path)


def register(http, body=DATASET, **headers):
    headers = {name.replace("_", "-"): value for name, value in headers.items()}
    return http.call("register_dataset", "POST", "/", body, headers=headers)


def decoded(body, kind):
    return api.decode(json.dumps(body).encode(), kind)


def test_null_for_an_optional_field_is_the_same_request_as_one_without_it(http):
    with_nulls = DATASET | {"metadata": None, "visibility": None, "files": [FILE | {"parts": None, "data": None}]}
    first = register(http, idempotency_key="k")
    assert register(http, with_nulls, idempotency_key="k").json == first.json


def test_null_is_accepted_in_a_form(http):
    field = b'--b\r\nContent-Disposition: form-data; name="metadata"\r\n\r\nnull\r\n'
    assert register(http, field + FILE_PART, **FORM).status == 201


@pytest.mark.parametrize(
    ("kind", "sent", "same"),
    [
        (api.Share, SHARE | {"evaluate_only": TERMS | {"least_rows": None}}, SHARE | {"evaluate_only": TERMS}),
        (api.RegisterModel, {"inputs": None, "parameters": {"depth": None}}, {"parameters": {"depth": None}}),
        (Operation, {"key": "header", "value": {"path": None}}, {"key": "header", "value": {}}),
        (dict[str, str], {"name": "a", "seed": None}, {"name": "a"}),  # as the page's routes take
    ],
)
def test_null_is_left_out_at_any_depth_unless_it_is_a_value(kind, sent, same):
    assert decoded(sent, kind) == decoded(same, kind)


@pytest.mark.parametrize(
    ("kind", "sent", "named"),
    [
        (api.RegisterDataset, {"metadata": None, "files": None}, r"null.*files"),
        (api.RegisterModel, {"metadata": None, "metdata": None}, "metdata"),
        (api.RegisterModel, {"inputs": {"test": None}}, "inputs"),  # with `like`, it could mean "remove this input"
    ],
)
def test_null_is_refused_for_anything_but_an_optional_field(kind, sent, named):
    with pytest.raises(Invalid, match=named):
        decoded(sent, kind)


@pytest.mark.parametrize(("bare", "quoted"), [("k", '"k"'), ('a"b\\', r'"a\"b\\"'), ("k" * 255, f'"{"k" * 255}"')])
def test_quoted_idempotency_key_is_the_same_key(http, bare, quoted):
    assert register(http, idempotency_key=quoted).json == register(http, idempotency_key=bare).json


def test_idempotency_key_is_refused_for_a_request_that_now_states_its_visibility(http):
    register(http, idempotency_key="k")
    assert register(http, DATASET | {"visibility": "organisation"}, idempotency_key="k").status == 409


@pytest.mark.parametrize(
    ("body", "headers"),
    [
        (json.dumps(DATASET).encode(), {"content-encoding": "GZIP"}),
        (json.dumps(DATASET).encode(), {"transfer-encoding": "gzip, chunked"}),
        (FILE_PART, FORM | {"content-encoding": "gzip"}),
    ],
    ids=["JSON", "in transfer", "form"],
)
def test_compressed_body_gets_415(http, body, headers):
    reply = register(http, gzip.compress(body), **headers)
    assert (reply.status, reply.problem) == (415, "unsupported-media-type")
    assert "uncompressed" in reply.detail


def test_content_encoding_that_compresses_nothing_is_ignored(http):
    assert {register(http, content_encoding=name).status for name in ("identity", "UTF-8")} == {202}
    assert http.call("catalogue", "GET", headers={"content-encoding": "gzip"}).status == 200


def test_document_has_no_schema_that_breaks_the_generator_of_java_clients():
    """These are local definitions, and a choice between an array and another type."""

    def check(schema):
        assert "$defs" not in schema
        types = [choice.get("type") for choice in schema.get("anyOf", ()) if choice != {"type": "null"}]
        assert "array" not in types or len(types) == 1, schema
        return schema

    json.loads(json.dumps(openapi.document()), object_hook=check)
