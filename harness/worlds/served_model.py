"""A registry on fakes whose model `acme/late` has a real translation, and `polyshare serve` as a process."""

import asyncio
import json
import os
import queue
import subprocess
import sys
import threading
from contextlib import contextmanager
from types import SimpleNamespace

import httpx
import numpy as np

from harness.paths import VECTORS
from harness.samples.parcels import HEADER, parcels
from harness.worlds.vouched_registry import vouched_registry
from polyshare.client.profile import save_profile
from polyshare.client.serving.server.app import Application
from polyshare.core.telemetry.opentelemetry import Telemetry

REF = "acme/late@production"
STORED = VECTORS / "translation-format-2"
FILES = {name: (STORED / name).read_bytes() for name in ("model.onnx", "certificate.json")}
PARCELS = parcels(5, 1, whole_year=False)
ROWS = [dict(zip(HEADER, [town, str(day), weight, price], strict=False)) for town, day, weight, price, _ in PARCELS]
with np.load(STORED / "answers.npz") as _stored:  # the answers of the release that made the translation
    LABELS, PROBABILITIES = _stored["label"].tolist(), _stored["probabilities"]


class Late:
    """Versions 1 and 2, with the alias at 1. `environ` has a user's profile, cache and state."""

    def __init__(self, server, profile, home):
        self.server, self.world, self.profile, self.home = server, server.world, profile, home
        self.dataset = self.world.dataset(name="parcels")
        self.versions = {}
        self.add()
        self.add()
        self.move(1)
        self.environ = {f"XDG_{kind}_HOME": str(home / kind.lower()) for kind in ("CONFIG", "CACHE", "STATE")}
        self.environ["POLYSHARE_CONFIG"] = str(home / "profile.json")
        save_profile(home / "profile.json", {"url": profile.url, "token": profile.token, "ledger": profile.ledger})

    def add(self, **files):
        number = len(self.versions) + 1
        contents = FILES | {"number": b"%d" % number} | files
        options = {"name": "late", "trained_on": [self.dataset.id], "metadata": {"framework": "onnx"}}
        self.versions[number] = self.world.imported(contents, **options)
        self.world.post("translate", "/", {"model": self.versions[number].id})
        self.world.settle()

    def move(self, version):
        self.govern("alias", f"acme/late@{version}", {"alias": "production"})

    def revoke(self, version):
        self.govern("revoke", f"acme/late@{version}", {"reason": "backdoor"})

    def govern(self, action, ref, body):
        with self.server.lock:
            self.world.govern(action, ref, body)
            self.world.settle()


@contextmanager
def late_registry(home):
    with vouched_registry(home / "registry") as (server, profile):
        yield Late(server, profile, home)


@contextmanager
def served(environ, *arguments, python=sys.executable):
    """Gives the process, with an HTTP client as `http`, and its log so far as `lines`."""
    command = [python, "-m", "polyshare.cli", "serve", *map(str, arguments), "--port", "0"]
    with subprocess.Popen(command, env=os.environ | environ, stdout=subprocess.PIPE, text=True) as process:
        process.lines, address = [], queue.Queue()

        def read():
            for line in process.stdout:
                process.lines.append(json.loads(line))
                if process.lines[-1]["message"].startswith("listening on"):
                    address.put(process.lines[-1]["message"].split()[-1])
            address.put(None)

        reader = threading.Thread(target=read)
        reader.start()
        try:
            process.url = address.get(timeout=120)
            assert process.url, process.lines
            with httpx.Client(base_url=process.url, trust_env=False, timeout=60) as process.http:
                yield process
        finally:
            process.terminate()
            reader.join()


def as_model(predictor):
    """What the server needs of a verified model."""
    identity = {"version": "acme/late@1", "contract": "0x01", "translation": "0x02"}
    return SimpleNamespace(predictor=predictor, columns=predictor.columns, classes=predictor.classes, **identity)


def call(model, path, *, token="", method=None, telemetry=None, **request):
    """One request to the server's application, in this process. `model` can also be a function that returns it."""
    current = model if callable(model) else lambda: model
    application = Application(current, token, telemetry or Telemetry())

    async def send():
        transport = httpx.ASGITransport(application)
        async with httpx.AsyncClient(transport=transport, base_url="http://127.0.0.1") as client:
            has_body = "json" in request or "content" in request
            return await client.request(method or ("POST" if has_body else "GET"), path, **request)

    answer = asyncio.run(send())
    application.log_buffer.flush()
    return answer
