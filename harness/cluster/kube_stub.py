"""A small API server over real HTTP, with objects of any kind in one namespace.

As in Kubernetes, names are unique, times have whole seconds, lists have pages and selectors, requests need a token, and
objects are deleted with their owner.
"""

from __future__ import annotations

import io
import json
import re
import threading
import time
import uuid
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any
from urllib.parse import parse_qs, unquote, urlsplit

from harness.servers.http_server import QuietHandler, listening
from polyshare.core.transport.kubernetes import KubernetesApi

TOKEN = "service-account"
_PATH = re.compile(r"/(?:api/v1|apis/[^/]+/[^/]+)/namespaces/([^/]+)/([a-z]+)(?:/([^/]+))?(/log)?")
_PAGE = 3  # page size, small so that tests see several pages


@dataclass
class Kube:
    """The server's state: objects by (resource, name), and logs by (pod, container)."""

    url: str
    objects: dict[tuple[str, str], dict[str, Any]] = field(default_factory=dict)
    rotated: dict[tuple[str, str], int] = field(default_factory=dict)  # the lines of logs that are gone
    logs: dict[tuple[str, str], bytes] = field(default_factory=dict)
    namespace: str = "jobs"
    gone_logs: bytes = b""  # the kubelet's answer for a container that it has removed
    down: bool = False
    page: int = _PAGE
    lock: threading.Lock = field(default_factory=threading.Lock)

    def log(self, pod, query):
        """Each line is a nanosecond later than the one before. A request that follows ends at once."""
        lines = io.BytesIO(self.logs.get((pod, query.get("container", "")), b"")).readlines()
        if query.get("timestamps") == "true":
            lines = [b"2026-11-25T10:00:00.%09dZ %b" % numbered for numbered in enumerate(lines)]
        return b"".join(lines[self.rotated.get((pod, query.get("container")), 0) :])

    def api(self, folder: Path, token: str = TOKEN) -> KubernetesApi:
        (folder / "new-token").write_text(token)
        (folder / "new-token").replace(folder / "token")  # as a kubelet does: another thread may be reading it
        return KubernetesApi.of_service_account(self.url, str(folder / "token"), namespace=self.namespace)

    def of(self, resource: str) -> list[dict[str, Any]]:
        return [item for (kind, _), item in self.objects.items() if kind == resource]

    def create(self, resource: str, body: dict[str, Any]) -> tuple[int, Any]:
        key = (resource, body["metadata"]["name"])
        if key in self.objects:
            return 409, {"message": f'{resource} "{key[1]}" already exists'}
        now = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
        body["metadata"] |= {"uid": str(uuid.uuid4()), "creationTimestamp": now, "namespace": self.namespace}
        self.objects[key] = body
        return 201, body

    def delete(self, resource: str, name: str) -> None:
        gone = self.objects.pop((resource, name), None)
        for kind, other in list(self.objects):
            owners = self.objects[kind, other]["metadata"].get("ownerReferences", ())
            if gone is not None and any(owner["uid"] == gone["metadata"]["uid"] for owner in owners):
                self.delete(kind, other)

    def list(self, resource: str, query: dict[str, str], *, metadata: bool) -> tuple[int, Any]:
        items = [item for item in self.of(resource) if selected(item, query)]
        start = int(query.get("continue") or 0)
        page = items[start : start + min(self.page, int(query.get("limit") or 500))]
        rest = {"continue": str(start + len(page))} if start + len(page) < len(items) else {}
        return 200, {"metadata": rest, "items": [{"metadata": i["metadata"]} for i in page] if metadata else page}


def selected(item: dict[str, Any], query: dict[str, str]) -> bool:
    """Whether a request's label and field selectors match an object."""
    labels = item["metadata"].get("labels", {})
    for term in re.split(r",(?![^(]*\))", query.get("labelSelector", "")):
        if found := re.fullmatch(r"(\S+) notin \((.*)\)", term):
            if labels.get(found[1]) in found[2].split(","):
                return False
        elif found := re.fullmatch(r"([^!=]+)(!?=)(.*)", term):
            if (labels.get(found[1]) == found[3]) != (found[2] == "="):
                return False
        elif term and term not in labels:
            return False
    for term in filter(None, query.get("fieldSelector", "").split(",")):
        path, _, wanted = term.partition("=")
        value: Any = item
        for step in path.split("."):
            value = value.get(step, {})
        if value != wanted:
            return False
    return True


def merge(target: dict[str, Any], patch: dict[str, Any]) -> None:
    """RFC 7396."""
    for key, value in patch.items():
        if isinstance(value, dict) and isinstance(target.get(key), dict):
            merge(target[key], value)
        else:
            target[key] = value


@contextmanager
def serving() -> Iterator[Kube]:
    """Run a server on a free port of this machine."""

    class Handler(QuietHandler):
        protocol_version = "HTTP/1.1"
        disable_nagle_algorithm = True

        def _serve(self) -> None:
            body = json.loads(self.rfile.read(int(self.headers.get("Content-Length") or 0)) or "{}")
            parts = urlsplit(self.path)
            query = {key: values[0] for key, values in parse_qs(parts.query).items()}
            found = _PATH.fullmatch(unquote(parts.path))
            with kube.lock:
                status, answer = self._answer(found, query, body)
            data = answer if isinstance(answer, bytes) else json.dumps(answer).encode()
            self.send_response(status)
            self.send_header("Content-Type", "text/plain" if isinstance(answer, bytes) else "application/json")
            self.send_header("Content-Length", str(len(data)))
            self.end_headers()
            self.wfile.write(data)

        def _answer(self, found: re.Match[str] | None, query: dict[str, str], body: dict[str, Any]) -> tuple[int, Any]:
            if kube.down:
                return 503, {"message": "the server is currently unable to handle the request"}
            if self.headers["Authorization"] != f"Bearer {TOKEN}":
                return 401, {"message": "Unauthorized"}
            if found is None or found[1] != kube.namespace:
                return 404, {"message": "not found"}
            resource, name = found[2], found[3]
            if self.command == "POST":
                return kube.create(resource, body)
            if self.command == "GET" and name is None:
                return kube.list(resource, query, metadata="PartialObjectMetadataList" in self.headers["Accept"])
            if self.command == "DELETE" and name is None:
                for item in [item for item in kube.of(resource) if selected(item, query)]:
                    kube.delete(resource, item["metadata"]["name"])
                return 200, {}
            item = kube.objects.get((resource, name))
            if item is None:
                return 404, {"message": f'{resource} "{name}" not found'}
            if found[4]:
                return 200, kube.gone_logs or kube.log(name, query)
            if self.command == "PATCH":
                merge(item, body)
            elif self.command == "DELETE":
                kube.delete(resource, name)
            return 200, item

        do_GET = do_POST = do_PATCH = do_DELETE = _serve

    with listening(Handler) as url:
        kube = Kube(url)
        yield kube
