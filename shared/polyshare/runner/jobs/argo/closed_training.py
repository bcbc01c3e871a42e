"""Runs a training on a cluster in a *closed pod*: a separate pod without network or credentials.

The workflow's step `perform` uses this module to fetch the inputs, follow the run, and publish its results. The run
survives the loss of the step's pod, because the repeated step finds its state on the volume. If the run's pod is lost,
the step uploads its checkpoints for the next attempt.
"""

from __future__ import annotations

import json
import signal
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from typing import Any

import httpx
import msgspec

from polyshare.core.api import JobDocument
from polyshare.core.disk.private_files import write_private
from polyshare.core.domain.job import Job
from polyshare.core.domain.saved import INTERRUPTED
from polyshare.core.transport.kubernetes import JOBS
from polyshare.errors import Unavailable
from polyshare.runner.jobs import steps
from polyshare.runner.jobs.argo.follow import NeverStarted, PodOutcome, end_lost_run, follow, with_last_lines
from polyshare.runner.jobs.argo.placement import start_training
from polyshare.runner.jobs.argo.pod import Disrupted, manifest
from polyshare.runner.jobs.argo.pod_log import PodLog
from polyshare.runner.jobs.argo.sandbox import ClusterSandbox
from polyshare.runner.jobs.contract import GRACE_SECONDS
from polyshare.runner.jobs.growing_log import GrowingLog
from polyshare.runner.jobs.remote import Remote, read_document
from polyshare.runner.jobs.reporter import Reporter
from polyshare.runner.jobs.sizing import limits_of
from polyshare.runner.sandbox.limits import Limits
from polyshare.runner.sandbox.supervision import scratch

_DRAIN_SECONDS = 12.0  # after its own SIGTERM, the step waits this long for the node's drain to reach the run too


class ClosedTraining:
    """One attempt at a training. `own` is a folder of the step's pod, which the run can't fill."""

    def __init__(
        self, job: Job, client: httpx.Client, place: steps.Workspace, sandbox: ClusterSandbox, own: Path
    ) -> None:
        self._job, self._client, self._place, self._own = job, client, place, own
        self._api, self._name = sandbox.api(), sandbox.prefix
        self._cluster, self._volume, self._room = sandbox.cluster, sandbox.volume, sandbox.room
        self._state = sandbox.volume.root / "state.json"  # the run does not mount it

    def perform(self) -> None:
        """Start the run unless it has started, wait for its end, and publish the results.

        If the run is lost, uploads its checkpoints and raises Disrupted. Raises Unavailable if the step must be
        repeated.
        """
        if not self._state.exists() and not self._start():
            return
        state = json.loads(self._state.read_bytes())
        document = read_document(state["document"])
        with _outlasting_sigterm() as is_evicted_alone:
            try:
                outcome = self._follow(Limits.from_json(state["limits"]), is_evicted_alone)
            except NeverStarted:
                raise
            except Disrupted:
                self._keep_checkpoints(document)
                raise
            if outcome is not None:
                self._publish(document, state["begun"], outcome)

    def _start(self) -> bool:
        """Fetch and verify the inputs, and start the run. False if the attempt has ended."""
        scratch.remove_scratch(self._place.work)
        self._place.work.mkdir()
        fetched = steps.fetch(self._job, self._client, self._place)
        if fetched is None:
            return False
        run = self._volume.with_temporary_folders(fetched.run)
        described = manifest(run, self._name, self._cluster, self._volume)
        state = {"document": fetched.document, "begun": fetched.begun, "limits": run.limits.to_json()}
        write_private(self._state, msgspec.json.encode(state))
        start_training(self._api, described, self._room, self._job, run.limits, self._cluster)
        return True

    def _follow(self, limits: Limits, is_evicted_alone: Callable[[], bool]) -> PodOutcome | None:
        """Report on the run until it has ended. None if the attempt has ended first."""
        log = self._pod_log(self._own / "run.log", limits)
        with log.following(), Reporter(Remote(self._job, self._client)) as reporter:
            reporter.send_log = log.send
            try:
                outcome = follow(
                    self._api,
                    self._name,
                    limits,
                    self._cluster.patience,
                    cancelled=lambda: reporter.fenced.is_set() or is_evicted_alone(),
                    on_log=reporter.say,
                    on_wait=reporter.wait,
                    on_stage=reporter.stage,
                    may_move=True,
                    images=self._cluster.images,
                    stopping=reporter.stopping.is_set,
                )
            except NeverStarted:
                raise
            except Disrupted:
                reporter.stage(INTERRUPTED)
                end_lost_run(self._api, self._name, 2 * GRACE_SECONDS)
                raise
        if reporter.fenced.is_set():
            self._api.delete(JOBS, self._name)
            return None
        if outcome.finished.status == "cancelled":
            raise Unavailable("the cluster is ending the pod of this step, and the run goes on")
        if reporter.stopping.is_set():
            return replace(outcome, finished=replace(outcome.finished, status="cancelled", reason="it was cancelled"))
        return outcome

    def _keep_checkpoints(self, document: JobDocument) -> None:
        self._volume.remove_temporary_folders()  # they may have filled the volume
        steps.keep_checkpoints(self._job, self._client, self._place, document)

    def _publish(self, document: JobDocument, begun: dict[str, Any], outcome: PodOutcome) -> None:
        self._volume.remove_temporary_folders()
        limits = limits_of(document)
        last = self._pod_log(steps.log_path(self._place.work), limits).finish(outcome.pod)
        machine = dict(outcome.machine)
        if limits.gpus:
            machine |= {"accelerator": self._cluster.gpu_resource, "driver": "unknown"}
        finished = with_last_lines(outcome.finished, last)
        steps.publish(self._job, self._client, self._place, document, begun, finished, machine)

    def _pod_log(self, path: Path, limits: Limits) -> PodLog:
        path.unlink(missing_ok=True)  # if the step is repeated, the file may be ahead of the registry's copy
        log = GrowingLog(Remote(self._job, self._client), path)
        return PodLog(self._api, self._name, log, limits.log_bytes)


@contextmanager
def _outlasting_sigterm() -> Iterator[Callable[[], bool]]:
    """Survive SIGTERM, so that the step can use its grace period to upload the run's checkpoints.

    Yields a function that returns True once _DRAIN_SECONDS have passed since the signal. The step then stops waiting.
    """
    signalled: list[float] = []
    before = signal.signal(signal.SIGTERM, lambda *_: signalled.append(time.monotonic()))
    try:
        yield lambda: bool(signalled) and time.monotonic() - signalled[0] > _DRAIN_SECONDS
    finally:
        signal.signal(signal.SIGTERM, before)
