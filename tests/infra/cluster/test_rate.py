"""Measure how fast a real API server accepts jobs and a real controller starts them (`pytest -s` prints it).

The workflows only suspend, so the rate of pods does not matter.
"""

from __future__ import annotations

import time
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from harness.cluster.submissions import submit
from harness.cluster.world import Cluster, get, kubectl
from polyshare.core.domain.job import RunState
from polyshare.core.transport.kubernetes import KubernetesApi
from polyshare.runner.jobs.argo.runner import ArgoRunner

COUNT = 300
WAITING = {
    "apiVersion": "argoproj.io/v1alpha1",
    "kind": "WorkflowTemplate",
    "metadata": {"name": "polyshare-train"},
    "spec": {"entrypoint": "main", "templates": [{"name": "main", "suspend": {}}]},
}


@pytest.fixture
def runner(cluster: Cluster, tmp_path: Path) -> Iterator[ArgoRunner]:
    kubectl("-n", cluster.namespace, "apply", "-f", "-", stdin=yaml.safe_dump(WAITING))
    try:
        named = cluster.settings(tmp_path)
        account = (named["runner_api"], named["runner_token_file"], named["runner_ca_file"], cluster.namespace)
        yield ArgoRunner(KubernetesApi.of_service_account(*account))
    finally:
        kubectl("-n", cluster.namespace, "delete", "workflows,secrets", "-l", "polyshare.job", "--wait=false")
        cluster.apply()


@pytest.mark.timeout(900)
def test_rate_of_submission_and_start(cluster: Cluster, runner: ArgoRunner) -> None:
    started = time.perf_counter()
    seconds = submit(runner, COUNT, "rate")
    print(f"\nsubmitted: {60 * COUNT / seconds:.0f} a minute")
    selector = "polyshare.job,workflows.argoproj.io/phase=Running"
    while (found := len(get("-n", cluster.namespace, "workflows", "-l", selector)["items"])) < COUNT:
        assert time.perf_counter() - started < 600, f"only {found} of {COUNT} were started"
        time.sleep(1)
    print(f"started by the controller: {60 * COUNT / (time.perf_counter() - started):.0f} a minute")
    state = runner.state(f"rate-{COUNT - 1}")
    assert state is not None
    assert state.state is RunState.RUNNING
    runner.cancel("rate-0")
    assert runner.state("rate-0") is None
