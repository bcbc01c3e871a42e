"""The steps of a job with closed pods, with a test platform and a fake API server. The tests simulate the run."""

from __future__ import annotations

import itertools
import json
import signal
import threading
import time
from collections.abc import Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext
from dataclasses import asdict, replace
from pathlib import Path
from typing import Any
from unittest import mock

import httpx
import pytest

import polyshare.runner.jobs.argo.follow as following
from harness.cluster import kubelet
from harness.cluster.kube_stub import Kube
from harness.cluster.kube_stub import serving as serving_kube
from harness.cluster.world import manifests
from harness.paths import CACHE
from harness.samples import costs, wheels
from harness.servers.job_platform import Platform
from harness.waiting import wait_until
from harness.worlds.scored_models import ROWS, translation
from polyshare.core.domain.job import NO_ROOM as GIVES_UP_TURN
from polyshare.core.domain.job import Job
from polyshare.core.domain.saved import LOST_ATTEMPT, RESUMED
from polyshare.errors import Unavailable
from polyshare.runner.jobs import steps
from polyshare.runner.jobs.argo import closed_training
from polyshare.runner.jobs.argo.closed_training import ClosedTraining
from polyshare.runner.jobs.argo.entrypoint import WorkflowStep
from polyshare.runner.jobs.argo.follow import Disrupted, PodOutcome, follow
from polyshare.runner.jobs.argo.images import EnvironmentImage
from polyshare.runner.sandbox import environment
from polyshare.runner.sandbox.limits import Limits

IMAGE = "oci:registry.example.org/trainer@sha256:" + "ab" * 32
MACHINE = {"architecture": "x86_64", "cpu": "x86-64-v3", "threads": "1"}
LIMITS = Limits(wall_seconds=60)
NO_ROOM = "0/1 nodes are available: 1 Insufficient nvidia.com/gpu."
BUSY = f"{NO_ROOM} preemption: 0/1 nodes are available: 1 No preemption victims found for incoming pod."
FULL = "Pod ephemeral local storage usage exceeds the total limit of containers 1Gi."
GONE = b"unable to retrieve container logs for containerd://61a93aa1"


@pytest.fixture
def kube(slow: None) -> Iterator[Kube]:
    with serving_kube() as running:
        yield running


class Workflow:
    """Runs the pods of one workflow in order."""

    def __init__(self, kube: Kube, job: Job, folder: Path, **cluster: Any) -> None:
        self.kube, self.folder = kube, folder
        (folder / "job").write_text(json.dumps({**asdict(job), "requires": {"organisation": "acme", **job.requires}}))
        self.environ = {
            "POLYSHARE_JOB": str(folder / "job"),
            "POLYSHARE_CLUSTER": json.dumps({"image": "functions", "patience": 2, **cluster}),
            "POLYSHARE_WORKFLOW": "w-1",
            "POLYSHARE_WORKFLOW_UID": "uid",
        }
        (folder / "claim").mkdir()

    def step(self) -> WorkflowStep:
        client = httpx.Client(trust_env=False)
        return WorkflowStep(
            self.environ, client, api=lambda: self.kube.api(self.folder), root=self.folder / "claim", out=self.folder
        )

    def start(self) -> None:
        """Perform a training until its run exists. The step's pod is then lost, so the next `perform` repeats it."""
        with (
            mock.patch.object(ClosedTraining, "_follow", side_effect=KeyboardInterrupt),
            pytest.raises(KeyboardInterrupt),
        ):
            self.step().perform()

    def manifest(self) -> dict[str, Any]:
        return dict(self.kube.objects["jobs", "w-1-run"])

    def container(self) -> dict[str, Any]:
        return dict(self.manifest()["spec"]["template"]["spec"]["containers"][0])

    def environ_of_run(self) -> dict[str, str]:
        return {item["name"]: item["value"] for item in self.container()["env"]}


def job_of(platform: Platform, **document: Any) -> Job:
    document = {"environment": IMAGE, "parameters": {"depth": 3}, **document}
    return platform.add("train", {"train": {"d.csv": b"1"}, "test": {"t.csv": b"2"}}, **document)


def run(kube: Kube, status: Mapping[str, Any], log: bytes = b"", name: str = "w-1-run") -> None:
    """A run's Job and pod in the cluster."""
    first = {"terminated": {"exitCode": 0, "message": json.dumps(MACHINE)}}
    labels = {"batch.kubernetes.io/job-name": name}
    kube.objects["jobs", name] = {"metadata": {"name": name, "uid": name}, "status": {}}
    kube.objects["pods", name + "-x"] = {
        "metadata": {"name": name + "-x", "labels": labels},
        "status": {"initContainerStatuses": [{"name": "offline", "image": "f", "state": first}], **status},
    }
    kube.logs[name + "-x", "run"] = log


def ended(code: int, **more: Any) -> dict[str, Any]:
    done = {"exitCode": code, "startedAt": "2026-11-25T10:00:00Z", "finishedAt": "2026-11-25T10:00:07Z", **more}
    phase = "Failed" if code else "Succeeded"
    return {"phase": phase, "containerStatuses": [{"name": "run", "image": "i", "state": {"terminated": done}}]}


def waiting(reason: str, message: str, image: str = "no/such") -> dict[str, Any]:
    state = {"waiting": {"reason": reason, "message": message}}
    return {"phase": "Pending", "containerStatuses": [{"name": "run", "image": image, "state": state}]}


def condition(kind: str, status: str, message: str) -> dict[str, Any]:
    return {"conditions": [{"type": kind, "status": status, "message": message}]}


def watch(kube: Kube, folder: Path, patience: float = 0, log: list[str] | None = None, then=None) -> PodOutcome:
    """`log` gets the reasons to wait and the run's output. `then` changes the cluster after two polls."""
    report = ([] if log is None else log).append
    polls = itertools.count()

    def before_poll() -> bool:
        if next(polls) == 2 and then:
            then()
        return False

    options = {
        "cancelled": before_poll,
        "on_log": report,
        "on_wait": report,
        "is_bound": False,
        "images": "here/env-",
    }
    return follow(kube.api(folder), "w-1-run", LIMITS, patience, **options)


def test_place_sizes_the_claim_and_asks_for_the_room_of_the_run(kube: Kube, platform: Platform, tmp_path: Path) -> None:
    job = job_of(platform, limits={"gpus": 2, "memory_bytes": 2**33, "cpus": 4})
    job = replace(job, requires={"volume": str(20 * 2**30), "volume_class": "fast"})
    workflow = Workflow(kube, job, tmp_path, queue="{organisation}", node_selector={"pool": "gpu"})
    workflow.environ["POLYSHARE_NODE"] = "of-the-step"
    asked = []

    def schedule() -> None:
        wait_until(lambda: "for its turn in the cluster's queue" in str(platform.reports.get(job.id)))
        asked.extend(kube.of("jobs"))
        run(kube, {"phase": "Pending"}, name="w-1-run-room")
        kube.objects["pods", "w-1-run-room-x"]["spec"] = {"nodeName": "large"}

    with ThreadPoolExecutor() as pool:
        pool.submit(schedule)
        workflow.step().place()
    assert (tmp_path / "node").read_text() == "large"
    assert kube.of("jobs") == []
    (claim,) = kube.of("persistentvolumeclaims")
    assert (claim["spec"]["storageClassName"], claim["spec"]["resources"]["requests"]["storage"]) == ("fast", "27Gi")
    workflow.start()
    room, real = (described["spec"]["template"]["spec"] for described in (asked[0], workflow.manifest()))
    assert room["containers"][0]["resources"] == real["containers"][0]["resources"]
    assert (room["nodeSelector"], room["volumes"]) == (real["nodeSelector"], real["volumes"])
    assert "affinity" not in room


@pytest.mark.parametrize(("limits", "is_held"), [({"gpus": 1}, True), ({"cpus": 4}, True), ({}, False)])
def test_the_room_of_a_large_run_is_held_until_that_run_exists(kube, platform, tmp_path, limits, is_held):
    workflow = Workflow(kube, job_of(platform, limits=limits), tmp_path, placed_priority="first")
    run(kube, running(), name="w-1-run-room")
    kube.objects["pods", "w-1-run-room-x"]["spec"] = {"nodeName": "large"}
    workflow.step().place()
    assert len(kube.of("jobs")) == is_held
    kube.objects["pods", "p"] = {"metadata": {"labels": {"batch.kubernetes.io/job-name": "w-1-run"}}}
    workflow.start()
    assert kube.of("jobs") == [workflow.manifest()]
    assert workflow.manifest()["spec"]["template"]["spec"].get("priorityClassName") == ("first" if is_held else None)


def test_a_job_without_room_fails_before_it_fetches(kube: Kube, platform: Platform, tmp_path: Path) -> None:
    job = job_of(platform)
    run(kube, {"phase": "Pending", **condition("PodScheduled", "False", NO_ROOM)}, name="w-1-run-room")
    Workflow(kube, job, tmp_path, patience=0).step().place()
    assert (tmp_path / "node").read_text() == ""
    assert platform.completions[job.id]["reason"].endswith(f"no node can take it: {NO_ROOM}")


def test_a_run_that_lost_its_room_gets_another_attempt(kube: Kube, platform: Platform, tmp_path: Path) -> None:
    workflow = Workflow(kube, job_of(platform), tmp_path, patience=0)
    workflow.start()
    run(kube, {"phase": "Pending", **condition("PodScheduled", "False", NO_ROOM)})
    with pytest.raises(Disrupted, match="no more room where its volume is"):
        workflow.step().perform()


def test_a_job_behind_other_work_gives_up_its_turn_but_never_fails(kube, platform, tmp_path):
    job = job_of(platform)
    run(kube, {"phase": "Pending", **condition("PodScheduled", "False", BUSY)}, name="w-1-run-room")
    with pytest.raises(Disrupted, match=GIVES_UP_TURN):
        Workflow(kube, job, tmp_path, patience=0).step().place()
    assert job.id not in platform.completions


def test_a_training_whose_node_was_taken_goes_back_to_the_queue(kube, platform, tmp_path, monkeypatch):
    monkeypatch.setattr(following, "_GROWTH", 0.0)
    run(kube, running(), name="other")
    kube.objects["pods", "other-x"]["metadata"]["labels"]["polyshare.runs"] = "closed"
    workflow = Workflow(kube, job_of(platform), tmp_path, patience=1800)
    workflow.start()
    run(kube, {"phase": "Pending", **condition("PodScheduled", "False", BUSY)})
    with pytest.raises(Disrupted, match=GIVES_UP_TURN):
        workflow.step().perform()


def test_a_run_behind_our_own_runs_keeps_its_turn(kube, tmp_path):
    run(kube, running(), name="other")
    kube.objects["pods", "other-x"]["metadata"]["labels"]["polyshare.runs"] = "cells"
    run(kube, {"phase": "Pending", **condition("PodScheduled", "False", BUSY)})
    options = {"cancelled": lambda: False, "on_wait": lambda _: run(kube, ended(0))}
    assert follow(kube.api(tmp_path), "w-1-run", LIMITS, 0, **options).finished.status == "done"


@pytest.mark.parametrize(("used", "is_busy"), [("pods=500", True), ("requests.cpu=0", False)])
def test_a_quota_fails_only_a_run_that_exceeds_it_alone(kube, tmp_path, used, is_busy):
    kube.objects["jobs", "w-1-run"] = {"metadata": {"name": "w-1-run", "uid": "u"}, "status": {}}
    about = {"involvedObject": {"kind": "Job", "name": "w-1-run"}, "reason": "FailedCreate"}
    message = f"forbidden: exceeded quota: jobs, requested: pods=1, used: {used}, limited: pods=500"
    kube.objects["events", "e"] = {"metadata": {"name": "e"}, "message": message, **about}
    with pytest.raises(Disrupted, match=GIVES_UP_TURN) if is_busy else nullcontext():
        assert "exceeded quota" in watch(kube, tmp_path).finished.reason


@pytest.mark.parametrize("first_code", [0, 137])
@pytest.mark.parametrize("cause", [FULL, "The node was low on resource: memory."])
def test_a_run_that_the_kubelet_evicts_keeps_its_checkpoints(kube, platform, tmp_path, cause, first_code):
    job = job_of(platform)
    workflow = Workflow(kube, job, tmp_path)
    workflow.start()
    (tmp_path / "claim/work/checkpoints/step").write_bytes(b"7")
    (tmp_path / "claim/temporary/tmp/unpacked").write_bytes(b"1")
    first = {"name": "offline", "image": "f", "state": {"terminated": {"exitCode": first_code}}}
    run(kube, {**ended(137), "reason": "Evicted", "message": cause, "initContainerStatuses": [first]})
    kube.gone_logs = GONE
    with nullcontext() if cause == FULL else pytest.raises(Disrupted, match="low on resource"):
        workflow.step().perform()
        assert platform.completions[job.id]["reason"].endswith(FULL)
        assert GONE not in platform.contents(job, platform.completions[job.id]["report"])["run.log"]
    kept = platform.saved(job) if cause == FULL else platform.contents(job, platform.checkpoints[job.id])
    assert kept == {"saved/checkpoints/step": b"7"}
    assert not (tmp_path / "claim/temporary").exists()


def test_a_log_is_requested_again_after_a_server_error(kube, tmp_path):
    run(kube, ended(1), b"the cause\n")
    kube.down = True
    threading.Timer(0.3, lambda: setattr(kube, "down", False)).start()
    assert b"".join(kube.api(tmp_path).log("w-1-run-x", "run")) == b"the cause\n"


def test_training_runs_all_steps(kube: Kube, platform: Platform, tmp_path: Path) -> None:
    job = job_of(platform)
    workflow = Workflow(kube, job, tmp_path)
    workflow.start()
    seen = {m["mountPath"]: (m.get("subPath"), m.get("readOnly")) for m in workflow.container()["volumeMounts"]}
    assert seen["/opt/ml/input/data/train"] == ("work/input/data/train", True)
    assert seen["/opt/ml/model"] == ("work/model", False)
    claim = tmp_path / "claim"
    assert (claim / seen["/opt/ml/input/data/train"][0] / "d.csv").read_bytes() == b"1"
    run(kube, ended(0), b"on\nand on\n")
    (claim / "work" / "model" / "m.bin").write_bytes(b"model")
    workflow.step().perform()
    completion = platform.completions[job.id]
    assert completion["outcome"] == "trained", completion["reason"]
    assert platform.result(job) == {"m.bin": b"model"}
    assert [item["path"] for item in completion["report"]] == ["run.log"]
    predicate = completion["run"]["predicate"]
    assert predicate["runDetails"]["builder"]["id"] == "urn:polyshare:runner:argo:1"
    assert predicate["runDetails"]["metadata"]["polyshare"]["seconds"] == 7
    assert predicate["buildDefinition"]["internalParameters"]["class"] == MACHINE
    names = [item["name"] for item in predicate["buildDefinition"]["resolvedDependencies"]]
    assert names == ["dataset", "oci:registry.example.org/trainer"]
    stages = list(dict.fromkeys(stage for stage, _ in platform.reports[job.id]))
    assert stages == ["preparing", "fetching", "running", "publishing"]


def test_a_run_outlives_a_step_that_is_evicted_alone(kube, platform, tmp_path, monkeypatch):
    monkeypatch.setattr(closed_training, "_DRAIN_SECONDS", 0)
    job = job_of(platform)
    workflow = Workflow(kube, job, tmp_path)
    workflow.start()
    (tmp_path / "claim/work/model/m.bin").write_bytes(b"model")
    run(kube, running())
    threading.Thread(target=evict_the_step, args=(platform, job)).start()
    with pytest.raises(Unavailable, match="the run goes on"):
        workflow.step().perform()
    assert len(kube.of("jobs")) == 1
    run(kube, ended(0))
    workflow.step().perform()
    assert platform.result(job) == {"m.bin": b"model"}


def test_a_drained_step_uploads_the_checkpoints_before_it_ends(kube, platform, tmp_path):
    job = job_of(platform)
    workflow = Workflow(kube, job, tmp_path)
    workflow.start()
    run(kube, running())

    def drain():
        evict_the_step(platform, job)
        (tmp_path / "claim/work/checkpoints/step").write_bytes(b"7")
        run(kube, {**ended(143), **condition("DisruptionTarget", "True", "drained")})

    threading.Thread(target=drain).start()
    with pytest.raises(Disrupted, match="drained"):
        workflow.step().perform()
    assert platform.contents(job, platform.checkpoints[job.id]) == {"saved/checkpoints/step": b"7"}


def evict_the_step(platform, job):
    wait_until(lambda: "running" in [stage for stage, _ in platform.reports[job.id]])
    signal.raise_signal(signal.SIGTERM)


def test_run_has_no_network_no_privileges_and_only_its_folders(kube: Kube, platform: Platform, tmp_path: Path) -> None:
    workflow = Workflow(kube, job_of(platform), tmp_path)
    workflow.start()
    manifest = workflow.manifest()
    pod = manifest["spec"]["template"]["spec"]
    assert manifest["spec"]["template"]["metadata"]["labels"]["polyshare.network"] == "none"
    assert manifest["spec"]["backoffLimit"] == 0
    assert (pod["automountServiceAccountToken"], pod["enableServiceLinks"]) == (False, False)
    assert pod["securityContext"]["runAsNonRoot"] is True
    assert pod["securityContext"]["seccompProfile"] == {"type": "RuntimeDefault"}
    for container in (*pod["initContainers"], *pod["containers"]):
        context = container["securityContext"]
        assert (context["readOnlyRootFilesystem"], context["allowPrivilegeEscalation"]) == (True, False)
        assert context["capabilities"] == {"drop": ["ALL"]}
        assert {"cpu", "memory", "ephemeral-storage"} <= container["resources"]["limits"].keys()
    paths = [mount.get("subPath") for mount in workflow.container()["volumeMounts"]]
    assert sorted(path for path in paths if path) == [
        "temporary/home", "temporary/tmp", "work/checkpoints", "work/input/config", "work/input/data/test",
        "work/input/data/train", "work/model", "work/output",
    ]  # fmt: skip
    storage = [amounts["ephemeral-storage"] for amounts in workflow.container()["resources"].values()]
    assert storage == ["1Gi", "1Gi"], "GKE Autopilot lowers a limit to its request"
    assert "secret" not in json.dumps(manifest), "the run has neither the token nor a volume with it"
    assert workflow.container()["args"] == ["train"]
    assert "command" not in workflow.container()


def test_argo_and_kubernetes_substitute_nothing_in_parameters(kube: Kube, platform: Platform, tmp_path: Path) -> None:
    hostile = "{{workflow.uid}} {{=1+1}} $(HOME) $$(HOME)"
    workflow = Workflow(kube, job_of(platform, parameters={"x": hostile}), tmp_path)
    workflow.start()
    assert workflow.environ_of_run()["SM_HP_X"] == hostile.replace("$", "$$")


def test_a_gpu_is_requested_on_nodes_that_have_one(kube: Kube, platform: Platform, tmp_path: Path) -> None:
    toleration = {"key": "gpu", "operator": "Exists"}
    place = {"node_selector": {"pool": "gpu"}, "tolerations": [toleration]}
    workflow = Workflow(kube, job_of(platform, limits={"gpus": 2}), tmp_path, **place)
    workflow.start()
    pod = workflow.manifest()["spec"]["template"]["spec"]
    assert workflow.container()["resources"]["limits"]["nvidia.com/gpu"] == "2"
    assert (pod["nodeSelector"], pod["tolerations"]) == ({"pool": "gpu"}, [toleration])
    assert workflow.environ_of_run()["SM_NUM_GPUS"] == "2"


def test_a_uv_environment_runs_in_the_image_built_from_its_lock(kube: Kube, platform: Platform, tmp_path: Path) -> None:
    job = job_of(platform, environment="uv:sklearn@sha256:" + "cd" * 32)
    workflow = Workflow(kube, job, tmp_path, images="registry.example.org/polyshare/")
    workflow.start()
    assert workflow.container()["image"] == "registry.example.org/polyshare/sklearn:" + "cd" * 16
    assert workflow.container()["command"] == ["python", "/opt/polyshare/programs/train.py", "train"]


def test_a_uv_environment_without_a_registry_fails_and_names_the_parameter(
    kube: Kube, platform: Platform, tmp_path: Path
) -> None:
    job = job_of(platform, environment="uv:sklearn@sha256:" + "cd" * 32)
    Workflow(kube, job, tmp_path).step().perform()
    assert "set the parameter `images`" in platform.completions[job.id]["reason"]


def test_a_fenced_attempt_stops(kube: Kube, platform: Platform, tmp_path: Path) -> None:
    job = job_of(platform)
    workflow = Workflow(kube, job, tmp_path)
    workflow.start()
    platform.cancelled.add(job.id)
    kube.objects["jobs", "w-1-run"] = {"metadata": {"name": "w-1-run"}, "status": {}}
    workflow.step().perform()
    assert kube.of("jobs") == [], "the run was deleted"
    assert job.id not in platform.completions


@pytest.mark.parametrize(
    ("status", "verdict", "reason"),
    [
        (ended(3), "failed", "exit code 3"),
        (ended(139), "failed", "signal 11"),
        (ended(137, reason="OOMKilled"), "memory", "used all of its memory; the limit is 2147483648 bytes"),
        (ended(128, reason="StartError", message='exec: "train": not found'), "failed", 'not be started: exec'),
        ({**ended(137), "reason": "DeadlineExceeded"}, "time", "longer than its limit of 60 s"),
        (
            {**ended(137), "reason": "Evicted", "message": FULL},
            "disk",
            "wrote more than its limit",
        ),
    ],
)  # fmt: skip
def test_the_reason_of_a_failed_run(
    kube: Kube, tmp_path: Path, status: dict[str, Any], verdict: str, reason: str
) -> None:
    run(kube, status)
    finished = watch(kube, tmp_path).finished
    assert finished.status == verdict
    assert reason in finished.reason


@pytest.mark.parametrize(
    "status",
    [
        {**ended(137), "reason": "Evicted", "message": "The node was low on resource: memory."},
        {**ended(143), **condition("DisruptionTarget", "True", "The node was low on")},
        {**ended(0), **condition("DisruptionTarget", "True", "The node was low on")},  # it handled SIGTERM
        {"phase": "Running", **condition("DisruptionTarget", "True", "The node was low on")},
    ],
)  # fmt: skip
def test_run_ended_by_the_cluster_is_disrupted(kube: Kube, tmp_path: Path, status: dict[str, Any]) -> None:
    run(kube, status)
    with pytest.raises(Disrupted, match="node was low on"):
        watch(kube, tmp_path)


def test_a_run_is_disrupted_while_its_pod_is_deleted(kube: Kube, tmp_path: Path) -> None:
    run(kube, ended(143))
    kube.objects["pods", "w-1-run-x"]["metadata"]["deletionTimestamp"] = "2026-12-24T12:00:00Z"
    with pytest.raises(Disrupted):
        watch(kube, tmp_path)


def test_a_run_that_the_clusters_queue_ends_is_disrupted(kube: Kube, tmp_path: Path) -> None:
    began = {"running": {"startedAt": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())}}
    run(kube, {"phase": "Running", "containerStatuses": [{"name": "run", "state": began}]})
    with pytest.raises(Disrupted, match="to run others"):
        watch(kube, tmp_path, then=lambda: kube.objects["jobs", "w-1-run"].update(spec={"suspend": True}))


def test_a_run_whose_pod_was_deleted_is_disrupted(kube: Kube, tmp_path: Path) -> None:
    over = {"type": "Failed", "status": "True", "message": "Job has reached the specified backoff limit"}
    kube.objects["jobs", "w-1-run"] = {"metadata": {"name": "w-1-run"}, "status": {"conditions": [over]}}
    with pytest.raises(Disrupted, match="backoff limit"):
        watch(kube, tmp_path)


@pytest.mark.parametrize(
    ("status", "reason"),
    [
        (waiting("InvalidImageName", "couldn't parse image name"), "InvalidImageName"),
        (
            {"phase": "Pending", **condition("PodScheduled", "False", NO_ROOM)},
            f"no node can take it: {NO_ROOM}",
        ),
    ],
)  # fmt: skip
def test_run_that_cannot_start_fails_with_the_reason(
    kube: Kube, tmp_path: Path, status: dict[str, Any], reason: str
) -> None:
    run(kube, status)
    log: list[str] = []
    finished = watch(kube, tmp_path, log=log).finished
    assert finished.status == "failed"
    assert reason in finished.reason
    assert reason in log[0]
    assert kube.of("jobs") == []


def test_a_run_that_no_node_could_ever_take_fails_soon_unless_the_cluster_grows(
    kube: Kube, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(following, "_GROWTH", 0.0)
    too_large = f"{NO_ROOM} preemption: 0/1 nodes are available: 1 Preemption is not helpful for scheduling."
    full = f"{NO_ROOM} preemption: 0/1 nodes are available: 1 No preemption victims found for incoming pod."
    drained = too_large.replace("Insufficient nvidia.com/gpu", "node(s) were unschedulable")
    cases = (too_large, False, True), (too_large, True, False), (full, False, False), (drained, False, False)
    for message, grows, fails in cases:
        run(kube, {"phase": "Pending", **condition("PodScheduled", "False", message)})
        if grows:
            about = {"involvedObject": {"kind": "Pod", "name": "w-1-run-x"}, "reason": "TriggeredScaleUp"}
            kube.objects["events", "e"] = {"metadata": {"name": "e"}, "message": "pod triggered scale-up", **about}
        outcome = watch(kube, tmp_path, patience=60, then=lambda: run(kube, ended(0)))
        assert outcome.finished.status == ("failed" if fails else "done")
        kube.objects.clear()


@pytest.mark.parametrize(("patience", "status"), [(60, "done"), (0, "failed")])
def test_a_run_waits_for_the_gpu_of_a_node_that_another_pod_got(kube, tmp_path, monkeypatch, patience, status) -> None:
    monkeypatch.setattr(following, "_GROWTH", 0.0)
    no_driver = f"{NO_ROOM} preemption: 0/1 nodes are available: 1 Preemption is not helpful for scheduling."
    run(kube, {"phase": "Pending", **condition("PodScheduled", "False", no_driver)})
    about = {"involvedObject": {"kind": "Pod", "name": "w-0-place-1"}, "reason": "TriggeredScaleUp"}
    kube.objects["events", "e"] = {"metadata": {"name": "e"}, "message": "pod triggered scale-up", **about}
    options = {"cancelled": lambda: False, "on_wait": lambda _: run(kube, ended(0)), "is_bound": False}
    assert follow(kube.api(tmp_path), "w-1-run", LIMITS, patience, **options).finished.status == status


def test_a_later_attempt_waits_for_the_node_that_it_fitted(kube, platform, tmp_path, monkeypatch) -> None:
    monkeypatch.setattr(following, "_GROWTH", 0.0)
    lost = f"{NO_ROOM} preemption: 0/1 nodes are available: 1 Preemption is not helpful for scheduling."
    run(kube, {"phase": "Pending", **condition("PodScheduled", "False", lost)}, name="w-1-run-room")
    job = replace(job_of(platform), attempt=2)
    platform.jobs[job.id]["attempt"] = 2
    with ThreadPoolExecutor(1) as pool:
        placed = pool.submit(Workflow(kube, job, tmp_path, patience=60).step().place)
        wait_until(lambda: "waiting" in [stage for stage, _ in platform.reports.get(job.id, [])])
        kube.objects["pods", "w-1-run-room-x"].update(spec={"nodeName": "back"})
        placed.result()
    assert (tmp_path / "node").read_text() == "back"


def test_autoscalers_leave_the_nodes_of_runs_and_steps_alone(kube, platform, tmp_path) -> None:
    workflow = Workflow(kube, job_of(platform), tmp_path)
    workflow.start()
    annotations = workflow.manifest()["spec"]["template"]["metadata"]["annotations"]
    assert annotations["karpenter.sh/do-not-disrupt"] == "true"
    templates = [one for one in manifests() if one["kind"] == "WorkflowTemplate"]
    assert [template["spec"]["podMetadata"]["annotations"] for template in templates] == [annotations] * 3


def test_pytorch_needs_no_compiler_in_a_run(kube, platform, tmp_path) -> None:
    workflow = Workflow(kube, job_of(platform, limits={"gpus": 1}), tmp_path)
    workflow.start()
    assert workflow.environ_of_run()["TORCH_DISABLE_NATIVE_JIT"] == "1"


def test_a_training_waits_for_its_turn_in_the_clusters_queue(kube: Kube, platform: Platform, tmp_path: Path) -> None:
    workflow = Workflow(kube, job_of(platform), tmp_path, queue="{organisation}-gpus")
    workflow.start()
    described = workflow.manifest()
    assert described["metadata"]["labels"]["kueue.x-k8s.io/queue-name"] == "acme-gpus"
    assert described["spec"]["suspend"] is True
    kube.objects["jobs", "w-1-run"] = {"metadata": {"name": "w-1-run"}, "spec": {"suspend": True}, "status": {}}
    log: list[str] = []
    assert watch(kube, tmp_path, log=log, then=lambda: run(kube, ended(0))).finished.status == "done"
    assert log[0] == "for its turn in the cluster's queue"


def test_a_run_waits_for_the_image_of_an_earlier_release_without_limit(kube: Kube, tmp_path: Path) -> None:
    run(kube, waiting("ImagePullBackOff", "Back-off pulling image", f"here/env-sklearn:{'0' * 32}"))
    log: list[str] = []
    assert watch(kube, tmp_path, log=log, then=lambda: run(kube, ended(0))).finished.status == "done"
    assert log[0].startswith("image here/env-sklearn:000")
    assert log[0].endswith("`infra/images/build.sh uv:sklearn here/env-` in a checkout of its release")


def test_a_run_fails_without_its_image_and_names_the_command_that_adds_it(kube: Kube, tmp_path: Path) -> None:
    run(
        kube,
        waiting(
            "ErrImagePull", "denied", str(EnvironmentImage.of(environment.resolve_environment("uv:gate"), "here/env-"))
        ),
    )
    reason = watch(kube, tmp_path).finished.reason
    assert reason.endswith("lacks uv:gate, an operator adds it with `infra/images/build.sh uv:gate here/env-`")


def test_a_run_fails_without_its_users_image(kube: Kube, tmp_path: Path) -> None:
    run(kube, waiting("ErrImagePull", "denied"))
    assert watch(kube, tmp_path).finished.reason.endswith("image no/such can't be pulled (ErrImagePull): denied")


@pytest.mark.parametrize(("gpus", "runtime_class"), [(0, None), (1, "nvidia")])
def test_only_runs_with_gpus_get_their_runtime_class(kube, platform, tmp_path, gpus, runtime_class):
    workflow = Workflow(kube, job_of(platform, limits={"gpus": gpus}), tmp_path, runtime_class="nvidia")
    workflow.start()
    assert workflow.manifest()["spec"]["template"]["spec"].get("runtimeClassName") == runtime_class
    (container,) = workflow.manifest()["spec"]["template"]["spec"]["containers"]
    assert ({"name": "NVIDIA_VISIBLE_DEVICES", "value": "void"} in container["env"]) == (not gpus)


def test_the_kubelet_ends_a_run_at_its_time_limit_and_keeps_its_log(kube: Kube, tmp_path: Path) -> None:
    started = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() - 100))
    state = {"running": {"startedAt": started}}
    run(
        kube,
        {"phase": "Running", "containerStatuses": [{"name": "run", "image": "i", "state": state}]},
        b"still here\n",
    )
    log: list[str] = []

    def kubelet() -> None:
        pod = kube.of("pods")[0]
        assert pod["spec"]["activeDeadlineSeconds"] == 1
        pod["status"] = {**ended(137), "reason": "DeadlineExceeded"}

    assert watch(kube, tmp_path, patience=30, log=log, then=kubelet).finished.status == "time"
    assert set(log) == {"still here\n"}


def running() -> dict[str, Any]:
    state = {"running": {"startedAt": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())}}
    return {"phase": "Running", "containerStatuses": [{"name": "run", "image": "i", "state": state}]}


def test_a_cancelled_run_gets_its_grace_and_keeps_its_work(kube, platform, tmp_path):
    job = job_of(platform)
    workflow = Workflow(kube, job, tmp_path)
    workflow.start()
    assert workflow.manifest()["spec"]["template"]["spec"]["terminationGracePeriodSeconds"] == 30
    run(kube, running())
    (pod,) = kube.of("pods")
    platform.stopping.add(job.id)

    def end_in_order():
        wait_until(lambda: pod.get("spec") == {"activeDeadlineSeconds": 1})
        pod["status"] |= {"phase": "Failed", "reason": "DeadlineExceeded"}
        time.sleep(1.5)
        (tmp_path / "claim/work/model/last.ckpt").write_bytes(b"9")
        pod["status"] = ended(0)

    with ThreadPoolExecutor() as pool:
        pool.submit(end_in_order)
        workflow.step().perform()
    assert platform.completions[job.id]["reason"] == "the training failed: it was cancelled"
    assert (platform.result(job), platform.saved(job)) == ({}, {"saved/model/last.ckpt": b"9"})


def test_the_next_attempt_resumes_from_the_checkpoints_of_an_evicted_run(kube, platform, tmp_path):
    job = job_of(platform)
    workflow = Workflow(kube, job, tmp_path)
    workflow.start()
    run(kube, {**running(), **condition("DisruptionTarget", "True", "drained")})

    def save_on_sigterm():
        (tmp_path / "claim/work/checkpoints/step").write_bytes(b"7")
        del kube.objects["pods", "w-1-run-x"]

    threading.Timer(0.5, save_on_sigterm).start()
    with pytest.raises(Disrupted, match="drained"):
        workflow.step().perform()
    assert job.id not in platform.completions
    kept = platform.contents(job, platform.checkpoints[job.id])
    assert kept == {"saved/checkpoints/step": b"7"}

    second, folder = (
        platform.add("train", {RESUMED: kept}, environment=IMAGE, resumed_from=LOST_ATTEMPT),
        tmp_path / "2",
    )
    folder.mkdir()
    workflow = Workflow(kube, second, folder)
    workflow.start()
    (mount,) = (one for one in workflow.container()["volumeMounts"] if one["mountPath"] == "/opt/ml/checkpoints")
    assert (folder / "claim" / mount["subPath"] / "step").read_bytes() == b"7"
    assert not mount["readOnly"]
    (folder / "claim/work/model/m").write_bytes(b"model")
    run(kube, ended(0))
    workflow.step().perform()
    completion = platform.completions[second.id]
    assert completion["metadata"]["resumed_from"] == LOST_ATTEMPT
    assert completion["run"]["predicate"]["buildDefinition"]["internalParameters"]["resumedFrom"] == LOST_ATTEMPT


def test_run_fails_if_the_network_stays_open(kube: Kube, tmp_path: Path) -> None:
    failed = {"name": "offline", "image": "f", "state": {"terminated": {"exitCode": 1}}}
    failed["state"]["terminated"]["message"] = "its network is still open after 60 s\n"
    run(kube, {"phase": "Failed", "initContainerStatuses": [failed]})
    assert "could not be started: its network is still open" in watch(kube, tmp_path).finished.reason


def test_the_reason_of_a_failure_leads_to_the_log_and_has_a_hint_about_root(
    kube: Kube, platform: Platform, tmp_path: Path
) -> None:
    job = job_of(platform)
    workflow = Workflow(kube, job, tmp_path)
    workflow.start()
    run(kube, ended(1), b"...\nPermissionError: Permission denied: '/etc/x'\n")
    workflow.step().perform()
    reason = platform.completions[job.id]["reason"]
    log = platform.contents(job, platform.completions[job.id]["report"])["run.log"]
    assert log.endswith(b"... / PermissionError: Permission denied: '/etc/x'\n")
    assert "exit code 1 (its log says why)" in reason
    assert "Runs are never root" in reason


def test_a_step_is_repeated_when_the_api_server_is_down_for_long(kube: Kube, tmp_path: Path) -> None:
    kube.down = True
    with pytest.raises(Unavailable, match="503"):
        watch(kube, tmp_path)


def test_an_ingest_is_one_step(kube: Kube, platform: Platform, tmp_path: Path) -> None:
    job = platform.add("ingest", {"inbox": {"a.csv": b"1", "b/c": b""}})
    Workflow(kube, job, tmp_path).step().perform()
    assert platform.result(job) == {"a.csv": b"1", "b/c": b""}


def test_each_run_of_a_translation_is_a_job_with_only_its_own_folders(
    kube: Kube, platform: Platform, tmp_path: Path
) -> None:
    rows = b"a,b,kind\n" + b"".join(b"%d,%d,%d\n" % (i, i * i % 7, i % 2) for i in range(60))
    (tmp_path / "training").mkdir()
    training = platform.add(
        "train", {"train": {"d.csv": rows}}, environment=environment.resolve_environment("uv:sklearn")
    )
    with httpx.Client(trust_env=False) as client:
        steps.perform(training, client, steps.Workspace(tmp_path / "training", CACHE))
    pinned = {name: environment.resolve_environment(f"uv:{name}") for name in ("translator-sklearn", "gate")}
    images = {f"r/{name}:{reference[-64:-32]}": reference for name, reference in pinned.items()}
    job = platform.add(
        "translate",
        {"model": platform.result(training), "test": {"t.csv": rows}, "python-packages": wheels.channel(tmp_path)},
        environment=pinned["translator-sklearn"],
        translate={"opset": None},
        gate=pinned["gate"],
        wall=300,
    )
    workflow = Workflow(kube, job, tmp_path, images="r/", patience=300)
    with kubelet.serving(kube, tmp_path / "claim", CACHE, images) as ran:
        workflow.step().perform()
    completion = platform.completions[job.id]
    assert completion["outcome"] == "translated", completion["reason"]
    assert platform.result(job).keys() == {"model.onnx", "certificate.json", "standalone.onnx", "standalone.json"}
    assert len(ran) >= 4
    stages = [stage for stage, _ in platform.reports[job.id]]
    assert "running" in stages[stages.index("waiting") :], "it is not running while it waits for a node"
    native = next(job for job in kube.of("jobs") if "predict.py" in json.dumps(job))
    seen = [m["subPath"] for m in native["spec"]["template"]["spec"]["containers"][0]["volumeMounts"] if "subPath" in m]
    assert not [path for path in seen if "onnx" in path or "candidate" in path or path.endswith("test")]
    for run_job in map(json.dumps, kube.of("jobs")):
        assert ("python-packages" in run_job) == ("r/translator-sklearn" in run_job)
    assert '"name": "greeting"' in json.dumps(completion["run"])


def test_the_model_and_a_scoring_program_get_closed_pods_with_only_their_own_files(kube, platform, tmp_path):
    gate, own = environment.resolve_environment("uv:gate"), environment.resolve_environment("uv:sklearn")
    scorer = {"hash": "0" * 64, "program": "score.py", "parameters": {}, "model_inputs": "parcels.csv"}
    scorer |= {"higher_is_better": [], "lower_is_better": ["cost"]}
    options = {"parameters": {}, "by": None, "least_rows": 1, "blind": False}
    channels = {"translation": translation(), "test": costs.holdout(ROWS), "code": {"score.py": costs.PROGRAM.encode()}}
    options |= {"scorer": scorer, "scorer_environment": own}
    job = platform.add("evaluate", channels, environment=gate, evaluate=options, wall=300)
    images = {str(EnvironmentImage.of(pinned, "r/")): pinned for pinned in (gate, own)}
    with kubelet.serving(kube, tmp_path / "claim", CACHE, images):
        Workflow(kube, job, tmp_path, images="r/", patience=300).step().perform()
    assert json.loads(platform.result(job)["evaluation.json"])["scores"]["cost"] == costs.cost_of_rule(ROWS)

    seen = {}
    for run in kube.of("jobs"):
        assert run["metadata"]["labels"]["polyshare.network"] == "none"
        (container,) = run["spec"]["template"]["spec"]["containers"]
        folders = [tmp_path / "claim" / one["subPath"] for one in container["volumeMounts"] if "subPath" in one]
        names = {file.name for folder in folders for file in folder.rglob("*")}
        seen[images[container["image"]]] = names & {"model.onnx", "parcels.csv", "late.txt", "score.py"}
    assert seen == {gate: {"model.onnx", "parcels.csv"}, own: {"parcels.csv", "late.txt", "score.py"}}


def test_training_installs_its_packages_in_its_own_pod(kube: Kube, platform: Platform, tmp_path: Path) -> None:
    code = {"train.py": b"import greeting\nopen('/opt/ml/model/m', 'w').write(greeting.VERSION)"}
    pinned = environment.resolve_environment("uv:sklearn")
    job = platform.add(
        "train", {"code": code, "python-packages": wheels.channel(tmp_path)}, environment=pinned, contract=2
    )
    with kubelet.serving(kube, tmp_path / "claim", CACHE, {str(EnvironmentImage.of(pinned, "r/")): pinned}):
        Workflow(kube, job, tmp_path, images="r/", patience=120).step().perform()
    assert platform.result(job) == {"m": b"1.0"}
    assert '"name": "greeting"' in json.dumps(platform.completions[job.id]["run"])


def test_the_log_survives_its_rotation_and_a_lost_step(kube, platform, tmp_path):
    job = job_of(platform)
    workflow = Workflow(kube, job, tmp_path)
    workflow.start()
    for output in (b"a\na\n", b"a\na\na\nb\nlast"):
        run(kube, ended(1), output)
        with mock.patch.object(ClosedTraining, "_publish"):  # the step is lost before that
            workflow.step().perform()
        kube.rotated["w-1-run-x", "run"] = 1
    workflow.step().perform()
    log = platform.contents(job, platform.completions[job.id]["report"])["run.log"]
    *lines, cause = log.splitlines()[1:]
    assert (lines, cause) == (output.splitlines(), b"b / last")


def test_the_log_shows_where_a_rotation_has_lost_lines(kube, platform, tmp_path):
    job = job_of(platform)
    workflow = Workflow(kube, job, tmp_path)
    workflow.start()
    run(kube, ended(1), b"first\n")
    with mock.patch.object(ClosedTraining, "_publish"):  # the step is lost before that
        workflow.step().perform()
    run(kube, ended(1), b"first\nlost\nlast\n")
    kube.rotated["w-1-run-x", "run"] = 2
    workflow.step().perform()
    log = platform.contents(job, platform.completions[job.id]["report"])["run.log"].decode()
    assert "first\n… lines may be missing here, because the node has rotated the log …\nlast\n" in log


def test_a_lost_run_passes_on_its_working_folder(kube, platform, tmp_path):
    channels = {"train": {"d": b"1"}, "code": {"train.py": b""}}
    job = platform.add("train", channels, environment=environment.resolve_environment("uv:sklearn"), contract=4)
    workflow = Workflow(kube, job, tmp_path, images="here/")
    workflow.start()
    (tmp_path / "claim/work/code/last.pt").write_bytes(b"7")
    kube.delete("jobs", "w-1-run")
    with pytest.raises(Disrupted):
        workflow.step().perform()
    assert platform.contents(job, platform.lost_work[job.id]) == {"last.pt": b"7"}
