"""Checks that the nodes have enough cores left for polyshare and one training."""

from __future__ import annotations

from collections.abc import Iterator
from decimal import Decimal

from kubernetes.utils import parse_quantity

from polyshare.core.advice.finding import Finding
from polyshare.core.transport.kubernetes import PODS, AccountRefused, KubernetesApi, Object
from polyshare.stack.doctor.cluster_gpus import NODES
from polyshare.stack.doctor.cluster_processors import is_reserved

_WHAT = "free cores"
_NEEDED = Decimal("1.5")  # requested by small controllers, the servers, six functions and a training with its step
_UNFINISHED = "status.phase!=Succeeded,status.phase!=Failed"


def check_cores(cluster: KubernetesApi) -> Iterator[Finding]:
    """Checks the nodes' free cores. Too few cores are only a warning, because an autoscaler may add a node."""
    try:
        pods = cluster.at("").list(PODS, fields=_UNFINISHED)
    except AccountRefused as error:
        yield Finding(_WHAT, True, f"not checked: {error.message}", "give the account this right", warning=True)
        return
    cores = usable_cores(cluster)
    requested = sum(_requested(pod) for pod in pods if pod["spec"].get("nodeName") in cores)
    free = sum(cores.values()) - requested
    found = f"{free:.2f} on the nodes without a taint"
    if free >= _NEEDED:
        yield Finding(_WHAT, True, found)
        return
    found += f"; polyshare needs {_NEEDED} to run a training"
    yield Finding(_WHAT, True, found, "add a node, unless an autoscaler does that", warning=True)


def usable_cores(cluster: KubernetesApi) -> dict[str, Decimal]:
    """The cores of each node that accepts ordinary pods, by the node's name."""
    nodes = [node for node in cluster.list(NODES) if not is_reserved(node)]
    return {node["metadata"]["name"]: parse_quantity(node["status"]["allocatable"]["cpu"]) for node in nodes}


def _requested(pod: Object) -> Decimal:
    requests = [container.get("resources", {}).get("requests", {}) for container in pod["spec"]["containers"]]
    return sum((parse_quantity(request.get("cpu", 0)) for request in requests), Decimal(0))
