"""Checks of Knative and Argo Workflows: their kinds, versions and controllers."""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import suppress

from polyshare.core.advice.finding import Finding
from polyshare.core.transport.kubernetes import AccountRefused, KubernetesApi, Object, kind
from polyshare.stack.doctor.cluster_access import EarlierResults
from polyshare.stack.doctor.parts import check_support

DEPLOYMENTS = kind("apps/v1", "deployments")
_KINDS = (  # group, version, kinds, the product that installs them
    ("serving.knative.dev", "v1", {"services", "revisions"}, "Knative Serving"),
    ("eventing.knative.dev", "v1", {"brokers", "triggers"}, "Knative Eventing"),
    ("sources.knative.dev", "v1", {"pingsources"}, "Knative Eventing"),
    ("argoproj.io", "v1alpha1", {"workflows", "workflowtemplates"}, "Argo Workflows"),
)
_OLDEST = {"Knative Serving": (1, 16), "Knative Eventing": (1, 17), "Argo Workflows": (3, 6)}
_ARGO = "workflow-controller"
_ARGO_WITH_LASTING_QUEUES = (4, 0, 6)  # earlier ones forget who holds a semaphore
_CONTROLLERS = (  # namespace (empty: any), deployments, their product
    ("knative-serving", {"controller", "webhook", "activator", "autoscaler"}, "Knative Serving"),
    ("knative-eventing", {"eventing-controller", "eventing-webhook"}, "Knative Eventing"),
    ("", {_ARGO}, "Argo Workflows"),
)
_PARTS = {"controller": "Knative", _ARGO: "Argo Workflows", "traefik": "Traefik"}  # by deployment
PRODUCTS = frozenset(_OLDEST)


def installed_products(cluster: KubernetesApi) -> set[str]:
    """The products of which the cluster serves at least one kind that polyshare uses."""
    return {part for group, version, needed, part in _KINDS if needed & cluster.served(f"{group}/{version}")}


def kinds(seen: EarlierResults) -> Iterator[Finding]:
    for group, version, needed, part in _KINDS:
        served = seen.cluster.served(f"{group}/{version}")
        missing = ", ".join(f"{name}.{group}/{version}" for name in sorted(needed - served))
        oldest = ".".join(map(str, _OLDEST[part]))
        advice = f"install {part} {oldest} or newer (its custom resource definitions first)"
        found = f"{missing} is missing" if missing else f"serves {version}"
        yield Finding(f"{part} ({group})", not missing, found, advice)


def controllers(seen: EarlierResults) -> Iterator[Finding]:
    for namespace, names, part in _CONTROLLERS:
        deployments = {_role(d): d for d in seen.cluster.at(namespace).list(DEPLOYMENTS)}
        for name in sorted(names):
            if name not in deployments:
                yield Finding(f"{part}: {name}", False, "there is no such deployment", f"install {part}")
                continue
            deployment = deployments[name]
            at = deployment["metadata"]["namespace"]
            own = deployment["metadata"]["name"]
            wanted, available = deployment["spec"].get("replicas", 1), deployment["status"].get("availableReplicas", 0)
            advice = f"kubectl -n {at} describe deployment {own}; kubectl -n {at} logs deployment/{own}"
            if not wanted:
                advice = f"kubectl -n {at} scale deployment {own} --replicas=1"
            version = _version(deployment)
            old = version is not None and version < _OLDEST[part]
            found = f"{available} of {wanted} replicas available"
            if version is not None:
                found = f"{part} {version[0]}.{version[1]}, {found}"
            if old:
                advice = f"upgrade {part} to {'.'.join(map(str, _OLDEST[part]))} or newer"
            yield Finding(f"{part}: {name}", available > 0 and not old, found, advice)
            yield from _support(deployment)
            if name == _ARGO and version is not None and version < _ARGO_WITH_LASTING_QUEUES:
                lapse = "after a restart of this controller, more jobs can run at once than their limits allow"
                yield Finding("Argo's queues", True, lapse, "upgrade Argo Workflows to 4.0.6 or newer", warning=True)
    with suppress(AccountRefused):
        if ingress := seen.cluster.at("knative-ingress").get(DEPLOYMENTS, "traefik"):
            yield from _support(ingress)


def argo_controllers(cluster: KubernetesApi) -> list[Object]:
    return [deployment for deployment in cluster.at("").list(DEPLOYMENTS) if _role(deployment) == _ARGO]


def _role(deployment: Object) -> str:
    """Returns the deployment's standard name.

    Argo's Helm chart adds a prefix to the name, but keeps the standard name in the label of the pods.
    """
    labels = (deployment["spec"]["template"].get("metadata") or {}).get("labels") or {}
    return _ARGO if labels.get("app") == _ARGO else str(deployment["metadata"]["name"])


def _support(deployment: Object) -> Iterator[Finding]:
    part, version = _PARTS.get(_role(deployment)), _version(deployment)
    if part is not None and version is not None:
        yield from check_support(part, f"{version[0]}.{version[1]}")


def _version(deployment: Object) -> tuple[int, int, int] | None:
    """The version in the deployment's label or image tag; None if neither has one."""
    labels = deployment["metadata"].get("labels") or {}
    image = deployment["spec"]["template"]["spec"]["containers"][0]["image"]
    for text in (labels.get("app.kubernetes.io/version", ""), image.partition("@")[0].rpartition(":")[2]):
        found = re.fullmatch(r"v?(\d+)\.(\d+)(?:\.(\d*).*)?", text)
        if found:
            return int(found[1]), int(found[2]), int(found[3] or 0)
    return None
