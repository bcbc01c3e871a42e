"""The addresses of the API server, and whether a NetworkPolicy allows connections to them."""

from __future__ import annotations

from dataclasses import dataclass
from ipaddress import ip_address, ip_network

from polyshare.core.advice.finding import Finding
from polyshare.core.transport.kubernetes import KubernetesApi, Object, kind
from polyshare.errors import Unavailable

SERVICES = kind("v1", "services")
POLICIES = kind("networking.k8s.io/v1", "networkpolicies")
CILIUM_POLICIES = kind("cilium.io/v2", "ciliumnetworkpolicies")
_ENDPOINT_SLICES = kind("discovery.k8s.io/v1", "endpointslices")


@dataclass(frozen=True, slots=True)
class SocketAddress:
    """An IP address and a TCP port."""

    ip: str
    port: int

    def __str__(self) -> str:
        return f"[{self.ip}]:{self.port}" if ":" in self.ip else f"{self.ip}:{self.port}"


def check_steps_policy(jobs: KubernetesApi) -> Finding:
    """Whether Argo's pods in the jobs' namespace may connect to all current endpoints of the API server."""
    what, advice = "NetworkPolicy steps", "run terraform apply again: it reads the current endpoints"
    policy = jobs.get(POLICIES, "steps")
    if policy is None:
        return Finding(what, False, f"does not exist in namespace {jobs.namespace}", "apply the Terraform module")
    if jobs.get(CILIUM_POLICIES, "api-server") is not None:
        return Finding(what, True, "the CiliumNetworkPolicy api-server allows the API server at any address")
    current = endpoints(jobs)
    blocked = [address for address in current if not allows(policy, address)]
    if blocked:
        return Finding(what, False, f"blocks the API server at {listed(blocked)}, so jobs can hang", advice)
    return Finding(what, True, f"allows the API server at {listed(current)}")


def endpoints(cluster: KubernetesApi) -> list[SocketAddress]:
    """The addresses behind the Service `kubernetes`. Raises Unavailable if there are none."""
    found: list[SocketAddress] = []
    for part in cluster.at("default").list(_ENDPOINT_SLICES, "kubernetes.io/service-name=kubernetes"):
        for endpoint in part.get("endpoints") or ():
            found += [SocketAddress(ip, port["port"]) for ip in endpoint["addresses"] for port in part["ports"]]
    if not found:
        raise Unavailable("the Service default/kubernetes has no endpoints")
    return found


def cluster_ip(cluster: KubernetesApi) -> SocketAddress:
    """The address to which pods connect. Raises Unavailable if the Service is missing."""
    service = cluster.at("default").get(SERVICES, "kubernetes")
    if service is None:
        raise Unavailable("the Service default/kubernetes does not exist")
    return SocketAddress(service["spec"]["clusterIP"], service["spec"]["ports"][0]["port"])


def listed(addresses: list[SocketAddress]) -> str:
    return ", ".join(map(str, addresses))


def allows(policy: Object, address: SocketAddress) -> bool:
    """Whether an egress rule allows TCP to an address that belongs to no pod."""
    rules = policy["spec"].get("egress") or ()
    return any(_allows_ip(rule, address.ip) and _allows_port(rule, address.port) for rule in rules)


def _allows_ip(rule: Object, ip: str) -> bool:
    if not rule.get("to"):
        return True
    blocks = [peer["ipBlock"] for peer in rule["to"] if "ipBlock" in peer]
    return any(_contains([block["cidr"]], ip) and not _contains(block.get("except", []), ip) for block in blocks)


def _contains(cidrs: list[str], ip: str) -> bool:
    return any(ip_address(ip) in ip_network(cidr, strict=False) for cidr in cidrs)


def _allows_port(rule: Object, port: int) -> bool:
    if not rule.get("ports"):
        return True
    return any(_matches(entry, port) for entry in rule["ports"] if entry.get("protocol", "TCP") == "TCP")


def _matches(entry: Object, port: int) -> bool:
    first = entry.get("port")
    if first is None:
        return True
    if isinstance(first, str):  # only pods have named ports
        return False
    last = entry.get("endPort") or first
    return bool(first <= port <= last)
