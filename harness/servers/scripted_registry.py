"""A store and a registry whose answers and network failures a test scripts, and the fixtures that start them.

Unlike world_server.py, they run on Windows and macOS too. Use world_server.py where the registry must behave as the
real one does.
"""

from __future__ import annotations

import base64
import json
import threading
import uuid
from collections.abc import Iterator
from hashlib import sha256
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from typing import Any

import pytest

from harness.servers.http_server import Responder, reply, running, server_for
from polyshare.client import Client, Profile
from polyshare.core.domain.hashing import hash_bytes, part_count


class ScriptedServer:
    """Answers requests with `answer(handler, body)`. Each entry in `faults` replaces the answer to one request."""

    def __init__(self) -> None:
        self.requests: list[tuple[str, str]] = []
        self.faults: list[Responder] = []
        self._lock = threading.Lock()
        self.http = server_for(self._respond)
        self.url = f"http://127.0.0.1:{self.http.server_port}"

    def answer(self, handler: BaseHTTPRequestHandler, body: bytes) -> None:
        raise NotImplementedError

    def _respond(self, handler: BaseHTTPRequestHandler, body: bytes) -> None:
        with self._lock:
            self.requests.append((handler.command, handler.path))
            respond = self.faults.pop(0) if self.faults else self.answer
        respond(handler, body)


def status(code: int, **headers: str) -> Responder:
    return lambda handler, body: reply(handler, code, b"<Error><Code>Some</Code></Error>", headers)


def hang_up(handler: BaseHTTPRequestHandler, body: bytes) -> None:
    handler.close_connection = True
    handler.connection.close()


class ScriptedStore(ScriptedServer):
    """Stores uploaded objects and checks the checksum header as S3 does."""

    def __init__(self) -> None:
        super().__init__()
        self.objects: dict[str, bytes] = {}

    def answer(self, handler: BaseHTTPRequestHandler, body: bytes) -> None:
        if handler.command == "PUT":
            checksum = handler.headers.get("x-amz-checksum-sha256")
            if checksum != base64.b64encode(sha256(body).digest()).decode():
                reply(handler, 400, b"<Error><Code>BadDigest</Code></Error>")
                return
            self.objects[handler.path] = body
            reply(handler, 200)
            return
        data = self.objects.get(handler.path)
        if data is None:
            reply(handler, 404)
        elif handler.headers.get("range"):
            first, last = map(int, handler.headers["range"].removeprefix("bytes=").split("-"))
            reply(handler, 206 if first <= last else 416, data[first : last + 1])
        else:
            reply(handler, 200, data)


class ScriptedRegistry(ScriptedServer):
    """Accepts registrations like register_dataset, issues URLs of a store, and serves prepared documents."""

    def __init__(self, store: ScriptedStore) -> None:
        super().__init__()
        self.store = store
        self.uploads: dict[str, dict[str, Any]] = {}  # idempotency key → upload
        self.documents: dict[str, dict[str, Any]] = {}
        self.objects: dict[str, str] = {}  # path → key in the store
        self.parts: dict[str, list[str]] = {}
        self.translation: str | None = None  # of every model
        self.traces: list[str | None] = []  # traceparent header of each call

    @property
    def template(self) -> str:
        return self.url + "/{function}"

    def answer(self, handler: BaseHTTPRequestHandler, body: bytes) -> None:
        self.traces.append(handler.headers.get("traceparent"))
        code, document = self.act(
            handler.command, handler.path, json.loads(body or b"{}"), handler.headers.get("idempotency-key")
        )
        kind = "application/json" if code < 400 else "application/problem+json"
        reply(handler, code, json.dumps(document).encode(), {"content-type": kind})

    def act(self, method: str, path: str, body: dict[str, Any], key: str | None) -> tuple[int, dict[str, Any]]:
        function, _, rest = path.lstrip("/").partition("/")
        if function == "register_dataset" and not rest:
            assert key is not None
            upload = self.uploads.setdefault(key, {"id": str(uuid.uuid4()), "files": body["files"]})
            for file in upload["files"]:
                if "data" in file:
                    self.store.objects[self.key_of(upload, file["path"], 1)] = base64.b64decode(file["data"])
            return self.progress(upload)
        if function == "register_dataset":
            found = next((u for u in self.uploads.values() if rest.startswith(u["id"])), None)
            if found is None:
                return problem(404, "not-found", "there is no such upload")
            if rest.endswith("/confirm"):
                return self.progress(found) if not self.missing(found) else problem(409, "conflict", "incomplete")
            return 200, {"urls": [self.put_url(found, part) for part in body["parts"]]}
        if function == "prove":
            address = rest.partition("?")[0].removeprefix("proof/")
            proofs = [one["proof"] for one in self.documents.values() if one["address"] == address]
            return (200, proofs[0]) if proofs and proofs[0] else problem(404, "not-found", "there is no proof")
        if function == "query_status" and (document := self.documents.get(rest.partition("?")[0])):
            flags = dict.fromkeys(("result_anchored", "finished", "report", "revoked", "erased"), False)
            progress = {"position": None, "attempt": None, "stages": [], "log_tail": "", "cursor": 0}
            return 200, document | flags | progress | {"translation": self.translation}
        if function == "fetch_asset" and method == "GET":
            return 200, self.documents[rest]
        if function == "fetch_asset":
            paths = body["paths"]
            return 200, {
                "urls": [{"url": self.store.url + self.objects[p], "parts": self.parts.get(p, [])} for p in paths]
            }
        return problem(404, "not-found", f"there is no {path}")

    def key_of(self, upload: dict[str, Any], path: str, part: int) -> str:
        return f"/{upload['id']}/{path}.{part}"

    def put_url(self, upload: dict[str, Any], part: dict[str, Any]) -> dict[str, Any] | None:
        key = self.key_of(upload, part["path"], part.get("part", 1))
        if key in self.store.objects:
            return None
        checksum = base64.b64encode(bytes.fromhex(part["sha256"])).decode()
        return {"url": self.store.url + key, "headers": {"x-amz-checksum-sha256": checksum}}

    def missing(self, upload: dict[str, Any]) -> list[str]:
        return [
            file["path"]
            for file in upload["files"]
            if any(
                self.key_of(upload, file["path"], part) not in self.store.objects
                for part in range(1, part_count(file["size"]) + 1)
            )
        ]

    def progress(self, upload: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        missing = self.missing(upload)
        if missing:
            return 202, {"id": upload["id"], "missing": missing, "expires": 2e9}
        return 201, {
            "id": upload["id"],
            "kind": "dataset",
            "address": "0x" + "11" * 20,
            "anchored": False,
            "organisation": "local",
            "name": None,
            "version": None,
        }

    def serve(self, path: str, data: bytes) -> dict[str, Any]:
        """Make a file available for fetching and return its entry for a document."""
        hashed = hash_bytes(data)
        digest = hashed.digest
        self.objects[path] = "/blobs/" + str(len(self.objects))
        self.store.objects[self.objects[path]] = data
        if digest.parts > 1:
            self.parts[path] = [part.hex() for part in hashed.parts]
        return {"path": path, "size": digest.size, "digest": str(digest), "parts_root": digest.parts_root.hex()}

    def add_document(self, files: dict[str, bytes], **changes: Any) -> dict[str, Any]:
        """Serve a dataset with these files, and return its document."""
        listed = [self.serve(path, data) for path, data in sorted(files.items())]
        made = {
            "schema": "polyshare/asset/1",
            "id": "6fa459ea-ee8a-4ca4-894e-db77e160355e",
            "kind": "dataset",
            "organisation": "local",
            "name": "digits",
            "version": 1,
            "state": "registered",
            "created": 0.0,
            "registrant": "me",
            "address": "0x" + "11" * 20,
            "anchored": True,
            "chain": {"chain_id": 1, "registry": "0x" + "22" * 20, "definitions": {}},
            "record": "",
            "metadata": {},
            "content": {"salt": "00" * 32, "root": "00" * 32, "files": listed},
            "request": None,
            "result": None,
            "source": [],
            "report": [],
            "lineage": [],
            "revoked": None,
            "erased": False,
            **changes,
        }
        self.documents[made["id"]] = made
        return made


def problem(code: int, slug: str, detail: str) -> tuple[int, dict[str, Any]]:
    return code, {"type": f"urn:polyshare:problem:{slug}", "title": slug, "status": code, "detail": detail}


@pytest.fixture
def store() -> Iterator[ScriptedStore]:
    server = ScriptedStore()
    with running(server.http):
        yield server


@pytest.fixture
def registry(store: ScriptedStore) -> Iterator[ScriptedRegistry]:
    server = ScriptedRegistry(store)
    with running(server.http):
        yield server


@pytest.fixture
def client(registry: ScriptedRegistry, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Client]:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    with Client(Profile(registry.template, "token")) as made:
        yield made
