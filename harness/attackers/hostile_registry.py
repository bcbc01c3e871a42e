"""A malicious registry: its documents have valid hashes but arbitrary values."""

from __future__ import annotations

import hashlib
import json
import uuid
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler
from typing import Any

import rfc8785

from harness.fakes.ledger import FakeLedger
from harness.servers.http_server import reply, running, server_for
from polyshare.core.domain.assets import Kind
from polyshare.core.domain.hashing import digest_bytes
from polyshare.core.domain.manifest import commitment
from polyshare.core.domain.metadata import Metadata
from polyshare.verify.ledger.record import Record, asset_address, trust_root_document

ROOT = FakeLedger().trust_root()
DATA = b"bytes of the file"


class HostileRegistry:
    """Serves `answers` by function and last path segment, and one file for every blob request."""

    def __init__(self) -> None:
        self.answers: dict[str, Any] = {}
        self.http = server_for(self._respond)
        self.url = f"http://127.0.0.1:{self.http.server_port}"

    def _respond(self, request: BaseHTTPRequestHandler, body: bytes) -> None:
        _, function, *rest = request.path.partition("?")[0].split("/")
        if function == "blob":
            reply(request, 200, DATA)
            return
        answer = self.answers.get(rest[-1] if rest else function, self.answers.get(function))
        reply(request, 400 if is_problem(answer) else 200, json.dumps(answer).encode("utf-8", "surrogatepass"))

    def profile(self) -> dict[str, Any]:
        """A user's profile with a pinned ledger and no node."""
        return {"url": self.url + "/{function}", "token": "token", "ledger": trust_root_document(ROOT)}

    def serve(self, document: Mapping[str, Any]) -> None:
        """Answer all requests about one asset with the values of its document."""
        shared = {name: document.get(name) for name in ("id", "kind", "organisation", "name", "version", "address")}
        log = str(document.get("registrant")) * 2
        self.answers = {
            "fetch_asset": document,
            "urls": {"urls": [{"url": f"{self.url}/blob/file"}]},
            "query_status": {
                **shared,
                **dict.fromkeys(("position", "attempt", "translation")),
                **dict.fromkeys(("anchored", "result_anchored", "report", "revoked", "erased"), False),
                "state": "failed",
                "finished": True,
                "reason": document.get("reason"),
                "stages": [{"stage": "queued", "at": document.get("created"), "detail": document.get("reason")}],
                "log_tail": log,
                "cursor": 1,
            },
            "catalogue": {
                "assets": [
                    {**shared, "state": "registered", "visibility": "public", "revoked": False, "erased": False}
                    | {"created": document.get("created")}
                ],
                "cursor": document.get("reason"),
            },
            "prove": {**shared, "chain": document.get("chain"), "anchored": True, "block": 1},
            "aliases": {"moves": []},
        }


@contextmanager
def hostile_registry() -> Iterator[HostileRegistry]:
    registry = HostileRegistry()
    with running(registry.http):
        yield registry


def document(*, name: str = "digits", path: str = "a.csv", text: str = "me") -> dict[str, Any]:
    """An unanchored dataset with one file. All its hashes are valid, so only its values can be wrong."""
    asset = uuid.UUID(int=7)
    files = [{"path": path, "size": len(DATA), "digest": str(digest_bytes(DATA))}]
    leaf = {"path": path, "sha256": digest_bytes(DATA).sha256.hex(), "size": len(DATA)}
    listed = hashlib.sha256(b"\0" + rfc8785.dumps(leaf)).digest()  # type: ignore[arg-type]
    fields = {"kind": "dataset", "organisation": "acme", "registrant": text, "name": name, "version": 1, "note": text}
    sealed = Metadata.seal(fields, bytes)
    record = Record(asset.bytes, Kind.DATASET, commitment(bytes(32), listed), sealed.root).encode()
    address = "0x" + asset_address(ROOT, Kind.DATASET, record).hex()
    relative = {"address": address, "kind": "dataset", "id": str(asset), "organisation": "acme", "name": name}
    return {
        "schema": "polyshare/asset/1",
        "id": str(asset),
        "kind": "dataset",
        "organisation": "acme",
        "name": name,
        "version": 1,
        "state": "registered",
        "created": 1.7e9,
        "registrant": text,
        "address": address,
        "anchored": False,
        "chain": trust_root_document(ROOT),
        "record": record.hex(),
        "metadata": sealed.to_json(),
        "content": {"salt": "00" * 32, "root": listed.hex(), "files": files},
        "request": None,
        "result": None,
        "source": [],
        "report": [],
        "lineage": [{**relative, "version": 1, "parents": [address], "roles": ["model"]}],
        "revoked": {"reason": text, "at": 1, "anchored": False},
        "erased": False,
        "reason": text,
    }


def is_problem(answer: Any) -> bool:
    return isinstance(answer, dict) and str(answer.get("type", "")).startswith("urn:polyshare:problem:")
