"""The jobs of `doctor --cluster --end-to-end`, on the embedded stack. The cluster is a recorded one."""

from __future__ import annotations

import json

from harness.cluster import cluster_api
from harness.machines.machine import Machine
from polyshare import Client
from polyshare.runner.sandbox.gpus import gpus
from polyshare.stack.doctor.end_to_end import run_jobs


def test_each_job_is_a_finding(stack: Machine) -> None:
    answers = cluster_api.read("whole")
    answers["/api/v1/nodes"]["items"][0]["status"]["allocatable"]["nvidia.com/gpu"] = "1"
    command = ("doctor", "--cluster", "--namespace", "fn-doctor", "--end-to-end", "--json")
    with cluster_api.api_server(answers, stack.home) as kubeconfig:
        done = stack.polyshare(*command, expect=1, timeout=3600, environ={"KUBECONFIG": str(kubeconfig)})
    *_, dataset, training, translation, program, gpu = json.loads(done.stdout)["findings"]
    assert "is registered and verified" in dataset["found"]
    assert "is trained and verified" in training["found"]
    assert "is translated and verified" in translation["found"]
    assert all(finding["well"] for finding in (dataset, training, translation, program))
    assert (gpu["what"], gpu["well"]) == ("end to end: GPU training", bool(gpus()))
    assert gpu["well"] or "GPU" in gpu["found"]


def test_without_a_login_no_job_runs(stack: Machine) -> None:
    with Client(url=stack.state["url"], token="wrong") as client:
        (finding,) = run_jobs(client, print, gpu=False)
    assert not finding.well
    assert "polyshare login" in finding.advice
