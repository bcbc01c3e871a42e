"""`polyshare doctor --cluster --end-to-end`: runs small jobs as a user does, and verifies their results."""

from __future__ import annotations

import random
import secrets
import tempfile
import time
from collections.abc import Callable, Generator, Iterator
from contextlib import suppress
from pathlib import Path

from polyshare.client import Client
from polyshare.core import api
from polyshare.core.advice.finding import Finding
from polyshare.core.domain.assets import Visibility
from polyshare.errors import Mismatch, PolyshareError, Unavailable

_JOB_SECONDS = 1800  # a new node first pulls several GB for uv:torch
_ROWS = 200
_PROGRAM = 'import os, pathlib\npathlib.Path(os.environ["SM_MODEL_DIR"], "model.txt").write_text("trained")\n'


def run_jobs(client: Client, say: Callable[[str], None], *, gpu: bool) -> Iterator[Finding]:
    """Register a dataset, train a model and translate it. Also run a user's program, which gets another kind of pod.

    With `gpu`, also train on a GPU. `say` shows progress.
    """
    prefix = f"doctor-{secrets.token_hex(4)}"
    steps = _Steps(client, say)
    dataset = yield from steps.run("dataset", lambda: _add_dataset(client, f"{prefix}-data"))
    if dataset is None:
        return

    def train(image: str, name: str, gpus: int | None = None, source: str | None = None) -> api.Registered:
        return client.add_model(
            dataset=dataset,
            image=image,
            name=f"{prefix}-{name}",
            gpus=gpus,
            source=source,
            visibility=Visibility.PRIVATE,
            translate=False,
        )

    model = yield from steps.run("training", lambda: train("uv:sklearn", "cpu"))
    if model is not None:
        yield from steps.run("translation", lambda: client.translate(model))
    with tempfile.TemporaryDirectory(prefix="polyshare-") as source:
        Path(source, "train.py").write_text(_PROGRAM)
        yield from steps.run("own program", lambda: train("uv:sklearn", "program", source=source))
    if gpu:
        yield from steps.run("GPU training", lambda: train("uv:torch", "gpu", 1))


class _Steps:
    def __init__(self, client: Client, say: Callable[[str], None]) -> None:
        self._client, self._say = client, say

    def run(self, step: str, register: Callable[[], api.Registered]) -> Generator[Finding, None, str | None]:
        """Register an asset, wait for it and verify it. Yields one finding; returns the asset's id if all is well."""
        what, started = f"end to end: {step}", time.monotonic()
        self._say(what)
        try:
            asset = register().id
        except PolyshareError as error:
            advice = "fix the cause; your profile (polyshare login) must be that of a publisher in this registry"
            yield Finding(what, False, error.message, advice)
            return None
        self._say(f"waiting for {asset}; polyshare status shows its progress")
        try:
            state = self._wait(asset)
            self._verify(asset)
        except PolyshareError as error:
            yield Finding(what, False, error.message, f"polyshare status {asset}; polyshare logs {asset}")
            return None
        self._say(f"{asset} is {state} and verified")
        yield Finding(what, True, f"{asset} is {state} and verified, after {time.monotonic() - started:.0f} s")
        return asset

    def _wait(self, asset: str) -> str:
        """The final state. Raises Unavailable if the job fails or takes too long."""
        try:
            *_, status = self._client.follow(asset, seconds=_JOB_SECONDS)
        except (Unavailable, KeyboardInterrupt):
            with suppress(PolyshareError):  # a job that nobody waits for must not take a GPU later
                self._client.cancel(asset)
            raise
        if status.state == "failed":
            raise Unavailable(f"{asset} failed: {status.reason}")
        return status.state

    def _verify(self, asset: str) -> None:
        with tempfile.TemporaryDirectory(prefix="polyshare-") as folder:
            self._client.fetch(asset, folder)
            report = self._client.verify(folder)
        if report.verdict != "verified":
            raise Mismatch(f"{asset} is {report.summary}")


def _add_dataset(client: Client, name: str) -> api.Registered:
    """Points in a square, labelled by their side of its diagonal."""
    numbers = random.Random()  # noqa: S311
    lines = ["x,y,label"]
    for _ in range(_ROWS):
        x, y = numbers.random(), numbers.random()
        lines.append(f"{x:.4f},{y:.4f},{int(x > y)}")
    with tempfile.TemporaryDirectory(prefix="polyshare-") as folder:
        Path(folder, "points.csv").write_text("\n".join(lines) + "\n")
        return client.add_dataset(folder, name=name, visibility=Visibility.PRIVATE)
