"""Finds out whether a Service of the type LoadBalancer gets an address, without ordering one from a cloud."""

from __future__ import annotations

from collections.abc import Iterator

from polyshare.core.advice.finding import Finding
from polyshare.core.transport.kubernetes import KubernetesApi, Object
from polyshare.core.waiting import polls
from polyshare.stack.doctor.api_server import SERVICES
from polyshare.stack.doctor.cluster_gpus import NODES
from polyshare.stack.doctor.preflight.probes import Probes
from polyshare.stack.doctor.preflight.variables import Variables, assign

_WHAT = "load balancer"
_NO_CLOUDS = {"", "k3s", "rke2", "kind"}  # schemes of a node's providerID
_SECONDS = 20  # MetalLB and its like assign an address at once
_HTTPS = 443


def check_load_balancer(cluster: KubernetesApi, probes: Probes, variables: Variables) -> Iterator[Finding]:
    """Checks for a load balancer, and sets the Terraform variable `address.service.type`."""
    finding = judge_without_probe(cluster.at("").list(SERVICES), cluster.list(NODES))
    if finding is not None:
        assign(variables, "address.service.type", "LoadBalancer")
        yield finding
    elif address := _probe(probes):
        assign(variables, "address.service.type", "LoadBalancer")
        yield Finding(_WHAT, True, f"a test Service got the address {address}")
    else:
        assign(variables, "address.service.type", "NodePort")
        advice = f"forward port {_HTTPS} of your host name to the gateway's node port, or install one, such as MetalLB"
        yield Finding(_WHAT, True, f"none: a test Service got no address in {_SECONDS} s", advice, warning=True)


def judge_without_probe(services: list[Object], nodes: list[Object]) -> Finding | None:
    """Returns the finding that follows from existing objects, or None if a test is needed and costs no money."""
    balanced = [service for service in services if _addresses(service)]
    node_addresses = {one["address"] for node in nodes for one in node["status"].get("addresses", ())}
    for service in balanced:
        uses_https = any(port["port"] == _HTTPS for port in service["spec"]["ports"])
        if uses_https and node_addresses.intersection(_addresses(service)):  # as Traefik does on k3s
            found = f"it uses the nodes' addresses, and {_name(service)} occupies their port {_HTTPS}"
            advice = 'remove that Service, or set address.service.type to "NodePort"'
            return Finding(_WHAT, True, found, advice, warning=True)
    if balanced:
        return Finding(_WHAT, True, f"{_name(balanced[0])} has the address {_addresses(balanced[0])[0]}")
    providers = {node["spec"].get("providerID", "").partition(":")[0] for node in nodes}
    if clouds := providers - _NO_CLOUDS:
        found = f"not tested: the nodes run on {', '.join(sorted(clouds))}, where a load balancer can cost money"
        advice = "after the apply, check that the Service gateway has an external address"
        return Finding(_WHAT, True, found, advice, warning=True)
    return None


def _probe(probes: Probes) -> str | None:
    """The address of a new Service. It selects no pod, so it exposes nothing."""
    spec = {"type": "LoadBalancer", "selector": {"probe": "none"}, "ports": [{"port": 18443}]}
    probes.create(SERVICES, "Service", "balancer", spec)
    for _ in polls(_SECONDS, pause=1):
        if addresses := _addresses(probes.api.get(SERVICES, "balancer") or {}):
            return addresses[0]
    return None


def _addresses(service: Object) -> list[str]:
    entries = service.get("status", {}).get("loadBalancer", {}).get("ingress") or ()
    return [entry.get("ip") or entry.get("hostname", "") for entry in entries]


def _name(service: Object) -> str:
    return "the Service {namespace}/{name}".format_map(service["metadata"])
