"""Checks whether a cluster meets polyshare's requirements, before Terraform installs polyshare on it."""

from __future__ import annotations

import json
import os
import platform
from collections.abc import Callable, Iterator

from polyshare.core.advice.finding import Finding
from polyshare.core.transport.kubernetes import KubernetesApi, Object, kind
from polyshare.stack.doctor.attempt import attempt
from polyshare.stack.doctor.cluster_gpus import NODES, GpuType, describe_gpus, gpu_types
from polyshare.stack.doctor.cluster_processors import compare_with_this_machine
from polyshare.stack.doctor.preflight.controllers import check_controllers
from polyshare.stack.doctor.preflight.cores import check_cores
from polyshare.stack.doctor.preflight.load_balancer import check_load_balancer
from polyshare.stack.doctor.preflight.network import check_network
from polyshare.stack.doctor.preflight.probes import Probes
from polyshare.stack.doctor.preflight.storage import check_storage
from polyshare.stack.doctor.preflight.variables import Variables, assign

_RUNTIME_CLASSES = kind("node.k8s.io/v1", "runtimeclasses", namespaced=False)
_RUNTIME_CLASS = "nvidia"  # the name that k3s and NVIDIA's GPU Operator use


def examine_requirements(
    cluster: KubernetesApi, image: str, say: Callable[[str], None]
) -> tuple[list[Finding], Variables]:
    """Returns the findings, and the Terraform variables that follow from them.

    `image` must contain the program busybox.
    """
    variables: Variables = {"kubeconfig": _kubeconfig(), "address": {"host": "models.example.org"}, "network": {}}
    probes = Probes(cluster, image)
    checks = {
        "Knative and Argo": check_controllers(cluster, variables),
        "NetworkPolicy, DNS and API server": check_network(cluster, probes, variables),
        "storage": check_storage(cluster, probes, variables),
        "load balancer": check_load_balancer(cluster, probes, variables),
        "GPUs": _check_gpus(cluster, variables),
        "free cores": check_cores(cluster),
        "processors": _check_processors(cluster),
    }
    findings: list[Finding] = []
    try:
        for name, check in checks.items():
            say(f"checking {name}")
            findings += attempt(name, check)
    finally:
        findings += probes.clean_up()
    return findings, variables


def gpu_setting(types: list[GpuType], runtime_class: str | None) -> str:
    """The value of the setting `gpu_types`."""
    entries: dict[str, Object] = {}
    for one in types:
        entries[one.name] = {"node_selector": one.node_selector, "tolerations": one.tolerations}
        if runtime_class is not None:
            entries[one.name]["runtime_class"] = runtime_class
    return json.dumps(entries)


def _check_gpus(cluster: KubernetesApi, variables: Variables) -> Iterator[Finding]:
    nodes = cluster.list(NODES)
    yield from describe_gpus(nodes)
    if types := gpu_types(nodes):
        has_class = cluster.get(_RUNTIME_CLASSES, _RUNTIME_CLASS) is not None
        assign(variables, "settings.gpu_types", gpu_setting(types, _RUNTIME_CLASS if has_class else None))


def _check_processors(cluster: KubernetesApi) -> Iterator[Finding]:
    yield from compare_with_this_machine(cluster.list(NODES), platform.machine())


def _kubeconfig() -> str:
    """Returns the path of the first kubeconfig, for Terraform, which takes only one file and runs in another folder."""
    first = os.environ.get("KUBECONFIG", "").split(os.pathsep)[0]
    return os.path.abspath(os.path.expanduser(first)) if first else "~/.kube/config"
