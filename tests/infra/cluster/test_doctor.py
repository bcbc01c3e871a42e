"""`doctor --cluster` before the first apply, with real probes. The cluster must enforce NetworkPolicy."""

from __future__ import annotations

import json
import os
import secrets
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest

from harness.cluster.world import get, kubectl, wait
from harness.machines.machine import Machine, polyshare_command
from polyshare.core.transport.kubernetes import KubernetesApi
from polyshare.stack.doctor import api_server
from polyshare.stack.doctor.preflight import network
from polyshare.stack.doctor.preflight.probes import Probes

DOCTOR = ("doctor", "--cluster", "--namespace", "polyshare-unused")
NETWORK = "NetworkPolicy, DNS and API server"

pytestmark = pytest.mark.usefixtures("base_image")


@pytest.fixture
def machine(tmp_path: Path) -> Iterator[Machine]:
    before = probe_namespaces()
    yield Machine(tmp_path)
    assert probe_namespaces() <= before


@pytest.fixture
def probes(base_image: str) -> Iterator[Probes]:
    made = Probes(KubernetesApi.of_kubeconfig(""), base_image)
    yield made
    assert made.clean_up() == []


def probe_namespaces() -> set[str]:
    found = get("namespaces", "-l", "app.kubernetes.io/name=polyshare-doctor")["items"]
    return {one["metadata"]["name"] for one in found if one["status"]["phase"] == "Active"}


def by_name(report: dict[str, Any]) -> dict[str, Any]:
    return {finding["what"]: finding for finding in report["findings"]}


def test_the_cluster_meets_the_requirements(machine: Machine, base_image: str) -> None:
    report = machine.json(*DOCTOR, "--probe-image", base_image)
    found, variables = by_name(report), report["variables"]
    assert found["NetworkPolicy"]["found"] == "enforced for ingress and egress"
    assert found["network of jobs"]["well"]
    assert "answers, also under a policy" in found["DNS"]["found"]
    assert get("-n", "default", "service", "kubernetes")["spec"]["clusterIP"] in found["API server"]["found"]
    assert found["volume"]["found"].startswith("binds")
    assert "load balancer" in found
    assert variables["storage"]["class"] in kubectl("get", "storageclasses")
    assert "controllers" in variables or "knative-serving" in variables["network"]["callers"]
    assert f'class = "{variables["storage"]["class"]}"' in report["tfvars"]


def test_an_image_that_cannot_be_pulled_tests_nothing(machine: Machine) -> None:
    image = f"{os.environ['POLYSHARE_TEST_REGISTRY']}/nosuch:1"
    lines = machine.polyshare(*DOCTOR, "--probe-image", image, expect=1).stdout.splitlines()
    for what in (NETWORK, "storage"):
        assert any(line.startswith(f"BAD  {what}: not tested: the image {image} can't be pulled") for line in lines)
    assert not any(line.startswith(("ok   NetworkPolicy", "ok   DNS", "ok   volume", "chown")) for line in lines)
    assert any(line.startswith("address ") for line in lines)


def test_an_account_that_can_only_read_tests_nothing(machine: Machine, base_image: str, tmp_path: Path) -> None:
    name = f"polyshare-test-{secrets.token_hex(3)}"
    config = json.loads(kubectl("config", "view", "--raw", "--minify", "--flatten", "-o", "json"))
    with ExitStack() as undone:
        for kind, *options in (
            ("namespace",),
            ("clusterrole", "--verb=get,list", "--resource=*.*"),
            ("clusterrolebinding", f"--clusterrole={name}", f"--serviceaccount={name}:reader"),
        ):
            kubectl("create", kind, name, *options)
            undone.callback(kubectl, "delete", kind, name, "--wait=false")
        kubectl("-n", name, "create", "serviceaccount", "reader")
        config["users"][0]["user"] = {"token": kubectl("-n", name, "create", "token", "reader").strip()}
        (tmp_path / "reader").write_text(json.dumps(config))
        machine.environ["KUBECONFIG"] = str(tmp_path / "reader")
        found = by_name(machine.json(*DOCTOR, "--probe-image", base_image, expect=1))
    for what in (NETWORK, "storage"):
        assert not found[what]["well"]
        assert found[what]["found"].startswith("not tested")
        assert "account is refused" in found[what]["found"]
    assert "clean-up" not in found


def test_a_terminated_doctor_deletes_its_namespace(machine: Machine, base_image: str) -> None:
    before = probe_namespaces()
    with subprocess.Popen([polyshare_command(), *DOCTOR, "--probe-image", base_image], env=machine.environ) as doctor:
        wait(lambda: probe_namespaces() - before, 60)
        doctor.terminate()
    assert doctor.returncode == 130


def test_end_to_end_needs_a_deployment(machine: Machine) -> None:
    found = by_name(machine.json(*DOCTOR, "--end-to-end", expect=1))
    assert found["end to end"]["found"] == "not tested: nothing is deployed in namespace polyshare-unused"


def test_the_probes_notice_policies_without_effect(probes: Probes) -> None:
    """Without policies, the pods see the same as on a cluster that ignores them."""
    finding = network.judge_policies(*network.run_pods(probes, api_server.cluster_ip(probes.api)))
    assert not finding.well
    assert finding.found.startswith("not enforced for ingress and egress")


def test_the_probes_notice_a_blocked_resolver_and_api_server(probes: Probes) -> None:
    closed = {"podSelector": {"matchLabels": {"probe": "limited"}}, "policyTypes": ["Egress"]}
    probes.create(api_server.POLICIES, "NetworkPolicy", "closed", closed)
    results = network.run_pods(probes, api_server.cluster_ip(probes.api))
    assert "does not answer a pod whose policy" in network.judge_dns(*results, "the resolver").found
    assert "can't connect under a policy" in network.judge_api_server(*results, "its addresses").found


def test_the_probes_notice_a_closed_pod_that_reaches_its_own_node(probes):
    """As on kind 0.31, where policies between pods work."""
    own_node = [{"ipBlock": {"cidr": f"{address.ip}/32"}} for address in api_server.endpoints(probes.api)]
    spec = {"podSelector": {}, "policyTypes": ["Egress"], "egress": [{"to": own_node}]}
    probes.create(api_server.POLICIES, "NetworkPolicy", "own-node", spec)
    finding = network.check_closed_pod(probes, api_server.cluster_ip(probes.api))
    assert not finding.well
    assert "every job would fail" in finding.found


def test_the_policy_of_the_steps_must_cover_the_endpoints(probes: Probes) -> None:
    def spec(cidr: str) -> dict[str, Any]:
        return {"podSelector": {}, "policyTypes": ["Egress"], "egress": [{"to": [{"ipBlock": {"cidr": cidr}}]}]}

    probes.create(api_server.POLICIES, "NetworkPolicy", "steps", spec("192.0.2.7/32"))
    assert not api_server.check_steps_policy(probes.api).well
    probes.api.patch(api_server.POLICIES, "steps", {"spec": spec("0.0.0.0/0")})
    assert api_server.check_steps_policy(probes.api).well
