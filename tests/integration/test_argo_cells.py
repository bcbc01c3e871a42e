"""Whole jobs in real cells, and what the runner does about their pods."""

import json
import time
from dataclasses import asdict, replace

import httpx
import pytest

from harness.cluster.cells import for_cells, sidecars
from harness.cluster.kube_stub import serving
from harness.paths import CACHE, ROOT
from harness.samples import wheels
from polyshare.core.domain.assets import Action
from polyshare.core.domain.evaluation import OPTIONS
from polyshare.core.domain.job import Job, RunState
from polyshare.runner.jobs.argo import cell_pod, in_cells
from polyshare.runner.jobs.argo.runner import ArgoRunner
from polyshare.runner.sandbox import environment

ROWS = {"digits.csv": (ROOT / "examples/digits/test/digits.csv").read_bytes()}
PINNED = "uv:sklearn@sha256:" + "0" * 64
NO_ROOM = "0/1 nodes are available: 1 Insufficient cpu. preemption: 0/1 nodes are available: 1 "
BUSY, TOO_LARGE = f"{NO_ROOM}No preemption victims found", f"{NO_ROOM}Preemption is not helpful"


def perform(platform, job, folder, *references):
    """Returns the job's files."""
    folder.mkdir()
    job = for_cells(job, *references)
    (folder / "job").write_text(json.dumps(asdict(job)))
    environ = {"POLYSHARE_JOB": folder / "job", "POLYSHARE_CLUSTER": json.dumps({"image": "steps", "images": "r/"})}
    environments = {reference: environment.prepare_environment(reference, CACHE) for reference in references}
    with sidecars(job, folder, environments), httpx.Client(trust_env=False) as client:
        in_cells.perform(environ, client, folder)
    completion = platform.completions[job.id]
    assert completion["outcome"] != "failed", platform.whole_reason(job)
    assert "kubernetes cell" in json.dumps(completion["run"])
    return platform.result(job)


def test_a_model_is_trained_translated_and_evaluated(slow, platform, tmp_path):
    trainer, translator, gate = (
        environment.resolve_environment(f"uv:{name}") for name in ("sklearn", "translator-sklearn", "gate")
    )
    training = platform.add("train", {"train": ROWS}, environment=trainer, wall=300)
    model = perform(platform, training, tmp_path / "train", trainer)
    assert b"accuracy" in platform.logs[training.id][0], "the log was sent while it ran"

    channels = {"model": model, "test": ROWS, "python-packages": wheels.channel(tmp_path)}
    job = platform.add("translate", channels, environment=translator, gate=gate, translate={}, wall=300)
    translation = perform(platform, job, tmp_path / "translate", translator, gate)
    assert translation.keys() == {"model.onnx", "certificate.json", "standalone.onnx", "standalone.json"}

    channels = {"translation": translation, "test": ROWS}
    job = platform.add(
        "evaluate",
        channels,
        environment=gate,
        evaluate=dict.fromkeys(OPTIONS) | {"parameters": {}, "least_rows": 1},
        wall=300,
    )
    (scores,) = perform(platform, job, tmp_path / "evaluate", gate).values()
    assert b'"accuracy"' in scores


@pytest.mark.exhaustive
@pytest.mark.parametrize("framework", ["torch", "tensorflow", "jax"])
def test_a_network_is_trained_and_translated(platform, tmp_path, framework):
    trainer, translator, gate = (
        environment.resolve_environment(f"uv:{name}") for name in (framework, f"translator-{framework}", "gate")
    )
    training = platform.add("train", {"train": ROWS}, environment=trainer, wall=600)
    channels = {"model": perform(platform, training, tmp_path / "train", trainer), "test": ROWS}
    job = platform.add("translate", channels, environment=translator, gate=gate, translate={}, wall=600)
    translation = perform(platform, job, tmp_path / "translate", translator, gate)
    assert json.loads(translation["certificate.json"])["verdict"] == "agrees"


def job_of(action=Action.TRAIN, **options):
    return for_cells(Job("j", 1, action, "", "", time.time() + 60), PINNED, PINNED, **options)


def test_only_a_first_attempt_with_our_own_programs_and_no_gpu_has_cells():
    job = job_of()
    assert cell_pod.cells_of(job) == {"main": f"<images>sklearn:{'0' * 32}"}
    assert not cell_pod.cells_of(replace(job, attempt=2))
    for change in ({"gpus": "1"}, {"own_runs": "{}"}):
        assert not cell_pod.cells_of(replace(job, requires={**job.requires, **change}))


def test_cells_request_one_run_and_get_no_token():
    job = job_of(Action.TRANSLATE)
    _, *cells = cell_pod.patch_of(job, cell_pod.cells_of(job), "")["initContainers"]
    assert sum(int(cell["resources"]["requests"]["memory"]) for cell in cells) == 2 * 1024**3
    assert sum(int(cell["resources"]["requests"]["cpu"].removesuffix("m")) for cell in cells) == 500
    for cell in cells:
        role = cell["name"].removeprefix("cell-")
        for mount in cell["volumeMounts"]:
            assert mount["name"] == f"shm-{role}" or mount["subPath"].startswith(f"cells/{role}/")


@pytest.mark.parametrize(("gibibytes", "claimed"), [(5, []), (20, ["27Gi"])])
def test_only_a_large_job_gets_a_claim(gibibytes, claimed):
    job = job_of(volume=gibibytes * 1024**3)
    volumes = cell_pod.patch_of(job, cell_pod.cells_of(job), "fast")["volumes"]
    claims = [volume["ephemeral"]["volumeClaimTemplate"]["spec"] for volume in volumes if "ephemeral" in volume]
    assert [claim["resources"]["requests"]["storage"] for claim in claims] == claimed
    assert all(claim["storageClassName"] == "fast" for claim in claims)


@pytest.mark.parametrize(
    ("cause", "seconds", "grows", "is_given_up"),
    [
        (TOO_LARGE, 30, False, False),
        (TOO_LARGE, 90, False, True),
        (TOO_LARGE, 90, True, False),
        (BUSY, 90, False, False),
        (BUSY, 2000, False, True),
        ("exceeded quota: jobs, requested: limits.memory=8Gi, used: limits.memory=0", 90, False, True),
    ],
)
def test_cells_that_cannot_start_say_why_and_give_way_to_closed_pods(cause, seconds, grows, is_given_up, tmp_path):
    with serving() as kube:
        runner = ArgoRunner(kube.api(tmp_path))
        runner.submit(job_of())
        (workflow,) = kube.of("workflows")
        assert {"name": "shape", "value": "cells"} in workflow["spec"]["arguments"]["parameters"]
        workflow["metadata"]["labels"]["workflows.argoproj.io/phase"] = "Running"
        since = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() - seconds))
        step = {"templateName": "cells", "phase": "Pending", "startedAt": since, "message": cause}
        workflow["status"] = {"nodes": {"1": step}}
        if "quota" not in cause:
            labels = {"workflows.argoproj.io/workflow": "j-1", "polyshare.runs": "cells"}
            status = {"conditions": [{"type": "PodScheduled", "status": "False", "message": cause}]}
            kube.create("pods", {"metadata": {"name": "p", "labels": labels}, "status": status})
        if grows:
            about = {"involvedObject": {"name": "p"}, "reason": "TriggeredScaleUp"}
            kube.create("events", {"metadata": {"name": "e"}, **about})
        state = runner.state("j")
        assert (state.state, state.detail.endswith(cause)) == (RunState.RUNNING, True)
        assert runner.rescue("j") == ""
        assert (runner.state("j") is None) == is_given_up
