"""The steps of a job's workflow on a cluster: `python -m polyshare.jobs.argo.entrypoint STEP`.

A training is place → fetch → follow → publish. It survives the loss of any pod of ours: Argo repeats the
step. If the run's pod is lost, publish uploads its checkpoints for the next attempt.
An ingest is one step, `perform`; a translation or an evaluation is place → perform. The job and its token come in a
Secret. Steps pass files to each other on the workflow's claim, in a folder that runs don't mount.
Exit status: 0 continue; 3 this attempt has ended, or has reported its failure; anything else: repeat the step.
"""

from __future__ import annotations

import argparse
import json
import logging
import os
import sys
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

import httpx
import msgspec

from polyshare.domain.job import Job
from polyshare.domain.saved import INTERRUPTED
from polyshare.errors import PolyshareError, Unavailable
from polyshare.jobs import steps
from polyshare.jobs.argo.follow import (
    Disrupted,
    NeverStarted,
    PodOutcome,
    end_lost_run,
    follow,
    with_last_lines,
)
from polyshare.jobs.argo.kubernetes import JOBS, KubernetesApi
from polyshare.jobs.argo.placement import find_node, size_claim
from polyshare.jobs.argo.pod import Cluster, Volume, dumps, in_queue, manifest
from polyshare.jobs.argo.pod_log import PodLog
from polyshare.jobs.argo.sandbox import ClusterSandbox
from polyshare.jobs.contract import GRACE_SECONDS
from polyshare.jobs.growing_log import GrowingLog
from polyshare.jobs.remote import Remote, read_document
from polyshare.jobs.reporter import Reporter
from polyshare.jobs.sizing import limits_of
from polyshare.sandbox.limits import Limits
from polyshare.sandbox.run import Finished, Prepared, ignore_log
from polyshare.sandbox.supervision import scratch

END, REPEAT = 3, 75  # exit statuses; 75 is EX_TEMPFAIL of sysexits.h
BUILDER = "urn:polyshare:runner:argo:1"
_log = logging.getLogger("polyshare.step")


def main() -> None:
    """Run one step."""
    parser = argparse.ArgumentParser(description="One step of a job's workflow.")
    parser.add_argument("step", choices=("place", "fetch", "follow", "publish", "perform"))
    parser.add_argument("--limits", type=json.loads, help="of the run, as fetch wrote them")
    parser.add_argument("--outcome", type=json.loads, help="of the run, as follow wrote it")
    arguments = parser.parse_args()
    logging.basicConfig(level=logging.INFO, format="%(levelname)s %(message)s")
    logging.getLogger("httpx").setLevel(logging.WARNING)  # it would log presigned URLs
    os.umask(0o022)
    actions: dict[str, Callable[[Step], bool]] = {
        "place": Step.place,
        "fetch": Step.fetch,
        "follow": lambda step: step.follow(Limits.from_json(arguments.limits)),
        "publish": lambda step: step.publish(PodOutcome.from_json(arguments.outcome)),
        "perform": Step.perform,
    }
    try:
        with httpx.Client(trust_env=False) as client:
            continues = actions[arguments.step](Step(os.environ, client))
    except Disrupted as error:
        _log.error("%s: sweep starts another attempt", error.message)
        sys.exit(END)
    except Unavailable as error:
        _log.error("%s", error.message)
        sys.exit(REPEAT)
    sys.exit(0 if continues else END)


class Step:
    """A step of a workflow, set up from its pod's environment. Argo reads output parameters from the folder `out`."""

    def __init__(
        self,
        environ: Mapping[str, str],
        client: httpx.Client,
        *,
        api: Callable[[], KubernetesApi] = KubernetesApi.of_service_account,
        root: Path = Path("/job"),
        out: Path = Path("/tmp"),  # noqa: S108
    ) -> None:
        self._client, self._api, self._root, self._out = client, api, root, out
        self._job = Job(**json.loads(Path(environ["POLYSHARE_JOB"]).read_bytes()))
        self._cluster = Cluster(**json.loads(environ["POLYSHARE_CLUSTER"]))
        workflow = environ["POLYSHARE_WORKFLOW"]
        self._run = f"{workflow}-run"
        owner = {
            "apiVersion": "argoproj.io/v1alpha1",
            "kind": "Workflow",
            "name": workflow,
            "uid": environ["POLYSHARE_WORKFLOW_UID"],
            "controller": True,
        }
        labels = {"polyshare.job": self._job.id}
        self._volume = Volume(self._root, f"{workflow}-work", owner, labels, environ.get("POLYSHARE_NODE", ""))

    def place(self) -> bool:
        """Make the job's volume where a node has room for its run. Output parameter: that node."""
        api, name = self._api(), f"{self._run}-room"

        def wait(limits: Limits, reporter: Reporter) -> None:
            size_claim(api, self._volume, self._job.requires, limits)
            node = find_node(api, name, self._job, limits, self._cluster, self._volume, reporter)
            (self._out / "node").write_text(node)

        return steps.wait(self._job, self._client, steps.Place(self._out, self._out, builder=BUILDER), wait)

    def fetch(self) -> bool:
        """Fetch and verify the inputs, and start the run. Output parameter: its limits."""
        has_started = self._api().get(JOBS, self._run) is not None  # if the step is repeated
        if not has_started and not self._start():
            return False
        (self._out / "limits.json").write_text(json.dumps(self._state()["limits"]))
        return True

    def _start(self) -> bool:
        fetched = steps.fetch(self._job, self._client, self._place(fresh=True))
        if fetched is None:
            return False
        document = msgspec.to_builtins(fetched.document)
        state = {"document": document, "begun": fetched.begun, "limits": fetched.run.limits.to_json()}
        (self._root / "state.json").write_text(json.dumps(state))
        described = manifest(self._volume.with_temporary_folders(fetched.run), self._run, self._cluster, self._volume)
        in_queue(described, self._cluster, self._job)
        self._api().create(JOBS, described)
        return True

    def _state(self) -> dict[str, Any]:
        return dict(json.loads((self._root / "state.json").read_bytes()))

    def follow(self, limits: Limits) -> bool:
        """Report on the run until it has ended. Output parameter: its outcome."""
        log = self._pod_log(self._out / "run.log", limits)
        with Reporter(Remote(self._job, self._client)) as reporter, log.following():
            reporter.send_log = log.send
            try:
                outcome = self._follow(limits, reporter)
            except NeverStarted:
                raise
            except Disrupted as error:
                reporter.stage(INTERRUPTED)
                end_lost_run(self._api(), self._run, 2 * GRACE_SECONDS)
                outcome = PodOutcome(Finished("failed", error.message, None, 0, 0, 0), is_lost=True)
        with suppress(PolyshareError):  # publish can read the rest, unless the pod is lost
            log.send()
        (self._out / "outcome.json").write_text(dumps(outcome.to_json()))
        return not reporter.fenced.is_set()

    def _pod_log(self, path: Path, limits: Limits) -> PodLog:
        path.unlink(missing_ok=True)  # if the step is repeated, the file may be ahead of its mark
        log = GrowingLog(Remote(self._job, self._client), path)
        return PodLog(self._api(), self._run, log, limits.log_bytes)

    def _follow(self, limits: Limits, reporter: Reporter) -> PodOutcome:
        outcome = follow(
            self._api(),
            self._run,
            limits,
            self._cluster.patience,
            cancelled=reporter.fenced.is_set,
            on_log=reporter.say,
            on_wait=reporter.wait,
            on_stage=reporter.stage,
            images=self._cluster.images,
            stopping=reporter.stopping.is_set,
        )
        if not reporter.stopping.is_set():
            return outcome
        return replace(outcome, finished=replace(outcome.finished, status="cancelled", reason="it was cancelled"))

    def publish(self, outcome: PodOutcome) -> bool:
        """Upload the run's results and report its outcome. Raises Disrupted after the checkpoints of a lost run."""
        self._volume.remove_temporary_folders()  # they may have filled the volume
        state = self._state()
        place = self._place()
        document = read_document(state["document"])
        if outcome.is_lost:
            steps.keep_checkpoints(self._job, self._client, place, document)
            raise Disrupted(outcome.finished.reason)
        limits = limits_of(document)
        last = self._pod_log(steps.log_path(place.work), limits).finish(outcome.pod)
        machine = dict(outcome.machine)
        if limits.gpus:
            machine |= {"accelerator": self._cluster.gpu_resource, "driver": "unknown"}
        finished = with_last_lines(outcome.finished, last)
        return steps.publish(self._job, self._client, place, document, state["begun"], finished, machine)

    def perform(self) -> bool:
        """Do the whole job in this step; each of its runs is a Job of its own."""
        if (self._root / "work").exists():  # the step is repeated: end the runs of its lost pod
            self._api().delete(JOBS, labels=f"polyshare.job={self._job.id}")
        steps.perform(self._job, self._client, self._place(fresh=True))
        return True

    def _place(self, *, fresh: bool = False) -> steps.Place:
        work = self._root / "work"
        if fresh and work.exists():
            scratch.remove(work)
        work.mkdir(exist_ok=True)

        def sandbox(_reference: str) -> ClusterSandbox:
            return ClusterSandbox(self._api, self._run, self._cluster, self._volume)

        # One run at a time: the node that has the claim may not have room for two.
        return steps.Place(work, work, sandbox=sandbox, prepare=self._prepare, builder=BUILDER, concurrent=False)

    def _prepare(self, reference: str, _cache: Path, _progress: Callable[[str], None] = ignore_log) -> Prepared:
        return self._cluster.prepare(reference)


if __name__ == "__main__":
    main()
