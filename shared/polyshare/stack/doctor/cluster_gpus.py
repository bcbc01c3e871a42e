"""The types of GPU in a cluster, from the labels, taints and resources of its nodes."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass

from polyshare.core.advice.finding import Finding
from polyshare.core.transport.kubernetes import Object, kind
from polyshare.runner.sandbox import TURING

NODES = kind("v1", "nodes", namespaced=False)
_NVIDIA, _AMD = "nvidia.com/gpu", "amd.com/gpu"
_MODEL_LABELS = (
    "nvidia.com/gpu.product",  # NVIDIA's GPU feature discovery
    "cloud.google.com/gke-accelerator",
    "eks.amazonaws.com/instance-gpu-name",
    "k8s.amazonaws.com/accelerator",
    "karpenter.k8s.aws/instance-gpu-name",
)
_CAPABILITIES = {  # of the models that clouds offer, for nodes without GPU feature discovery
    (3, 7): {"k80"},
    (5, 2): {"m60"},
    (6, 0): {"p100"},
    (6, 1): {"p4", "p40"},
    (7, 0): {"v100", "v100s"},
    (7, 5): {"t4", "t4g"},
    (8, 0): {"a100"},
    (8, 6): {"a10", "a10g"},
    (8, 9): {"l4", "l40s"},
    (9, 0): {"h100", "h200"},
    (10, 0): {"b200", "gb200"},
}
_TEMPORARY_TAINTS = ("node.kubernetes.io/", "node.cloudprovider.kubernetes.io/", "ToBeDeletedByClusterAutoscaler")
_OWN_IMAGE = "train on them with your own oci: image that has PyTorch's CUDA 12 wheels (cu126)"


@dataclass(frozen=True, slots=True)
class GpuType:
    """The GPUs of one model. `capability` is the compute capability, or None if no label reveals it."""

    name: str
    count: int
    capability: tuple[int, int] | None
    node_selector: dict[str, str]
    tolerations: list[dict[str, str]]

    @property
    def is_too_old(self) -> bool:
        return self.capability is not None and self.capability < TURING


def gpu_types(nodes: list[Object]) -> list[GpuType]:
    """NVIDIA's GPUs that pods can request. Types that uv:torch can't use are last, so that none is the default."""
    by_name: dict[str, list[Object]] = {}
    for node in nodes:
        if _allocatable(node, _NVIDIA):
            by_name.setdefault(_name(node), []).append(node)
    types = [_gpu_type(name, group) for name, group in by_name.items()]
    return sorted(types, key=lambda one: (one.is_too_old, one.capability is None, one.name))


def describe_gpus(nodes: list[Object]) -> Iterator[Finding]:
    """One finding for each type of GPU, and for GPUs that the built-in trainers can't request."""
    findings = [_describe(one) for one in gpu_types(nodes)]
    hidden = [node["metadata"]["name"] for node in nodes if _selector(node) and not _allocatable(node, _NVIDIA)]
    if hidden:
        found = f"the labels of {', '.join(hidden)} name a GPU, but pods can't request {_NVIDIA} there"
        findings.append(Finding("GPU nodes", True, found, "install NVIDIA's driver and device plugin", warning=True))
    if amd := sum(_allocatable(node, _AMD) for node in nodes):
        advice = f"set gpu-resource in jobs.parameters to {_AMD}, and train with your own oci: image that has ROCm"
        findings.append(Finding("AMD GPUs", True, f"{amd}, which uv:torch can't use", advice, warning=True))
    yield from findings or [Finding("GPUs", True, "no node has one, so trainings use the CPU")]


def _describe(gpus: GpuType) -> Finding:
    what = f"GPU type {gpus.name}"
    if gpus.capability is None:
        found = f"{gpus.count} of unknown compute capability; uv:torch needs 7.5 (Turing) or newer"
        return Finding(what, True, found, f"if they are older, {_OWN_IMAGE}", warning=True)
    found = "{} of compute capability {}.{}".format(gpus.count, *gpus.capability)
    if gpus.is_too_old:
        found += "; the CUDA 13 wheels of uv:torch need 7.5 (Turing) or newer"
        return Finding(what, True, found, _OWN_IMAGE, warning=True)
    return Finding(what, True, found)


def _gpu_type(name: str, nodes: list[Object]) -> GpuType:
    count = sum(_allocatable(node, _NVIDIA) for node in nodes)
    return GpuType(name, count, _capability(nodes[0]), _selector(nodes[0]), _tolerations(nodes))


def _allocatable(node: Object, resource: str) -> int:
    return int(node["status"].get("allocatable", {}).get(resource, 0))


def _selector(node: Object) -> dict[str, str]:
    """The label with the model of the node's GPUs; empty if there is none."""
    labels = node["metadata"].get("labels", {})
    for key in _MODEL_LABELS:
        if key in labels:
            return {key: labels[key]}
    return {}


def _name(node: Object) -> str:
    model = next(iter(_selector(node).values()), "gpu")
    return re.sub(r"^(nvidia-)?(tesla-|geforce-)?", "", model.lower())


def _capability(node: Object) -> tuple[int, int] | None:
    labels = node["metadata"].get("labels", {})
    major = labels.get("nvidia.com/gpu.compute.major", "")
    minor = labels.get("nvidia.com/gpu.compute.minor", "")
    if major.isdigit() and minor.isdigit():
        return int(major), int(minor)
    words = set(_name(node).split("-"))
    return next((capability for capability, models in _CAPABILITIES.items() if words & models), None)


def _tolerations(nodes: list[Object]) -> list[dict[str, str]]:
    taints = [taint for node in nodes for taint in node["spec"].get("taints", ())]
    keys = {taint["key"] for taint in taints if taint["effect"] != "PreferNoSchedule"}
    return [{"key": key, "operator": "Exists"} for key in sorted(keys) if not key.startswith(_TEMPORARY_TAINTS)]
