"""A client of the function `hf`, and the operations of its commits."""

from __future__ import annotations

import json
from base64 import b64encode
from hashlib import sha256
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from harness.worlds.http_world import HttpWorld, Reply
from harness.worlds.world import ALICE, ANONYMOUS
from polyshare.core.domain.assets import Caller


class Hub:
    """A client that knows only the protocol."""

    def __init__(self, folder: Path) -> None:
        self.http = HttpWorld(folder)

    def call(self, method: str, path: str, body: Any = None, caller: Caller = ALICE, **more: Any) -> Reply:
        return self.http.call("hf", method, path, body, caller=caller, **more)

    def create(self, name: str = "net", caller: Caller = ALICE, **more: Any) -> Reply:
        return self.call("POST", "/api/repos/create", {"name": name, "organization": "acme", **more}, caller)

    def commit(self, *operations: tuple[str, dict[str, Any]], name: str = "acme/net", caller: Caller = ALICE) -> Reply:
        lines = [{"key": "header", "value": {"summary": "x"}}, *({"key": k, "value": v} for k, v in operations)]
        body = b"".join(json.dumps(line).encode() + b"\n" for line in lines)
        headers = {"content-type": "application/x-ndjson"}
        return self.call("POST", f"/api/models/{name}/commit/main", body, caller, headers=headers)

    def upload(self, data: bytes, oid: str = "", name: str = "acme/net") -> Reply | None:
        """Send a large file; returns the answer to the check, or None if the file is there."""
        wanted = {"oid": oid or sha256(data).hexdigest(), "size": len(data)}
        reply = self.call("POST", f"/{name}.git/info/lfs/objects/batch", {"objects": [wanted]})
        assert reply.status == 200, reply
        actions = reply.json["objects"][0].get("actions")
        if actions is None:
            return None
        header = actions["upload"]["header"]
        size = int(header.pop("chunk_size"))
        for number, url in sorted(header.items()):
            start = (int(number) - 1) * size
            assert self.put(url, data[start : start + size]).headers["etag"]
        assert self.call("POST", _path(actions["upload"]["href"]), {}, ANONYMOUS).status == 200
        return self.call("POST", _path(actions["verify"]["href"]), wanted)

    def put(self, url: str, data: bytes) -> Reply:
        return self.call("PUT", _path(url), data, ANONYMOUS, query=urlsplit(url).query)

    def read(self, path: str, revision: str = "main", caller: Caller = ALICE) -> Reply:
        return self.call("GET", f"/acme/net/resolve/{revision}/{path}", caller=caller)

    def paths(self) -> list[str]:
        return [one["path"] for one in self.call("GET", "/api/models/acme/net/tree/main").json]


def line(operation: tuple[str, dict[str, Any]]) -> bytes:
    return json.dumps({"key": operation[0], "value": operation[1]}).encode() + b"\n"


def _path(url: str) -> str:
    return urlsplit(url).path.removeprefix("/hf")


def file(path: str, data: bytes) -> tuple[str, dict[str, Any]]:
    return "file", {"path": path, "content": b64encode(data).decode(), "encoding": "base64"}


def large(path: str, data: bytes) -> tuple[str, dict[str, Any]]:
    return "lfsFile", {"path": path, "algo": "sha256", "oid": sha256(data).hexdigest(), "size": len(data)}
