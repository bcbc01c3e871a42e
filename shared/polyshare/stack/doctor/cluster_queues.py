"""Compares the limits of the jobs' queues with the cluster, and with the configuration of Argo's controller."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from typing import Any

import yaml
from kubernetes.utils import parse_quantity

from polyshare.core.advice.finding import Finding
from polyshare.core.transport.kubernetes import KubernetesApi, Object, kind
from polyshare.runner.jobs import INGESTS, QUEUE_LIMITS, SHORT_JOBS, TRAININGS, gpu_queue
from polyshare.stack.doctor.cluster_controllers import argo_controllers
from polyshare.stack.doctor.cluster_gpus import gpu_types
from polyshare.stack.doctor.cluster_processors import is_reserved

_CONFIG_MAPS = kind("v1", "configmaps")
_PARALLELISM = "workflows.argoproj.io/parallelism-limit"
_MOST_CORES = 8  # that a training gets by default


def check_limits(jobs: KubernetesApi, nodes: list[Object], settings: Mapping[str, str]) -> Iterator[Finding]:
    """Checks that each queue has a limit, and that the limits suit the nodes' cores and GPUs.

    `settings` are the environment variables of the function run_job.
    """
    what = "limits of the queues"
    limits = (jobs.get(_CONFIG_MAPS, QUEUE_LIMITS) or {}).get("data")
    if limits is None:
        advice = "apply the Terraform module, or all of infra/workflows"
        yield Finding(what, True, "there are none, so waiting jobs can fill the nodes", advice, warning=True)
        return
    gpu_queues = [gpu_queue(name) for name in json.loads(settings.get("POLYSHARE_GPU_TYPES") or "{}") or [""]]
    if missing := sorted({TRAININGS, SHORT_JOBS, INGESTS, *gpu_queues} - limits.keys()):
        advice = f"add these keys to the ConfigMap {jobs.namespace}/{QUEUE_LIMITS}"
        yield Finding(what, False, f"none is set for {', '.join(missing)}, so those jobs can't start", advice)
        return
    yield Finding(what, True, ", ".join(f"{name} {limit}" for name, limit in sorted(limits.items())))
    yield from _compare_with_cores(int(limits[TRAININGS]), nodes)
    gpus = sum(one.count for one in gpu_types(nodes))
    gpu_jobs = sum(int(limits[name]) for name in gpu_queues)
    if gpu_jobs < gpus:
        found = f"at most {gpu_jobs} run at a time, but the nodes have {gpus} GPUs"
        yield Finding("trainings with GPUs", True, found, "raise jobs.at_once.gpus in Terraform", warning=True)


def _compare_with_cores(trainings: int, nodes: list[Object]) -> Iterator[Finding]:
    allocatable = (node["status"].get("allocatable", {}) for node in nodes if not is_reserved(node))
    cores = int(sum(parse_quantity(resources.get("cpu", 0)) for resources in allocatable))
    found = f"at most {trainings} run at a time, and the nodes have {cores} cores"
    if trainings * _MOST_CORES < cores:
        yield Finding("trainings", True, found, "raise jobs.at_once.trainings in Terraform", warning=True)
    elif trainings > 2 * cores:  # each requests at least half a core
        advice = "unless the cluster adds nodes, lower jobs.at_once.trainings in Terraform: admitted jobs take no turns"
        yield Finding("trainings", True, found, advice, warning=True)


def check_argo(cluster: KubernetesApi, settings: Mapping[str, str]) -> Iterator[Finding]:
    """Checks that an Argo controller runs polyshare's workflows, and that waiting workflows can't block it."""
    found = [_configuration(cluster, deployment) for deployment in argo_controllers(cluster)]
    by_instance = {str(one.get("instanceID") or ""): one for one in found if one is not None}
    instance = settings.get("POLYSHARE_RUNNER_INSTANCE", "")
    if by_instance and instance not in by_instance:
        others = " or ".join(map(repr, by_instance))
        problem = f"no controller has the instanceID {instance!r}, so no job starts"
        yield Finding("Argo's instanceID", False, problem, f"set runner_instance in `settings` to {others}")
    for name in ("parallelism", "namespaceParallelism"):
        if limit := int(by_instance.get(instance, {}).get(name) or 0):
            problem = f"it is {limit}, and waiting jobs count towards it, so a backlog can block other workflows"
            advice = "remove it from the controller's ConfigMap, or give polyshare a controller of its own"
            yield Finding(f"Argo's {name}", True, problem, advice, warning=True)


def check_namespace(jobs: KubernetesApi) -> Iterator[Finding]:
    """Warns if the jobs' namespace has Argo's label that limits parallelism."""
    namespace = jobs.read(f"/api/v1/namespaces/{jobs.namespace}")
    if namespace and _PARALLELISM in (namespace["metadata"].get("labels") or {}):
        problem = "waiting jobs count towards it, so a backlog of trainings blocks all other jobs"
        advice = f"kubectl label namespace {jobs.namespace} {_PARALLELISM}-"
        yield Finding(f"the label {_PARALLELISM}", True, problem, advice, warning=True)


def _configuration(cluster: KubernetesApi, deployment: Object) -> Mapping[str, Any] | None:
    """Returns the settings of an Argo controller, or None if its ConfigMap is missing.

    Argo's Helm chart puts all settings under the key `config`.
    """
    arguments = " ".join(deployment["spec"]["template"]["spec"]["containers"][0].get("args") or ())
    named = arguments.replace("=", " ").partition("--configmap ")[2].split()
    name = named[0] if named else "workflow-controller-configmap"
    found = cluster.at(deployment["metadata"]["namespace"]).get(_CONFIG_MAPS, name)
    if found is None:
        return None
    data: dict[str, str] = found.get("data") or {}
    return (yaml.safe_load(data["config"]) or {}) if "config" in data else data
