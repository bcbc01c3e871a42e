"""The workflow templates pass Argo's linter and follow the project's rules."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
from typing import Any

import pytest
import yaml

from harness.cluster.world import manifests
from harness.paths import ROOT
from polyshare.core.domain.assets import Action
from polyshare.core.domain.job import Job
from polyshare.runner.jobs.argo import queues

FOLDER = ROOT / "infra" / "workflows"
ARGO = os.environ.get("ARGO") or shutil.which("argo")
TEMPLATES = {one["metadata"]["name"]: one["spec"] for one in manifests() if one["kind"] == "WorkflowTemplate"}


@pytest.mark.skipif(ARGO is None, reason="there is no argo command: put it on PATH, or name it in ARGO")
def test_argo_lint_passes(tmp_path) -> None:
    file = tmp_path / "templates.yaml"
    file.write_text(yaml.safe_dump_all(one for one in manifests() if one["kind"] == "WorkflowTemplate"))
    done = subprocess.run(
        [str(ARGO), "lint", "--offline", "--strict", file], capture_output=True, text=True, timeout=60, check=False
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
            if template["name"] != "cells":  # closed pods take over
                assert template["retryStrategy"]["expression"] == "lastRetry.exitCode != '3'"


@pytest.mark.parametrize("name", TEMPLATES)
def test_finished_workflows_are_cleaned_up(name: str) -> None:
    spec = TEMPLATES[name]
    assert spec["ttlStrategy"].keys() == {"secondsAfterSuccess", "secondsAfterFailure"}
    assert "podGC" in spec or spec["ttlStrategy"]["secondsAfterSuccess"] < 60


@pytest.mark.parametrize("name", TEMPLATES)
def test_each_template_defines_its_parameters_and_has_a_queue(name: str) -> None:
    parameters = {one["name"]: one["value"] for one in TEMPLATES[name]["arguments"]["parameters"]}
    assert set(re.findall(r"workflow\.parameters\.([\w-]+)", str(TEMPLATES[name]))) <= parameters.keys()
    limits = yaml.safe_load((FOLDER / "queues.yaml").read_text())
    assert limits["metadata"]["name"] == queues.QUEUE_LIMITS
    job = Job("j", 1, Action(name.removeprefix("polyshare-")), "", "", 0)
    assert {parameters["semaphore"], queues.queue_of(job, "")} <= limits["data"].keys()
