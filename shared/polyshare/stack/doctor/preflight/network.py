"""Tests NetworkPolicy, DNS and the way to the API server, with connections from pods.

| pod | policy | task |
| --- | --- | --- |
| server | none | listens |
| guarded | no ingress | listens |
| open | none | connects to both servers and the API server, and resolves a name |
| limited | egress to the API server and port 53, like Argo's pods | the same, except for `guarded` |
| closed | no ingress and no egress, like a job's pod | waits until it can't reach the API server |
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from ipaddress import ip_network

from polyshare.core.advice.finding import Finding
from polyshare.core.transport.kubernetes import KubernetesApi, Object, kind
from polyshare.stack.doctor import api_server
from polyshare.stack.doctor.api_server import CILIUM_POLICIES, POLICIES, SERVICES, SocketAddress, listed
from polyshare.stack.doctor.preflight.probes import Probes
from polyshare.stack.doctor.preflight.variables import Variables, assign

Results = Mapping[str, str]  # what a pod printed
_DAEMON_SETS = kind("apps/v1", "daemonsets")
_API_NAME = "kubernetes.default.svc.cluster.local"  # the modules use this cluster domain too
_SERVER = "exec busybox httpd -f -p 8080 -h /dev/shm"
_FUNCTIONS = """
connects() { busybox timeout 4 busybox nc -w 2 "$1" "$2" </dev/null >/dev/null 2>&1; }
blocked() { ! connects "$@" && ! connects "$@"; }
resolves() { busybox timeout 4 busybox nslookup "$API_NAME." 2>&1 | busybox grep -qwF "$API_IP"; }
# A network plugin needs a moment for a new pod and its policies.
report() {
  key=$1; shift
  for try in 1 2 3 4 5 6 7 8; do
    if "$@"; then echo "$key=yes"; return; fi
    busybox sleep 1
  done
  echo "$key=no"
}
"""
_OPEN = """
echo "resolver=$(busybox awk '$1 == "nameserver" { print $2; exit }' /etc/resolv.conf)"
report server connects "$SERVER" 8080
report blocked blocked "$GUARDED" 8080
"""
_LIMITED = 'report blocked blocked "$SERVER" 8080\n'
_CLOSED = 'report blocked blocked "$API_IP" "$API_PORT"\n'
# Some network plugins never block a pod's connections to its own node, so the API server's node is the hardest case.
_CONTROL_PLANE = "node-role.kubernetes.io/control-plane"
_BOTH = """
report dns resolves
report api connects "$API_IP" "$API_PORT"
"""


def check_network(cluster: KubernetesApi, probes: Probes, variables: Variables) -> Iterator[Finding]:
    """Runs the test pods, and judges their results.

    Sets the Terraform variable `network.cilium` if Cilium is installed.
    """
    service, endpoints = api_server.cluster_ip(cluster), api_server.endpoints(cluster)
    has_cilium = CILIUM_POLICIES.name in cluster.served(CILIUM_POLICIES.group_version)
    if has_cilium:
        assign(variables, "network.cilium", True)
    _create_policies(probes, [service, *endpoints], has_cilium)
    unlimited, limited = run_pods(probes, service)
    yield judge_policies(unlimited, limited)
    yield check_closed_pod(probes, service)
    yield judge_dns(unlimited, limited, _describe_resolver(cluster, unlimited["resolver"]))
    yield judge_api_server(unlimited, limited, f"ClusterIP {service}, endpoints {listed(endpoints)}")


def judge_policies(unlimited: Results, limited: Results) -> Finding:
    what = "NetworkPolicy"
    if unlimited["server"] != "yes":
        found = "not tested: a pod can't connect to another one, even without a policy"
        return Finding(what, False, found, "check the network plugin, and policies that apply to all namespaces")
    ignored = [name for name, pod in (("ingress", unlimited), ("egress", limited)) if pod["blocked"] != "yes"]
    if ignored:
        found = f"not enforced for {' and '.join(ignored)}, so the cluster can't isolate the code of trainings"
        advice = "enable NetworkPolicy in the network plugin, or install one that enforces it, such as Calico or Cilium"
        return Finding(what, False, found, advice)
    return Finding(what, True, "enforced for ingress and egress")


def check_closed_pod(probes: Probes, service: SocketAddress) -> Finding:
    """Checks that a pod whose policy denies all traffic can't reach the API server.

    Otherwise, `runner.jobs.argo.offline` would let no job start.
    """
    what = "network of jobs"
    spec = {"podSelector": {"matchLabels": {"probe": "closed"}}, "policyTypes": ["Ingress", "Egress"]}
    probes.create(POLICIES, "NetworkPolicy", "closed", spec)
    environ = {"API_IP": service.ip, "API_PORT": service.port}
    probes.start("closed", _FUNCTIONS + _CLOSED, environ, preferred_label=_CONTROL_PLANE)
    if probes.results("closed")["blocked"] == "yes":
        return Finding(what, True, "a pod whose policy denies everything can't reach the API server")
    found = "a pod reaches the API server although its policy denies everything, so every job would fail"
    advice = "use a network plugin that also blocks a pod's own node, such as kind 0.32's, or taint the control plane"
    return Finding(what, False, found, advice)


def judge_dns(unlimited: Results, limited: Results, resolver: str) -> Finding:
    if unlimited["dns"] != "yes":
        advice = "check the cluster's DNS, and that its domain is cluster.local"
        return Finding("DNS", False, f"{resolver} does not resolve {_API_NAME}", advice)
    if limited["dns"] != "yes":
        found = f"{resolver} does not answer a pod whose policy allows port 53"
        return Finding("DNS", False, found, "allow this resolver for all pods, with a policy of the network plugin")
    return Finding("DNS", True, f"{resolver} answers, also under a policy")


def judge_api_server(unlimited: Results, limited: Results, addresses: str) -> Finding:
    what = "API server"
    if unlimited["api"] != "yes":
        found = f"{addresses}; a pod can't connect, even without a policy"
        return Finding(what, False, found, "check kube-proxy, and the firewall between nodes and control plane")
    if limited["api"] != "yes":
        found = f"{addresses}; a pod can't connect under a policy that allows these addresses"
        return Finding(what, False, found, "allow the API server for all pods, with a policy of the network plugin")
    return Finding(what, True, f"{addresses}; a pod connects under a policy that allows these addresses")


def _create_policies(probes: Probes, addresses: list[SocketAddress], has_cilium: bool) -> None:
    guarded, limited = {"matchLabels": {"probe": "guarded"}}, {"matchLabels": {"probe": "limited"}}
    probes.create(POLICIES, "NetworkPolicy", "guarded", {"podSelector": guarded, "policyTypes": ["Ingress"]})
    rules: list[Object] = [{"ports": [{"port": 53, "protocol": "UDP"}, {"port": 53, "protocol": "TCP"}]}]
    for address in addresses:
        block = {"ipBlock": {"cidr": str(ip_network(address.ip))}}
        rules.append({"to": [block], "ports": [{"port": address.port, "protocol": "TCP"}]})
    spec = {"podSelector": limited, "policyTypes": ["Egress"], "egress": rules}
    probes.create(POLICIES, "NetworkPolicy", "limited", spec)
    if has_cilium:  # it matches no node by address, so Terraform adds this policy too
        spec = {"endpointSelector": limited, "egress": [{"toEntities": ["kube-apiserver"]}]}
        probes.create(CILIUM_POLICIES, "CiliumNetworkPolicy", "limited", spec)


def run_pods(probes: Probes, service: SocketAddress) -> tuple[Results, Results]:
    """The results of the pods `open` and `limited`."""
    probes.start("server", _SERVER)
    probes.start("guarded", _SERVER)
    servers = {"SERVER": probes.address("server"), "GUARDED": probes.address("guarded")}
    environ = {**servers, "API_NAME": _API_NAME, "API_IP": service.ip, "API_PORT": service.port}
    probes.start("open", _FUNCTIONS + _OPEN + _BOTH, environ)
    unlimited = probes.results("open")
    # Only now is it known that the server listens, so that a failed connection is the policy's work.
    probes.start("limited", _FUNCTIONS + _LIMITED + _BOTH, environ)
    limited = probes.results("limited")
    for name in ("server", "guarded"):
        probes.address(name)  # raises if the server has ended, which would pass for a blocked connection
    return unlimited, limited


def _describe_resolver(cluster: KubernetesApi, ip: str) -> str:
    system = cluster.at("kube-system")
    daemons = {one["metadata"]["name"] for one in system.list(_DAEMON_SETS, metadata=True)}
    if daemons & {"node-local-dns", "nodelocaldns"}:  # it can also intercept the address of the Service
        return f"{ip} (NodeLocal DNSCache)"
    for service in system.list(SERVICES):
        if service["spec"].get("clusterIP") == ip:
            return f"{ip} (Service kube-system/{service['metadata']['name']})"
    return f"{ip} (no Service of kube-system)"
