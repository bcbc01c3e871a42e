"""The decisions of `doctor --cluster` for clusters that can't run here."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest

from harness.cluster import cluster_api
from polyshare.core.transport.kubernetes import KubernetesApi
from polyshare.stack.doctor.api_server import SocketAddress, allows
from polyshare.stack.doctor.cluster_gpus import describe_gpus, gpu_types
from polyshare.stack.doctor.diagnosis import check_version
from polyshare.stack.doctor.preflight.checks import gpu_setting
from polyshare.stack.doctor.preflight.controllers import check_controllers
from polyshare.stack.doctor.preflight.cores import check_cores
from polyshare.stack.doctor.preflight.load_balancer import judge_without_probe
from polyshare.stack.doctor.preflight.network import judge_policies
from polyshare.stack.doctor.preflight.storage import choose_class, judge_class, judge_volume
from polyshare.stack.doctor.preflight.variables import Variables, assign, to_hcl

GKE = "cloud.google.com/gke-accelerator"


def node(labels: dict[str, str] | None = None, gpus: int = 0, **spec: Any) -> dict[str, Any]:
    status = {"allocatable": {"nvidia.com/gpu": str(gpus)}, "addresses": [{"address": "192.0.2.1"}]}
    return {"metadata": {"name": "n", "labels": labels or {}}, "spec": spec, "status": status}


def discovered(product: str, major: int, minor: int) -> dict[str, str]:
    labels = {"product": product, "compute.major": str(major), "compute.minor": str(minor)}
    return {f"nvidia.com/gpu.{key}": value for key, value in labels.items()}


def storage_class(name: str, mode: str, *, default: bool = False) -> dict[str, Any]:
    annotations = {"storageclass.kubernetes.io/is-default-class": json.dumps(default)}
    metadata = {"name": name, "annotations": annotations}
    return {"metadata": metadata, "volumeBindingMode": mode, "provisioner": "csi", "reclaimPolicy": "Delete"}


def balancer(ip: str) -> dict[str, Any]:
    metadata, status = {"namespace": "web", "name": "proxy"}, {"loadBalancer": {"ingress": [{"ip": ip}]}}
    return {"metadata": metadata, "spec": {"ports": [{"port": 443}]}, "status": status}


@pytest.mark.parametrize(
    ("version", "well"), [("v1.32.0", True), ("v1.33.5-eks-113cf36", True), ("v1.31.9+k3s1", False), ("", False)]
)
def test_version(version: str, well: bool) -> None:
    assert check_version("https://cluster", version).well == well


@pytest.mark.parametrize(
    ("rule", "allowed"),
    [
        ({"to": [{"ipBlock": {"cidr": "10.0.0.0/24"}}], "ports": [{"port": 443}]}, True),
        ({"to": [{"ipBlock": {"cidr": "10.0.0.0/24"}}], "ports": [{"port": 6443}]}, False),
        ({"to": [{"ipBlock": {"cidr": "10.0.0.0/24", "except": ["10.0.0.4/30"]}}]}, False),
        ({"to": [{"ipBlock": {"cidr": "::/0"}}]}, False),
        ({"to": [{"namespaceSelector": {}}]}, False),
        ({"ports": [{"port": 53}, {"port": 443, "protocol": "UDP"}, {"port": "https"}]}, False),
        ({"ports": [{"port": 400, "endPort": 500}]}, True),
    ],
)
def test_egress_rules(rule: dict[str, Any], allowed: bool) -> None:
    assert allows({"spec": {"egress": [rule]}}, SocketAddress("10.0.0.5", 443)) == allowed


def test_a_broken_network_is_not_taken_for_enforced_policies() -> None:
    finding = judge_policies({"server": "no", "blocked": "yes"}, {"blocked": "yes"})
    assert not finding.well
    assert finding.found.startswith("not tested")


@pytest.mark.parametrize(
    ("labels", "name", "is_old"),
    [
        (discovered("Tesla-V100-SXM2-16GB", 7, 0), "v100-sxm2-16gb", True),
        (discovered("NVIDIA-GeForce-GTX-1080", 6, 1), "gtx-1080", True),
        (discovered("Tesla-T4", 7, 5), "t4", False),
        (discovered("NVIDIA-GeForce-RTX-5090", 12, 0), "rtx-5090", False),
        ({GKE: "nvidia-tesla-p100"}, "p100", True),
        ({GKE: "nvidia-l4"}, "l4", False),
    ],
)
def test_gpus_before_turing_need_another_image(labels: dict[str, str], name: str, is_old: bool) -> None:
    (finding,) = describe_gpus([node(labels, 1)])
    assert (finding.what, finding.warning) == (f"GPU type {name}", is_old)
    assert ("CUDA 12" in finding.advice) == is_old


def test_unknown_and_unusable_gpus_are_warnings() -> None:
    unknown, hidden = describe_gpus([node(gpus=2), node({GKE: "nvidia-l4"})])
    assert unknown.warning
    assert unknown.found.startswith("2 of unknown compute capability")
    assert hidden.warning
    assert "device plugin" in hidden.advice


def test_the_default_gpu_type_can_run_pytorch() -> None:
    taints = [{"key": key, "effect": "NoSchedule"} for key in ("nvidia.com/gpu", "node.kubernetes.io/unschedulable")]
    nodes = [node({GKE: "nvidia-tesla-p4"}, 1), node(), node({GKE: "nvidia-tesla-t4"}, 1, taints=taints)]
    setting = json.loads(gpu_setting(gpu_types(nodes), "nvidia"))
    assert list(setting) == ["t4", "p4"]
    assert setting["t4"] == {
        "node_selector": {GKE: "nvidia-tesla-t4"},
        "tolerations": [{"key": "nvidia.com/gpu", "operator": "Exists"}],
        "runtime_class": "nvidia",
    }
    assert "runtime_class" not in gpu_setting(gpu_types(nodes), None)


def test_several_zones_need_a_class_that_waits() -> None:
    default, waiting = storage_class("a", "Immediate", default=True), storage_class("b", "WaitForFirstConsumer")
    assert choose_class([waiting, default], 1) is default
    assert choose_class([default, waiting], 3) is waiting
    assert choose_class([], 1) is None
    assert not judge_class(default, 3).well


@pytest.mark.parametrize(
    ("group", "writable", "found"),
    [("65532", "yes", "applies fsGroup"), ("0", "yes", "every user can write"), ("0", "no", "needs chown_volumes")],
)
def test_volume(group: str, writable: str, found: str) -> None:
    assert found in judge_volume({"group": group, "writable": writable}).found


def test_no_load_balancer_is_ordered_from_a_cloud() -> None:
    cloud = node(providerID="aws:///eu-west-1a/i-1")
    untested = judge_without_probe([], [cloud])
    assert untested.warning
    assert untested.found.startswith("not tested")
    assert not judge_without_probe([balancer("198.51.100.1")], [cloud]).warning
    assert judge_without_probe([], [node(), node(providerID="k3s://n")]) is None


def test_a_load_balancer_on_the_nodes_has_one_https_port() -> None:
    assert "web/proxy occupies" in judge_without_probe([balancer("192.0.2.1")], [node()]).found


@pytest.mark.parametrize(
    ("missing", "warning"), [(("knative.dev", "argoproj.io"), False), (("argoproj.io",), True)], ids=["all", "Argo"]
)
def test_terraform_installs_missing_controllers(
    missing: tuple[str, ...], warning: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    recorded = cluster_api.read("whole")
    answers = {path: answer for path, answer in recorded.items() if not any(group in path for group in missing)}
    answers["/api/v1/nodes"]["items"][0]["status"]["allocatable"]["cpu"] = "7910m"
    variables: Variables = {}
    with cluster_api.api_server(answers, tmp_path) as kubeconfig:
        monkeypatch.setenv("KUBECONFIG", str(kubeconfig))
        (finding,) = check_controllers(KubernetesApi.of_kubeconfig("unused"), variables)
    assert (finding.well, finding.warning) == (True, warning)
    assert variables == {"controllers": {}}


def test_the_cores_of_a_gpu_node_are_no_room_for_the_controllers(tmp_path, monkeypatch):
    answers = {path: answer for path, answer in cluster_api.read("whole").items() if "argoproj.io" not in path}
    taint = {"key": "nvidia.com/gpu", "effect": "NoSchedule"}
    answers["/api/v1/nodes"]["items"] = [
        {"metadata": {"name": "small"}, "spec": {}, "status": {"allocatable": {"cpu": "1930m"}}},
        {"spec": {"taints": [taint]}, "status": {"allocatable": {"cpu": "16"}}},
    ]
    variables = {}
    with cluster_api.api_server(answers, tmp_path) as kubeconfig:
        monkeypatch.setenv("KUBECONFIG", str(kubeconfig))
        list(check_controllers(KubernetesApi.of_kubeconfig("unused"), variables))
    assert variables == {"controllers": {"small": True}}


@pytest.mark.parametrize(("has_worker", "free", "warning"), [(False, "1.05", True), (True, "1.90", False)])
def test_kind_on_two_cores_has_room_only_with_a_worker(has_worker, free, warning, tmp_path, monkeypatch):
    def node_of_two_cores(name, **spec):
        return {"metadata": {"name": name}, "spec": spec, "status": {"allocatable": {"cpu": "2"}}}

    def pod(node, cpu):
        return {"spec": {"nodeName": node, "containers": [{"resources": {"requests": {"cpu": cpu}}}, {}]}}

    nodes = [node_of_two_cores("first")]
    if has_worker:
        nodes = [node_of_two_cores("first", taints=[{"effect": "NoSchedule"}]), node_of_two_cores("worker")]
    answers = cluster_api.read("whole")
    answers["/api/v1/nodes"]["items"] = nodes
    answers["/api/v1/pods"] = {"metadata": {}, "items": [pod("first", "950m"), pod("worker", "100m")]}
    with cluster_api.api_server(answers, tmp_path) as kubeconfig:
        monkeypatch.setenv("KUBECONFIG", str(kubeconfig))
        (finding,) = check_cores(KubernetesApi.of_kubeconfig("unused"))
    assert (finding.found.split()[0], finding.warning) == (free, warning)


def test_variables_as_hcl() -> None:
    variables: Variables = {"controllers": {}}
    assign(variables, "network.cilium", True)
    assign(variables, "network.callers", ["a", "b"])
    assign(variables, "settings.gpu_types", '{"t4": "${x}"}')
    assert to_hcl(variables).splitlines() == [
        "controllers = {}",
        'network     = { cilium = true, callers = ["a", "b"] }',
        r'settings    = { gpu_types = "{\"t4\": \"$${x}\"}" }',
    ]
