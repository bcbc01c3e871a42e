"""Runs the product's own ingest on the fakes of world.py, and counts what it reads in the inbox."""

import json
import tempfile
import time
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from urllib.parse import unquote

import httpx

from harness.fakes.runner import FakeRunner
from harness.worlds.world import RunnerTransport
from polyshare.core.api import CompleteJob, decode
from polyshare.errors import PolyshareError
from polyshare.registry.ports import Signed
from polyshare.runner.jobs.ingest.copy import ingest
from polyshare.runner.jobs.remote import Fenced, Remote

_MEMORY = "memory://"


class RealIngest(FakeRunner):
    """The runner of a world, for ingests only. `read` has the keys that were read in the inbox."""

    def __init__(self, world):
        super().__init__(RunnerTransport(lambda: world.ports, world.store), world.clock.now)
        self._store, self._signed, self.read = world.store, {}, []
        self.before_completion = lambda: None

    def _perform(self, job):
        with httpx.Client(transport=httpx.MockTransport(self._answer)) as http, tempfile.TemporaryDirectory() as work:
            remote = Remote(replace(job, deadline=time.time()), http)
            try:
                entries = ingest(remote, remote.start().channels, Path(work), lambda line: None)
                ending = {"outcome": "ingested", "files": [entry.to_json() for entry in entries]}
            except PolyshareError as error:
                ending = {"outcome": "failed", "reason": error.message}
            self.before_completion()
            with suppress(Fenced):
                remote.complete(decode(json.dumps({"attempt": job.attempt, **ending}).encode(), CompleteJob))

    def _answer(self, request):
        if request.method == "POST":
            return self._answer_function(request)
        signed = self._signed[request.url.path]
        if signed.url.startswith(f"{_MEMORY}inbox/"):
            self.read.append(unquote(signed.url.partition("?")[0]).removeprefix(f"{_MEMORY}inbox/"))
        status, data = self._store.make(request.method, signed, request.content)
        if "range" in request.headers:
            first, last = request.headers["range"].removeprefix("bytes=").split("-")
            data = data[int(first) : int(last) + 1]
        return httpx.Response(status, stream=httpx.ByteStream(data))

    def _answer_function(self, request):
        token = request.headers["authorization"].removeprefix("Bearer ")
        status, answer = self._line.post(request.url.path.split("/", 2)[2], token, json.loads(request.content))
        if status >= 400:
            return httpx.Response(status, json={"detail": answer})
        for item in filter(None, (answer or {}).get("urls", ())):
            path = f"/{len(self._signed)}"
            self._signed[path] = Signed(item["url"], item["headers"])
            item["url"] = f"http://store{path}"
        return httpx.Response(status, json=answer)
