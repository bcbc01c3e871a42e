"""Checks that the volumes of the database, the store and the validators have room, and have their configured size."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

from kubernetes.utils.quantity import parse_quantity

from polyshare.core.advice.finding import Finding
from polyshare.core.domain.sizes import show_bytes
from polyshare.core.transport.kubernetes import CLAIMS, KubernetesApi, Object, kind
from polyshare.errors import Unavailable
from polyshare.stack.doctor.cluster_gpus import NODES

LEDGER_BYTES_PER_DAY = 65_000_000  # of empty blocks, rounded up: tests/infra/qbft/test_growth.py
_STATEFUL_SETS = kind("apps/v1", "statefulsets")
_FEWEST_DAYS = 90
_LEAST_FREE = 0.2  # of a volume
_FULL = 64 * 1024**2  # bytes, as in the alert PolyshareDiskFull
_GUIDE = "see docs/operate.md#grow-a-volume"
_REMEDIES = {  # by StatefulSet
    "postgres": f"raise the database's size in Terraform: {_GUIDE}",
    "store": f"prune old versions, or raise the store's size in Terraform: {_GUIDE}",
    "validator": f"raise the ledger's size in Terraform, because pruning frees nothing here: {_GUIDE}",
}


@dataclass(frozen=True, slots=True)
class _Volume:
    """The volume of one of a StatefulSet's pods."""

    stateful_set: str
    pod: str
    configured_size: str

    @property
    def claim(self) -> str:
        return f"data-{self.pod}"


def check_volumes(cluster: KubernetesApi, pods: list[Object]) -> Iterator[Finding]:
    """Checks each volume's size and free space.

    Raises AccountRefused without the rights to read StatefulSets and claims.
    """
    nodes = {pod["metadata"]["name"]: pod.get("spec", {}).get("nodeName") for pod in pods}
    for volume in _volumes(cluster):
        yield from _check_size(cluster, volume)
        if node := nodes.get(volume.pod):
            yield _check_room(cluster, volume, node)


def _volumes(cluster: KubernetesApi) -> Iterator[_Volume]:
    for name in _REMEDIES:
        stateful_set = cluster.get(_STATEFUL_SETS, name)
        if stateful_set is None:
            continue
        template = stateful_set["spec"]["volumeClaimTemplates"][0]
        size = template["spec"]["resources"]["requests"]["storage"]
        for number in range(stateful_set["spec"]["replicas"]):
            yield _Volume(name, f"{name}-{number}", size)


def _check_size(cluster: KubernetesApi, volume: _Volume) -> Iterator[Finding]:
    claim = cluster.get(CLAIMS, volume.claim) or {}
    size = claim.get("status", {}).get("capacity", {}).get("storage")
    if size is not None and parse_quantity(size) < parse_quantity(volume.configured_size):
        found = f"{size}, not the configured {volume.configured_size}"
        advice = f"check that its storage class can expand volumes: {_GUIDE}"
        yield Finding(f"size of volume {volume.claim}", True, found, advice, warning=True)


def _check_room(cluster: KubernetesApi, volume: _Volume, node: str) -> Finding:
    what = f"volume {volume.claim}"
    try:
        free, capacity = _measure(cluster, volume, node)
    except Unavailable as error:
        return Finding(what, True, f"not checked: {error.message}", "watch its free space yourself", warning=True)
    found = f"{show_bytes(free)} of {show_bytes(capacity)} are free"
    is_filling = free < _LEAST_FREE * capacity
    if volume.stateful_set == "validator":
        days = free // LEDGER_BYTES_PER_DAY
        found += f", for {days:,} days of empty blocks"
        is_filling = is_filling or days < _FEWEST_DAYS
    is_full = free < _FULL
    return Finding(what, not is_full, found, _REMEDIES[volume.stateful_set], warning=is_filling and not is_full)


def _measure(cluster: KubernetesApi, volume: _Volume, node: str) -> tuple[int, int]:
    """The free bytes and all bytes, from the kubelet. Raises Unavailable, as without the right to get `nodes/proxy`."""
    summary = cluster.read(f"{NODES.path(node)}/proxy/stats/summary") or {}
    wanted = {"name": volume.claim, "namespace": cluster.namespace}
    for pod in summary.get("pods") or ():
        for mounted in pod.get("volume") or ():
            if mounted.get("pvcRef") == wanted and "availableBytes" in mounted:
                return mounted["availableBytes"], mounted["capacityBytes"]
    raise Unavailable(f"the kubelet of {node} does not report its free space")
