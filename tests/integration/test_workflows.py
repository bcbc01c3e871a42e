"""The workflow templates pass Argo's linter and follow the project's rules."""

from __future__ import annotations

import os
import shutil
import subprocess
from typing import Any

import pytest
import yaml

from harness.paths import ROOT
from polyshare.domain.assets import Action
from polyshare.domain.job import Job
from polyshare.jobs.argo import queues

FOLDER = ROOT / "infra" / "workflows"
ARGO = os.environ.get("ARGO") or shutil.which("argo")
TEMPLATES = {
    document["metadata"]["name"]: document["spec"]
    for path in sorted(FOLDER.glob("*.yaml"))
    for document in yaml.safe_load_all(path.read_text())
    if document["kind"] == "WorkflowTemplate"
}


@pytest.mark.skipif(ARGO is None, reason="there is no argo command: put it on PATH, or name it in ARGO")
def test_argo_lint_passes() -> None:
    files = [str(path) for path in sorted(FOLDER.glob("*.yaml")) if "kind: WorkflowTemplate" in path.read_text()]
    done = subprocess.run(
        [str(ARGO), "lint", "--offline", "--strict", *files], capture_output=True, text=True, timeout=60, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.parametrize("name", TEMPLATES)
def test_no_step_is_named_like_the_job_of_a_run(name: str) -> None:
    """Argo's pods are WORKFLOW-TEMPLATE-N, and ours WORKFLOW-run…-N. EKS gives pods with one such prefix one policy."""
    assert not [step["name"] for step in TEMPLATES[name]["templates"] if step["name"].startswith("run")]


def test_each_action_has_a_template() -> None:
    assert TEMPLATES.keys() == {"polyshare-train", "polyshare-translate", "polyshare-ingest"}


@pytest.mark.parametrize("name", TEMPLATES)
def test_containers_have_no_privileges_and_resource_limits(name: str) -> None:
    spec = TEMPLATES[name]
    assert spec["securityContext"]["runAsNonRoot"] is True
    for template in spec["templates"]:
        container: dict[str, Any] | None = template.get("container")
        if container is not None:
            assert container["securityContext"] == {
                "allowPrivilegeEscalation": False,
                "readOnlyRootFilesystem": True,
                "capabilities": {"drop": ["ALL"]},
            }
            assert container["resources"]["limits"].keys() == {"cpu", "memory"}
            assert template["retryStrategy"]["expression"] == "lastRetry.exitCode != '3'"


@pytest.mark.parametrize("name", TEMPLATES)
def test_finished_workflows_are_cleaned_up(name: str) -> None:
    spec = TEMPLATES[name]
    assert spec["ttlStrategy"].keys() == {"secondsAfterSuccess", "secondsAfterFailure"}
    assert spec["podGC"]["strategy"] == "OnWorkflowSuccess"
    if "volumeClaimTemplates" in spec:
        assert spec["volumeClaimGC"]["strategy"] == "OnWorkflowCompletion"


@pytest.mark.parametrize("name", TEMPLATES)
def test_all_templates_have_the_same_parameters_but_their_own_queue(name: str) -> None:
    *common, semaphore = TEMPLATES[name]["arguments"]["parameters"]
    assert common == TEMPLATES["polyshare-train"]["arguments"]["parameters"][:-1]
    job = Job("j", 1, Action(name.removeprefix("polyshare-")), "", "", 0)
    assert semaphore == {"name": "semaphore", "value": queues.queue_of(job, "")}
    limits = yaml.safe_load((FOLDER / "queues.yaml").read_text())
    assert limits["metadata"]["name"] == queues.LIMITS
    assert semaphore["value"] in limits["data"]
