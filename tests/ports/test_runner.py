"""The runner port: one suite for the fake, the local runner, and the Argo runner with a fake API server.

tests/infra/cluster runs jobs on a real cluster.
"""

from __future__ import annotations

import copy
import json
import os
import stat
import time
from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from harness.cluster.kube_stub import Kube, serving
from harness.fakes.runner import FakeRunner
from polyshare.core.domain.job import NO_ROOM, Job, Runner, RunnerState, RunState
from polyshare.core.transport.kubernetes import WORKFLOWS
from polyshare.errors import Invalid, Unavailable
from polyshare.runner.jobs.argo.runner import ArgoRunner
from polyshare.runner.jobs.local import LocalRunner


class Nobody:
    """A connection that no job may use."""

    def post(self, *_: Any) -> tuple[int, Any]:
        raise AssertionError

    get = put = post  # type: ignore[assignment]


@pytest.fixture
def kube() -> Iterator[Kube]:
    with serving() as running:
        yield running


@pytest.fixture(params=["fake", "local", "argo"])
def runner(request: pytest.FixtureRequest, tmp_path: Path) -> Runner:
    if request.param == "argo":
        return ArgoRunner(request.getfixturevalue("kube").api(tmp_path))
    return LocalRunner(tmp_path / "spool") if request.param == "local" else FakeRunner(Nobody(), time.time)


def job(name: str, attempt: int = 1) -> Job:
    return Job(name, attempt, "train", "http://127.0.0.1:1/complete_job", "hush", time.time() + 60)


def stored(runner, kube, folder):
    """Everything that a runner keeps of its jobs."""
    if isinstance(runner, FakeRunner):
        return dict(runner.queue)
    if isinstance(runner, LocalRunner):
        return {path.name: path.read_bytes() for path in (folder / "spool").iterdir()}
    return copy.deepcopy(kube.objects)


def test_repeated_submission_changes_nothing(runner: Runner, kube: Kube, tmp_path: Path) -> None:
    first = job("a")
    runner.submit(first)
    runner.submit(job("b"))
    before = stored(runner, kube, tmp_path)
    runner.submit(first)
    assert stored(runner, kube, tmp_path) == before
    assert runner.state("a").state is runner.state("b").state is RunState.QUEUED


def test_an_unknown_job_has_no_state(runner: Runner) -> None:
    assert runner.state("nobody") is None
    runner.cancel("nobody")


def test_cancelling_a_job_deletes_all_its_attempts(runner: Runner) -> None:
    runner.submit(job("a", 1))
    runner.submit(job("a", 2))
    runner.cancel("a")
    assert runner.state("a") is None


def test_token_file_is_complete_and_private(tmp_path: Path) -> None:
    LocalRunner(tmp_path / "spool").submit(job("a"))
    assert stat.S_IMODE(os.stat(tmp_path / "spool").st_mode) == 0o700
    (path,) = (tmp_path / "spool").iterdir()
    assert stat.S_IMODE(path.stat().st_mode) == 0o600
    assert json.loads(path.read_text())["token"] == "hush"


def test_the_token_is_only_in_a_secret_that_is_deleted_with_the_workflow(kube: Kube, tmp_path: Path) -> None:
    ArgoRunner(kube.api(tmp_path)).submit(job("a", 3))
    (secret,), (workflow,) = kube.of("secrets"), kube.of("workflows")
    assert json.loads(secret["stringData"]["job"])["token"] == "hush"
    assert "hush" not in json.dumps(workflow)
    assert workflow["metadata"]["name"] == "a-3"
    kube.delete("workflows", "a-3")
    assert kube.objects == {}


def test_new_attempt_deletes_the_previous_one(kube: Kube, tmp_path: Path) -> None:
    runner = ArgoRunner(kube.api(tmp_path))
    for attempt in (1, 2):
        runner.submit(job("a", attempt))
    runner.submit(job("b", 1))
    assert sorted(name for _, name in kube.objects) == ["a-2", "a-2", "b-1", "b-1"]


@pytest.mark.parametrize(("phase", "state"), [("Running", "running"), ("Succeeded", "gone"), ("Failed", "gone")])
def test_a_workflows_phase_is_the_jobs_state(kube: Kube, tmp_path: Path, phase: str, state: str) -> None:
    runner = ArgoRunner(kube.api(tmp_path))
    runner.submit(job("a"))
    kube.of("workflows")[0]["metadata"]["labels"]["workflows.argoproj.io/phase"] = phase
    assert runner.state("a") == RunnerState(RunState(state))


def test_the_state_of_a_failed_workflow_has_the_reason(kube: Kube, tmp_path: Path) -> None:
    runner = ArgoRunner(kube.api(tmp_path))
    runner.submit(job("a"))
    (workflow,) = kube.of("workflows")
    workflow["metadata"]["labels"]["workflows.argoproj.io/phase"] = "Failed"
    evicted = {"type": "Pod", "phase": "Failed", "message": "the run's pod was taken away", "finishedAt": "2"}
    workflow["status"] = {"message": "child failed", "nodes": {"x": {"type": "Steps", "phase": "Failed"}, "y": evicted}}
    assert runner.state("a") == RunnerState(RunState.GONE, detail="the run's pod was taken away")
    workflow["status"] = {"message": "workflowtemplates polyshare-train not found"}
    assert runner.state("a") == RunnerState(RunState.GONE, detail="workflowtemplates polyshare-train not found")


def test_all_pages_of_a_list_are_read(kube: Kube, tmp_path: Path) -> None:
    api = kube.api(tmp_path)
    for number in range(10):
        ArgoRunner(api).submit(job(f"j{number}"))
    assert len(api.list(WORKFLOWS, "polyshare.job")) == 10


def test_unreachable_cluster_raises_unavailable(kube: Kube, tmp_path: Path) -> None:
    runner = ArgoRunner(kube.api(tmp_path))
    kube.down = True
    with pytest.raises(Unavailable, match="503"):
        runner.submit(job("a"))
    kube.down = False
    (tmp_path / "token").write_text("expired")
    with pytest.raises(Unavailable, match="service account"):
        runner.state("a")


def test_the_next_attempt_deletes_the_secret_of_an_interrupted_submission(kube: Kube, tmp_path: Path) -> None:
    runner = ArgoRunner(kube.api(tmp_path))
    runner.submit(job("a", 1))
    del kube.objects["workflows", "a-1"]  # interrupted after the Secret was written
    assert runner.state("a") is None
    runner.submit(job("a", 2))
    assert [item["metadata"]["name"] for item in kube.of("secrets")] == ["a-2"]


def test_submitting_again_replaces_the_token_of_an_interrupted_submission(kube: Kube, tmp_path: Path) -> None:
    runner = ArgoRunner(kube.api(tmp_path))
    runner.submit(job("a"))
    del kube.objects["workflows", "a-1"]  # refused by a quota, after the Secret was written
    runner.submit(replace(job("a"), token="new"))
    assert json.loads(kube.objects["secrets", "a-1"]["stringData"]["job"])["token"] == "new"


def test_submitting_again_completes_an_interrupted_submission(kube: Kube, tmp_path: Path) -> None:
    runner = ArgoRunner(kube.api(tmp_path))
    runner.submit(job("a"))
    owners = kube.objects["secrets", "a-1"]["metadata"].pop("ownerReferences")
    runner.submit(job("a"))
    assert kube.objects["secrets", "a-1"]["metadata"]["ownerReferences"] == owners


def test_a_workflow_has_the_volume_and_the_nodes_that_its_job_needs(kube: Kube, tmp_path: Path) -> None:
    types = {"a100": {"node_selector": {"gpu": "a100"}}, "t4": {"node_selector": {"gpu": "t4"}, "tolerations": [{}]}}
    runner = ArgoRunner(kube.api(tmp_path), gpu_types=types, volumes="fast")
    needs: list[dict[str, str]] = [{"volume": str(20 * 2**30)}, {"gpus": "1"}, {"gpus": "1", "gpu_type": "t4"}]
    for number, requires in enumerate(needs):
        runner.submit(replace(job(f"j{number}"), requires=requires))
    large, first, other = [item["spec"] for item in kube.of("workflows")]
    requires = json.loads(kube.of("secrets")[0]["stringData"]["job"])["requires"]
    assert requires == {"volume": str(20 * 2**30), "volume_class": "fast"}
    allowed = {"workflowTemplateRef", "activeDeadlineSeconds", "arguments", "priority"}
    assert large.keys() == first.keys() == allowed, "what templateReferencing: Strict allows"
    given = [{p["name"]: p["value"] for p in spec["arguments"]["parameters"]} for spec in (large, first, other)]
    assert [values.pop("semaphore") for values in given] == ["trainings", "gpus.a100", "gpus.t4"]
    chosen = [{name: json.loads(value) for name, value in values.items()} for values in given[1:]]
    assert chosen == [
        {"node-selector": {"gpu": "a100"}, "tolerations": []},
        {"node-selector": {"gpu": "t4"}, "tolerations": [{}]},
    ]


@pytest.mark.parametrize(
    ("action", "queue"), [("translate", "short-jobs"), ("evaluate", "short-jobs"), ("ingest", "ingests")]
)
def test_a_pending_workflow_names_its_queue_and_its_controller(kube, tmp_path, action, queue):
    runner = ArgoRunner(kube.api(tmp_path), instance="team")
    runner.submit(replace(job("a"), action=action))
    labels = kube.of("workflows")[0]["metadata"]["labels"]
    assert labels["workflows.argoproj.io/controller-instanceid"] == "team"
    assert "for Argo's controller" in runner.state("a").detail
    labels["workflows.argoproj.io/phase"] = "Pending"
    assert f"the queue '{queue}'" in runner.state("a").detail


def test_a_workflow_that_gave_up_its_turn_lacked_room(kube, tmp_path):
    runner = ArgoRunner(kube.api(tmp_path))
    runner.submit(job("a"))
    (workflow,) = kube.of("workflows")
    workflow["metadata"]["labels"]["workflows.argoproj.io/phase"] = "Failed"
    pods = enumerate(["pod deleted", f"main: Error (exit code 3): ERROR {NO_ROOM}"])
    workflow["status"] = {"nodes": {at: {"type": "Pod", "phase": "Failed", "message": text} for at, text in pods}}
    assert runner.state("a").lacked_room


def test_a_gpu_type_can_have_a_runtime_class(kube: Kube, tmp_path: Path) -> None:
    runner = ArgoRunner(kube.api(tmp_path), gpu_types={"edge": {"runtime_class": "nvidia"}})
    runner.submit(replace(job("j"), requires={"gpus": "1"}))
    (workflow,) = kube.of("workflows")
    assert {"name": "runtime-class", "value": "nvidia"} in workflow["spec"]["arguments"]["parameters"]


@pytest.mark.parametrize("name", ["../x", "", "a/b", "a.1"])
def test_an_id_that_could_be_a_path_is_rejected(kube: Kube, tmp_path: Path, name: str) -> None:
    actions: list[Callable[[], object]] = [
        lambda: LocalRunner(tmp_path).submit(job(name)),
        lambda: LocalRunner(tmp_path).cancel(name),
        lambda: ArgoRunner(kube.api(tmp_path)).submit(job(name)),
        lambda: ArgoRunner(kube.api(tmp_path)).cancel(name),
    ]
    for act in actions:
        with pytest.raises(Invalid, match="invalid job id"):
            act()


def pod(kube, name, *, deleted_ago=None, problem=None, volumes=(), step=True):
    labels = {"polyshare.job": "a"} | ({"workflows.argoproj.io/workflow": "a-1"} if step else {})
    metadata = {"name": name, "labels": labels}
    if deleted_ago is not None:
        metadata["deletionTimestamp"] = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() - deleted_ago))
    conditions = [{"type": "PodScheduled", "status": "False", "message": problem}] if problem else []
    kube.create("pods", {"metadata": metadata, "spec": {"volumes": volumes}, "status": {"conditions": conditions}})


def test_a_rescue_removes_only_the_pods_that_outlived_their_grace(kube, tmp_path):
    pod(kube, "lost", deleted_ago=60)
    pod(kube, "ending", deleted_ago=-20)
    pod(kube, "running")
    assert ArgoRunner(kube.api(tmp_path)).rescue("a") == ""
    assert [found["metadata"]["name"] for found in kube.of("pods")] == ["ending", "running"]


def test_a_rescue_reports_only_a_step_that_cannot_reach_the_volume(kube, tmp_path):
    runner, claim = ArgoRunner(kube.api(tmp_path)), [{"persistentVolumeClaim": {"claimName": "work"}}]
    pod(kube, "follow", problem="full")
    pod(kube, "run", problem="no GPU", volumes=claim, step=False)
    assert runner.rescue("a") == ""
    pod(kube, "publish", problem="cordoned", volumes=claim)
    assert runner.rescue("a") == "cordoned"
