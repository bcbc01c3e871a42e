"""Chooses a StorageClass, and tests whether its volumes bind and can be written."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from polyshare.core.advice.finding import Finding
from polyshare.core.transport.kubernetes import CLAIMS, KubernetesApi, Object, kind
from polyshare.stack.doctor.attempt import ProbeFailed
from polyshare.stack.doctor.cluster_gpus import NODES
from polyshare.stack.doctor.preflight.probes import USER, Probes
from polyshare.stack.doctor.preflight.variables import Variables, assign

_CLASSES = kind("storage.k8s.io/v1", "storageclasses", namespaced=False)
_ZONE = "topology.kubernetes.io/zone"
_WAITS = "WaitForFirstConsumer"
_SCRIPT = """
echo "group=$(busybox stat -c %g /data)"
if busybox mkdir /data/probe; then echo writable=yes; busybox rmdir /data/probe; else echo writable=no; fi
"""


def check_storage(cluster: KubernetesApi, probes: Probes, variables: Variables) -> Iterator[Finding]:
    """Chooses a StorageClass, and tests a volume of it.

    Sets the Terraform variable `storage.class`. Where needed, also sets `settings.runner_volumes`, and `chown_volumes`
    with `address.certificate`.
    """
    zones = {node["metadata"].get("labels", {}).get(_ZONE) for node in cluster.list(NODES)} - {None}
    chosen = choose_class(cluster.list(_CLASSES), len(zones))
    if chosen is None:
        advice = "install a storage driver, and create a StorageClass for it"
        yield Finding("storage class", False, "the cluster has none", advice)
        return
    name = chosen["metadata"]["name"]
    assign(variables, "storage.class", name)
    if not _is_default(chosen):
        assign(variables, "settings.runner_volumes", name)
    yield judge_class(chosen, len(zones))
    if _keeps_volumes(chosen):
        found = f"not tested: a test would leave a used volume of the class {name} behind"
        yield Finding("volume", True, found, "set chown_volumes = true if its volumes ignore fsGroup", warning=True)
        return
    yield _try_volume(probes, name, variables)


def choose_class(classes: list[Object], zones: int) -> Object | None:
    """The default class, unless only another one suits the zones; without a default, the best of the others."""

    def rank(one: Object) -> tuple[bool, ...]:
        return _suits(one, zones), _is_default(one), not _keeps_volumes(one), one["volumeBindingMode"] == _WAITS

    return max(classes, key=rank, default=None)


def judge_class(chosen: Object, zones: int) -> Finding:
    role = "the default" if _is_default(chosen) else "not the default"
    found = f"{chosen['metadata']['name']} ({role}), binding mode {chosen['volumeBindingMode']}"
    if not _suits(chosen, zones):
        found += f"; with {zones} zones, a volume can end up where its pod can't run"
        return Finding("storage class", False, found, f"create a class with volumeBindingMode: {_WAITS}")
    return Finding("storage class", True, found)


def judge_volume(results: Mapping[str, str]) -> Finding:
    if results["writable"] != "yes":
        found = "binds, but ignores fsGroup, so it needs chown_volumes"
        advice = "the gateway can't keep a certificate on such a volume: create the TLS Secret in address.certificate"
        return Finding("volume", True, found, advice, warning=True)
    if results["group"] != str(USER):
        return Finding("volume", True, "binds; it ignores fsGroup, but every user can write to it")
    return Finding("volume", True, "binds, and applies fsGroup")


def _try_volume(probes: Probes, storage_class: str, variables: Variables) -> Finding:
    size = {"requests": {"storage": "1Gi"}}
    spec = {"storageClassName": storage_class, "accessModes": ["ReadWriteOnce"], "resources": size}
    probes.create(CLAIMS, "PersistentVolumeClaim", "data", spec)
    probes.start("volume", _SCRIPT, claim="data")
    try:
        results = probes.results("volume")
    except ProbeFailed:
        claim = probes.api.get(CLAIMS, "data") or {}
        if claim.get("status", {}).get("phase") == "Bound":
            raise
        found = f"a claim of 1 GiB does not bind: {probes.last_event('data')}"
        advice = f"check the driver of the class {storage_class}, and that a node has room"
        return Finding("volume", False, found, advice)
    if results["writable"] != "yes":
        assign(variables, "chown_volumes", True)
        assign(variables, "address.certificate", "gateway-tls")
    return judge_volume(results)


def _is_default(storage_class: Object) -> bool:
    annotations = storage_class["metadata"].get("annotations", {})
    return bool(annotations.get("storageclass.kubernetes.io/is-default-class") == "true")


def _suits(storage_class: Object, zones: int) -> bool:
    return zones <= 1 or storage_class["volumeBindingMode"] == _WAITS


def _keeps_volumes(storage_class: Object) -> bool:
    is_static = storage_class["provisioner"] == "kubernetes.io/no-provisioner"
    return bool(is_static or storage_class["reclaimPolicy"] == "Retain")
