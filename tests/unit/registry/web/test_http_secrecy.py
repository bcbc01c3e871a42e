"""Neither responses nor their timing reveal whether another user's private asset or data exists."""

from __future__ import annotations

import sys
import threading
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
import sqlalchemy as sa

from harness.worlds.http_world import HttpWorld, Reply
from harness.worlds.world import ANONYMOUS, IMAGE
from polyshare.core.domain.assets import Caller, Role
from polyshare.core.domain.hashing import digest_bytes
from polyshare.registry.web.function import database_guard

STRANGER = Caller("mallory", {"other": Role.ADMIN})
COLLEAGUE = Caller("bob", {"acme": Role.PUBLISHER})
RANDOM = "0199f3a1-5c3e-7b02-9c55-0d8f6f2f1a11"
SECRET = b"name,diagnosis\n" * 10


@pytest.fixture
def http(tmp_path: Path) -> HttpWorld:
    return HttpWorld(tmp_path)


def replies_about(http: HttpWorld, caller: Caller, reference: str) -> dict[str, Reply]:
    """Send every kind of request that names an asset."""
    at = "/" + reference.replace("/", "%2F")
    model = {"organisation": "other", "image": IMAGE, "dataset": reference}
    imported = {"organisation": "other", "files": [{"path": "a", "size": 0, "digest": str(digest_bytes(b""))}]}
    requests: dict[str, tuple[Any, ...]] = {
        "status": ("query_status", "GET", at, None),
        "fetch": ("fetch_asset", "GET", at, None),
        "urls": ("fetch_asset", "POST", at + "/urls", {"paths": ["a.csv"]}),
        "prove": ("prove", "GET", at, None),
        "lineage": ("catalogue", "GET", at + "/lineage", None),
        "aliases": ("govern", "GET", at + "/aliases", None),
    }
    if caller.subject:
        requests |= {
            "model": ("register_model", "POST", "/", model),
            "imported": ("register_model", "POST", "/imported", {**imported, "trained_on": [reference]}),
            "translate": ("translate", "POST", "/", {"model": reference}),
            "confirm": ("register_dataset", "POST", at + "/confirm", None),
            "grants": ("govern", "GET", at + "/grants", None),
            "share": ("govern", "POST", at + "/share", {"organisation": "other"}),
            "unshare": ("govern", "POST", at + "/unshare", {"organisation": "other"}),
            "visibility": ("govern", "POST", at + "/visibility", {"visibility": "public"}),
            "alias": ("govern", "POST", at + "/alias", {"alias": "production"}),
            "revoke": ("govern", "POST", at + "/revoke", {"reason": "x"}),
            "erase": ("govern", "POST", at + "/erase", {"confirm": reference}),
        }
    replies = {name: http.call(*call, caller=caller) for name, call in requests.items()}
    if caller.subject:
        replies["audit"] = http.call("govern", "GET", "/audit", caller=caller, query={"asset": reference})
    return replies


@pytest.mark.parametrize("caller", [STRANGER, COLLEAGUE, ANONYMOUS], ids=["stranger", "colleague", "anonymous"])
@pytest.mark.parametrize("named", [False, True], ids=["id", "name"])
def test_private_and_missing_assets_get_the_same_response(http: HttpWorld, caller: Caller, named: bool) -> None:
    held = http.world.dataset({"a.csv": SECRET}, name="private", visibility="private")
    there, nowhere = ("acme/private", "acme/nothing") if named else (held.id, RANDOM)
    http.world.settle()
    before = http.rows()
    absent = replies_about(http, caller, nowhere)
    for way, reply in replies_about(http, caller, there).items():
        assert reply.status == 404, (way, reply)
        assert reply.problem == "not-found"
        assert reply.headers.keys() == absent[way].headers.keys()
        assert reply.body.replace(there.encode(), b"?") == absent[way].body.replace(nowhere.encode(), b"?"), way
    assert http.rows() == before
    for listed in (http.call("catalogue", "GET", caller=caller, query={"q": "private"}),):
        assert listed.json["assets"] == []


def test_content_search_requires_read_access(http: HttpWorld) -> None:
    held = http.world.dataset({"a.csv": SECRET}, visibility="private")
    root = http.call("fetch_asset", "GET", f"/{held.id}").json["content"]["root"]
    assert [a["id"] for a in http.call("catalogue", "GET", f"/content/{root}").json["assets"]] == [held.id]
    nothing = {"assets": [], "cursor": None, "truncated": False, "notice": None}
    for caller in (STRANGER, COLLEAGUE, ANONYMOUS):
        assert http.call("catalogue", "GET", f"/content/{root}", caller=caller).json == nothing


def test_declaring_known_and_unknown_data_gets_the_same_response(http: HttpWorld) -> None:
    http.world.dataset({"a.csv": SECRET}, visibility="private")
    for caller, organisation in ((STRANGER, "other"), (COLLEAGUE, "acme")):
        answers = []
        for data in (SECRET, SECRET[::-1]):
            file = {"path": "a.csv", "size": len(data), "digest": str(digest_bytes(data))}
            body = {"organisation": organisation, "files": [file]}
            reply = http.call("register_dataset", "POST", "/", body, caller=caller)
            upload = reply.json["id"]
            part = {"path": "a.csv", "sha256": digest_bytes(data).sha256.hex()}
            urls = http.call("register_dataset", "POST", f"/{upload}/urls", {"parts": [part]}, caller=caller)
            confirm = http.call("register_dataset", "POST", f"/{upload}/confirm", caller=caller)
            answers.append((reply.status, reply.json["missing"], urls.json["urls"][0] is None, confirm.status))
        assert answers == [(202, ["a.csv"], False, 409)] * 2


def test_private_and_missing_assets_cost_the_same_work(http: HttpWorld, monkeypatch: pytest.MonkeyPatch) -> None:
    """Work is counted in SQL statements and function calls because, unlike time, they do not depend on machine load."""
    monkeypatch.setattr(database_guard, "CACHE_SECONDS", 0)  # so that every request checks the database
    private = http.world.dataset({f"{n}.csv": SECRET for n in range(50)}, name="private", visibility="private")
    token = http.token(STRANGER)

    def work(request: Callable[[str], Reply], reference: str) -> tuple[list[str], int]:
        assert request(reference).status == 404  # fill the caches
        statements, calls = list[str](), 0

        def count(_frame: object, event: str, _argument: object) -> None:
            nonlocal calls
            calls += event in ("call", "c_call")

        def note(_connection: object, _cursor: object, statement: str, *_: object) -> None:
            statements.append(statement)

        sa.event.listen(sa.Engine, "before_cursor_execute", note)
        threading.setprofile(count)
        sys.setprofile(count)
        try:
            request(reference)
        finally:
            sys.setprofile(None)
            threading.setprofile(None)  # type: ignore[arg-type]
            sa.event.remove(sa.Engine, "before_cursor_execute", note)
        return statements, calls

    for request in (
        lambda ref: http.call("fetch_asset", "GET", f"/{ref}", token=token),
        lambda ref: http.call("query_status", "GET", f"/{ref}", token=token),
        lambda ref: http.call("govern", "POST", f"/{ref}/revoke", {"reason": "x"}, token=token),
    ):
        (found, found_calls), (unknown, unknown_calls) = work(request, private.id), work(request, RANDOM)
        assert found == unknown
        assert found_calls == pytest.approx(unknown_calls, rel=0.1)


def test_unreadable_parent_is_withheld(http: HttpWorld) -> None:
    digits = http.world.dataset({"a.csv": SECRET}, name="secret-digits", visibility="private")
    model = http.world.imported(trained_on=[digits.id], visibility="public")
    shown = http.call("catalogue", "GET", f"/{model.id}/lineage", caller=STRANGER)
    assert [(a["withheld"], a["kind"]) for a in shown.json["assets"]] == [(False, "imported_model"), (True, "dataset")]
    fetched = http.call("fetch_asset", "GET", f"/{model.id}", caller=ANONYMOUS)
    for reply in (shown, fetched):
        for secret in (digits.id, "secret-digits", str(digest_bytes(SECRET))):
            assert secret not in reply.body.decode()
