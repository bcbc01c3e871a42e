"""complete_job and a store with presigned URLs over real HTTP: the services that job steps use, in one small server."""

from __future__ import annotations

import base64
import hashlib
import json
import time
import uuid
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from io import BytesIO
from typing import Any
from urllib.parse import quote, unquote

from harness.fakes.runner import entry_of
from harness.servers.http_server import QuietHandler, listening
from polyshare.core.domain.assets import Action
from polyshare.core.domain.hashing import part_count
from polyshare.core.domain.job import Job
from polyshare.core.domain.listing import Dropped, write
from polyshare.core.domain.manifest import LIST
from polyshare.core.domain.reader_messages import explained
from polyshare.toolkit.data.report import MESSAGES


@dataclass
class Platform:
    """Jobs by id, objects by key, and the completions received."""

    url: str
    jobs: dict[str, dict[str, Any]] = field(default_factory=dict)
    objects: dict[str, bytes] = field(default_factory=dict)
    etags: dict[str, str] = field(default_factory=dict)
    encodings: dict[str, str] = field(default_factory=dict)  # headers that objects were stored with
    completions: dict[str, dict[str, Any]] = field(default_factory=dict)
    reports: dict[str, list[tuple[str, str]]] = field(default_factory=dict)
    logs: dict[str, tuple[bytes, str]] = field(default_factory=dict)  # with their marks
    lost_work: dict[str, list[dict[str, Any]]] = field(default_factory=dict)
    stopping: set[str] = field(default_factory=set)
    checkpoints: dict[str, list[dict[str, Any]]] = field(default_factory=dict)  # of lost attempts
    uploaded: dict[tuple[str, str], str] = field(default_factory=dict)  # keys by job and digest
    cancelled: set[str] = field(default_factory=set)
    down: int = 0  # number of requests still to be answered as by `outage`
    outage: tuple[int, bytes] = (503, b'{"detail": "down"}')

    def add(
        self,
        action: Action,
        channels: Mapping[str, Mapping[str, bytes]],
        *,
        wall: float = 60,
        attempt: int = 1,
        **document: Any,
    ) -> Job:
        """Add a job with these inputs."""
        name = str(uuid.uuid4())
        listed: dict[str, list[dict[str, Any]]] = {}
        for channel, files in channels.items():
            for path, data in files.items():
                self.objects[f"in/{name}/{channel}/{path}"] = data
                listed.setdefault(channel, []).append(entry_of(path, data).to_json())
        if action == "ingest":
            drop = BytesIO()
            write((Dropped(path, len(data), "") for path, data in channels["inbox"].items()), drop)
            self.objects[f"in/{name}/inbox/{LIST}"] = drop.getvalue()
            listed = {"inbox": [entry_of(LIST, drop.getvalue()).to_json()]}
        limits = {"wall_seconds": wall, **document.pop("limits", {})}
        self.jobs[name] = {"job": name, "attempt": attempt, "action": action, "asset": name, "organisation": "org"}
        self.jobs[name] |= {
            "channels": listed,
            "inputs": {"dataset": "0" * 64},
            "limits": limits,
            "deadline": time.time() + 600,
            **document,
        }
        return Job(name, attempt, action, self.url + "/complete_job", "secret-" + name, time.time() + 600)

    def result(self, job: Job) -> dict[str, bytes]:
        """The published files of a completed job."""
        return self.contents(job, self.completions[job.id]["files"])

    def saved(self, job: Job) -> dict[str, bytes]:
        """The files in the report of a completed job, without its log."""
        return self.contents(job, [item for item in self.completions[job.id]["report"] if item["path"] != "run.log"])

    def whole_reason(self, job: Job) -> str:
        """The reason of a failure, as a reader of the data sees it."""
        completion = self.completions[job.id]
        messages = self.contents(job, completion.get("work", [])).get(MESSAGES, b"")
        return explained(completion["reason"], messages.decode())

    def reason_and_log(self, job: Job) -> str:
        """All that a reader of the data learns about a job's end."""
        completion = self.completions[job.id]
        return f"{completion['reason']}\n{self.contents(job, completion['report'])['run.log'].decode(errors='replace')}"

    def contents(self, job: Job, listed: list[dict[str, Any]]) -> dict[str, bytes]:
        files = {}
        for item in listed:
            files[item["path"]] = b"".join(self.objects[key] for key in self._keys(job.id, item))
            assert entry_of(item["path"], files[item["path"]]).to_json() == item
        return files

    def wait(self, job: Job, seconds: float = 60) -> dict[str, Any]:
        """Wait for the completion and return it."""
        until = time.monotonic() + seconds
        while job.id not in self.completions:
            assert time.monotonic() < until, f"job {job.id} was not completed: {self.reports.get(job.id)}"
            time.sleep(0.02)
        return self.completions[job.id]

    def post(self, job: str, what: str, token: str, body: dict[str, Any]) -> tuple[int, Any]:
        """Call complete_job's API once."""
        document = self.jobs.get(job)
        if document is None or token != "secret-" + job:
            return 401, {"detail": "unknown job"}
        if what == "complete":
            before = self.completions.get(job)
            if before is not None:
                return (204, None) if before == body else (403, {"detail": "completed with a different result"})
            for item in body["files"]:
                if any(key not in self.objects for key in self._keys(job, item)):
                    return 400, {"detail": f"{item['path']} is not there"}
            self.completions[job] = body
            return 204, None
        if (
            job in self.cancelled
            or job in self.completions
            or body.get("attempt", document["attempt"]) != document["attempt"]
        ):
            return 409, {"detail": "fenced"}
        if what == "start":
            return 200, document
        if what == "checkpoints":
            self.checkpoints[job] = body["files"]
            self.lost_work[job] = body.get("work", [])
            return 204, None
        if what == "log":
            data, start = base64.b64decode(body["data"]), body["start"]
            log, mark = self.logs.get(job, (b"", ""))
            if start <= len(log) < start + len(data):
                log, mark = self.logs[job] = log[:start] + data, body["mark"]
            return 200, {"data": base64.b64encode(log[start + len(data) :]).decode(), "size": len(log), "mark": mark}
        if what == "progress":
            self.reports.setdefault(job, []).append((body["stage"], body["log_tail"]))
            return (200, {"stop": True}) if job in self.stopping else (204, None)
        if what == "inputs":
            keys = [f"in/{job}/{item['channel']}/{item['path']}" for item in body["files"]]
            return 200, {"urls": [{"url": f"{self.url}/{key}", "headers": self._match(key)} for key in keys]}
        urls = []
        for part in body["parts"]:
            key = self.uploaded[job, part.get("files") or part["sha256"]] = f"out/{job}/{part['path']}/{part['part']}"
            urls.append({"url": f"{self.url}/{quote(key)}", "headers": {"x-amz-checksum-sha256": part["sha256"]}})
        return 200, {"urls": urls}

    def _keys(self, job: str, item: Mapping[str, Any]) -> list[str]:
        """The keys of a file's parts. As in the registry, equal files of one part share a key."""
        if part_count(item["size"]) == 1:
            return [self.uploaded.get((job, item["digest"].removeprefix("sha256:")), "")]
        return [f"out/{job}/{item['path']}/{part}" for part in range(1, part_count(item["size"]) + 1)]

    def _match(self, key: str) -> dict[str, str]:
        return {"If-Match": self.etags[key]} if key in self.etags else {}


@contextmanager
def serving() -> Iterator[Platform]:
    """A platform on a free port of this machine."""

    class Handler(QuietHandler):
        protocol_version = "HTTP/1.1"

        def do_POST(self) -> None:
            _, _, job, what = self.path.split("/")
            body = json.loads(self._body())
            if platform.down > 0:
                platform.down -= 1
                return self._answer(*platform.outage)
            status, answer = platform.post(job, what, self.headers["Authorization"].removeprefix("Bearer "), body)
            return self._answer(status, b"" if answer is None else json.dumps(answer).encode())

        def do_GET(self) -> None:
            key = unquote(self.path[1:])
            data = platform.objects.get(key)
            if data is None:
                return self._answer(404, b"")
            if self.headers.get("If-Match", "same") not in ("same", hashlib.md5(data).hexdigest()):
                return self._answer(412, b"")
            if "Range" in self.headers:
                first, last = self.headers["Range"].removeprefix("bytes=").split("-")
                return self._answer(206, data[int(first) : int(last) + 1])
            return self._answer(200, data, platform.encodings.get(key, ""))

        def do_PUT(self) -> None:
            data = self._body()
            if hashlib.sha256(data).hexdigest() != self.headers["x-amz-checksum-sha256"]:
                return self._answer(400, b"")
            platform.objects[unquote(self.path[1:])] = data
            return self._answer(200, b"")

        def _body(self) -> bytes:
            return self.rfile.read(int(self.headers.get("Content-Length") or 0))

        def _answer(self, status: int, body: bytes, encoding: str = "") -> None:
            self.send_response(status)
            if encoding:
                self.send_header("Content-Encoding", encoding)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

    with listening(Handler) as url:
        platform = Platform(url)
        yield platform
