"""`polyshare doctor --cluster`: chooses the checks for a cluster, before or after the first `terraform apply`."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field

from polyshare.client import Client
from polyshare.core.advice.finding import Finding
from polyshare.core.transport.kubernetes import KubernetesApi
from polyshare.errors import PolyshareError
from polyshare.stack.doctor.attempt import attempt
from polyshare.stack.doctor.cluster import examine_deployment, is_deployed
from polyshare.stack.doctor.cluster_gpus import NODES, gpu_types
from polyshare.stack.doctor.cluster_nodes import check_process_limit
from polyshare.stack.doctor.end_to_end import run_jobs
from polyshare.stack.doctor.parts import check_support, read_parts
from polyshare.stack.doctor.preflight.checks import examine_requirements
from polyshare.stack.doctor.preflight.variables import Variables

_OLDEST_KUBERNETES = (1, 32)


@dataclass(frozen=True, slots=True)
class Diagnosis:
    """The findings for a cluster.

    `variables` are suggested values for Terraform, and are empty once polyshare is deployed.
    """

    findings: list[Finding]
    variables: Variables = field(default_factory=dict)


def examine_cluster(
    connect: Callable[[], KubernetesApi], *, probe_image: str, end_to_end: bool, say: Callable[[str], None]
) -> Diagnosis:
    """Runs the checks that suit the cluster's state.

    `say` shows progress. Raises nothing: a check that fails is a finding.
    """
    try:
        cluster = connect()
        version = (cluster.read("/version/") or {}).get("gitVersion", "")
        deployed = is_deployed(cluster)
    except PolyshareError as error:
        advice = "set KUBECONFIG to a kubeconfig for the cluster, with an account that can read its objects"
        return Diagnosis([Finding("cluster", False, error.message, advice)])
    findings = [check_version(cluster.server, version), *check_support("Kubernetes", version)]
    findings += check_support("Debian", read_parts()["Debian"].installed)
    findings += attempt("podPidsLimit", check_process_limit(cluster))
    if deployed:
        findings += examine_deployment(cluster)
        if end_to_end:
            findings += attempt("end to end", _end_to_end(cluster, say))
        return Diagnosis(findings)
    absent = f"nothing is deployed in namespace {cluster.namespace}"
    if end_to_end:
        advice = "apply the Terraform module first, or give --namespace"
        return Diagnosis([*findings, Finding("end to end", False, f"not tested: {absent}", advice)])
    advice = "apply the Terraform module when the checks below pass; if it is deployed elsewhere, give --namespace"
    findings.append(Finding("polyshare", True, absent, advice, warning=True))
    requirements, variables = examine_requirements(cluster, probe_image, say)
    return Diagnosis(findings + requirements, variables)


def check_version(server: str, version: str) -> Finding:
    """Checks that Kubernetes is new enough. `version` is the API server's, such as `v1.33.5-eks-113cf36`."""
    numbers = tuple(int(number) for number in re.findall(r"\d+", version)[:2])
    advice = "upgrade Kubernetes to {}.{} or newer".format(*_OLDEST_KUBERNETES)
    return Finding("cluster", numbers >= _OLDEST_KUBERNETES, f"{server}, Kubernetes {version}", advice)


def _end_to_end(cluster: KubernetesApi, say: Callable[[str], None]) -> Iterator[Finding]:
    has_gpus = any(not one.is_too_old for one in gpu_types(cluster.list(NODES)))
    with Client() as client:
        yield from run_jobs(client, say, gpu=has_gpus)
