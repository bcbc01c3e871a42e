"""A browser's requests to the function `page`."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any
from urllib.parse import urlencode

from harness.worlds.http_world import HttpWorld, Reply
from harness.worlds.world import ALICE
from polyshare.core.domain.assets import Caller

HTML = {"accept": "text/html"}
EVIL = "<script>alert(1)</script>"


def get(http: HttpWorld, path: str, caller: Caller | None = ALICE, **more: Any) -> Reply:
    return http.call("page", "GET", path, caller=caller, headers={**HTML, **more.pop("headers", {})}, **more)


def tab(http: HttpWorld, asset: str, name: str, caller: Caller = ALICE, **query: str) -> str:
    reply = get(http, f"/assets/{asset}", caller, query={"tab": name, **query})
    assert reply.status == 200
    return reply.body.decode()


def send(http: HttpWorld, path: str, caller: Caller = ALICE, headers: Mapping[str, str] = {}, **form: str) -> Reply:
    kind = {"content-type": "application/x-www-form-urlencoded"}
    return http.call("page", "POST", path, urlencode(form).encode(), caller=caller, headers={**HTML, **kind, **headers})
