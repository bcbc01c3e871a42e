"""Checks the kubelets' limit on the processes of a pod, which nothing else in Kubernetes can set."""

from __future__ import annotations

from collections.abc import Iterator

from polyshare.core.advice.finding import Finding
from polyshare.core.transport.kubernetes import KubernetesApi
from polyshare.errors import Unavailable
from polyshare.stack.doctor.cluster_gpus import NODES

_MOST_NODES = 10  # each costs a request to its kubelet


def check_process_limit(cluster: KubernetesApi) -> Iterator[Finding]:
    """Yields one finding for the first _MOST_NODES nodes. This needs the optional right to get `nodes/proxy`."""
    what = "podPidsLimit"
    try:
        names = [node["metadata"]["name"] for node in cluster.list(NODES, metadata=True)[:_MOST_NODES]]
        unlimited = [name for name in names if _is_unlimited(cluster, name)]
    except Unavailable as error:
        yield Finding(what, True, f"not checked: {error.message}", "look at the kubelets' configuration", warning=True)
        return
    if unlimited:
        found = f"not set on {', '.join(unlimited)}, so a job can use up the processes of its node"
        yield Finding(what, True, found, "set podPidsLimit: 4096 in the kubelet's configuration", warning=True)
    else:
        yield Finding(what, True, f"set on {', '.join(names)}")


def _is_unlimited(cluster: KubernetesApi, node: str) -> bool:
    answer = cluster.read(f"{NODES.path(node)}/proxy/configz")
    if answer is None:
        raise Unavailable(f"the kubelet of {node} does not show its configuration")
    return int(answer["kubeletconfig"].get("podPidsLimit", -1)) < 0
