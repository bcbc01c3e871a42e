"""Compares the CPU architecture (the processor) of polyshare's images with the architecture of the nodes.

Kubernetes doesn't show an image's processor, and doctor may lack access to the image registry. So the evidence is the
nodes on which the images run or fail, and before the first `terraform apply`, the processor of this machine.
"""

from __future__ import annotations

from collections.abc import Iterator

from polyshare.core.advice.finding import Finding
from polyshare.core.transport.kubernetes import KubernetesApi, Object

_WHAT = "processors"
_NAMES = {"x86_64": "amd64", "aarch64": "arm64"}  # Linux's → Kubernetes's
_WRONG_PROCESSOR = "exec format error"


def compare_with_this_machine(nodes: list[Object], machine: str) -> Iterator[Finding]:
    """Yields a warning if some nodes can't run the images that this machine builds for its own processor."""
    own = _NAMES.get(machine, machine)
    others = _nodes_without(nodes, {own})
    if others:
        found = f"images that this machine builds are for {own}, so they can't start on {others}"
        yield Finding(_WHAT, True, found, "build the images on a machine with the nodes' processor", warning=True)


def compare_with_pods(cluster: KubernetesApi, nodes: list[Object], pods: list[Object]) -> Iterator[Finding]:
    """A problem for each image that can't start on its node, or a warning of nodes on which none has run yet."""
    processors = {node["metadata"]["name"]: _processor(node) for node in nodes}
    working: set[str] = set()
    failing: dict[str, str] = {}  # image → processor
    for pod in filter(_is_ours, pods):
        processor = processors.get(pod["spec"].get("nodeName"))
        if processor is None:
            continue
        for container in _containers(pod):
            if _has_run(container):
                working.add(processor)
            elif _has_wrong_processor(cluster, pod, container):
                failing[container.get("imageID") or container["image"]] = processor
    for image, processor in failing.items():
        found = f"the image {image} is not built for {processor}, the processor of its node"
        yield Finding(_WHAT, False, found, f"publish the images on an {processor} machine, and apply again")
    if working and not failing:
        yield _compare_with_other_nodes(nodes, working)


def _compare_with_other_nodes(nodes: list[Object], working: set[str]) -> Finding:
    found = f"the images run on {' and '.join(sorted(working))}"
    others = _nodes_without(nodes, working)
    if not others:
        return Finding(_WHAT, True, found)
    advice = "taint those nodes, unless the images are for both processors"
    return Finding(_WHAT, True, f"{found}, but pods can also be placed on {others}", advice, warning=True)


def _nodes_without(nodes: list[Object], processors: set[str]) -> str:
    """Lists the nodes with another processor, unless a taint keeps pods away."""
    others = [node for node in nodes if _processor(node) not in processors and not is_reserved(node)]
    return ", ".join(f"{node['metadata']['name']} ({_processor(node)})" for node in others)


def _processor(node: Object) -> str:
    return str(node["metadata"].get("labels", {}).get("kubernetes.io/arch", "unknown"))


def is_reserved(node: Object) -> bool:
    """Whether a taint keeps ordinary pods away from the node."""
    return any(taint["effect"] != "PreferNoSchedule" for taint in node["spec"].get("taints") or ())


def _is_ours(pod: Object) -> bool:
    return bool(pod["metadata"].get("labels", {}).get("app.kubernetes.io/part-of") == "polyshare")


def _containers(pod: Object) -> list[Object]:
    """Returns the statuses of a pod's containers, without Knative's sidecar, whose image is for all processors."""
    statuses = [*pod["status"].get("initContainerStatuses", ()), *pod["status"].get("containerStatuses", ())]
    return [status for status in statuses if status["name"] != "queue-proxy"]


def _has_run(container: Object) -> bool:
    return bool(container.get("ready") or container["state"].get("terminated", {}).get("exitCode") == 0)


def _has_wrong_processor(cluster: KubernetesApi, pod: Object, container: Object) -> bool:
    """Whether a container has failed with "exec format error". Runtimes put this error in the status or in the log."""
    end = container["state"].get("terminated") or container.get("lastState", {}).get("terminated")
    if not end:
        return False
    log = b"".join(cluster.log(pod["metadata"]["name"], container["name"], tailLines=2)).decode(errors="replace")
    return _WRONG_PROCESSOR in f"{end.get('message')} {log}".lower()
