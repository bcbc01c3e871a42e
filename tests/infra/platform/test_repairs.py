"""Clusters that differ from the usual: a resolver on the node, and a database that is late or old."""

import json
from contextlib import ExitStack

import pytest

from harness.cluster.world import get, kubectl, wait
from tests.infra.platform.deployment import JOBS, NAMESPACE, in_database

CACHE = """
import socket, sys
server = socket.socket(type=socket.SOCK_DGRAM)
server.bind((sys.argv[1], 53))
while True:
    query, client = server.recvfrom(4096)
    with socket.socket(type=socket.SOCK_DGRAM) as upstream:
        upstream.sendto(query, (sys.argv[2], 53))
        server.sendto(upstream.recv(4096), client)
"""
LOOK_UP = """
import socket, time
time.sleep(5)  # until the policies apply
print(socket.gethostbyname("kubernetes.default.svc.cluster.local."))
"""


@pytest.fixture(scope="module")
def resolver(deployment):
    """The node's address, where a resolver listens as NodeLocal DNSCache does."""
    addresses = get("nodes")["items"][0]["status"]["addresses"]
    address = next(one["address"] for one in addresses if one["type"] == "InternalIP")
    if not kubectl(
        "-n", "kube-system", "get", "service", "kube-dns", check=False
    ):  # as on the cluster of tools/cluster
        yield address
        return
    upstream = get("-n", "kube-system", "service", "kube-dns")["spec"]["clusterIP"]
    spec = {"hostNetwork": True, "securityContext": {"runAsUser": 0}, "terminationGracePeriodSeconds": 0}
    run = "run", "dns-cache", f"--image={deployment.node.image}", f"--overrides={json.dumps({'spec': spec})}"
    kubectl("-n", "default", *run, "--command", "--", "python3", "-c", CACHE, address, upstream)
    try:
        kubectl("-n", "default", "wait", "--for=condition=Ready", "--timeout=110s", "pod/dns-cache")
        yield address
    finally:
        kubectl("-n", "default", "delete", "pod", "dns-cache", "--wait=false")


@pytest.mark.parametrize(
    ("namespace", "labels", "resolves"),
    [
        (NAMESPACE, {"serving.knative.dev/service": "catalogue"}, True),
        (NAMESPACE, {"app": "migrate"}, True),
        (JOBS, {"workflows.argoproj.io/workflow": "any"}, True),
        (JOBS, {"polyshare.network": "none"}, False),
    ],
    ids=["function", "migration", "step", "run"],
)
def test_a_resolver_on_the_node_answers_all_but_runs(deployment, resolver, namespace, labels, resolves):
    container = {"name": "look-up", "image": deployment.node.image, "command": ["python3", "-c", LOOK_UP]}
    container["securityContext"] = {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}}
    spec = {
        "restartPolicy": "Never",
        "dnsPolicy": "None",
        "dnsConfig": {"nameservers": [resolver]},
        "securityContext": {"runAsUser": 1, "runAsNonRoot": True, "seccompProfile": {"type": "RuntimeDefault"}},
        "containers": [container],
    }
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "look-up", "labels": labels}, "spec": spec}
    kubectl("-n", namespace, "create", "-f", "-", stdin=json.dumps(pod))
    try:
        wait(lambda: get("-n", namespace, "pod", "look-up")["status"]["phase"] in ("Succeeded", "Failed"), 180)
        output = kubectl("-n", namespace, "logs", "look-up")
    finally:
        kubectl("-n", namespace, "delete", "pod", "look-up")
    api = get("-n", "default", "service", "kubernetes")["spec"]["clusterIP"]
    assert (api if resolves else "gaierror") in output


def test_functions_are_created_after_database_buckets_and_contracts(deployment):
    set_up = [job["status"]["completionTime"] for job in get("-n", NAMESPACE, "jobs")["items"]]
    created = [service["metadata"]["creationTimestamp"] for service in get("-n", NAMESPACE, "ksvc")["items"]]
    assert len(set_up) == 3
    assert max(set_up) <= min(created)


def test_an_apply_repairs_a_function_that_knative_gave_up_on(deployment, user):
    def has_failed():
        conditions = get("-n", NAMESPACE, "configuration", "catalogue")["status"]["conditions"]
        return conditions[0]["status"] == "False"

    config = "-n", "knative-serving", "configmap", "config-deployment"
    patch = "patch", *config, "--type=merge", "-p"
    with ExitStack() as undone:
        before = get(*config)["data"].get("progress-deadline")
        undone.callback(kubectl, *patch, json.dumps({"data": {"progress-deadline": before}}))
        kubectl(*patch, json.dumps({"data": {"progress-deadline": "30s"}}))
        kubectl("-n", NAMESPACE, "scale", "statefulset", "postgres", "--replicas=0")
        kubectl("-n", NAMESPACE, "wait", "--for=delete", "--timeout=110s", "pod/postgres-0")
        kubectl("-n", NAMESPACE, "delete", "revisions", "-l", "serving.knative.dev/service=catalogue", "--wait=false")
        wait(has_failed, 300)
    deployment.apply()
    assert not has_failed()
    user.polyshare("list")


def test_last_nights_dump_is_refused_until_the_rebuild(user):
    (user.home / "recalled.csv").write_text("1,2\n")
    asset = user.json("dataset", "add", "recalled.csv")["id"]
    wait(lambda: user.status(asset).get("anchored"), 120)
    in_database("pg_dump --create --file /tmp/night.sql polyshare")
    user.polyshare("revoke", asset, "--reason", "leaked", typed="")

    in_database("dropdb --force polyshare && psql --quiet --file /tmp/night.sql postgres")
    try:
        refusal = user.polyshare("show", asset, expect=2)
    finally:
        rebuild()
    assert "rebuild" in refusal.stderr
    wait(lambda: "leaked" in user.polyshare("show", asset, expect=None).stdout, 120)


def rebuild():
    kubectl("-n", NAMESPACE, "create", "job", "--from=cronjob/rebuild", "rebuild-1")
    try:
        conditions = wait(lambda: get("-n", NAMESPACE, "job", "rebuild-1")["status"].get("conditions"), 600)
        log = kubectl("-n", NAMESPACE, "logs", "job/rebuild-1")
        assert conditions[0]["type"] in ("SuccessCriteriaMet", "Complete"), log
    finally:
        kubectl("-n", NAMESPACE, "delete", "job", "rebuild-1")
