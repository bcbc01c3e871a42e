"""Decides whether Terraform installs Knative and Argo Workflows, and finds the ingress of an existing Knative."""

from __future__ import annotations

from collections.abc import Iterator

from polyshare.core.advice.finding import Finding
from polyshare.core.transport.kubernetes import KubernetesApi, kind
from polyshare.stack.doctor.cluster_access import EarlierResults
from polyshare.stack.doctor.cluster_controllers import DEPLOYMENTS, PRODUCTS, controllers, installed_products, kinds
from polyshare.stack.doctor.preflight.cores import usable_cores
from polyshare.stack.doctor.preflight.variables import Variables, assign

_DAEMON_SETS = kind("apps/v1", "daemonsets")
_CONFIG_MAPS = kind("v1", "configmaps")
_SMALL_CORES = 4  # with fewer, the controllers' usual requests leave no room for polyshare
_PROXIES = {  # Knative's ingress → the end of the name of its proxies' workload
    "kourier": "kourier-gateway",
    "istio": "ingressgateway",
    "contour": "envoy",
    "traefik": "traefik",
}


def check_controllers(cluster: KubernetesApi, variables: Variables) -> Iterator[Finding]:
    """Checks Knative and Argo.

    Sets the variable `controllers` if Terraform must install them, or else `network.callers`.
    """
    installed = installed_products(cluster)
    is_terraforms = cluster.at("knative-ingress").get(DEPLOYMENTS, "traefik") is not None
    if installed == PRODUCTS and not is_terraforms:
        yield from kinds(EarlierResults(cluster))
        yield from controllers(EarlierResults(cluster))
        yield _check_ingress(cluster, variables)
        return
    cores = sum(usable_cores(cluster).values())
    assign(variables, "controllers", {"small": True} if 0 < cores < _SMALL_CORES else {})
    what = "Knative and Argo"
    if is_terraforms:
        yield Finding(what, True, "an earlier apply installed them; without `controllers`, Terraform removes them")
    elif installed:
        present, missing = " and ".join(sorted(installed)), " and ".join(sorted(PRODUCTS - installed))
        found = f"the cluster lacks {missing}; `controllers` installs all, and overwrites your {present}"
        yield Finding(what, True, found, f"to keep yours, install {missing}, and run this command again", warning=True)
    else:
        yield Finding(what, True, "not installed, so Terraform installs them")


def _check_ingress(cluster: KubernetesApi, variables: Variables) -> Finding:
    config = cluster.at("knative-serving").get(_CONFIG_MAPS, "config-network") or {}
    data = config.get("data") or {}
    ingress_class = data.get("ingress-class") or data.get("ingress.class") or "istio"
    ingress = ingress_class.partition(".")[0]
    namespaces = _namespaces_of(cluster, _PROXIES[ingress]) if ingress in _PROXIES else set()
    assign(variables, "network.callers", sorted({"knative-serving", *namespaces}))
    if not namespaces:
        advice = "install the ingress if it is missing, and add the namespace of its proxies to network.callers"
        return Finding("Knative's ingress", True, f"found no proxies of {ingress}", advice, warning=True)
    return Finding("Knative's ingress", True, f"{ingress}, in {', '.join(sorted(namespaces))}")


def _namespaces_of(cluster: KubernetesApi, suffix: str) -> set[str]:
    everywhere = cluster.at("")
    workloads = everywhere.list(DEPLOYMENTS, metadata=True) + everywhere.list(_DAEMON_SETS, metadata=True)
    return {one["metadata"]["namespace"] for one in workloads if one["metadata"]["name"].endswith(suffix)}
